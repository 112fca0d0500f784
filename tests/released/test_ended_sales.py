"""A kiosk's ended sales keep their sums after an upgrade, and can still be refunded."""

from decimal import Decimal
from types import SimpleNamespace

import pytest

from charger_agent.sale.waivers import Waivers
from charger_agent.staff.stored_accounts import StoredAccounts
from tangleway.runtime import SqlJournal
from tangleway.runtime.clock import ManualClock
from tests.released.ended_sales import money_of, pages_of, refund, restarted
from tests.released.releases import recorded
from tests.released.stored import put_back
from tests.support.town.shops import TOLL

LEFT = recorded("ended_sales")
"""Recorded by `ended_sales.py` with each release."""


def cases(prefix):
    return pytest.mark.parametrize("name", [name for name in LEFT if name.startswith(prefix)])


@cases("kiosk")
async def test_card_sales_and_receipts_show_the_same_sums(name):
    pages = await pages_of(LEFT[name])

    card = pages[f"/card/{LEFT[name]['code']}"]
    issued, spent, refunded, balance = map(Decimal, card[1:5])
    assert issued - spent + refunded == balance == Decimal(card[0])
    del card[1:5]  # The recorded page has no such account.
    assert pages == LEFT[name]["pages"]


@cases("kiosk")
async def test_card_keeps_its_money_and_badges_and_gets_a_later_refund_once(name):
    left = LEFT[name]
    async with restarted(left) as (at, gate):
        await at.town.clock.sleep(65)
        assert await money_of(at, left["code"]) == left["money"]

        await refund(at.town, gate, left["toll"], None)

        assert (await money_of(at, left["code"]))["balance"] == left["money"]["balance"] + TOLL


@cases("charger")
async def test_waiver_still_counts_towards_its_cap(name, tmp_path):
    put_back(LEFT[name]["journal"], tmp_path / "journal.db")
    journal = await SqlJournal.open(tmp_path / "journal.db")
    waivers = Waivers(ManualClock(), is_own_kiosk=lambda _: True)
    seller = SimpleNamespace(waivers=waivers, energy=SimpleNamespace(by_outlet={}))
    try:
        await StoredAccounts(SimpleNamespace(journal=journal, seller=seller)).open()
    finally:
        await journal.close()

    assert [each.energy_wh for each in waivers.by_sale.values()] == [LEFT[name]["waived_wh"]]
