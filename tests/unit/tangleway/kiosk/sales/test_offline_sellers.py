"""A seller is offline at a bad moment: no visitor, card or outlet waits for its return."""

import msgspec
import pytest

from charger_agent import OutletSettings
from parking_agent.car_parks.site_barriers import SiteBarriers
from tangleway.negotiation import State
from tests.support.kiosk.parked_visitors import ended, park_and_kill_the_kiosk
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.town.shops import car_park, charger, open_shop
from tests.support.town.town import LEDGER, Town
from tests.unit.tangleway.kiosk.charging_visitor import charge

pytestmark = pytest.mark.heavy

USUAL = msgspec.structs.replace(LEDGER, outage_s=2 * 86_400)
"""Money stays reserved for two days while a seller is offline."""


async def test_unsettled_charge_at_an_offline_site_does_not_block_the_card_elsewhere(
    town: Town,
) -> None:
    """The payment is still open after an hour."""
    async with (
        town.playing(100_000, step_s=1),
        town_kiosk(town, "mill", "grove") as at,
        open_shop(town, charger("grove", ledger=USUAL)),
    ):
        async with open_shop(town, charger(ledger=USUAL)):
            first = await charge(at, "first", "left")
            await town.clock.sleep(20)
        first.stop()
        await town.clock.sleep(3_600)
        assert not first.is_over.is_set()
        assert at.kiosk.sale_at("mill", "left") is None
        await town.grant("kiosk")
        await at.cards.join(await at.card(), into=first.sale.payer, by="staff")
        shown = await at.kiosk.quote("grove", "left")
        assert await at.kiosk.begin("second", first.sale.payer, shown) is not None


async def test_visitors_can_charge_while_the_mqtt_broker_is_offline() -> None:
    """The site's advert has expired since the kiosk has started."""
    town = Town(speed=1.0)
    async with (
        town.playing(10_000, step_s=1),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
    ):
        await town.clock.sleep(20)
        town.broker.publish = lambda *_, **__: None
        await town.clock.sleep(400)
        assert not at.kiosk._buyer.runtime.discovery.adverts
        assert (await charge(at, "first", "left")).is_charging.is_set()


async def test_car_can_leave_although_the_connection_broke_when_it_entered(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The connection breaks when the entry opens, so no bill has arrived."""
    is_open = SiteBarriers._open_barrier

    async def open_and_vanish(*words: object, **more: object) -> None:
        monkeypatch.setattr(town.network, "carry", lambda *_, **__: None)
        await is_open(*words, **more)

    settings = car_park(pricing=SAME_PRICE, ledger=USUAL)
    async with (
        town.playing(100_000),
        open_shop(town, settings) as shop,
        town_kiosk(town, "square") as at,
    ):
        card = await at.card()
        shown = await at.kiosk.quote("square", "", time_s=3_600)
        with monkeypatch.context():
            monkeypatch.setattr(SiteBarriers, "_open_barrier", open_and_vanish)
            await at.kiosk.begin("first", card, shown)
            await town.clock.sleep(60)
        monkeypatch.undo()
        sale = await ended(at, "first")
        assert shop.backend.cars
        assert await at.kiosk.parked_by(card) == sale
        await at.kiosk.begin("leaving", card, await at.kiosk.way_out(sale))
        while shop.backend.cars:
            await town.clock.sleep(0.1)


async def test_an_exit_opens_although_the_connection_breaks(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It breaks for a minute when the visitor's money is reserved."""
    settings = car_park(pricing=SAME_PRICE, ledger=USUAL)
    async with town.playing(100_000), open_shop(town, settings) as shop:
        code, number = await park_and_kill_the_kiosk(town, "square")
        async with town_kiosk(town, "square") as at:
            sale, card = await ended(at, number), await at.cards.find(code)
            await town.clock.sleep(60)
            live = await at.kiosk.begin("leaving", card, await at.kiosk.way_out(sale))
            while not any(
                each.memory.state is State.HOLDING for each in at.kiosk._buyer._buyer_sessions
            ):
                await town.clock.sleep(0)
            with monkeypatch.context() as patch:
                patch.setattr(town.network, "carry", lambda *_, **__: None)
                await town.clock.sleep(60)
            await live.is_over.wait()
            if shop.backend.cars:
                await at.kiosk.begin("again", card, await at.kiosk.way_out(sale))
            while shop.backend.cars:
                await town.clock.sleep(0.1)


@pytest.mark.slow
async def test_one_kiosk_runs_25_charges_at_a_site_despite_the_limit_per_buyer(town: Town) -> None:
    """All pay through the kiosk, which is a single buyer for the site."""
    names = [f"o{number}" for number in range(25)]
    outlets = tuple(OutletSettings(name=name) for name in names)
    async with (
        town.playing(100_000),
        open_shop(town, charger(outlets=outlets, site_power_w=700_000)),
        town_kiosk(town, "mill") as at,
    ):
        for _ in names:
            await town.grant("kiosk")
        charging = [await charge(at, name, name) for name in names]
        assert not any(each.is_over.is_set() for each in charging)
