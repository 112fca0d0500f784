"""One payment pays for its time once, and lets one car out."""

import asyncio

import pytest

from ledger_core.units import S_PER_DAY, S_PER_HOUR
from parking_agent.passes.barrier import DRIVE_OFF_S
from parking_agent.passes.lane import NEXT_DRIVER_S
from tangleway.negotiation import UNKNOWN_STAY, WAY_IS_FREE, DialogueEnd, Needs
from tangleway.runtime import end_tasks
from tangleway.runtime.clock import pass_turns
from tests.parking.real_cars import (
    INSIDE,
    LEFT,
    PASS_S,
    Car,
    RealPark,
    Sale,
    Start,
    debtor,
    fee,
    unknown_exit,
)


async def pay_far_from_exit(park: RealPark) -> Car:
    """Return a car that has not used the opening of an exit without a sensor."""
    car = await park.enter("car")
    await park.pay_to_leave(car)
    await park.wait(DRIVE_OFF_S)
    return car


async def pay_without_ledger(park: RealPark, car: Car, *, leaves: bool = True) -> Sale | None:
    """Take the ledger offline, and let a car sign the voucher for its running sale."""
    sale, park.is_node_online = park.sale_of(car), False
    await park.pay(car, sale, leaves=leaves)
    return sale


async def car_at_entry(park: RealPark) -> Car:
    park.entry.queue.append(car := Car(name="car"))
    await park.wait(3)
    return car


# --- one car for one payment


async def test_car_that_reaches_the_exit_just_before_its_pass_expires_leaves_normally(
    start: Start,
) -> None:
    park = await start("relay")
    car, _ = await park.enter("late"), await park.enter("other")
    await park.pay_to_leave(car)
    await park.wait_until_pass_ends(car, before_s=NEXT_DRIVER_S + 3)
    car.is_holding_back = True
    await park.drive_to_exit(car, waits_s=NEXT_DRIVER_S + 4)
    car.is_holding_back = False
    await park.wait(3)
    assert (car.is_inside, len(park.backend.cars), park.backend.faults) == (False, 1, {})


async def test_payment_settled_after_a_ledger_outage_does_not_let_the_car_out_free_a_day_later(
    start: Start,
) -> None:
    park = await start("relay")
    car = await park.enter("car")
    sale = await pay_without_ledger(park, car)
    await park.skip(S_PER_DAY)
    await park.settle(car, sale)
    assert fee(await park.ask(car, Needs())) > S_PER_DAY


# --- no time is free, and none is paid twice


async def test_paying_twice_for_the_same_past_time_does_not_erase_the_fee_for_later_parking(
    start: Start,
) -> None:
    """The driver falsely claims to have left, keeps two offers, and retracts the claim."""
    park = await start("relay")
    car = await debtor(park, owes_s=600)
    await unknown_exit(park)
    await park.skip(S_PER_DAY)
    first, second = await park.ask(car, LEFT), await park.ask(car, LEFT)
    await park.pay(car, first)
    await park.ask(car, INSIDE)
    await park.pay(car, second)
    assert fee(await park.ask(car, Needs())) > S_PER_DAY


@pytest.mark.parametrize("is_node_online", [True, False])
async def test_car_that_accepts_two_offers_for_the_same_parking_time_is_charged_only_once(
    start: Start, *, is_node_online: bool
) -> None:
    park = await start("relay")
    car = await debtor(park)
    first, second = await park.ask(car, Needs()), await park.ask(car, Needs())
    await park.pay(car, first)
    park.is_node_online = is_node_online
    await park.pay(car, second)
    assert car.paid + park.backend.status["promised"] < S_PER_DAY + PASS_S


@pytest.mark.parametrize("restarts", [True, False])
async def test_payment_settled_after_the_car_is_presumed_gone_is_still_credited(
    start: Start, *, restarts: bool
) -> None:
    """The ledger is slow, and the driver has tapped too early."""
    park = await start("no sensor")
    car = await park.enter("car")
    await park.skip(S_PER_HOUR)
    sale = await pay_without_ledger(park, car)
    if restarts:
        await park.restart()
    await park.settle(car, sale)
    assert fee(await park.ask(car, INSIDE)) < 10


async def test_driver_who_reports_an_earlier_exit_owes_only_until_then_despite_a_promise_to_pay(
    start: Start,
) -> None:
    park = await start("relay")
    car = await debtor(park, owes_s=1)
    await unknown_exit(park)
    await park.skip(S_PER_DAY)
    park.is_node_online = False
    await park.pay_to_leave(car)
    assert fee(await park.ask(car, LEFT)) < PASS_S


