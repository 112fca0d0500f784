"""The page on a town's restore, followed with real processes after a sale and a paid cash-out."""

import asyncio
import re
import shutil
from pathlib import Path

import pytest

from ledger_core import UnavailableError
from tangleway.buying import CardBuyer, read_card
from tangleway.node.store import longest_ledgers, noted_doubts
from tangleway.scripting.checkout import folder_of
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import page_commands, wait_for

CENT = 10_000

VALIDATOR = "validator --name city --join street/invitation.toml &"
GATE = "toll --name bridge --price 1 --join street/invitation.toml &"
TOLL = "buy bridge@{key} --yes --card anna.toml"


@pytest.fixture
def town(tmp_path, monkeypatch):
    """Return a town that has lost its node's folder. Its backups have the first of two tolls.

    Its gate is still running.
    """
    with owners_in(tmp_path, monkeypatch) as owners:
        owners.found("city")
        owners.type(GATE)
        owners.type("ledger card street 20 -o anna.toml")
        pay_toll(owners)
        for name in ("city", "street"):
            owners.type(f"backup {name} -o backups/{name}")
        pay_toll(owners)
        owners.type(f"ledger paid street {cash_out(owners)}")
        wait_for(lambda: len([*Path("bridge").rglob("receipts/*.json")]) == 2, "the gate's proofs")
        owners.stop("street", "city")
        shutil.rmtree("street")
        yield owners


def pay_toll(town):
    key = town.facts("wallet show --key-file bridge/toll.key")["public_key"]
    town.type(TOLL.format(key=key[:16]))


def cash_out(town):
    [made] = town.facts("ledger cash-out bridge")["cash_outs"]
    return made["reference"]


def follow(town, heading, reference=""):
    lines = page_commands("operating/town-restore.md", heading)
    lines = [it.replace("/mnt/backup", "backups").replace("REFERENCE", reference) for it in lines]
    return "".join(town.type(line) for line in lines)


def start_node_with(town, monkeypatch, commands):
    with monkeypatch.context() as patch:  # The town opens only after its validator has started.
        patch.setattr("tests.integration.support.town_owners.READY", re.compile("node runs"))
        said = commands()
    town.type(VALIDATOR)
    return said


def restore_node(town, monkeypatch):
    said = start_node_with(town, monkeypatch, lambda: follow(town, "Restore the node"))
    wait_for(lambda: "is open" in Path("street.log").read_text(), "the opening")
    return said


async def read_balance():
    """Ask as a card does before it pays."""
    card = read_card("anna.toml")
    async with CardBuyer.open(card, folder=folder_of(card)) as buyer:
        return await buyer.balance()


def gate_status(town):
    return town.attempt("status", "bridge", "--json").stdout


def listed(town):
    """Return the cents of the cash-outs that are due, and of the unconfirmed ones."""
    facts = town.facts("ledger statement street")
    return [[each["amount"] // CENT for each in facts[key]] for key in ("due", "unconfirmed")]


@pytest.mark.parametrize("is_named_late", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_surviving_validator_brings_back_all_payments_and_a_paid_cash_out_is_not_due(
    town, monkeypatch, is_named_late
):
    town.stop("bridge")
    refused = town.attempt("restore", "backups/street", "--to", "street", "--newer", "bridge")
    assert (refused.returncode, Path("street").exists()) == (2, False)

    if is_named_late:
        assert "with --newer" in town.type("restore backups/street --to street")
        start_node_with(town, monkeypatch, lambda: town.type("ledger run street &"))
        wait_for(lambda: longest_ledgers(noted_doubts(Path("street/node/data"))), "the refusal")
        town.stop()

    said = restore_node(town, monkeypatch)

    assert "transactions, from city" in said
    assert "the ledger lacks" not in said
    assert listed(town) == [[], [200]]
    assert "no cash-out is due" in town.type("ledger paid street --until 2999-01-01")
    town.type(GATE)
    pay_toll(town)
    cash_out(town)
    assert listed(town) == [[100], [200]]
    assert town.facts("wallet show --card anna.toml")["balance"] == 1_700 * CENT


@pytest.mark.alerts("ledger-lost-payments", in_process=False)
def test_members_go_on_after_accepting_the_loss_and_a_repeated_cash_out_needs_confirming(
    town, monkeypatch
):
    shutil.rmtree("city")
    town.type("restore backups/city --to city")

    said = restore_node(town, monkeypatch)

    assert "the ledger lacks all later payments" in said
    assert "refuses this ledger" in said
    wait_for(lambda: "ledger-lost-payments" in gate_status(town), "the running gate's alert")
    town.stop("bridge")
    with pytest.raises(UnavailableError, match="--accept-copy"):
        asyncio.run(read_balance())
    bridge = town.facts("wallet show --key-file bridge/toll.key")["address"]
    refused = town.attempt("wallet", "send", bridge, "1", "--card", "anna.toml")
    assert (refused.returncode, "--accept-copy" in refused.stderr) == (3, True)
    assert follow(town, "If payments are lost").count("(lost payments: 1)") == 2
    assert len(town.facts("wallet purchases anna.toml")["purchases"]) == 1
    assert asyncio.run(read_balance()) == 1_900 * CENT
    town.type(GATE)
    pay_toll(town)
    assert "ledger-lost-payments" not in gate_status(town)
    reference = cash_out(town)
    assert listed(town) == [[], [200]]
    assert "do not pay yet" in follow(town, "Check the treasury", reference)
    pay_toll(town)
    cash_out(town)
    assert listed(town) == [[200, 100], []]
