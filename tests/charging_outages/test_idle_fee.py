"""A car that stays plugged in owes the idle fee, whatever its agent does meanwhile."""

import msgspec
import pytest

from charger_agent.sale.between_bills import UNPLUG_S
from tangleway.runtime.sessions.seller import stalls
from tangleway.runtime.sessions.seller.customers import CUSTOMER_NOTE, CustomerNote
from tests.charging_outages.outlet import PRICING, play, price_of
from tests.support.shares import slow_after

SECOND_PRICE = 1_000
"""Of a second of blocking. [base units]"""

HELD_S = 120
"""The idle time that the hold covers. [s]"""

FREE_S = 30
"""Replaces `STALL_FREE_S`, to save processor time. [s]"""

WANTED_WH = 400

FEE = {"kind": "parking_time", "price": 3_600 * SECOND_PRICE}
WITH_FEE = PRICING | {
    "idle_grace_s": HELD_S,
    "tariff": {"elements": [*PRICING["tariff"]["elements"], FEE]},
}


async def owed_s(outlet):
    """Return the car's debt as idle time. [s]"""
    notes = (await outlet.runtime.journal.notes(CUSTOMER_NOTE)).values()
    return sum(msgspec.json.decode(each, type=CustomerNote).owed for each in notes) / SECOND_PRICE


def paid_s(outlet):
    """Return what was paid beyond the energy and the start fee, as idle time. [s]"""
    return (outlet.sold.paid - price_of(outlet.sold.wh)) / SECOND_PRICE


@pytest.mark.parametrize("device", slow_after(2, ["goe", "ocpp16", "everest"]))
def test_idle_fee_is_paid_from_the_reserved_money_and_the_excess_becomes_a_debt(device):
    async def scenario(outlet):
        await outlet.flowed(WANTED_WH - 2)
        await outlet.clock.sleep(600)
        outlet.owed_s = await owed_s(outlet)

    outlet = play(device, scenario, wanted_wh=WANTED_WH, pricing=WITH_FEE)
    assert paid_s(outlet) >= HELD_S - 5, outlet.told()
    assert paid_s(outlet) + outlet.owed_s == pytest.approx(600 - UNPLUG_S, abs=40), outlet.told()


@pytest.mark.parametrize(
    ("silent", "wanted_wh", "due_s"), [("car", 700, 120), ("car", 200, 120), ("site", 700, 0)]
)
def test_unreachable_buyer_owes_the_idle_fee_unless_the_site_itself_is_offline(
    silent, wanted_wh, due_s, monkeypatch
):
    """The small order is complete before the pause. Its bill must not grow beyond the hold."""
    monkeypatch.setattr(stalls, "STALL_FREE_S", FREE_S)

    async def scenario(outlet):
        await outlet.flowed(50)
        outlet.world.network.cut_off(silent)
        assert await outlet.until(lambda: outlet.backend._visits[0].awaits_voucher, 400)
        await outlet.clock.sleep(FREE_S + UNPLUG_S + 120)
        outlet.owed_s = await owed_s(outlet)
        outlet.world.network.connect_again(silent)

    outlet = play("goe", scenario, wanted_wh=wanted_wh, pricing=WITH_FEE)
    assert due_s / 2 <= outlet.owed_s <= due_s * 1.25, outlet.told()  # It is counted in steps.
