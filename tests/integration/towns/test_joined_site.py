"""A site that has joined a town sells to its own customers and to the town's cars."""

import csv
import os
import re
import shutil
from contextlib import ExitStack
from decimal import Decimal
from pathlib import Path

import pytest

from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.processes.running_command import run_here

pytestmark = pytest.mark.timeout(900)

SLOW_CLOCK = """
import time
real_ns = time.time_ns
time.time_ns = lambda: real_ns() - 3_600 * 10**9
time.time = lambda: time.time_ns() / 1e9
"""


@pytest.fixture
def town(tmp_path, monkeypatch):
    with owners_in(tmp_path, monkeypatch) as owners:
        yield owners


@pytest.fixture
def mill(town, tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        yield owner


def join(town, *validators, options=""):
    town.found(*validators, options=options)
    town.type("ledger card street 200 -o anna.toml")
    town.type("site join mill street/invitation.toml")


def on_towns_ledger(town):
    """Return the money of Anna and of the mill."""
    accounts = "--card anna.toml", "--key-file mill/data/charger.key"
    return [town.facts(f"wallet show {each}")["balance"] for each in accounts]


def latest_row(mill):
    wait_for(lambda: mill.sales()[-1]["number"], "the latest document")
    return mill.sales()[-1]


def refund(mill, sale):
    """Refund a sale, and wait for its credit note."""
    mill.do(f"site refund {sale['number']} --reason test")
    note = latest_row(mill)
    assert (note["given back"], note["network"]) == (sale["EUR"], sale["network"])


def sell_to_a_visitor(mill):
    mill.charge()
    return latest_row(mill)


def sell_to_anna(town, mill):
    count = len(mill.sales())
    wait_for(lambda: "mill" in run_here("buy", "--card", "anna.toml").stdout, "the mill's advert")
    mill.until_outlet("2", "free")
    mill.do("site plug 2")
    town.type("buy mill --outlet 2 --energy 10Wh --yes --card anna.toml")
    mill.do("site unplug 2")
    mill.until_sales(count + 1)
    return latest_row(mill)


def sell_and_refund_on_both_ledgers(town, mill):
    before = on_towns_ledger(town)
    own, towns = sell_to_a_visitor(mill), sell_to_anna(town, mill)
    assert (own["network"], towns["network"]) == ("pilot", "street")

    earned = on_towns_ledger(town)
    assert earned[1] - before[1] == before[0] - earned[0] > 0
    refund(mill, own)
    assert on_towns_ledger(town) == earned, "the site's own money never becomes the town's"
    refund(mill, towns)
    assert on_towns_ledger(town) == before


def serve_own_customers(mill):
    """Let a member charge with a badge, and a guest for free."""
    count = len(mill.sales())
    for outlet in "12":
        mill.until_outlet(outlet, "free")
        mill.do(f"site plug {outlet}")
    start = "site start 2 --free --reason outage"
    too_early = re.compile("no cable is in|no seller")  # The kiosk may still look for its site.
    wait_for(lambda: not too_early.search(mill.attempt(start).stderr), "the guest's cable")
    mill.do("site tap 1 04A1B2C3")
    mill.until_outlet("2", "charging")
    mill.until_charged("1")
    for outlet in "12":
        mill.do(f"site unplug {outlet}")
    wait_for(lambda: len(mill.sales()) > count, "the member's sale")


def test_site_sells_on_own_and_town_ledger_in_one_receipt_series_and_survives_town_outage(
    town, mill
):
    join(town)
    mill.start()
    sell_and_refund_on_both_ledgers(town, mill)

    rows = mill.sales()
    assert [each["number"] for each in rows] == ["1", "2", "3", "4"]
    month, _ = csv.DictReader(mill.do("sessions export --by month").splitlines())
    assert Decimal(month["EUR"]) == sum(Decimal(each["EUR"]) for each in rows)
    assert town.facts("ledger supply street")["handed_out"] == 200_000_000

    town.stop("street")
    mill.restart()
    serve_own_customers(mill)

    mill.stop()
    shutil.rmtree("mill/data/ledger")
    for command in ("site run", "backup . -o ../copy"):
        done = mill.attempt(command)
        assert done.returncode
        assert re.search(r"data/ledger\b", done.stdout + done.stderr)


@pytest.mark.slow
@pytest.mark.parametrize("stopped", ["node", "broker"])
def test_joined_site_starts_and_sells_while_the_towns_node_or_broker_is_down(
    town, mill, server_program, stopped
):
    with MosquittoServer(server_program("mosquitto")) as broker, ExitStack() as repair:
        join(town, options=f"--broker {broker.url}")
        mill.start()
        if stopped == "node":
            town.stop("street")
            repair.callback(town.type, "ledger run street &")
        else:
            broker.stop()
            repair.callback(broker.start)

        sale = sell_to_a_visitor(mill)
        mill.restart()
        refund(mill, sale)
        serve_own_customers(mill)
        repair.close()
        assert sell_to_anna(town, mill)["network"] == "street"


@pytest.mark.slow
def test_site_sells_on_own_and_town_ledger_after_key_rotation_restore_and_node_takeover(town, mill):
    join(town, "city")
    mill.start()
    earlier = [sell_to_a_visitor(mill), sell_to_anna(town, mill)]

    mill.stop()
    town.type("key site mill")
    mill.start()
    for sale in earlier:
        refund(mill, sale)
    sell_and_refund_on_both_ledgers(town, mill)

    mill.stop()
    town.type("backup mill -o copy")
    shutil.rmtree("mill")
    town.type("restore copy")
    mill.start()
    sell_and_refund_on_both_ledgers(town, mill)

    town.stop("street", "city")
    town.take_over()
    sell_and_refund_on_both_ledgers(town, mill)


@pytest.mark.slow
def test_site_sells_on_its_own_and_the_towns_ledger_after_its_clock_is_corrected(
    town, mill, tmp_path
):
    (tmp_path / "clock").mkdir()
    (tmp_path / "clock/sitecustomize.py").write_text(SLOW_CLOCK)
    join(town)
    mill.start(env=os.environ | {"PYTHONPATH": str(tmp_path / "clock")})
    sale = sell_to_a_visitor(mill)

    mill.stop()
    town.type("ledger confirm-clock mill")
    mill.start()
    refund(mill, sale)
    sell_and_refund_on_both_ledgers(town, mill)


@pytest.mark.slow
def test_joined_site_with_its_own_key_file_creates_no_second_key_or_journal(town, mill):
    join(town)
    mill.do("key new mill.key")
    mill.edit(r'^name = "mill".*', 'name = "mill"\nkey_file = "mill.key"')
    mill.start()
    sale = sell_to_a_visitor(mill)
    mill.restart()
    refund(mill, sale)
    assert (sale["network"], sell_to_anna(town, mill)["network"]) == ("pilot", "street")
    assert not {"journal.db", "charger.key"} & {each.name for each in Path("mill/data").iterdir()}


def test_refund_after_a_cash_out_names_the_top_up_that_makes_it_possible(town, mill):
    join(town)
    mill.start()
    sale = sell_to_anna(town, mill)
    town.type("ledger cash-out mill")

    command = f"site refund {sale['number']} --reason test"
    wait_for(lambda: "not final yet" not in mill.attempt(command).stderr, "a final payment")
    refused = mill.attempt(command)
    assert refused.returncode == 4
    town.type(re.search("`(tangleway ledger credit .*?)`", refused.stderr)[1])

    refund(mill, sale)
    assert on_towns_ledger(town)[0] == 200_000_000
