"""Sensors that miss cars, outages and staff: cars get out, and no debt is invented."""

import pytest

from ledger_core.units import S_PER_DAY, S_PER_HOUR
from parking_agent.parking_by_hand import ParkingByHand
from parking_agent.parking_seller import ParkingSeller
from parking_agent.passes.barrier import DRIVE_OFF_S, MISSED_MAX
from tangleway.negotiation import UNKNOWN_STAY, WAY_IS_FREE, Needs
from tests.parking import bench
from tests.parking.real_cars import (
    INSIDE,
    LEFT,
    PASS_S,
    Car,
    RealPark,
    Start,
    debtor,
    fee,
    unknown_exit,
)


async def tap_twice(park: RealPark, car: Car) -> None:
    """Pay and ask again, while the exit's sensor detects nothing."""
    await park.pay_to_leave(car)
    await park.wait(DRIVE_OFF_S)
    await park.ask(car, Needs())


# --- the sensor


async def test_driver_can_report_having_left_if_the_exit_sensor_missed_the_car(
    start: Start,
) -> None:
    park = await start("relay")
    car = await park.enter("car")
    await tap_twice(park, car)
    await park.skip(S_PER_DAY)
    assert await park.ask(car, LEFT) == WAY_IS_FREE
    assert park.backend.cars == ()

    assert "says its driver" in park.backend.to_check[0].text
    assert fee(await park.ask(car, INSIDE)) > S_PER_DAY


async def test_exit_reopens_for_a_car_that_promised_to_pay_but_missed_the_first_opening(
    start: Start,
) -> None:
    park = await start("relay")
    car, park.is_node_online = await debtor(park, owes_s=60), False
    await park.pay_to_leave(car)
    await park.wait(DRIVE_OFF_S)
    await park.ask(car, Needs(), stay=UNKNOWN_STAY)
    assert park.exit.is_open


async def test_parked_car_is_still_billed_after_unused_exit_openings_made_the_sensor_look_broken(
    start: Start,
) -> None:
    """Their drivers requested the exit twice from their bays, and then stayed."""
    park = await start("relay")
    cars = [await park.enter(f"car {number}") for number in range(MISSED_MAX)]
    for car in cars:
        await tap_twice(park, car)
    await park.wait(2 * PASS_S)
    assert fee(await park.ask(cars[0], INSIDE)) > 2 * PASS_S


async def test_driver_can_leave_although_exit_sensor_is_silent_and_plate_is_unknown(
    start: Start,
) -> None:
    """The sensor is silent, the restart has deleted the waiting car's plate, and another owes."""
    park = await start("cameras")
    _, car = await debtor(park), await park.enter("KA-NN 100")
    await park.drive_to_exit(car)
    park.exit.is_sensor_silent = True
    await park.restart()
    await tap_twice(park, car)
    await park.wait(30)
    assert not car.is_inside


async def test_car_that_opened_the_exit_too_early_leaves_later_by_its_plate_without_an_alert(
    start: Start,
) -> None:
    """The sensor was silent, so its session ended on its driver's claim alone."""
    park = await start("cameras")
    car, _ = await park.enter("KA-NN 100"), await park.enter("HH-XY 4711")
    park.exit.is_sensor_silent = True
    await tap_twice(park, car)
    await park.wait(2 * DRIVE_OFF_S)
    park.exit.is_sensor_silent = False
    await park.ask(car, Needs(), stay=UNKNOWN_STAY)
    await park.drive_to_exit(car)
    assert (car.is_inside, len(park.backend.cars), park.backend.faults) == (False, 1, {})


async def test_car_that_pays_to_leave_but_then_extends_its_parking_keeps_being_billed(
    start: Start,
) -> None:
    """It has paid while the exit was open for another car."""
    park = await start("no sensor")
    first, car = await park.enter("first"), await park.enter("car")
    await park.pay_to_leave(first)
    await park.pay_to_leave(car)
    await park.pay(car, await park.ask(car, Needs(time_s=60)), leaves=False)
    await park.wait(5 * PASS_S)
    assert fee(await park.ask(car, Needs())) >= 5 * PASS_S


async def test_paid_car_owes_nothing_after_waiting_at_a_broken_exit_even_without_a_session_id(
    start: Start,
) -> None:
    """Its pass has expired at the broken exit. It has paid, so it needs no lost ticket."""
    park = await start("relay")
    car, park.exit.is_broken = await park.enter("car"), True
    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    await park.wait(2 * PASS_S)
    assert await park.ask(car, Needs(), stay=b"") == WAY_IS_FREE


