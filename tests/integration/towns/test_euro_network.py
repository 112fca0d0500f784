"""A town's utility sells in euros: nobody reads of tokens, and all sums agree to the cent."""

import csv
import json
import re
import subprocess
from contextlib import ExitStack
from decimal import Decimal
from pathlib import Path
from typing import NamedTuple

import pytest

import scenarios
from tangleway.settings import read_key
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, END_S, run_command, run_here
from tests.support.processes.servers import free_port

UNREADABLE = re.compile(
    r"(?<!trip )\btokens?\b|base units?|\d\.\d{5,}|\.\d{3,} €(?!/| an? )", re.IGNORECASE
)
"""What people must not see: the word, millionths, or a sum with fractions of a cent."""

SITE = """
name = "mill"
network = "street"
key_file = "unused.key"
position_m = [0, 0]
site_power_w = "350 kW"
outlets = [{{ name = "1", power_w_max = "350 kW" }}]

[pricing]
published = true
tariff = {{ elements = [{{ kind = "energy", price = "{price}" }}] }}
groups = [{{ name = "club", discount_percent = 20 }}]

[broker]
url = "mqtt://127.0.0.1:{ports[0]}"

[ledger]
endpoint = "tcp://127.0.0.1:{ports[1]}"
node_key = "{key}"
"""

RECORDS = """
operator = "Stadtwerke Mühlbach GmbH"
address = "Am Wehr 1, 12345 Mühlbach"
time_zone = "Europe/Berlin"
country_code = "DE"
party_id = "SWM"
taxes = [{ percentage = "19", account_number = "DE123456789" }]

[location]
id = "mill"
address = "Am Wehr 3"
city = "Mühlbach"
country = "DEU"
latitude = "51.98510"
longitude = "5.89873"
outlets = { 1 = { evse_id = "DE*SWM*E1" } }
"""


def readable(text):
    assert not UNREADABLE.search(text), (UNREADABLE.findall(text), text)
    return text


def shown(*arguments, code=0):
    """Run a command, check that people can read all its output, and return that."""
    done = run_here(*arguments)
    assert done.returncode == code, done.stderr
    return readable(done.stdout + done.stderr)


def table(*arguments):
    return list(
        csv.DictReader(shown("sessions", "export", "--format", "csv", *arguments).splitlines())
    )


class Site(NamedTuple):
    file: Path
    data: Path

    @classmethod
    def written(cls, folder, *, price, more=""):
        text = SITE.format(price=price, ports=(free_port(), free_port()), key="0" * 64)
        (folder / "site.toml").write_text(text + more, "utf-8")
        return cls(folder / "site.toml", folder / "data")

    def start(self, stack):
        """Run the site until the stack is closed; return its line "ready"."""
        log = stack.enter_context(self.file.with_name("site.log").open("w"))
        words = [COMMAND, "charger", self.file, "--with-ledger", "--data", self.data]
        process = forked_process.start(words, stdout=subprocess.PIPE, stderr=log, text=True)
        stack.callback(process.communicate, timeout=END_S)
        stack.callback(process.terminate)
        return next(json.loads(line) for line in process.stdout if '"ready"' in line)

    def buy(self, card, *options):
        key = read_key(self.data / "charger.key").public_key.hex()
        done = run_command("buy", f"mill@{key[:8]}", "--yes", "--card", str(card), *options)
        assert done.returncode == 0, done.stderr
        return readable(done.stdout + done.stderr)


@pytest.fixture(autouse=True)
def own_state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


