"""The commands about devices, as a person types them: `fake` and `doctor charger`."""

import json
import subprocess
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tests.support.processes import forked_process
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.processes.running_command import COMMAND
from tests.support.processes.servers import free_port

SITE = """
name = "site"
network = "pilot"
key_file = "site.key"
position_m = [0, 0]
site_power_w = 22_000
ledger = {{ endpoint = "tcp://127.0.0.1:9", node_key = "{key}" }}
pricing = {{ tariff = {{ elements = [ {{ kind = "energy", price = 300_000 }} ] }} }}

[[outlets]]
name = "left"
power_w_max = 7_360
driver = "{driver}"
options = {options}
"""


def write_site(folder: Path, *, driver: str = "simulated", options: str = "{}") -> Path:
    """Write the settings of a site with one outlet."""
    file = folder / "site.toml"
    file.write_text(SITE.format(key="0" * 64, driver=driver, options=options), "utf-8")
    return file


def test_doctor_command_passes_a_simulated_site_and_exits_with_0(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    site = str(write_site(tmp_path))
    assert run_command(["doctor", "charger", "--config", site]) == 0
    assert "ok      meter" in capsys.readouterr().out
    assert run_command(["doctor", "charger", "--config", site, "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["schema"], document["noun"], document["ok"]) == (
        "tangleway.doctor/1",
        "charger",
        True,
    )
    [outlet] = document["outlets"]
    assert outlet["outlet"] == "left"
    assert "one_charge" in outlet["stories"]


def test_doctor_command_exits_with_3_if_the_charger_is_offline(
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("charger_agent.drivers.mqtt_device.OPEN_S", 0.2)
    broker = f"mqtt://127.0.0.1:{free_port()}"
    site = write_site(
        tmp_path, driver="goe", options=f'{{ broker = "{broker}", serial = "012345" }}'
    )
    assert run_command(["doctor", "charger", "--config", str(site), "--json"]) == 3
    document = json.loads(capsys.readouterr().out)
    assert not document["ok"]
    assert document["outlets"][0]["stories"] == []
    assert "is offline" in document["outlets"][0]["checks"][0]["text"]


def test_fake_command_lists_emulators_and_refuses_unknown_names_and_options(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert run_command(["fake"]) == 0
    assert "openevse" in capsys.readouterr().out
    assert run_command(["fake", "toaster"]) == 2
    reported = capsys.readouterr().err
    assert "there is no emulated device 'toaster': choose one of ocpp16, ocpp201" in reported
    assert run_command(["fake", "goe", "--set", "colour=red"]) == 2
    assert "has no option 'colour'" in capsys.readouterr().err


@pytest.mark.parametrize("device", ["openevse", "goe", "everest", "evcc"])
def test_emulated_device_prints_its_address_reads_commands_and_stops_on_sigterm(
    device: str, server: MosquittoServer
) -> None:
    command = [COMMAND, "fake", device, "--broker", server.url]
    with forked_process.start(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        assert process.stderr is not None
        line = process.stdout.readline()
        assert f"at {server.url}: topics" in line
        assert f"(driver {device}," in line
        assert process.stderr.readline().startswith("type plug [WATTS")
        process.stdin.write("plug 11000\nexplode\n")
        process.stdin.flush()
        assert process.stderr.readline().startswith("'explode' is not a command: type plug")
        process.terminate()
        assert process.wait() == 143


def test_emulated_device_keeps_running_without_standard_input() -> None:
    """Under systemd, its standard input is `/dev/null`."""
    address = f"mqtt://127.0.0.1:{free_port()}"
    words = [COMMAND, "fake", "openevse", "--broker", address]
    process = forked_process.start(
        words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    assert process.stdout is not None
    said = ""
    while "; retrying (" not in said:
        line = process.stdout.readline()
        assert line, said
        said += line
    assert process.poll() is None
    process.terminate()
    said += process.communicate()[0]
    assert process.returncode == 143
    assert "Traceback" not in said