async def test_repeatedly_pausing_short_parking_extensions_gives_no_free_parking_time(
    start: Start,
) -> None:
    park = await start("relay")
    car = await debtor(park, owes_s=1)
    for _ in range(10):
        sale = await park.ask(car, Needs(time_s=60))
        await park.accept(car, sale)
        await park.backend.pause(sale.terms)
        await park.wait(9)
        await park.backend.deliver(sale.terms, 0)
        await park.pay(car, sale, leaves=False)
    assert car.paid + park.backend.status["owed"] >= park.now_s - car.entered_s - 10


async def test_waiting_at_a_broken_exit_is_not_billed_even_if_the_car_backs_off(
    start: Start,
) -> None:
    park = await start("relay")
    car, park.exit.is_broken = await park.enter("car"), True
    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    await park.wait(600)
    park.exit.back_off(car)
    await park.wait(1)
    assert park.backend.status["owed"] < 90


# --- nobody is locked in, and no bay is blocked


async def test_new_session_cannot_use_the_id_reserved_for_unknown_sessions(start: Start) -> None:
    """Otherwise, all requests for a second opening would be answered for this session."""
    park = await start("relay")
    car = await car_at_entry(park)
    offer = await park.ask(car, Needs(time_s=60), stay=None, dialogue=UNKNOWN_STAY)
    assert not await park.accept(car, offer)


async def test_paying_a_promised_fee_does_not_lock_in_a_car_whose_exit_opening_another_car_took(
    start: Start,
) -> None:
    """The first car has left on the promise, which the kiosk pays while the second drives up."""
    park = await start("relay")
    second, first = await debtor(park, owes_s=60), await park.enter("first")
    await park.drive_to_exit(first)
    park.is_node_online = False
    await park.pay_to_leave(second)
    await park.wait(2 * DRIVE_OFF_S)

    park.is_node_online = True
    assert await park.ask(second, Needs(), stay=UNKNOWN_STAY) == WAY_IS_FREE
    await park.pay_to_leave(second)
    await park.drive_to_exit(second)
    assert not second.is_inside


async def test_sensorless_exit_reopens_for_a_paid_driver_who_reports_being_inside_and_then_gone(
    start: Start,
) -> None:
    park = await start("no sensor")
    car = await pay_far_from_exit(park)
    for needs in (INSIDE, LEFT):
        await park.ask(car, needs)
    assert await park.ask(car, Needs(), stay=UNKNOWN_STAY) == WAY_IS_FREE
    await park.drive_to_exit(car)
    assert not car.is_inside


async def test_car_that_stays_after_a_sensorless_exit_opened_twice_owes_for_all_its_time(
    start: Start,
) -> None:
    park = await start("no sensor")
    car = await pay_far_from_exit(park)
    await park.ask(car, INSIDE)
    await park.ask(car, Needs(), stay=UNKNOWN_STAY)
    await park.skip(S_PER_DAY)
    assert fee(await park.ask(car, INSIDE)) > S_PER_DAY


async def test_hanging_entry_barrier_does_not_leave_a_bay_occupied(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    park = await start("relay")
    car = await car_at_entry(park)
    sale = await park.ask(car, Needs(time_s=60), stay=None)
    await park.backend.arrived(sale)
    monkeypatch.setattr(park.backend._entry, "pulse_open", lambda _: asyncio.Event().wait())
    opening = asyncio.create_task(park.backend.deliver(sale.terms, 0))
    await pass_turns()
    await end_tasks(opening)
    await park.backend.free(sale.terms, DialogueEnd.RELEASED)
    assert (park.backend.car_park.occupancy, list(park.backend._stays)) == (0, [])


# --- restarts


async def test_restart_does_not_open_the_exit_for_a_car_that_has_extended_its_parking(
    start: Start,
) -> None:
    """The exit was broken, so the driver has booked more time."""
    park = await start("no sensor")
    car, park.exit.is_broken = await park.enter("car"), True
    await park.pay_to_leave(car)
    await park.accept(car, await park.ask(car, Needs(time_s=S_PER_HOUR)))
    park.exit.is_broken = False
    await park.restart()
    assert (park.exit.is_open, len(park.backend.cars)) == (False, 1)


async def test_parking_fee_settled_late_after_a_ledger_outage_is_not_owed_again_after_a_restart(
    start: Start,
) -> None:
    park = await start("relay")
    car = await park.enter("car")
    await park.skip(S_PER_HOUR)
    sale = await pay_without_ledger(park, car, leaves=False)
    await park.ask(car, Needs(time_s=60))
    await park.settle(car, sale)
    await park.restart()
    assert park.backend.status["owed"] < 10


async def test_car_under_the_exit_barrier_during_a_restart_is_recorded_as_gone(
    start: Start,
) -> None:
    park = await start("relay")
    car = await park.enter("car")
    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    await park.restart()
    await park.wait(3)
    assert (car.is_inside, park.backend.cars) == (False, ())
