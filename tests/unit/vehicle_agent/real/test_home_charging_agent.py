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


async def test_charge_continues_across_a_clean_restart_of_the_site(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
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


async def test_car_charges_after_a_one_minute_node_outage(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node goes offline when the hold is submitted."""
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


async def test_lowered_spending_limit_applies_to_the_running_charge_after_a_restart(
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


async def test_home_charging_stays_within_the_monthly_limit_across_a_restart(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    car, most = HomeCar(town, monkeypatch), 500
    async with town.playing(step_s=0.2), open_shop(town, charger()):
        for _ in range(2):
            async with car.living(purse=SpendingLimits(monthly_spend_max=most)):
                await town.clock.sleep(60)
    assert 0.9 * most < sum(each.paid for each in await car.charges()) <= most


async def test_daily_budget_renews_once_per_day(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car is still plugged in on the next day."""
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


async def test_car_that_first_seemed_full_charges_once_it_reports_a_low_state_of_charge(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first one is from before the drive home."""
    car = HomeCar(town, monkeypatch, charge=100)
    async with town.playing(step_s=0.2), open_shop(town, charger()), car.living():
        await town.clock.sleep(30)
        assert await car.charges() == []
        car.data.say(charge=10)
        await car.until_charged()


async def test_manually_stopped_charge_is_not_restarted_until_the_next_plug_in(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This holds after a restart of the agent too."""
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
async def test_strangers_car_at_the_home_outlet_is_paid_for_only_once_and_briefly(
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


async def test_car_charging_elsewhere_does_not_pay_for_a_foreign_car_at_home(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its own data keeps reporting that it is plugged in and charging."""
    car = HomeCar(town, monkeypatch, is_there=False, charging=1)
    async with town.playing(step_s=0.2), open_shop(town, charger()), car.living():
        for _ in range(10):
            await town.clock.sleep(10)
            car.data.say(plugged=1, charging=1)
        assert await car.charges() == []
        car.data.say(charging=0)
        car.is_there = True
        await car.until_charged()


async def test_charge_ending_just_after_the_daily_budget_renews_leaves_most_of_the_new_budget(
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


async def test_strangers_car_that_keeps_replugging_at_the_home_outlet_is_paid_for_only_twice(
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


async def test_stranger_gets_no_energy_if_our_car_charges_elsewhere_while_the_home_start_fails(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another car is at the outlet, and the owner's car begins to charge elsewhere."""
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


async def test_restart_after_a_completed_charge_buys_no_more_energy_until_the_next_plug_in(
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


async def test_new_plug_in_seen_only_by_the_site_starts_a_new_charge(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car's data has missed the drive in between."""
    car = HomeCar(town, monkeypatch, charge=70)
    async with town.playing(6_000, step_s=0.2), open_shop(town, charger()), car.living():
        await car.until_charged(wh=ORDERED_WH - 100)
        await town.clock.sleep(60)
        assert [each.ended for each in await car.charges()] == [True]
        car.plugged_us = town.clock.now_us()
        await car.until_charged(2)
