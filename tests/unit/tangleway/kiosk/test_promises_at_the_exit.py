"""A promise to pay lasts for as long as it can open the exit."""

from collections.abc import Callable

import pytest

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE
from parking_agent.pass_rules import NEXT_DRIVER_S
from tangleway.kiosk import SaleStage
from tangleway.runtime import DriverSilentError
from tests.market.shops import car_park, open_shop
from tests.market.town import Town
from tests.market.town_kiosk import TownKiosk, town_kiosk
from tests.unit.tangleway.kiosk.test_locked_in import SENSED
from tests.unit.tangleway.kiosk.test_promises import ended, leave_without_ledger, parked


async def promise(at: TownKiosk, card: str, number: str) -> None:
    await leave_without_ledger(at, card, number)
    while (await at.kiosk.sale("leaving")).stage is not SaleStage.OWING:
        await at.town.clock.sleep(0.1)


async def test_the_exit_opens_for_a_promise_although_its_sensor_misses_the_car(town: Town) -> None:
    async with town.playing(limit_s=4_000), open_shop(town, car_park(exit=SENSED)) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            await promise(at, card, number)
            assert await at.kiosk.open_again(await at.kiosk.sale("leaving"))
            await town.clock.sleep(5)
            assert shop.trade._exit.pulses == 1
            town.ledger.away = 0


async def test_attempts_to_pay_do_not_hurry_the_exit(town: Town) -> None:
    """The vehicle at the exit may be another car, whose driver is about to pay."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park(exit=SENSED)) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            await promise(at, card, number)
            town.ledger.away = 0
            await town.clock.sleep(2 * NEXT_DRIVER_S)
            shop.trade._exit.vehicle_comes()
            await town.clock.sleep(NEXT_DRIVER_S - 2)
            assert shop.trade._exit.pulses == 0


@pytest.mark.heavy
async def test_a_lost_answer_ends_no_promise(town: Town, monkeypatch: pytest.MonkeyPatch) -> None:
    """The exit is broken, and the car park's answer about the promise does not arrive."""

    async def fail(*_: object, **__: object) -> None:
        raise DriverSilentError("no answer")

    async with town.playing(limit_s=6_000), open_shop(town, car_park()) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            monkeypatch.setattr(shop.trade, "_open_barrier", fail)
            await promise(at, card, number)
            town.ledger.away = 0
            await town.clock.sleep(59 * S_PER_MINUTE)
            monkeypatch.setattr(at.kiosk._offers, "exit_price", fail)
            await town.clock.sleep(3 * S_PER_MINUTE)
            monkeypatch.undo()
            assert (await ended(at, "leaving")).paid > 0


@pytest.mark.heavy
async def test_a_promise_is_kept_if_the_car_park_allows_more_time(town: Town) -> None:
    settings = car_park(exit=SENSED, leave_within_s=S_PER_HOUR / 2)
    async with town.playing(limit_s=4_000), open_shop(town, settings) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            await promise(at, card, number)
            town.ledger.away = 0
            await town.clock.sleep(29 * S_PER_MINUTE)
            await shop.trade._exit.drive_through()
            assert (await ended(at, "leaving")).paid > 0


@pytest.mark.heavy
@pytest.mark.parametrize("is_ledger_back", [True, False])
async def test_a_promise_is_kept_if_the_exit_is_broken_for_long(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_ledger_back: bool
) -> None:
    async def fail(*_: object, **__: object) -> None:
        raise DriverSilentError("the barrier does not answer")

    async with town.playing(limit_s=6_000), open_shop(town, car_park()) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            monkeypatch.setattr(shop.trade, "_open_barrier", fail)
            await promise(at, card, number)
            if is_ledger_back:
                town.ledger.away = 0
            await town.clock.sleep(70 * S_PER_MINUTE)
            monkeypatch.undo()
            await town.clock.sleep(2 * S_PER_MINUTE)
            assert not shop.trade.cars
            town.ledger.away = 0
            assert (await ended(at, "leaving")).paid > 0


async def test_a_promise_is_kept_if_the_kiosk_restarts_before_the_car_leaves(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kiosk was killed before the car park's answer."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park(exit=SENSED)) as shop:
        card, number = await parked(town, "square")

        def carry(deliver: Callable[[], None], **_: str) -> None:
            if not shop.trade.status["promised"]:
                deliver()

        monkeypatch.setattr(town.network, "carry", carry)
        async with town_kiosk(town, "square") as at:
            await leave_without_ledger(at, card, number)
            while not shop.trade.status["promised"]:
                await town.clock.sleep(0.1)
        monkeypatch.undo()
        town.ledger.away = 0
        async with town_kiosk(town, "square") as at:
            await town.clock.sleep(5 * S_PER_MINUTE)
            await shop.trade._exit.drive_through()
            assert (await ended(at, "leaving")).paid > 0
