"""At a simulated outlet, the rest of an order costs what is left of its start fee."""

import random

import pytest
from msgspec.structs import replace

from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.sale.start_fees import SIMULATED_REST_S, StartFees
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.runtime import DevicePorts, MemoryJournal
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.cast import TERMS
from tests.support.town.shops import charger

ANNA, BEN = (replace(TERMS, place="left", buyer=letter * 32) for letter in (b"a", b"b"))


def prices(start_fee: int) -> Tariff:
    elements = (
        Element(kind=ElementKind.FLAT, price=start_fee),
        Element(kind=ElementKind.FLAT, price=70, from_s=3_600),
        Element(kind=ElementKind.ENERGY, price=400),
    )
    return Tariff(elements=elements, minimum=2 * start_fee)


def start_fees(clock: ManualClock) -> StartFees:
    ports = DevicePorts(clock=clock, random=random.Random(1), journal=MemoryJournal())
    seller = ChargingSeller(charger(), ports, account=bytes(32))
    return StartFees(clock, seller.drivers, seller._places)


@pytest.mark.parametrize(
    ("sales_wh", "fee"),
    [([], 800), ([250], 600), ([250, 500], 300), ([1_500], 0), ([250, 10_000], 800)],
)
def test_start_fee_for_resuming_falls_to_zero_over_the_first_kwh_and_resets_per_order(
    sales_wh, fee
):
    fees = start_fees(ManualClock())
    for energy_wh in sales_wh:
        fees.record_sale(ANNA, energy_wh)
    assert fees.tariff_for_rest(prices(800), ANNA.buyer, "left") == prices(fee)


async def test_each_buyer_pays_a_reduced_start_fee_for_resuming_an_order_only_within_an_hour():
    fees = start_fees(clock := ManualClock())
    fees.record_sale(ANNA, 250)
    await clock.advance(SIMULATED_REST_S - 1)
    fees.record_sale(BEN, 500)
    assert fees.tariff_for_rest(prices(800), ANNA.buyer, "left") == prices(600)

    await clock.advance(1)
    assert fees.tariff_for_rest(prices(800), ANNA.buyer, "left") == prices(800)
    assert fees.tariff_for_rest(prices(800), BEN.buyer, "left") == prices(400)