# --- doubts


async def test_letting_a_car_out_by_hand_creates_no_debt_for_another_that_left_unidentified(
    start: Start,
) -> None:
    """Otherwise, the car that has left then would owe for all of the time until another exit."""
    park = await start("relay")
    gone, helped = await park.enter("gone"), await park.enter("helped")
    await park.pay(gone, park.sale_of(gone), leaves=False)
    await unknown_exit(park)
    assert await park.ask(gone, LEFT) == WAY_IS_FREE
    await park.skip(S_PER_HOUR)
    await ParkingByHand(park.backend).pass_by_hand("exit", helped.stay.hex()[:8])
    await park.skip(S_PER_DAY)
    await unknown_exit(park)
    assert await park.ask(gone, LEFT) == WAY_IS_FREE


@pytest.mark.parametrize("is_alone", [True, False])
async def test_car_that_needed_a_second_entry_opening_is_still_recorded_as_inside(
    start: Start, *, is_alone: bool
) -> None:
    """A car has taken the driver's opening, and an unknown one has left since."""
    park, first, second = await start("relay"), Car(name="in front"), Car(name="behind")
    other = None if is_alone else await park.enter("other")
    park.entry.queue += [first, second]
    await park.wait(3)
    await park.buy_stay(second)
    await park.wait(DRIVE_OFF_S)
    park.entry.back_off(second)
    await unknown_exit(park)

    park.entry.queue.append(second)
    await park.wait(3)
    await park.ask(second, Needs(time_s=60, is_at_entry=True))
    await park.wait(DRIVE_OFF_S)
    if other is not None:
        await park.pay_to_leave(other)
        await park.drive_to_exit(other, waits_s=2 * DRIVE_OFF_S)
    assert (second.is_inside, [car.stay for car in park.backend.cars]) == (True, [second.stay])


# --- several unknown exits


async def slip_out(park: RealPark, car: Car) -> None:
    """Let a car leave behind a new one, which pays for its own stay."""
    first = await park.enter("first")
    await park.drive_to_exit(first)
    await park.pay_to_leave(first)
    await park.drive_to_exit(car)
    park.exit.open(5)
    await park.wait(2 * DRIVE_OFF_S)
    assert not car.is_inside


async def test_two_cars_that_left_unrecognised_each_owe_only_until_their_own_exit(
    start: Start,
) -> None:
    park = await start("relay")
    early, late = await park.enter("early", time_s=60), await park.enter("late", time_s=60)
    for car in (early, late):
        await park.pay(car, park.sale_of(car), leaves=False)
    for car in (early, late):
        await park.skip(S_PER_HOUR)
        await slip_out(park, car)
    await park.skip(S_PER_DAY)

    owed = [fee(await park.ask(car, LEFT)) for car in (early, late)]
    assert owed == pytest.approx([S_PER_HOUR, 2 * S_PER_HOUR], abs=PASS_S)


# --- crashes


def test_crash_at_the_end_of_a_parking_session_loses_no_payment(monkeypatch) -> None:
    """The journal has the session's end, but the parked car's record lacks the payment."""
    owed = []

    async def scenario(park: bench.Bench) -> None:
        async def never_free(*_: object) -> None:
            await park.sleep(bench.LIMIT_S)

        with monkeypatch.context() as patch:
            patch.setattr(ParkingSeller, "free", never_free)
            patch.setattr(ParkingSeller, "let_go", never_free)
            while not park.entries or not await park.paid():
                await park.sleep(0.5)
            await park.site.crash()
        park.site.start()
        await park.sleep(5)
        owed.append(park.backend.status["owed"])

    park = bench.play(bench.car("anna", 60), script=scenario)
    assert owed == [0]
    park.check()
    assert (len(park.exits), len(park.bills)) == (1, 1)


async def test_car_that_slipped_out_when_another_paid_owes_only_until_that_exit_opening(
    start: Start,
) -> None:
    """The count at the exit is right, so nothing shows that the wrong stay has ended."""
    park = await start("relay")
    payer, gone = await park.enter("payer"), await debtor(park, owes_s=S_PER_HOUR)
    await park.drive_to_exit(gone)
    await park.pay_to_leave(payer)
    await park.wait(PASS_S)
    assert (payer.is_inside, gone.is_inside, park.backend.to_check) == (True, False, [])

    await park.skip(100 * S_PER_HOUR)
    assert fee(await park.ask(gone, LEFT)) == pytest.approx(S_PER_HOUR, abs=60)
