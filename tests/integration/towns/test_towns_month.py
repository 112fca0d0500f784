"""A treasurer's month with real processes: cards, cash-outs, a takeover and a new password."""

import csv
import random
import re
import shlex
import shutil
import zipfile
from collections import Counter
from decimal import Decimal
from pathlib import Path

import pytest

import tangleway as tw
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import wait_for
from tests.support.processes.running_command import run_here

pytestmark = pytest.mark.timeout(900)

EURO = 1_000_000
HOLDERS = {"anna": "Anna Müller", "ben": "=Ben & <Co>"}
GATE = "toll --name bridge --price 0.25 --join street/invitation.toml &"
CAR_PARK = "parking --name square --price 90 --bays 9 --join street/invitation.toml &"


@pytest.fixture
def town(tmp_path, monkeypatch):
    with owners_in(tmp_path, monkeypatch) as owners:
        yield owners


def attempt(line):
    return run_here(*shlex.split(line.removeprefix("tangleway ")))


class Month:
    """Plays random business, and notes what the treasurer's bank account would show."""

    def __init__(self, town, seed):
        self.town, self.chance = town, random.Random(seed)
        self.credit, self.cash_outs = Counter(), {}

    def sell_card(self, card, name):
        self.town.type(f"ledger card desk 100 -o {card}.toml --name '{name}'")
        self.credit[name] += 100 * EURO

    def buy(self, seller, card):
        tw.buy(seller, card=f"{card}.toml", time="2 s" if seller == "square" else None)

    def export(self, seller, options=""):
        text = self.town.type(f"sessions export --data {seller} {options}")
        return list(csv.DictReader(text.splitlines()))

    def kept(self, seller):
        rows = self.export(seller, "--by month")
        return sum(Decimal(each["EUR"]) - Decimal(each["given back"]) for each in rows)

    def play_week(self):
        chance = self.chance
        name, euros = chance.choice([*HOLDERS.values()]), chance.randint(1, 30)
        self.town.type(f"ledger credit desk '{name.upper()}' {euros}")
        self.credit[name] += euros * EURO

        for seller in chance.sample(["bridge", "square"], 2):
            self.buy(seller, chance.choice([*HOLDERS]))
            session = self.export(seller)[-1]["receipt"]
            settings = "bridge/toll.toml" if seller == "bridge" else "square/parking.toml"
            self.town.type(f"gate refund {session} --amount 0.01 --config {settings} --reason test")
            amount = chance.choice(["0.01", "all"])
            for each in self.town.facts(f"ledger cash-out {seller} {amount}")["cash_outs"]:
                self.cash_outs[each["reference"]] = seller, each["amount"]


def take_over_while_the_old_node_answers(month, monkeypatch):
    """In the window, a card is sold, Anna parks, and Carl pays a toll and never returns."""
    town = month.town
    month.sell_card("carl", "Carl")
    town.stop("city")
    month.buy("bridge", "carl")
    month.buy("square", "anna")
    with monkeypatch.context() as patch:
        patch.setattr("tangleway.cli.wallet.finality.FINAL_TIMEOUT_S", 0.5)
        sale = attempt("ledger card desk 30 -o dora.toml --name Dora")
        check = re.search("tangleway wallet check .*", sale.stderr)[0]
        assert (sale.returncode, sale.stdout, attempt(check).returncode) == (3, "", 3)
        assert attempt("ledger cash-out bridge").returncode == 3
    assert town.type("ledger credit desk Carl 5 --no-wait").startswith("sent")

    town.take_over()
    wait_for(lambda: attempt(check).returncode == 4, "the new node's verdict")
    for command in re.search("lost, run (.*), then (.*)", sale.stderr).groups():
        town.type(command)
    month.credit["Dora"] += 30 * EURO
    month.sell_card("emil", "Emil")
    town.stop("street")
    for card, euros in ("dora", 30), ("emil", 100):
        assert town.facts(f"wallet show --card {card}.toml")["balance"] == euros * EURO


@pytest.mark.slow
def test_treasury_statement_agrees_with_seller_exports_and_the_token_supply(town, monkeypatch):
    town.found("city")
    town.type(GATE)
    town.type(CAR_PARK)
    Path("desk").mkdir()
    for name in ("invitation.toml", "treasury.key"):
        shutil.copy(f"street/{name}", "desk")
    month = Month(town, seed=1)
    for card, name in HOLDERS.items():
        month.sell_card(card, name)

    month.play_week()
    take_over_while_the_old_node_answers(month, monkeypatch)

    def accounts():
        return {each["name"]: each for each in town.facts("ledger statement desk")["accounts"]}

    def sellers_agree():
        earned = {name: Decimal(each["earnings"]) / EURO for name, each in accounts().items()}
        differences = [earned.get(each, 0) - month.kept(each) for each in ("bridge", "square")]
        return max(map(abs, differences)) <= Decimal("0.005")

    wait_for(sellers_agree, "the window's payments")
    assert "lost" not in {each["kind"] for each in month.export("square")}
    month.play_week()
    assert sellers_agree()

    statement, supply = town.facts("ledger statement desk"), town.facts("ledger supply desk")
    total = statement["total"]
    assert (total["opening"], total["earnings"]) == (0, total["spending"])
    assert [total[each] for each in ("credit", "cash_outs", "closing")] == [
        supply[each] for each in ("handed_out", "spent_back", "circulating")
    ]
    assert {
        name: each["credit"] for name, each in accounts().items() if each["credit"]
    } == month.credit
    listed = {each["reference"]: (each["name"], each["amount"]) for each in statement["cash_outs"]}
    assert listed == month.cash_outs
    for card, name in HOLDERS.items():
        assert (
            accounts()[name]["closing"] == town.facts(f"wallet show --card {card}.toml")["balance"]
        )

    assert re.search(r"Dora +holder +0.00 +30.00 .* 30.00\n", town.type("ledger statement desk"))
    town.type("ledger statement desk -o month.xlsx")
    with zipfile.ZipFile("month.xlsx") as workbook:
        assert b"=Ben &amp; &lt;Co&gt;" in workbook.read("xl/sharedStrings.xml")
    public = [each for each in Path("street-2").rglob("*") if each.is_file()]
    assert not any("Müller".encode() in each.read_bytes() for each in [*public, Path("anna.toml")])


@pytest.mark.slow
def test_after_a_broker_password_change_sellers_reconnect_but_card_files_need_renewal(town):
    town.found()
    town.type(GATE)
    town.type("ledger card street 5 -o anna.toml --name Anna")
    taken = attempt("ledger card street 5 -o second.toml --name anna")
    assert (taken.returncode, Path("second.toml").exists()) == (2, False)

    town.type("ledger password street")
    wait_for(lambda: "new password" in Path("street.log").read_text(), "the broker's restart")
    town.stop("bridge")
    town.type(GATE)
    assert "bridge" not in attempt("buy --card anna.toml").stdout
    town.type("ledger renew street anna.toml")
    town.type("buy bridge --yes --card anna.toml")
    assert town.facts("ledger supply street")["handed_out"] == 5 * EURO
