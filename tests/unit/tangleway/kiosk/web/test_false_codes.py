"""A false code can lead to the page of another visitor's sale, which no stranger may steer."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from charger_agent.policy import Pricing
from tests.support.kiosk.town_kiosk import SAME_PRICE, TownKiosk, town_kiosk
from tests.support.kiosk.visitor_phone import Phone, phone_of
from tests.support.town.shops import ENERGY_PRICE, Settings, car_park, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town
from tests.unit.tangleway.kiosk.charging_visitor import OUTLETS

pytestmark = pytest.mark.heavy

SQUARE = car_park(pricing=SAME_PRICE)

MILL = charger(outlets=OUTLETS, pricing=Pricing(tariff=tariff(energy=ENERGY_PRICE), load_percent=0))


@asynccontextmanager
async def kiosk_and_two_phones(
    town: Town, seller: Settings, folder: Path
) -> AsyncIterator[tuple[TownKiosk, Phone, Phone]]:
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, seller),
        town_kiosk(town, seller.name) as at,
        at.phones(folder) as settings,
        phone_of(settings) as first,
        phone_of(settings) as second,
    ):
        yield at, first, second


async def buy(at: TownKiosk, phone: Phone, page: str, *, until: str = 'value="stop"') -> str:
    """Pay on a page with a new card, and return the path of the sale's page."""
    phone.code = await at.cards.issue(GRANT)
    await phone.load(page)
    await phone.tap(code=phone.code)
    await phone.until(until)
    return phone.address[phone.address.index("/sale/") :]


async def test_visitor_cannot_open_the_exit_from_another_visitors_session_page(
    town: Town, tmp_path: Path
) -> None:
    """The visitor's own session would continue until its money is used up."""
    async with kiosk_and_two_phones(town, SQUARE, tmp_path) as (at, thief, visitor):
        false_code = await buy(at, thief, "/at/square", until="I am at the exit")
        own = await buy(at, visitor, "/at/square", until="I am at the exit")
        shown = await visitor.load(false_code)
        assert "This phone does not know whose car this is" in shown
        assert "I am at the exit" not in shown
        assert "I am at the exit" in await visitor.tap(code=visitor.code)
        assert visitor.address.endswith(own)


async def test_another_phone_cannot_stop_a_charge(town: Town, tmp_path: Path) -> None:
    async with kiosk_and_two_phones(town, MILL, tmp_path) as (at, visitor, stranger):
        await stranger.load(await buy(at, visitor, "/at/mill/left"))
        assert "does not know whose car this is" in await stranger.tap(do="stop")
        (live,) = at.kiosk._live.values()
        assert not live.is_stopped.is_set()


async def test_phone_can_stop_its_first_charge_after_starting_a_second(
    town: Town, tmp_path: Path
) -> None:
    """A couple pays with two cards."""
    await town.grant("kiosk", 3 * GRANT)  # Each charge puts all that its card has on hold.
    async with kiosk_and_two_phones(town, MILL, tmp_path) as (at, phone, _):
        first = await buy(at, phone, "/at/mill/left")
        await buy(at, phone, "/at/mill/right")
        await phone.load(first)
        await phone.tap(do="stop")
        assert [each.is_stopped.is_set() for each in at.kiosk._live.values()][:1] == [True]


async def test_typing_the_card_code_offers_to_reopen_the_exit(town: Town, tmp_path: Path) -> None:
    async with kiosk_and_two_phones(town, SQUARE, tmp_path) as (at, phone, _):
        code = await at.cards.issue(GRANT)
        live = await at.park(await at.cards.find(code))
        live.stop()
        await live.is_over.wait()
        await phone.load("/at/square")
        assert "Open it again" in await phone.tap(to="/card", seller="square", code=code)