def test_euro_amounts_agree_across_prices_receipts_exports_and_monthly_totals(tmp_path):
    site = Site.written(tmp_path, price="0.49 EUR", more='currency = "EUR"\n')
    records, anna, member = (tmp_path / name for name in ("records.toml", "anna.toml", "ben.toml"))
    records.write_text(RECORDS, "utf-8")
    seller = ("--data", site.data, "--settings", records)

    with ExitStack() as stack:
        assert site.start(stack)["prices"] == {"energy": "0.49 €/kWh"}
        assert "holds 20.00 €" in shown("ledger", "card", site.data, "20 EUR", "-o", anna)
        shown("ledger", "card", site.data, "20", "-o", member, "--group", "club")
        refusal = shown("ledger", "card", site.data, "20 USD", "-o", tmp_path / "no.toml", code=2)
        assert "counts in EUR, not in USD" in refusal
        assert "0.49 €/kWh" in shown("buy", "--card", anna)

        bought = [
            site.buy(card, "--energy", "250 Wh", "--at-most", "5 €") for card in (anna, member)
        ]
        assert "0.49 €/kWh" in bought[0]
        assert "0.392 €/kWh" in bought[1]
        paid = [Decimal(re.search(r"Paid (\S+) €", text)[1]) for text in bought]
        assert f"today {sum(paid)} € in 2 sales" in shown("status", "--config", site.data)
        shown("ledger", "supply", site.data)
        shown("wallet", "history", "--card", anna)
        shown("config", "show", "charger", "--config", site.file)
        account = ("--key-file", site.data / "charger.key", "--network", "street")
        card = dict(re.findall(r'^(node\w*) = "(.*)"', anna.read_text(), re.MULTILINE))
        node = ("--node", card["node"], "--node-key", card["node_key"])
        balance = re.search(r"balance: (\S+) €", shown("wallet", "history", *account, *node))[1]
    readable(re.sub(r'"timestamp": "[^"]*"', "", (tmp_path / "site.log").read_text("utf-8")))
    shown("ledger", "verify", site.data / "ledger")

    sales = table(*seller)
    assert [Decimal(sale["EUR"]) for sale in sales] == paid
    cdrs = json.loads(
        run_here("sessions", "export", "--format", "ocpi", *seller).stdout, parse_float=Decimal
    )
    for sale, cdr, text in zip(sales, cdrs, bought, strict=True):
        receipt = " ".join(shown("receipt", "show", sale["receipt"], *seller).split())
        assert receipt.startswith(
            "Stadtwerke Mühlbach GmbH Am Wehr 1 12345 Mühlbach Tax number DE1"
        )
        assert (
            f"Total {sale['EUR']} € includes 19 % VAT {sale['VAT 19 %']} € net {sale['net']} €"
            in receipt
        )
        assert cdr["total_cost"]["before_taxes"] == Decimal(sale["net"])
        assert cdr["total_cost"]["taxes"][0]["amount"] == Decimal(sale["VAT 19 %"])

        own = re.search(r"Receipt: (.*)", text)[1]
        assert re.search(rf"Total +{sale['EUR']} €", shown("receipt", "show", own))
        trust = ("--policy", site.data / "policy.toml", "--data", site.data / "ledger")
        assert " € for 0.2" in shown("receipt", "verify", own, *trust)

    month, rounding = table(*seller, "--by", "month")
    assert Decimal(month["VAT 19 %"]) == sum(Decimal(sale["VAT 19 %"]) for sale in sales)
    assert Decimal(month["EUR"]) == sum(paid)
    assert rounding["month"].startswith("rounding")
    assert Decimal(month["EUR"]) + Decimal(rounding["EUR"]) == Decimal(balance)


def test_an_existing_network_gets_a_currency(tmp_path):
    """Its old cards learn the currency from the node."""
    site, card = Site.written(tmp_path, price="0.49"), tmp_path / "card.toml"
    with ExitStack() as stack:
        assert site.start(stack)["prices"] == {"energy": "0.49 tokens/kWh"}
        assert "holds 20 tokens" in run_here("ledger", "card", site.data, "20", "-o", card).stdout

    assert "street counts in EUR" in shown("ledger", "currency", site.data, "eur")
    assert "make a new network" in shown("ledger", "currency", site.data, "SEK", code=2)
    with ExitStack() as stack:
        assert site.start(stack)["prices"] == {"energy": "0.49 €/kWh"}
        assert "balance: 20.00 €" in shown("wallet", "history", "--card", card)
        assert "counts in EUR" in shown("buy", "mill", "--card", card, "--at-most", "5 USD", code=2)
        bought = site.buy(card, "--energy", "50 Wh")
    assert "€" in shown("receipt", "show", re.search(r"Receipt: (.*)", bought)[1])
    assert "EUR" in table("--data", site.data / "journal.db")[0]


def test_new_network_writes_its_currency_into_node_and_agent_settings(tmp_path):
    shown("ledger", "new", "street", "--currency", "EUR", "--folder", tmp_path / "street")
    for name in ("agents.toml", "node/node.toml"):
        assert 'currency = "EUR"' in (tmp_path / "street" / name).read_text()
    assert "like EUR" in shown("ledger", "new", "x", "--currency", "Euro", code=2)


def test_report_of_a_scenario_priced_in_euros_shows_euros(tmp_path):
    text = scenarios.find_scenario("demo").read_text("utf-8")
    scenario, page = tmp_path / "euros.toml", tmp_path / "page.html"
    text = re.sub(r'price = "([\d.]+)"', r'price = "\1 EUR"', text)
    assert "[network]\n" in text
    scenario.write_text(text.replace("[network]\n", '[network]\ncurrency = "EUR"\n'), "utf-8")

    shown("simulate", scenario, "--seed", "1", "--report", page)
    words = re.sub(
        r"<(script|style).*?</\1>|<[^>]*>", " ", page.read_text("utf-8"), flags=re.DOTALL
    )
    assert "€" in readable(words)
