"""The remedies for a town's sellers, ledger and kiosks let cars buy again."""

import json
import re
import signal
import socket
from contextlib import chdir
from pathlib import Path

import pytest

from ledger_core import TOKEN
from tangleway.operations.networks import town_memory
from tangleway.operations.networks.known_sellers import KnownSellers
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import wait_for
from tests.remedies.advice import printed
from tests.support.dashboard.town_watch import Watch
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import four_ports


@pytest.fixture
def town(tmp_path, monkeypatch):
    with owners_in(tmp_path, monkeypatch) as owners:
        owners.found()
        owners.type("ledger card street 20 -o anna.toml")
        yield owners


def open_gate(town, name):
    options = "--price 0.25 --location 48.14,11.59 --join street/invitation.toml"
    town.type(f"toll --name {name} {options} &")


def restart_gate(town, folder, pattern, replacement):
    town.stop(folder)
    file = Path(folder, "toll.toml")
    text, count = re.subn(pattern, replacement, file.read_text(), flags=re.MULTILINE)
    assert count, pattern
    file.write_text(text)
    town.type(f"toll --config {file} &")


def alerts_of(folder):
    alerts = json.loads(run_here("status", folder, "--json").stdout)["alerts"]
    return {each["kind"]: each["text"] for each in alerts}


def until_alert(folder, kind):
    found = {}
    wait_for(lambda: found.update(alerts_of(folder)) or kind in found, f"the alert {kind}")
    return found[kind]


def cross(town, gate):
    wait_for(lambda: gate in run_here("buy", "--card", "anna.toml").stdout, f"the advert of {gate}")
    town.type(f"buy {gate} --yes --card anna.toml")


@pytest.mark.cures("seller-unreachable", "agent-silent", in_process=False)
def test_gate_sells_at_its_corrected_address_and_only_one_that_has_left_is_forgotten(town):
    open_gate(town, "bridge")
    open_gate(town, "ring")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nowhere = f"tcp://127.0.0.1:{closed.getsockname()[1]}"
        address = f"tcp://127.0.0.1:{four_ports()}"
        wrong = f'listen = "{address}"\npublic_endpoint = "{nowhere}"'
        restart_gate(town, "bridge", "^listen = .*", wrong)
        assert nowhere in until_alert("street", "seller-unreachable")

    restart_gate(town, "bridge", nowhere, address)
    cross(town, "bridge")

    town.stop("ring", number=signal.SIGKILL)
    until_alert("street", "agent-silent")
    town.type(
        printed(re.search("(?m)^alert .*is silent.*", run_here("status", "street").stdout)[0])
    )
    wait_for(lambda: not alerts_of("street"), "a town without alerts")
    assert [each.name for each in KnownSellers(Path("street")).all()] == ["bridge"]


@pytest.mark.cures("name-in-use", in_process=False)
def test_both_gates_sell_after_one_has_got_another_name(town):
    open_gate(town, "bridge")
    open_gate(town, "ring")
    restart_gate(town, "ring", '^name = "ring"', 'name = "bridge"')
    until_alert("bridge", "name-in-use")

    restart_gate(town, "ring", '^name = "bridge"', 'name = "north"')

    for gate in ("bridge", "north"):
        cross(town, gate)
    keys = [f"--key-file {folder}/toll.key" for folder in ("bridge", "ring")]
    assert [town.facts(f"wallet show {each}")["balance"] for each in keys] == [TOKEN // 4] * 2


@pytest.mark.cures("sellers-not-saved")
def test_new_seller_is_remembered_after_the_silent_ones_are_forgotten(tmp_path, monkeypatch):
    monkeypatch.setattr(town_memory, "SELLERS_MAX", 2)
    Watch(tmp_path, "gone", "stays").alerts()
    watch = Watch(tmp_path, "stays", "new")
    watch.alerts()

    with chdir(tmp_path):
        assert run_here(*printed(watch.memory.faults["sellers"]).split()).returncode == 0

    assert (watch.alerts(), watch.memory.faults) == ([], {})
    assert {each.name for each in KnownSellers(tmp_path).all()} == {"stays", "new"}
