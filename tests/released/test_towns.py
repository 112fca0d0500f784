"""A release's town runs again: its network, validator, joined site, gate and car."""

import asyncio
import re
import sqlite3
import time
from contextlib import closing
from pathlib import Path

import pytest

from charger_agent.staff.messages import QUARTER_US, SiteEventKind
from ledger_core import RefusedError
from tangleway.dashboard.model import Model
from tangleway.dashboard.site_link import SiteLink
from tangleway.node.process import confirm_clock
from tangleway.operations.sites.finding import find_site
from tests.integration.support.town_owners import TownOwners
from tests.integration.support.whole_site import Owner, wait_for
from tests.released.releases import newest_first, record_file
from tests.released.sites import put_folders_back
from tests.released.towns import (
    JOIN,
    buy_a_pack,
    car_pays_gantry,
    car_pays_toll_and_energy,
    member_charges,
)
from tests.support.shares import slow_after


@pytest.fixture
def town(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    owners = TownOwners()
    yield owners
    owners.stop()


def put_town_back(release, folder):
    facts = put_folders_back(record_file("town", release), folder, home=folder)
    # A site's own ledger has no validator to confirm the time once the recording is a day old.
    for ledger in folder.glob("**/data/ledger"):
        confirm_clock(ledger)
    return facts


@pytest.mark.parametrize("release", slow_after(1, newest_first("town")))
def test_network_keeps_balances_and_sales_and_sells_again_after_an_upgrade(town, tmp_path, release):
    before = put_town_back(release, tmp_path)
    gantries = len([*Path().glob("ring/toll.key")])  # The town of 0.3.0 has none.
    of_the_shop = {
        proof
        for own in Path("state").glob("*/sellers/*/receipts/*.json")
        for proof in Path("state").rglob(own.name)
    }
    site = Owner(tmp_path / "mill", tmp_path / "mill.log")
    town.type("ledger run street &")
    town.type("validator --config city/validator.toml &")
    town.type("site run mill &")
    town.type(f"toll --name bridge {JOIN} &")
    assert town.facts("wallet show --card anna.toml")["balance"] == before["balance"]

    asyncio.run(car_pays_toll_and_energy(town))
    site.until_sales(3)
    member_charges(site)
    if gantries:
        town.type("ledger credit street Anna 5")
        town.type(f"toll --name ring {JOIN} &")
        asyncio.run(car_pays_gantry())
        assert town.facts("wallet show --key-file ring/toll.key")["balance"] == 2_000_000

    assert town.facts("wallet show --key-file bridge/toll.key")["balance"] == 500_000
    sums = {each["receipt"]: each["EUR"] for each in site.sales()}
    assert {each["receipt"]: each["EUR"] for each in before["sales"]}.items() < sums.items()
    proofs = set(Path("state").rglob("receipts/*.json")) - of_the_shop
    assert len(proofs) == 4 + 2 * gantries
    for proof in proofs:
        town.type(f"receipt verify {proof} --policy street/policy.toml")


@pytest.mark.parametrize(
    ("release", "cars_wh"),
    slow_after(1, [("53238072", 27), ("105a37eb", 24), ("38c4e5b8", 26), ("db993cd4", 26)]),
)
def test_shop_stock_and_site_power_history_survive_an_upgrade(town, tmp_path, release, cars_wh):
    put_town_back(release, tmp_path)
    an_hour_ago_us = (time.time_ns() // 1000 // QUARTER_US - 4) * QUARTER_US  # Old ones expire.
    with closing(sqlite3.connect("mill/data/journal.db")) as journal, journal:
        journal.execute("UPDATE site_quarter SET start_us = ?", [an_hour_ago_us])
    town.type("ledger run street &")
    town.type("validator --config city/validator.toml &")
    town.type("site run mill &")

    assert asyncio.run(buy_a_pack()) == 2
    with pytest.raises(RefusedError, match="sold out"):
        asyncio.run(buy_a_pack())

    site = SiteLink("mill", socket=find_site(Path("mill")).socket)
    asyncio.run(site.refresh())
    quarter = site.history.quarters[0]
    assert (quarter.start_us, quarter.cars_wh, quarter.limit_w) == (an_hour_ago_us, cars_wh, 22_000)


def test_kiosk_that_paid_on_the_towns_ledger_keeps_its_credit_and_refunds_after_an_upgrade(
    town, tmp_path
):
    """The kiosk of 0.3.0 had its account in the town; today's has it on the site's own ledger."""
    sale = put_town_back("7744058d", tmp_path)["sales"][-1]
    site = Owner(tmp_path / "mill", tmp_path / "mill.log")
    town.type("ledger run street &")
    town.type("validator --config city/validator.toml &")
    town.type("site run mill &")

    site.do(f"site refund {sale['receipt']} --reason test")
    refund = site.until_sales(3)[-1]
    assert (refund["given back"], refund["network"]) == (sale["EUR"], "street")
    member_charges(site)
    assert site.sales()[-1]["network"] == "pilot"

    cashed_out = town.type(re.search("tangleway ledger cash-out .*", site.said)[0])
    assert "has cashed out 1000.00 €" in cashed_out, "its credit, with the refund"


def test_outlets_unsold_energy_balance_survives_an_upgrade(town, tmp_path):
    put_town_back("53238072", tmp_path)
    with closing(sqlite3.connect("mill/data/journal.db")) as journal, journal:
        journal.execute("UPDATE site_energy_account SET balance_wh = 500 WHERE outlet = '1'")
    town.type("ledger run street &")
    town.type("site run mill &")
    site = SiteLink("mill", socket=find_site(Path("mill")).socket)

    def unsold():
        asyncio.run(site.refresh())
        events = site.view(Model()).events
        return [(it.outlet, it.energy_wh) for it in events if it.kind is SiteEventKind.UNSOLD]

    wait_for(unsold, "the record of unsold energy")
    assert unsold() == [("1", 500)]
