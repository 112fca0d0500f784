"""An outlet's record lasts until the cable is out: idle fees, and energy after a bill."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from charger_agent import OutletSettings
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.policy import Pricing
from charger_agent.sale.between_bills import UNPLUG_S
from tangleway.negotiation import DialogueState, Needs, Service, State, StopReason
from tangleway.runtime import BuyerSession, DriverSilentError
from tangleway.wallet import encode_address
from tests.support.patience import beside
from tests.support.town.shopper import Shopper, shopper
from tests.support.town.shops import ENERGY_PRICE, Shop, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town, key_of

POWER_W = 22_000

IDLE_FEE_PRICE = 3_600
"""An hour of blocking, so that a second costs 1. [base units]"""


class RealOutlet(SimulatedCharger):
    """A simulated outlet whose cable is plugged in by a person, not by a sale."""

    capabilities = frozenset()


@pytest.fixture
async def town() -> Town:
    """Return a town in real time."""
    town = Town(speed=1)
    for name in ("anna", "ben", "mill"):
        await town.grant(name)
    return town


@asynccontextmanager
async def site_with_car(
    town: Town, *, kiosks: tuple[str, ...] = (), **prices: int
) -> AsyncIterator[tuple[Shop, RealOutlet]]:
    mill = charger(
        outlets=(OutletSettings(name="left", driver=f"{__name__}:RealOutlet"),),
        pricing=Pricing(
            tariff=tariff(**{"energy": ENERGY_PRICE} | prices), load_percent=0, kiosks=kiosks
        ),
    )
    async with (
        town.playing(limit_s=3_600, step_s=0.25),
        open_shop(town, mill) as shop,
        beside(shop.backend.watch()),
    ):
        outlet = shop.backend.drivers["left"]
        outlet.plug_in(POWER_W)
        await town.clock.sleep(2)
        yield shop, outlet


async def begin(buyer: Shopper, energy_wh: int) -> BuyerSession:
    needs = Needs(energy_wh=energy_wh, power_w_max=POWER_W, place="left")
    session = await buyer.agree(Service.CHARGE, needs)
    assert await session.begin(POWER_W)
    return session


async def charge(town: Town, shop: Shop, buyer: Shopper, *, energy_wh: int) -> DialogueState:
    memory = await (await begin(buyer, energy_wh)).result()
    await town.until_idle(shop.desk)
    return memory


async def debt_of(buyer: Shopper) -> int:
    """Return the debt in an offer that is large enough for all of it."""
    needs = Needs(energy_wh=50_000, power_w_max=POWER_W, place="left")
    (session,) = (await buyer.offers(Service.CHARGE, needs)).values()
    await session.reject("it was only a question")
    return session.memory.owed


async def test_a_blocking_fee_runs_until_the_cable_is_out(town: Town) -> None:
    async with (
        site_with_car(town, parking_time=IDLE_FEE_PRICE) as (shop, outlet),
        shopper(town) as anna,
    ):
        anna.desk.goes_on = True
        session = await begin(anna, 1_000)
        while not shop.backend.delivery_state(session.terms).bills_idle:
            await town.clock.sleep(0.25)
        await town.clock.sleep(400)
        assert (session.memory.state, (await outlet.meter()).power_w) == (State.DELIVERING, 0)

        outlet.unplug()
        memory = await session.result()
        await town.until_idle(shop.desk)
        assert await debt_of(anna) == 0

    assert (memory.bill.usage.energy_wh, memory.stopped) == (1_000, StopReason.CABLE)
    assert GRANT - town.balance("anna") == pytest.approx(ENERGY_PRICE + 400, abs=3)


@pytest.mark.parametrize("stays_s", [UNPLUG_S - 10, UNPLUG_S + 400])
async def test_idle_time_after_the_final_bill_becomes_a_debt(town: Town, stays_s: float) -> None:
    """A buyer that ends its agreement, or is of an earlier release, does not avoid the fee."""
    async with (
        site_with_car(town, parking_time=IDLE_FEE_PRICE) as (shop, outlet),
        shopper(town) as anna,
    ):
        assert (await charge(town, shop, anna, energy_wh=1_000)).paid == ENERGY_PRICE
        await town.clock.sleep(stays_s)
        outlet.unplug()
        await town.clock.sleep(100)
        assert await debt_of(anna) == pytest.approx(max(0, stays_s - UNPLUG_S), abs=5)


async def test_full_car_cannot_avoid_the_idle_fee_by_asking_for_power(town: Town) -> None:
    async with (
        site_with_car(town, parking_time=IDLE_FEE_PRICE) as (shop, outlet),
        shopper(town) as anna,
    ):
        anna.desk.goes_on = True
        session = await begin(anna, 5_000)
        await town.clock.sleep(100)
        outlet.plug_in(0)
        await town.clock.sleep(UNPLUG_S + 130)
        assert not session.memory.ended
        assert session.memory.obstacle == "the car takes no more power"

        outlet.unplug()
        assert (await session.result()).stopped is StopReason.CABLE
        await town.until_idle(shop.desk)
        assert await debt_of(anna) == pytest.approx(120, abs=5)  # It is counted in steps of 30 s.
        assert not shop.backend.site.outlets["left"].fault


async def test_new_order_that_draws_no_power_does_not_end_the_idle_fee(town: Town) -> None:
    async with (
        site_with_car(town, parking_time=IDLE_FEE_PRICE) as (shop, outlet),
        shopper(town) as anna,
    ):
        await charge(town, shop, anna, energy_wh=1_000)
        needs = Needs(energy_wh=1_000, power_w_max=POWER_W, place="left")
        session = await anna.agree(Service.CHARGE, needs)
        assert await session.begin(0)
        await town.clock.sleep(200)
        await session.stop("it was only a trick")
        memory = await session.result()
        await town.clock.sleep(UNPLUG_S + 100)
        outlet.unplug()
        await town.clock.sleep(2)
        assert memory.paid - memory.credited == pytest.approx(200, abs=3)
        assert await debt_of(anna) == pytest.approx(100, abs=5)


@pytest.mark.parametrize("replugs", [False, True])
async def test_repeated_tiny_orders_give_the_buyer_no_free_energy(
    town: Town, replugs: bool
) -> None:
    """What flows until the device has stopped is on the next bill, or else becomes a debt."""
    wh_price = 10  # So high that rounding does not matter.
    async with (
        site_with_car(town, energy=1_000 * wh_price) as (shop, outlet),
        shopper(town) as anna,
    ):
        enable = outlet.enable

        async def stop_late(on: bool) -> None:
            await town.clock.sleep(0 if on else 1)
            await enable(on)

        outlet.enable = stop_late
        before_wh = (await outlet.meter()).energy_wh
        for _ in range(12):
            assert (await charge(town, shop, anna, energy_wh=2)).bill.usage.energy_wh == 2
            if replugs:
                outlet.unplug()
                await town.clock.sleep(2)
                outlet.plug_in(POWER_W)
        flowed_wh = (await outlet.meter()).energy_wh - before_wh

    paid_wh = (GRANT - town.balance("anna")) / wh_price
    last_order_wh = 2 * POWER_W * 1.5 / 3_600  # It was 6 Wh more for each order.
    assert abs(flowed_wh - paid_wh) <= last_order_wh


async def test_next_car_is_not_billed_for_the_previous_cars_energy(town: Town) -> None:
    async with (
        site_with_car(town) as (shop, outlet),
        shopper(town) as anna,
        shopper(town, "ben") as ben,
    ):
        await charge(town, shop, anna, energy_wh=1)
        outlet.unplug()
        await town.clock.sleep(2)
        outlet.plug_in(POWER_W)
        before_wh = (await outlet.meter()).energy_wh
        await charge(town, shop, ben, energy_wh=100)
        assert (await outlet.meter()).energy_wh - before_wh >= 100


async def test_kiosk_visitor_is_not_billed_for_the_previous_visitors_energy(town: Town) -> None:
    """All visitors buy with the kiosk's account."""
    address = encode_address(key_of("anna").public_key, network="town")
    async with site_with_car(town, kiosks=(address,)) as (shop, outlet), shopper(town) as kiosk:
        await charge(town, shop, kiosk, energy_wh=1)
        await outlet.set_limit(POWER_W, valid_for_s=60)
        await outlet.enable(True)  # The device is slow to stop.
        await town.clock.sleep(10)
        await outlet.enable(False)
        outlet.unplug()
        await town.clock.sleep(2)

        outlet.plug_in(POWER_W)
        before_wh = (await outlet.meter()).energy_wh
        await charge(town, shop, kiosk, energy_wh=100)
        assert (await outlet.meter()).energy_wh - before_wh >= 100


