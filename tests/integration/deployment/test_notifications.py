"""The programs of the units tell a real notification socket when they have started."""

import re
import signal
import subprocess
from contextlib import contextmanager

import pytest

from tests.integration.support.service_manager import (
    WATCHDOG_US,
    ask_in_vain,
    service_manager,
    unit_command,
)
from tests.integration.support.whole_site import owner_in
from tests.support.processes import forked_process
from tests.support.processes.owners_business import START_SITE, new_shop
from tests.support.processes.postgres_server import store_of
from tests.support.processes.running_command import COMMAND, END_S, run_here
from tests.support.processes.servers import two_ports

WAITS = "STATUS=waiting for the node"


@contextmanager
def service(words, *, cwd=".", **variables):
    """Run a program as systemd would, and check that only its main process has reported."""
    with service_manager(is_abstract=True) as manager:
        environment = manager.environment | variables
        process = forked_process.start(
            [COMMAND, *words], cwd=cwd, env=environment, stdout=subprocess.DEVNULL
        )
        try:
            yield manager
            manager.until_fed()
            assert manager.lines.count("READY=1") == 1
            assert manager.senders == {process.pid}
        finally:
            process.terminate()
            process.wait(END_S)


@pytest.fixture
def street(tmp_path):
    folder = tmp_path / "street"
    options = ["--folder", folder, "--port", two_ports(), "--validator", "city"]
    assert run_here("ledger", "new", "street", *options).returncode == 0
    for file in (folder / "node/node.toml", folder / "city/validator.toml"):
        file.write_text(re.sub('engine = "auto"', 'engine = "sodium"', file.read_text()))
    return folder


def test_site_is_ready_once_it_is_open_and_a_frozen_one_feeds_no_watchdog(tmp_path):
    with owner_in(tmp_path) as owner, service_manager() as manager:
        owner.create()
        owner.launch(unit_command("tangleway-site", "mill", tmp_path), env=manager.environment)
        manager.until("READY=1")
        assert "mill is open" in owner.said
        manager.until_fed()

        owner.process.send_signal(signal.SIGSTOP)
        try:
            ask_in_vain(owner.folder, within_s=WATCHDOG_US / 1e6)
            fed = manager.feeds
            ask_in_vain(owner.folder, within_s=2 * WATCHDOG_US / 1e6)
            assert manager.feeds == fed
        finally:
            owner.process.send_signal(signal.SIGCONT)
        manager.until_fed()
        assert manager.senders == {owner.process.pid}


def test_site_with_a_mistake_in_its_file_is_never_ready(tmp_path):
    with owner_in(tmp_path) as owner, service_manager() as manager:
        owner.create()
        owner.edit("^name", "nmae")
        owner.launch(unit_command("tangleway-site", "mill", tmp_path), env=manager.environment)

        assert owner.process.wait(END_S) == 2
        assert manager.lines == []


def test_site_that_waits_for_its_networks_node_has_started(street, tmp_path):
    invitation = street / "invitation.toml"
    options = ["--emulated", "--yes", "--join", invitation]
    assert run_here("site", "new", tmp_path / "mill", *options).returncode == 0

    with service(unit_command("tangleway-site", "mill", tmp_path)) as manager:
        manager.until(WAITS)


def test_restored_network_that_waits_for_its_validator_has_started(street, tmp_path):
    (street / "node/data").mkdir()
    (street / "node/data/home").touch()
    (street / "node/data/home.is").write_text("elsewhere")

    with service(unit_command("tangleway-ledger", "street", tmp_path)) as manager:
        manager.until("STATUS=waiting for the validators or the clock")
        with service(["validator", "--config", street / "city/validator.toml"]):
            manager.until("STATUS=running")


@pytest.mark.parametrize("join", [pytest.param("genesis", marks=pytest.mark.slow), "snapshot"])
def test_validator_without_its_node_has_started(street, join):
    settings = (street / "city").rename(street / "validator") / "validator.toml"
    settings.write_text(re.sub("(?m)^join = .*", f'join = "{join}"', settings.read_text()))

    with service(unit_command("tangleway", "validator", street)) as manager:
        manager.until(WAITS if join == "snapshot" else "READY=1")


def test_active_node_and_its_standby_have_both_started(street, tmp_path, postgres_server):
    words = unit_command("tangleway", "node", street)
    shared = {"TANGLEWAY_STORE": store_of(postgres_server), "TANGLEWAY_STANDBY": "true"}

    with service(words, **shared) as active:
        active.until("READY=1")
        with service(words, TANGLEWAY_DATA=str(tmp_path / "second"), **shared) as standby:
            standby.until("READY=1")


def test_separate_charger_and_its_kiosk_have_started(tmp_path):
    with (
        new_shop(tmp_path / "shop") as shop,
        service(START_SITE.split()[1:], cwd=shop.folder) as site,
    ):
        site.until("READY=1")
        shop.add_kiosk()
        with service(["kiosk", "run", "kiosk.toml"], cwd=shop.folder) as kiosk:
            kiosk.until("STATUS=running")
