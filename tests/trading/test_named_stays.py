"""A call that names a stay gets past no check, unless the seller has let this car in."""

from contextlib import AsyncExitStack
from functools import partial

import pytest

from charger_agent import OutletSettings
from charger_agent.sale.charging_seller import ChargingSeller
from tangleway.negotiation import Booking, Needs, Service, State
from tangleway.runtime import BuyerSession
from tests.support.town.shopper import CHARGE, PARK, ROLES, Shopper, shopper
from tests.support.town.shops import Settings, Shop, car_park, charger, open_shop
from tests.support.town.town import Town, key_of
from tests.trading.feeder import feeder, open_feeder

INVENTED = bytes(16)
"""A stay that no seller knows."""

LEAVE = Needs(time_s=0)
"""What a car asks for that only wants to leave."""


async def ask(buyer: Shopper, service: Service, needs: Needs, stay: bytes) -> BuyerSession:
    """Return the answered call of a buyer that names a stay."""
    role = "feeder" if service is Service.CAPACITY else ROLES[service]
    (advert,) = await buyer.runtime.discovery.find(role, within_s=10)
    session = buyer.desk.ask(service, needs, advert, stay=stay)
    assert session is not None
    await session.offer()
    return session


async def block(shop: Shop, name: str) -> None:
    """Block a buyer as one that has closed a hold for less than its voucher."""
    await shop.desk._blocklist.add(key_of(name).public_key, dialogue=bytes(16), amount=5_000)


async def test_buyer_without_funds_cannot_reserve_outlets_by_inventing_a_session_id() -> None:
    """An honest car finds them free."""
    town = await Town.of("anna", speed=1)
    site = charger(outlets=tuple(OutletSettings(name=each) for each in "123"))

    async with town.playing(), open_shop(town, site) as shop, AsyncExitStack() as stack:
        for number in range(len(site.outlets)):
            mallory = await stack.enter_async_context(shopper(town, f"mallory {number}"))
            session = await ask(mallory, Service.CHARGE, CHARGE, INVENTED)
            await session.accept()
        assert {str(each.state) for each in shop.backend.site.outlets.values()} == {"free"}
        anna = await stack.enter_async_context(shopper(town))
        session = await anna.agree(Service.CHARGE, CHARGE)
        await session.withdraw("it was only a question")


@pytest.mark.parametrize(
    ("settings", "service", "needs"),
    [(charger(), Service.CHARGE, CHARGE), (car_park(), Service.PARK, PARK)],
    ids=["charger", "car park"],
)
async def test_blocked_buyer_cannot_bypass_the_block_by_inventing_a_session_id(
    settings: Settings, service: Service, needs: Needs
) -> None:
    """A car park that has not let its car in sells it no time either."""
    town = await Town.of("mallory", speed=1)

    async with town.playing(), open_shop(town, settings) as shop, shopper(town, "mallory") as buyer:
        await block(shop, "mallory")
        session = await ask(buyer, service, needs, INVENTED)
        assert session.memory.reason.startswith("you owe ")


async def test_sites_own_kiosk_can_still_buy_if_its_account_is_on_the_block_list(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """All visitors share its account, and earlier releases have blocked it by mistake."""
    monkeypatch.setattr(ChargingSeller, "is_own_kiosk", lambda *_: True)
    town = await Town.of("kiosk", speed=1)

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town, "kiosk") as kiosk:
        await block(shop, "kiosk")
        session = await kiosk.agree(Service.CHARGE, CHARGE)
        await session.withdraw("it was only a question")


async def test_buyer_without_funds_cannot_reserve_feeder_capacity_by_inventing_a_session_id() -> (
    None
):
    """Its capacity stays for sale."""
    town = Town(speed=60)

    async with town.playing(), open_feeder(town, feeder()) as agent, shopper(town, "north") as site:
        wanted = Booking(first_quarter=agent.trade.quarters.now(), powers_w=(40_000,))
        session = await ask(site, Service.CAPACITY, Needs(capacity=wanted), INVENTED)
        await session.accept()
        assert not agent.trade.feeder.bookings


async def test_blocked_buyer_can_still_extend_or_end_parking_for_a_car_that_is_inside() -> None:
    """It may stay longer or leave; a car that the car park has forgotten may still leave."""
    town = await Town.of("ben", speed=60)

    async with town.playing(), open_shop(town, car_park()) as shop, shopper(town, "ben") as ben:
        entered = await ben.agree(Service.PARK, PARK)
        assert await entered.begin(0)
        await town.clock.sleep_story(600)
        await entered.do(partial(entered._dialogue.stop, "its agent restarts", stays=True))
        await entered.result()
        await town.clock.sleep_story(1_200)  # It owes this time.
        await block(shop, "ben")

        for needs in (PARK, LEAVE):
            session = await ask(ben, Service.PARK, needs, entered.memory.dialogue)
            assert session.terms.place == entered.terms.place
            await session.reject("it was only a question")

        forgotten = await ask(ben, Service.PARK, LEAVE, INVENTED)
        assert forgotten.memory.state is State.OFFERED
