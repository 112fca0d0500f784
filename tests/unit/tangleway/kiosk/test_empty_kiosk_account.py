"""The kiosk's own account is empty, from which it pays the sellers."""

import pytest
from structlog.testing import capture_logs

from parking_agent import ParkingPricing
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.saved_sales import SaleStage, VisitorSale
from tangleway.negotiation import Element, ElementKind, Tariff
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.town.shops import HOUR_PRICE, car_park, open_shop
from tests.support.town.town import GRANT, Town, key_of

pytestmark = pytest.mark.heavy

HOUR = Element(kind=ElementKind.TIME, price=HOUR_PRICE, step=3_600, whole_stay=True)
HOURLY = ParkingPricing(tariff=Tariff(elements=(HOUR,)), occupancy_percent=0)
"""Each hour is paid in full when it begins."""


async def park(town: Town) -> tuple[str, str]:
    """Let a car park, and kill the kiosk; return the card, and the number of the sale."""
    async with town_kiosk(town, "square") as at:
        card = await at.card()
        live = await at.park(card)
        await town.clock.sleep(10)
    return card, live.sale.number


async def ended_without_money(at: TownKiosk, number: str) -> VisitorSale:
    """Return a sale when it has ended, and empty the kiosk's account."""
    while (sale := await at.kiosk.sale(number)).stage is not SaleStage.ENDED:
        await at.town.clock.sleep(0.1)
    wallet, until_us = at.kiosk._buyer.runtime.wallet, at.town.clock.now_us() + 10_000_000
    payee = key_of("operator").public_key
    while left := await wallet.balance():  # What the stay has left comes back.
        await wallet.pay(payee, left, digest=bytes(32), deadline_us=until_us)
    return sale


async def test_a_car_that_owes_nothing_leaves(
    town: Town,
) -> None:
    """The visitor has paid for the first hour before the kiosk was restarted."""
    async with town.playing(limit_s=10_000), open_shop(town, car_park(pricing=HOURLY)) as shop:
        card, number = await park(town)
        async with town_kiosk(town, "square") as at:
            shown = await at.kiosk.way_out(await ended_without_money(at, number))
            assert shown.at_most == 0
            await at.kiosk.begin("leaving", card, shown)
            while shop.backend.cars:
                await town.clock.sleep(0.1)


async def test_exit_payment_is_refused_if_the_kiosk_account_is_empty(town: Town) -> None:
    async with town.playing(limit_s=10_000), open_shop(town, car_park(pricing=HOURLY)):
        card, number = await park(town)
        await town.clock.sleep(3_600)
        async with town_kiosk(town, "square") as at:
            shown = await at.kiosk.way_out(await ended_without_money(at, number))
            assert shown.at_most > 0
            leaving = await at.kiosk.begin("leaving", card, shown)
            await leaving.is_over.wait()
            assert leaving.sale.reason == Reason.NO_MONEY
            assert await at.kiosk.is_inside(leaving.sale)


async def test_operator_is_warned_once_if_the_kiosk_account_cannot_cover_three_purchases(
    town: Town,
) -> None:
    """Three purchases of the highest price should be possible."""
    for grants, warnings in ((2, 1), (1, 0)):
        for _ in range(grants):
            await town.grant("kiosk")
        with capture_logs() as lines:
            async with town.playing(limit_s=4_000), town_kiosk(town):
                await town.clock.sleep(1_000)
        found = [each for each in lines if "almost empty" in each["event"]]
        assert len(found) == warnings
    assert town.balance("kiosk") == 3 * GRANT
