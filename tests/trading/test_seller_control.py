"""A seller outside a simulation takes changes while it runs, and keeps them in its journal."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from charger_agent.agent import ChargerAgent
from ledger_core import InputError
from tangleway.negotiation import Cause, ElementKind, Service
from tangleway.runtime import SqlJournal, end_tasks
from tangleway.runtime.seller_changes import Conditions, SellerChange
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import charger

pytestmark = pytest.mark.heavy


@asynccontextmanager
async def selling(town, journal=None, settings=None):
    """Run a charger during a `with` block, and return its control."""
    settings = settings or charger()
    async with town.runtime(settings, "charger", journal=journal) as runtime:
        with pytest.raises(InputError, match="not selling"):
            await runtime.seller_control.change(SellerChange(closed=True))
        task = asyncio.create_task(ChargerAgent(settings, runtime).run())
        await runtime.discovery.find("charger", within_s=5)
        try:
            yield runtime.seller_control
        finally:
            await end_tasks(task)


async def test_changes_add_up_in_the_journals_file_and_a_refused_one_leaves_nothing(town, tmp_path):
    journal = await SqlJournal.open(tmp_path / "journal.sqlite")
    async with town.playing(), selling(town, journal) as control:
        await control.change(SellerChange(price=777_000, closed=True))
        await control.change(SellerChange(limit_w=9_000, closed=False))
        with pytest.raises(InputError, match="limit_w"):
            await control.change(SellerChange(price=1, limit_w=50_001))
    await journal.close()

    journal = await SqlJournal.open(tmp_path / "journal.sqlite")
    async with town.playing(), selling(town, journal) as control, shopper(town) as anna:
        assert control.conditions == Conditions(price=777_000, limit_w=9_000, closed=False)
        offer = (await anna.offers(Service.CHARGE, CHARGE))["mill"]
        assert offer.terms.tariff.price(ElementKind.ENERGY) == 777_000
        await offer.reject("too expensive")
    await journal.close()


async def test_edited_setting_replaces_only_its_own_saved_change_for_good(town, tmp_path):
    async def conditions(settings, change=None):
        journal = await SqlJournal.open(tmp_path / "journal.sqlite")
        async with town.playing(), selling(town, journal, settings) as control:
            if change:
                await control.change(change)
            found = control.conditions
        await journal.close()
        return found

    await conditions(charger(), SellerChange(price=777_000, limit_w=40_000, closed=True))

    weaker = replace(charger(), site_power_w=30_000)  # It does not allow the saved limit.
    assert await conditions(weaker) == (777_000, 30_000, True)
    assert await conditions(weaker.with_price(5_000)) == (5_000, 30_000, True)
    unchanged = await conditions(charger())
    assert unchanged.limit_w == 50_000
    assert unchanged.price not in {777_000, 5_000}


async def test_offer_from_before_a_closure_is_no_agreed_sale(town):
    async with town.playing(), selling(town) as control, shopper(town) as anna:
        offer = (await anna.offers(Service.CHARGE, CHARGE))["mill"]
        await control.change(SellerChange(closed=True))

        assert not await offer.accept()
        assert (offer.memory.reason, offer.memory.cause) == ("this site is closed", Cause.CLOSED)
