"""A site sells at the first tap while the broker of its monitoring is down."""

import os
import signal
import subprocess
from contextlib import contextmanager

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.patience import PATIENCE_S
from tests.support.processes.servers import free_port


@contextmanager
def broker(program, folder, port):
    (config := folder / "mosquitto.conf").write_text(
        f"listener {port} 127.0.0.1\nallow_anonymous true\n"
    )
    with subprocess.Popen([program, "-c", config], stderr=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.terminate()
            process.wait(PATIENCE_S)


def set_up_for_home_assistant(owner, port):
    owner.create()
    owner.edit("^emulated = true", "emulated = true\nhome_assistant = true")
    owner.edit(r"\Z", f'\n[broker]\nurl = "mqtt://ha:word@127.0.0.1:{port}"\n')


def assert_first_taps_sell(owner):
    async def look(phone):
        return await phone.load("/at/mill/1")

    for outlet in "12":
        owner.until_outlet(outlet, "free")
        owner.do(f"site plug {outlet}")
        owner.until_outlet(outlet, "plugged")
    assert "offline" not in owner.on_phone(look)
    owner.pay("mill/1")
    owner.do("site tap 2 04A1B2C3")
    owner.until_charged("1")
    owner.until_outlet("2", "charging.*Test badge")
    assert " failed " not in owner.do("site show 1") + owner.do("site show 2")


@pytest.mark.parametrize("crashes", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_site_that_starts_without_its_broker_sells(crashes, tmp_path):
    with owner_in(tmp_path) as owner:
        set_up_for_home_assistant(owner, free_port())
        owner.start()
        if crashes:  # The charger then has a new address.
            owner.charge()
            file = owner.folder / "data/.run/charger.advert"
            process = file.read_bytes().split()[0]
            os.kill(int(process), signal.SIGKILL)
            wait_for(lambda: file.read_bytes().split()[0] != process, "the charger's next start")

        assert_first_taps_sell(owner)


@pytest.mark.parametrize("number", [signal.SIGTERM, pytest.param(9, marks=pytest.mark.slow)])
def test_site_sells_after_its_broker_has_ended(number, server_program, tmp_path):
    """A broker that stops in order first publishes each client's last will."""
    port = free_port()
    with (
        broker(server_program("mosquitto"), tmp_path, port) as process,
        owner_in(tmp_path) as owner,
    ):
        set_up_for_home_assistant(owner, port)
        owner.start()
        owner.charge()

        process.send_signal(number)
        process.wait(PATIENCE_S)

        assert_first_taps_sell(owner)
