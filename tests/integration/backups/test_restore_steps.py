"""The commands that `restore` prints start each kind of folder; see also `test_town_machines`."""

import re
import shlex
import shutil
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.integration.support.whole_site import Owner, wait_for
from tests.support.patience import PATIENCE_S
from tests.support.processes import forked_process
from tests.support.processes.owners_business import START_KIOSK, START_SITE, Shop
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import four_ports

READY = re.compile(r'is open|"ready"|ledger\.state')


@pytest.fixture(autouse=True)
def _in_owners_folder(tmp_path, monkeypatch):
    Shop(tmp_path / "owner")
    monkeypatch.chdir(tmp_path / "owner")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")


def do(line):
    done = run_here(*line.split())
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@contextmanager
def running(*lines):
    """Run commands during a block, which begins when each is ready."""
    with ExitStack() as stack:
        for line in lines:
            words = shlex.split(line)
            log = Path(f"../{words[1]}.log").resolve()
            with log.open("w") as output:
                command = [sys.executable, "-m", *words]
                process = forked_process.start(command, stdout=output, stderr=output)
            stack.callback(process.wait, PATIENCE_S)
            stack.callback(process.terminate)
            wait_for(
                lambda p=process, f=log: p.poll() is not None or READY.search(f.read_text()), line
            )
            assert process.poll() is None, log.read_text()
        yield


def restored_programs(monkeypatch, *paths):
    """Back up, lose everything, restore elsewhere, run what is printed, and return its subjects."""
    do(f"backup {' '.join(paths)} -o ../backup")
    lost = Path.cwd()
    (lost.parent / "new").mkdir()
    monkeypatch.chdir(lost.parent / "new")
    shutil.rmtree(lost)
    steps = re.findall(r"^start the (\w+): (.*)", do("restore ../backup --to here"), re.MULTILINE)
    with running(*(command for _, command in steps)):
        return sorted(subject for subject, _ in steps)


def test_commands_printed_by_restore_start_network_validator_and_gate(monkeypatch):
    Path("site.toml").unlink()
    do(f"ledger new street --currency EUR --port {four_ports()} --validator city")
    gate = "tangleway toll --name bridge --price 1 --location 48.1,11.5 --join street"
    validator = "tangleway validator --config street/city/validator.toml"
    with running("tangleway ledger run street", validator, gate):
        pass
    assert restored_programs(monkeypatch, ".") == ["agent", "network", "validator"]


def test_command_printed_by_restore_starts_a_node_without_a_broker(monkeypatch):
    do(f"ledger new street --port {four_ports()}")
    Path("street/node/invitation.toml").unlink()
    with running("tangleway node street/node/node.toml"):
        pass
    assert restored_programs(monkeypatch, "street/node") == ["node"]


def test_commands_printed_by_restore_start_a_seller_with_own_ledger_and_kiosk(
    tmp_path, monkeypatch
):
    shop = Shop(tmp_path / "shop")
    monkeypatch.chdir(shop.folder)
    with running(START_SITE):
        shop.add_kiosk()
        with running(START_KIOSK):
            pass
    assert restored_programs(monkeypatch, ".") == ["kiosk", "site"]


def test_command_printed_by_restore_starts_a_whole_site(monkeypatch):
    Owner(Path("mill"), log=None).create()
    with running("tangleway site run mill"):
        pass
    assert restored_programs(monkeypatch, "mill") == ["site"]
