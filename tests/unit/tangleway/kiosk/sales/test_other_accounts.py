"""An account that buys at the site itself takes a visitor's cable: the kiosk's sale takes over."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from charger_agent.sale.charging_seller import ChargingSeller
from ledger_core import RefusedError
from tangleway.kiosk.sales.running import LiveSale
from tangleway.negotiation import Needs, Service
from tangleway.runtime import BuyerSession
from tests.support.kiosk import cables
from tests.support.kiosk.cables import (
    CAR,
    pay,
    plug,
    readers_with_links,
    until_charging,
    until_paying,
)
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shopper import shopper
from tests.support.town.shops import Shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

town, shop = cables.town, cables.shop

SOLD = {"outlets": (), "plugged_before_s": {"left": 1}}
"""What a station reports if somebody has bought for the cable that has just come."""


@asynccontextmanager
async def strangers_charge(town: Town, shop: Shop, energy_wh: int) -> AsyncIterator[BuyerSession]:
    """Plug in at the left outlet, where a far-away account buys at once."""
    await town.grant("stranger")
    async with shopper(town, "stranger") as stranger:
        stranger.desk.goes_on = True
        await plug(shop)
        session = await stranger.agree(Service.CHARGE, Needs(energy_wh=energy_wh, place="left"))
        assert await session.begin(11_000)
        yield session


@pytest.mark.parametrize("has_ended", [False, True])
async def test_autocharge_takes_over_an_outlet_bought_by_another_account(
    town: Town, shop: Shop, *, has_ended: bool
) -> None:
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        async with strangers_charge(town, shop, 30) as session:
            if has_ended:
                await session.result()
            late = {"outlets": ("left",), "plugged_before_s": {"left": 15}}
            await readers.present(replace(CAR, **(late if has_ended else SOLD)))
            await until_paying(at, owner)


async def test_driver_takes_over_from_another_accounts_session_that_draws_no_power(
    town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("charger_agent.sale.delivery.PAUSED_MAX_S", 0)
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        async with strangers_charge(town, shop, 5_000) as session:
            session.demand(1)
            await readers.present(replace(CAR, **SOLD))
            await until_paying(at, owner)
            assert "has taken over" in (await session.result()).reason


async def test_visitor_can_pay_while_another_account_has_booked_the_empty_outlet(
    town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    await town.grant("stranger")
    async with town_kiosk(town, "mill") as at, shopper(town, "stranger") as stranger:
        other = stranger.runtime.key_pair.public_key
        monkeypatch.setattr(ChargingSeller, "is_own_kiosk", lambda _, account: account != other)
        session = await stranger.agree(Service.CHARGE, Needs(energy_wh=30, place="left"))
        assert await session.begin(11_000)

        live = await pay(at, "visitor")
        await town.clock.sleep(45)
        assert len(live.purchases.agreements) <= 3
        await plug(shop)
        assert (await session.result()).bill.usage.energy_wh
        await until_charging(at, live)


async def test_autocharge_id_resent_by_a_full_car_does_not_pay_for_the_neighbouring_outlet(
    town: Town, shop: Shop
) -> None:
    """It has long been full at the right outlet, and the neighbour has just paid on the page."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop, "right")
        await town.clock.sleep(190)
        neighbour = await pay(at, "neighbour")
        await plug(shop)
        await until_charging(at, neighbour)
        again = replace(CAR, is_certain=False, outlets=("right",), served=("right",))
        with pytest.raises(RefusedError, match="no car was plugged in just now"):
            await readers.present(again)
        assert not at.kiosk._charges_of(owner)


async def test_interrupted_charge_resumes_before_another_waiting_sale(
    town: Town, shop: Shop
) -> None:
    """Otherwise the site would name the waiting sale as the car's last one."""
    async with town_kiosk(town, "mill") as at:
        quote = replace(await at.kiosk.quote("mill", "left"), by_cable=True)
        hers, his = (at.kiosk._new_sale(name, name, quote, window_us=None) for name in "ab")
        interrupted = LiveSale(replace(hers, charged_until_us=hers.began_us + 1))
        waiting = LiveSale(his)
        at.kiosk._live |= {"a": interrupted, "b": waiting}
        assert at.kiosk._charges._yields_to_other(waiting)
        assert not at.kiosk._charges._yields_to_other(interrupted)
