"""The remedies for a town's sellers, ledger and kiosks let cars buy again."""

import asyncio
import json
import re
import signal
import socket
from contextlib import chdir
from pathlib import Path
from types import SimpleNamespace

import pytest

from ledger_core import TOKEN
from tangleway.dashboard.model import take
from tangleway.dashboard.observed import AlarmRaised
from tangleway.operations.networks import town_memory
from tangleway.operations.networks.known_sellers import KnownSellers
from tangleway.operations.sites.kiosk_money import KioskMoney
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import wait_for
from tests.remedies.advice import printed, step
from tests.support.dashboard.received import at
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


@pytest.mark.cures("seller-unreachable", "name-in-use", "agent-silent", in_process=False)
def test_gates_sell_with_a_corrected_address_or_name_and_one_that_has_left_is_forgotten(town):
    """The gates share a town, because each of their alerts takes a while."""
    folders = ("bridge", "ring", "tunnel")
    for each in folders:
        open_gate(town, each)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nowhere = f"tcp://127.0.0.1:{closed.getsockname()[1]}"
        address = f"tcp://127.0.0.1:{four_ports()}"
        wrong = f'listen = "{address}"\npublic_endpoint = "{nowhere}"'
        restart_gate(town, "bridge", "^listen = .*", wrong)
        restart_gate(town, "tunnel", '^name = "tunnel"', 'name = "ring"')
        assert nowhere in until_alert("street", "seller-unreachable")
        until_alert("ring", "name-in-use")

    restart_gate(town, "bridge", nowhere, address)
    restart_gate(town, "tunnel", '^name = "ring"', 'name = "tunnel"')
    for each in folders:
        cross(town, each)
        assert town.facts(f"wallet show --key-file {each}/toll.key")["balance"] == TOKEN // 4

    town.stop("ring", number=signal.SIGKILL)
    until_alert("street", "agent-silent")
    line = re.compile("(?m)^alert .*ring: is silent.*")
    wait_for(lambda: line.search(run_here("status", "street").stdout), "the silent gate")
    town.type(printed(line.search(run_here("status", "street").stdout)[0]))
    wait_for(lambda: not alerts_of("street"), "a town without alerts")
    assert {each.name for each in KnownSellers(Path("street")).all()} == {"bridge", "tunnel"}


@pytest.mark.cures("kiosk-money-low", "ledger-wrong")
def test_operator_credits_a_kiosk_and_clears_evidence_after_an_audit(town):
    kiosk = SimpleNamespace(card="anna.toml", up_to=50 * TOKEN, data="street")
    money = KioskMoney(kiosk, treasury=None, warn=lambda _: None)
    asyncio.run(money.check())
    amount, address = re.search(r"have (\S+).* paid to (\w+)", money.problem.remedy).groups()

    words = {"FOLDER": "street", "ADDRESS": address, "AMOUNT": amount}
    town.type(step("kiosk-money-low", "ledger credit", **words))
    asyncio.run(money.check())
    assert money.problem is None
    assert town.facts("wallet show --card anna.toml")["balance"] == 520 * TOKEN

    town.stop("street")
    watch = Watch(Path("street"))
    take(watch.model, AlarmRaised(at_us=at(0), by="node", about="city"))
    watch.alerts()
    town.type("ledger run street &")
    until_alert("street", "ledger-wrong")
    with chdir("street"):
        town.type(step("ledger-wrong", "ledger verify", DIR="."))
        town.type(step("ledger-wrong", "ledger forget"))
    wait_for(lambda: not alerts_of("street"), "a town without alerts")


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
