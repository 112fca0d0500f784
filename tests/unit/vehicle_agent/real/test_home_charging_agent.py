"""A real car charges at home in the night, whatever happens."""

import asyncio
from contextlib import suppress
from unittest.mock import AsyncMock

import msgspec
import pytest

from charger_agent.agent import ChargerAgent
from tangleway.buying import NOT_OUR_CAR, CardBuyer
from tangleway.negotiation import DialogueState, StopReason
from tangleway.runtime import DriverRefusedError
from tests.support.patience import beside
from tests.support.town.home_car import HomeCar
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town
from vehicle_agent.budget import SpendingLimits
from vehicle_agent.real import cable_check, spending
from vehicle_agent.real.requested_energy import CHARGE_AGE_S

pytestmark = pytest.mark.heavy

ORDERED_WH = 6_000
"""From 70 to 80 % of 50 kWh, and a fifth more."""


async def test_a_site_that_is_updated_in_the_night_charges_on(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its service manager stops it properly, and starts it again; the same charge goes on."""
    car = HomeCar(town, monkeypatch, charge=70)
    async with town.playing(step_s=0.2), car.living():
        async with town.runtime(charger(), "charger") as site:
            serving = asyncio.create_task(ChargerAgent(charger(), site).run())
            await car.until_charged(wh=1_000)
            serving.cancel()
            with suppress(asyncio.CancelledError):
                await serving
        async with (
            town.runtime(charger(), "charger") as site,
            beside(ChargerAgent(charger(), site).run()),
        ):
            while not (await car.charges())[0].ended:
                await town.clock.sleep(1)
            await town.clock.sleep(120)
    (charge,) = await car.charges()
    assert charge.quantity == pytest.approx(ORDERED_WH, abs=100)


async def test_a_node_that_is_offline_for_a_minute_leaves_no_car_empty(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It vanishes when the money is set aside."""
    car = HomeCar(town, monkeypatch)
    async with town.playing(step_s=0.2), open_shop(town, charger()):
        town.ledger.dropped_hold = 1_000_000
        async with car.living():
            await town.clock.sleep(60)
            town.ledger.offline = 0
            await car.until_charged()


async def test_an_agent_that_is_killed_before_its_purchase_has_spent_nothing(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The next start has all its money."""
    car, is_reached = HomeCar(town, monkeypatch), asyncio.Event()

    async def buy(*_: object, **__: object) -> None:
        is_reached.set()
        await asyncio.Event().wait()

    async with town.playing(step_s=0.2), open_shop(town, charger()):
        with monkeypatch.context() as patch:
            patch.setattr(CardBuyer, "buy", buy)
            async with car.living():
                await is_reached.wait()
        async with car.living():
            await car.until_charged()


async def test_a_killed_agent_goes_on_with_its_charge(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car has reported nothing new since."""
    car = HomeCar(town, monkeypatch, charge=70)
    async with town.playing(step_s=0.2), open_shop(town, charger()):
        async with car.living():
            await car.until_charged(wh=1_000)
        async with car.living():
            await car.until_charged(wh=ORDERED_WH - 100)
            await town.clock.sleep(120)
    (charge,) = await car.charges()
    assert charge.ended
    assert charge.quantity == pytest.approx(ORDERED_WH, abs=100)


async def test_a_lower_limit_ends_the_running_charge_at_the_next_start(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its hold was made for the earlier limit."""
    car, most = HomeCar(town, monkeypatch), 1_000
    async with town.playing(step_s=0.2), open_shop(town, charger()):
        async with car.living():
            await car.until_charged(wh=1_000)
        async with car.living(at_most=most):
            await car.until_charged(2)
            await town.clock.sleep(120)
    assert 0.9 * most < sum(each.paid for each in await car.charges()) <= most


async def test_a_wish_spends_no_more_than_the_purse_allows(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The limits of a month and of a day hold together, also after a restart."""
    car, most = HomeCar(town, monkeypatch), 500
    async with town.playing(step_s=0.2), open_shop(town, charger()):
        for _ in range(2):
            async with car.living(purse=SpendingLimits(monthly_spend_max=most)):
                await town.clock.sleep(60)
    assert 0.9 * most < sum(each.paid for each in await car.charges()) <= most


async def test_each_day_brings_new_money_once(town: Town, monkeypatch: pytest.MonkeyPatch) -> None:
    """The next day finds the car still plugged in."""
    car, most, day_us = HomeCar(town, monkeypatch), 1_000, 0
    monkeypatch.setattr(spending, "latest_time_us", lambda *_: day_us)
    async with town.playing(step_s=0.2), open_shop(town, charger()), car.living(at_most=most):
        await car.until_charged()
        await town.clock.sleep(60)
        assert len(await car.charges()) == 1
        day_us = town.clock.now_us()
        await car.until_charged(2)
        await town.clock.sleep(60)
    first, second = [each.paid for each in await car.charges()]
    assert 0.9 * most < min(first, second)
    assert max(first, second) <= most


async def test_a_new_state_of_charge_begins_a_charge(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first one is from before the drive home."""
    car = HomeCar(town, monkeypatch, charge=100)
    async with town.playing(step_s=0.2), open_shop(town, charger()), car.living():
        await town.clock.sleep(30)
        assert await car.charges() == []
        car.data.say(charge=10)
        await car.until_charged()


async def test_a_charge_that_a_person_has_ended_stays_ended(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only another cable begins a new one, also after a restart of the agent."""
    car = HomeCar(town, monkeypatch)
    async with town.playing(step_s=0.2), open_shop(town, charger()) as shop:
        device = shop.backend.drivers["left"]
        async with car.living():
            await car.until_charged(wh=1_000)
            stopped = msgspec.structs.replace(await device.status(), stopped=StopReason.LOCAL)
            with monkeypatch.context() as patch:
                patch.setattr(device, "status", AsyncMock(return_value=stopped))
                await town.clock.sleep(5)
            await town.clock.sleep(60)
        async with car.living():
            await town.clock.sleep(60)
            assert len(await car.charges()) == 1
            car.plugged_us = town.clock.now_us()
            await car.until_charged(2)


@pytest.mark.parametrize("is_restarted", [False, True])
async def test_a_guest_is_paid_for_only_once_and_briefly(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_restarted: bool
) -> None:
    """The owner's car comes later, and charges."""
    monkeypatch.setattr(cable_check, "DISAGREEMENT_US", 5_000_000)
    car = HomeCar(town, monkeypatch, is_there=False)
    async with town.playing(step_s=0.2), open_shop(town, charger()):
        for _ in range(1 + is_restarted):
            async with car.living():
                await town.clock.sleep(60)
        (charge,) = await car.charges()
        assert charge.reason == NOT_OUR_CAR
        car.plugged_us = town.clock.now_us()
        car.is_there = True
        async with car.living():
            await car.until_charged(2)


async def test_a_car_that_charges_elsewhere_pays_for_nobody(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A guest stands at its outlet; its own data repeats that it is plugged in and charges."""
    car = HomeCar(town, monkeypatch, is_there=False, charging=1)
    async with town.playing(step_s=0.2), open_shop(town, charger()), car.living():
        for _ in range(10):
            await town.clock.sleep(10)
            car.data.say(plugged=1, charging=1)
        assert await car.charges() == []
        car.data.say(charging=0)
        car.is_there = True
        await car.until_charged()


async def test_a_charge_that_ends_just_after_a_new_day_leaves_its_money(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Otherwise a car at a slow outlet would stay empty every other night."""
    town, most, day_us = Town(speed=1.0), 1_000, 0
    await town.grant("anna")
    car = HomeCar(town, monkeypatch)
    monkeypatch.setattr(spending, "latest_time_us", lambda *_: day_us)
    async with town.playing(5_000, step_s=1), open_shop(town, charger()), car.living(at_most=most):
        while sum(each.billed for each in await car.charges()) < 0.8 * most:
            await town.clock.sleep(1)
        day_us = town.clock.now_us()
        await car.until_charged(2)
        second = DialogueState.decode((await car.charges())[1].snapshot)
    assert 0.7 * most < second.terms.limits.amount_max < 0.9 * most


async def test_a_guest_who_plugs_in_again_and_again_is_paid_for_twice(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The owner's car charges as soon as it has reported its drive home."""
    monkeypatch.setattr("vehicle_agent.real.charge_visit.PREHEAT_WH", 500)
    town = Town(speed=1.0)
    await town.grant("anna")
    car = HomeCar(town, monkeypatch, is_there=False)
    async with town.playing(4_000, step_s=0.5), open_shop(town, charger()), car.living():
        for _ in range(5):
            await town.clock.sleep(400)
            car.plugged_us = town.clock.now_us()
        assert len(await car.charges()) == 2

        car.data.say(plugged=0)
        await town.clock.sleep(5)
        car.is_there = True
        car.data.say(plugged=1)
        await car.until_charged(3)
        await car.until_charged(wh=2_000)  # That is more than a guest gets.


async def test_a_start_that_failed_proves_nothing(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A guest stands at the outlet; then the owner's car begins to charge elsewhere."""
    car = HomeCar(town, monkeypatch, is_there=False)
    async with town.playing(step_s=0.2), open_shop(town, charger()) as shop:
        device, refused = shop.backend.drivers["left"], asyncio.Event()
        enable = device.enable

        async def refuse_once(on: bool) -> None:
            if on and not refused.is_set():
                car.data.say(charging=1)
                refused.set()
                raise DriverRefusedError("the station refuses")
            await enable(on)

        monkeypatch.setattr(device, "enable", refuse_once)
        async with car.living():
            await refused.wait()
            await town.clock.sleep(100)
        assert not any(each.quantity for each in await car.charges())


async def test_a_complete_charge_stays_complete_after_a_restart(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car sleeps, and its agent starts much later; only another cable begins a new charge."""
    car = HomeCar(town, monkeypatch, charge=70)
    async with town.playing(3_000, step_s=0.2), open_shop(town, charger()):
        async with car.living():
            await car.until_charged(wh=ORDERED_WH - 100)
            await town.clock.sleep(CHARGE_AGE_S + 60)
        async with car.living():
            await town.clock.sleep(60)
            assert len(await car.charges()) == 1
            car.plugged_us = town.clock.now_us()
            car.data.say(charge=60)
            await car.until_charged(2)


async def test_a_drive_that_the_data_misses_ends_the_last_charge(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car has got its order, and reports nothing new; only the site has seen it leave."""
    car = HomeCar(town, monkeypatch, charge=70)
    async with town.playing(6_000, step_s=0.2), open_shop(town, charger()), car.living():
        await car.until_charged(wh=ORDERED_WH - 100)
        await town.clock.sleep(60)
        assert [each.ended for each in await car.charges()] == [True]
        car.plugged_us = town.clock.now_us()
        await car.until_charged(2)