async def test_no_idle_fee_accrues_after_an_outage_in_which_cars_could_have_swapped(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Half a minute is enough for one car to leave and another to come."""

    async def stay_silent() -> None:
        raise DriverSilentError("it does not answer")

    async with (
        site_with_car(town, parking_time=IDLE_FEE_PRICE) as (shop, outlet),
        shopper(town) as anna,
    ):
        await charge(town, shop, anna, energy_wh=1_000)
        with monkeypatch.context() as patch:
            patch.setattr(outlet, "status", stay_silent)
            await town.clock.sleep(30)
        await town.clock.sleep(UNPLUG_S + 100)
        assert await debt_of(anna) == 0


async def test_a_car_cannot_avoid_the_fee_by_asking_for_one_watt(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tangleway.runtime.sessions.seller.stalls.STALL_FREE_S", 30)
    async with (
        site_with_car(town, parking_time=IDLE_FEE_PRICE) as (shop, outlet),
        shopper(town) as anna,
    ):
        anna.desk.goes_on = True
        session = await begin(anna, 5_000)
        await town.clock.sleep(70)
        session.demand(1)
        await town.clock.sleep(UNPLUG_S + 180)
        outlet.unplug()
        await session.result()
        await town.until_idle(shop.desk)
        assert await debt_of(anna) == pytest.approx(120, abs=30)
