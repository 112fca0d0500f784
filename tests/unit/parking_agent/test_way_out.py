"""Who may leave, and when a stay ends, at an exit whose sensor detects cars."""

import asyncio

import pytest

from parking_agent import BarrierSettings, Position
from parking_agent.car_parks.outages import QUEUE_REPORTED_S
from parking_agent.car_parks.stays import ONLINE_EVERY_S
from parking_agent.car_parks.way_out import QUEUE_FREE_S, TOO_SLOW_S
from parking_agent.parking_by_hand import ParkingByHand
from parking_agent.parking_seller import ParkingSeller
from parking_agent.passes.barrier import DRIVE_OFF_S, MISSED_MAX, TRAILER_GAP_S
from parking_agent.passes.lane import NEXT_DRIVER_S
from tangleway.negotiation import (
    PAID_LATER,
    WAY_IS_FREE,
    Cfp,
    DialogueEnd,
    Needs,
    Service,
    Terms,
    Usage,
)
from tangleway.negotiation.messages import PAY_LATER
from tangleway.runtime import DriverSilentError, MemoryJournal, end_tasks
from tangleway.runtime.clock import pass_turns
from tests.support.dialogues.memories import agreed, memory_of
from tests.support.parking.loop_gate import RELAY_GATE
from tests.support.parking.park_bench import (
    DAY_S,
    LEAVE_WITHIN_S,
    SPEED,
    SensedPark,
    books_a_minute,
    leaves_twice,
)
from tests.support.town.shops import HOUR_PRICE


@pytest.fixture
async def park() -> SensedPark:
    """Return an open car park."""
    park = SensedPark()
    await park.backend.open()
    return park


def bays(seller: ParkingSeller) -> int:
    """Return the number of bays that are taken."""
    return round(seller.car_park.occupancy * 5)


async def test_paying_at_the_exit_opens_it_at_once(park: SensedPark) -> None:
    """The session ends when the sensor has seen the car go."""
    terms = await park.enter()
    await park.comes()
    await park.pays(terms)
    assert (park.exit.pulses, bays(park.backend)) == (1, 1)
    await park.drives_off()
    assert (park.exit.pulses, bays(park.backend), park.backend.faults) == (1, 0, {})


async def backed_off() -> tuple[SensedPark, Terms]:
    """Return a car park whose exit has opened for a car, and closed before the car has moved."""
    park = SensedPark(driver=RELAY_GATE)
    await park.backend.open()
    terms = await park.enter()
    await park.pass_time(1_800)
    await park.comes()
    await park.pays(terms)
    await park.clock.advance(DRIVE_OFF_S + 1)
    await park.drives_off()
    return park, terms


async def test_car_that_backs_off_from_the_exit_keeps_its_exit_pass() -> None:
    park, _ = await backed_off()
    await park.clock.advance(600)
    assert (park.exit.pulses, bays(park.backend), park.backend.status["owed"]) == (1, 1, 0)
    assert await park.comes(waits_s=NEXT_DRIVER_S + 1) == 2
    await park.drives_off()
    assert (park.backend.cars, park.backend.faults) == ((), {})


async def test_car_that_backs_off_and_parks_on_pays_only_for_the_extra_time() -> None:
    park, terms = await backed_off()
    await park.clock.advance(DAY_S)
    assert await park.comes(waits_s=NEXT_DRIVER_S + 1) == 1

    way_out = await park.asks_to_leave(terms, 2, stay=terms.dialogue)
    (parked,) = park.backend.cars
    stayed_s = round(park.clock.story_s())
    whole = terms.tariff.cost(Usage(time_s=3_600, idle_s=stayed_s - 3_600))
    assert parked.paid + way_out.tariff.cost(Usage()) == pytest.approx(whole, abs=3)


async def test_slow_car_wrongly_thought_inside_owes_nothing_once_its_driver_says_it_has_left() -> (
    None
):
    """The relay does not know that the barrier's own loop has held it open."""
    park, terms = await backed_off()
    await park.clock.advance(DAY_S)
    offer = await park.asks(terms, 2, Needs(time_s=60), stay=terms.dialogue)
    assert park.backend.seen_car(offer).may_have_left_s == pytest.approx(DAY_S, abs=20)

    assert await park.says_left(terms, 3) == WAY_IS_FREE
    assert (bays(park.backend), park.backend.status["promised"], park.exit.pulses) == (0, 0, 1)


async def test_session_ends_when_a_slow_car_leaves_while_the_barrier_is_still_open() -> None:
    park = SensedPark(pulse_s=60)
    await park.backend.open()
    terms = await park.enter()
    await park.comes()
    await park.pays(terms)
    await park.clock.advance(5 * DRIVE_OFF_S)
    await park.drives_off()
    assert park.backend.cars == ()


async def test_car_not_seen_leaving_owes_for_the_time_until_its_driver_reports_it_gone(
    park: SensedPark,
) -> None:
    terms = await park.enter()
    await park.pays(terms)
    await park.clock.advance(DAY_S)
    offer = await park.says_left(terms, 3)
    assert (offer.place, bays(park.backend), park.exit.pulses) == (PAID_LATER, 0, 0)
    assert offer.tariff.cost(Usage()) > 20 * HOUR_PRICE


@pytest.mark.parametrize("is_there", [True, False])
async def test_restart_at_the_open_exit_ends_the_session_only_once_the_car_is_gone(
    *, is_there: bool
) -> None:
    journal = MemoryJournal()
    before, after = SensedPark(journal), SensedPark(journal)
    await before.backend.open()
    terms = await before.enter()
    await before.comes()
    await before.pays(terms)
    await before.backend.close()

    if is_there:
        after.exit.vehicle_comes()
    await after.backend.open()
    await after.clock.advance(60)
    assert (after.exit.pulses, len(after.backend.cars)) == (0, is_there)
    if is_there:
        await after.asks_to_leave(terms, 2, stay=terms.dialogue)
        await after.drives_off()
        assert (after.exit.pulses, after.backend.cars) == (1, ())


async def test_a_sensor_that_always_detects_a_car_is_ignored(park: SensedPark) -> None:
    """Otherwise no session would end, and one payment could open the exit repeatedly."""
    terms = await park.enter()
    await park.comes()
    await park.pays(terms)
    for number in range(2, 9):
        await park.clock.advance(30)
        await park.asks_to_leave(terms, number)
    assert (park.exit.pulses, park.backend.cars) == (MISSED_MAX + 1, ())  # With the second opening.
    assert park.backend.faults["exit"] == "its sensor always detects a car: check the sensor"
    await park.drives_off()
    assert "exit" not in park.backend.faults


async def test_paying_from_the_bay_without_leaving_does_not_end_the_session(
    park: SensedPark,
) -> None:
    """The car stays for days, keeps its bay, and pays for all of its time when it leaves."""
    terms = await park.enter()
    await park.pays(terms)
    await park.clock.advance(5 * DAY_S)
    (parked,) = park.backend.cars
    assert (park.exit.pulses, bays(park.backend)) == (0, 1)
    price = parked.tariff.cost(Usage(time_s=3_600, idle_s=5 * 86_400 - 3_600))
    assert park.backend.owed(parked) == pytest.approx(price, abs=2)
    await park.comes()
    way_out = await park.asks_to_leave(terms, 2, stay=terms.dialogue)
    assert isinstance(way_out, Terms)
    assert way_out.tariff.cost(Usage()) == pytest.approx(price, rel=0.01)
    await park.backend.deliver(way_out, 0)
    await park.backend.free(way_out, DialogueEnd.SETTLED)
    await park.drives_off()
    assert (park.exit.pulses, park.backend.cars) == (1, ())


async def test_exit_opens_automatically_for_a_car_that_paid_in_advance(park: SensedPark) -> None:
    """There may be no reception. The drive to the exit is free, and the exit opens once."""
    terms = await park.enter()
    await park.pays(terms)
    await park.clock.advance(10 * 60)
    assert (park.exit.pulses, park.backend.status["owed"]) == (0, 0)
    assert await park.comes(waits_s=NEXT_DRIVER_S + 1) == 1
    assert (await park.drives_off(), bays(park.backend)) == (None, 0)
    assert await park.comes(waits_s=LEAVE_WITHIN_S) == 1


async def test_car_that_pays_to_leave_but_stays_owes_the_time_since_its_payment(
    park: SensedPark,
) -> None:
    """The car park first offers an exit for nothing, then the driver books an hour instead."""
    terms = await park.enter()
    await park.pays(terms)
    await park.clock.advance(30)
    needs = Needs(time_s=3_600)
    memory = memory_of(Service.PARK, needs, 2)
    memory.partner = terms.buyer
    call = Cfp(service=Service.PARK, needs=needs, stay=terms.dialogue)
    longer = agreed(memory, park.backend.offer_or_refuse(memory, call, None))
    assert (longer.place, longer.tariff.cost(Usage())) == (terms.place, 0)
    await park.backend.arrived(memory)
    await park.backend.deliver(longer, 0)
    assert await park.comes(waits_s=NEXT_DRIVER_S + 1) == 0
    await park.backend.free(longer, DialogueEnd.FAILED)
    stayed_s = (30 + NEXT_DRIVER_S + 1) * SPEED
    assert park.backend.status["owed"] == pytest.approx(HOUR_PRICE * stayed_s / 3_600, abs=2)


async def test_an_early_payment_that_fails_opens_no_exit(park: SensedPark) -> None:
    """The ledger was offline, and refuses the voucher before the car comes to the exit."""
    terms = await park.enter()
    memory = park.backend._site.sales.open(terms.dialogue).memory
    memory.leaves, memory.final = True, True
    await park.backend.let_go(memory)
    await park.backend.free(terms, DialogueEnd.UNPAID)
    assert await park.comes(waits_s=NEXT_DRIVER_S + 1) == 0


async def test_car_allowed_to_pay_later_is_quoted_the_same_price_if_it_asks_again_before_leaving(
    park: SensedPark,
) -> None:
    """The ledger is back before the car is at the exit: the car park names the price again."""
    terms = await park.enter()
    await park.backend.free(terms, DialogueEnd.FAILED)
    await park.clock.advance(60)
    promised = await park.asks_to_leave(terms, 2, stay=terms.dialogue)
    assert isinstance(promised, Terms)
    assert park.backend.grant_deferral(promised).notice == PAY_LATER
    await pass_turns()
    due = await park.asks_to_leave(terms, 3, stay=terms.dialogue)
    assert isinstance(due, Terms)
    assert due.tariff.cost(Usage()) == promised.tariff.cost(Usage()) > 0
    await park.backend.deliver(due, 0)
    await park.backend.free(due, DialogueEnd.SETTLED)
    assert park.backend.status["promised"] == 0
    assert await park.comes() == 1


async def test_car_that_paid_before_a_restart_still_gets_out() -> None:
    journal = MemoryJournal()
    before = SensedPark(journal)
    await before.backend.open()
    await before.pays(await before.enter())
    await before.backend.close()
    after = SensedPark(journal)
    await after.backend.open()
    assert await after.comes(waits_s=NEXT_DRIVER_S + 1) == 1
    await after.drives_off()
    assert after.backend.cars == ()


async def test_two_queued_drivers_both_get_out_if_the_second_pays_first(park: SensedPark) -> None:
    """The second one pays first, so the exit opens for the first car; then it is the other way."""
    first, second = await park.enter(1), await park.enter(2)
    await park.comes()
    await park.pays(second)
    await park.clock.advance(2)
    await park.pays(first)
    assert park.exit.pulses == 1
    await park.drives_off()
    await park.clock.advance(5)
    assert await park.comes() == 2
    await park.drives_off()
    assert park.backend.cars == ()


async def test_retrying_a_failed_exit_opening_does_not_end_another_paid_cars_session(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The relay fails once for the car at the exit, while another one has paid in its bay."""
    first, second = await park.enter(1), await park.enter(2)
    await park.pays(second)
    await park.clock.advance(60)
    await park.comes()

    async def fail(_seconds: float) -> None:
        monkeypatch.undo()
        raise DriverSilentError("the relay did not answer")

    monkeypatch.setattr(park.exit, "pulse_open", fail)
    leaving = asyncio.create_task(park.pays(first))
    while not park.exit.pulses:
        await park.clock.advance(0.5)
    with pytest.raises(DriverSilentError):
        await leaving
    await park.drives_off()
    assert park.exit.pulses == 1
    assert [car.stay for car in park.backend.cars] == [second.dialogue]


async def test_two_cars_may_use_one_opening_if_both_have_paid() -> None:
    """They follow each other closely, so the second one never waits at the exit."""
    park = SensedPark(pulse_s=60)
    await park.backend.open()
    for number in (1, 2):
        await park.pays(await park.enter(number))
    await park.clock.advance(60)
    while not await park.comes(waits_s=0.5):
        pass
    park.exit.vehicle_leaves()
    await park.clock.advance(0.5)
    await park.comes(waits_s=0.5)
    await park.drives_off()
    assert park.backend.cars == ()


async def test_car_at_the_exit_gets_time_to_pay_before_it_is_taken_for_one_that_paid_earlier(
    park: SensedPark,
) -> None:
    """Another driver has paid early, and the exit must not mistake the car for theirs."""
    early, here = await park.enter(1), await park.enter(2)
    await park.pays(early)
    await park.clock.advance(60)
    assert await park.comes(waits_s=NEXT_DRIVER_S - 1) == 0
    await park.pays(here)
    await park.drives_off()
    assert [each.stay for each in park.backend.cars] == [early.dialogue]


async def test_paid_car_still_waiting_at_the_exit_gets_another_opening(park: SensedPark) -> None:
    """Even if others owe something: its sensor has not lost it since the first opening."""
    debtor, terms = await park.enter(1), await park.enter(2)
    await park.backend.free(debtor, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S)
    await park.comes()
    await park.pays(terms)
    await park.clock.advance(30)
    assert await park.asks_to_leave(terms, 3) == WAY_IS_FREE
    assert park.exit.pulses == 2


async def test_exit_opens_a_second_time_for_a_paid_driver_even_if_other_cars_owe_money(
    park: SensedPark,
) -> None:
    """Staff are called for a third opening."""
    await park.backend.note_entered()
    await park.backend.free(await park.enter(1), DialogueEnd.FAILED)
    await park.clock.advance(7 * DAY_S)
    terms = await park.enter(2)
    assert (await leaves_twice(park, terms, 3), park.exit.pulses) == (WAY_IS_FREE, 2)

    await park.comes(waits_s=30)
    assert "call the staff" in await park.asks_to_leave(terms, 4)
    assert (park.exit.pulses, "gets no opening" in park.backend.faults["exit"]) == (2, True)
    await ParkingByHand(park.backend).pass_by_hand("exit", "")
    assert "exit" not in park.backend.faults


async def test_exit_reopens_at_once_after_another_car_used_the_paid_opening() -> None:
    """The barrier has closed behind that car, although its opening time is not over."""
    park = SensedPark(pulse_s=60)
    await park.backend.open()
    terms = await park.enter()
    await park.comes()
    await park.pays(terms)
    park.exit.vehicle_leaves()
    await park.clock.advance(0.5)
    assert await park.asks_to_leave(terms, 2) == WAY_IS_FREE
    assert await park.comes() == 2


async def test_car_that_left_on_anothers_opening_and_pays_later_owes_nothing_more(
    park: SensedPark,
) -> None:
    """Its driver pays from the road. One car more has left than had paid."""
    gone, terms = await park.enter(1), await park.enter(2)
    await park.comes()
    await park.pays(terms)
    await park.drives_off()
    await park.clock.advance(30)
    await park.comes()
    await park.asks_to_leave(terms, 3)
    await park.drives_off()
    await park.pays(gone)
    await park.clock.advance(LEAVE_WITHIN_S + 1)
    assert (park.exit.pulses, park.backend.cars) == (2, ())


async def miscount(park: SensedPark) -> Terms:
    """Return the terms of a car that is presumed gone, because it has not used its pass."""
    inside, slow = await park.enter(1), await park.enter(2)
    assert await leaves_twice(park, slow, 3) == WAY_IS_FREE
    await park.pays(inside)
    await park.clock.advance(LEAVE_WITHIN_S + 1)
    assert (park.exit.pulses, bays(park.backend)) == (2, 0)
    return inside


@pytest.mark.parametrize("names_stay", [True, False])
async def test_car_wrongly_presumed_gone_can_still_pay_and_leave(*, names_stay: bool) -> None:
    """It pays what it would have paid without the miscount, even after a restart."""
    journal = MemoryJournal()
    before, park = SensedPark(journal), SensedPark(journal)
    await before.backend.open()
    inside = await miscount(before)
    await before.backend.close()
    await park.backend.open()
    await park.clock.advance(5 * DAY_S)

    await park.comes()
    way_out = await park.asks_to_leave(inside, 4, stay=inside.dialogue if names_stay else b"")
    assert isinstance(way_out, Terms)
    price = inside.tariff.cost(Usage(time_s=3_600, idle_s=5 * 86_400 - 3_600))
    assert way_out.tariff.cost(Usage()) == pytest.approx(price, rel=0.2)
    assert (park.exit.pulses, park.backend.cars) == (0, ())
    await park.backend.deliver(way_out, 0)
    await park.backend.free(way_out, DialogueEnd.SETTLED)
    await park.drives_off()
    assert (park.exit.pulses, park.backend.cars, park.backend.presumed_gone) == (1, (), ())

    await park.comes(waits_s=TOO_SLOW_S + 1)
    await park.asks_to_leave(inside, 5, stay=inside.dialogue)
    assert park.exit.pulses == 1


async def test_car_wrongly_presumed_gone_gets_another_bay_if_its_own_was_sold(
    park: SensedPark,
) -> None:
    inside = await miscount(park)
    newcomer = await park.enter(4)
    assert newcomer.bay == inside.bay

    longer = await park.asks(inside, 5, Needs(time_s=3_600), stay=inside.dialogue)
    await park.backend.deliver(longer, 0)
    assert (longer.bay, bays(park.backend)) == (inside.bay, 2)


async def test_car_wrongly_presumed_gone_takes_the_next_freed_bay_in_a_full_car_park(
    park: SensedPark,
) -> None:
    inside = await miscount(park)
    others = [await park.enter(number) for number in range(4, 9)]
    longer = await park.asks(inside, 9, Needs(time_s=3_600), stay=inside.dialogue)
    await park.backend.deliver(longer, 0)

    await park.comes()
    await park.pays(others[-1])
    await park.drives_off()
    assert (len(park.backend.cars), bays(park.backend)) == (5, 5)


async def test_tailgating_car_is_listed_for_staff() -> None:
    park = SensedPark(pulse_s=60)
    await park.backend.open()
    terms, _, _ = [await park.enter(number) for number in (1, 2, 3)]
    await park.comes()
    await park.pays(terms)
    await park.drives_off()
    await park.clock.advance(TRAILER_GAP_S)
    await park.comes()
    await park.drives_off()
    assert [line.text for line in park.backend.to_check] == [
        "a car has left without ending a parking session"
    ]


@pytest.mark.alerts("cars-to-check")
async def test_car_that_tailgated_out_owes_for_its_time_up_to_the_exit() -> None:
    """It had no agreement for hours, and followed another car through the exit."""
    park = SensedPark(pulse_s=60)
    await park.backend.open()
    debtor, terms = await park.enter(1), await park.enter(2)
    await park.backend.free(debtor, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S)
    await park.comes()
    await park.pays(terms)
    await park.drives_off()
    await park.clock.advance(TRAILER_GAP_S)
    await park.comes()
    owed = park.backend.status["owed"]
    await park.drives_off()

    await park.clock.advance(DAY_S)
    due = await park.says_left(debtor, 3)
    assert due.place == PAID_LATER
    assert due.tariff.cost(Usage()) == pytest.approx(owed, abs=20)

    # If it was inside after all, it does not pay for that time again.
    await park.backend.deliver(due, 0)
    park.backend._site.sales.open(due.dialogue).memory.paid = due.tariff.cost(Usage())
    await park.backend.free(due, DialogueEnd.SETTLED)
    rest = await park.asks(debtor, 4, Needs(time_s=60, is_inside=True), stay=debtor.dialogue)
    assert rest.tariff.cost(Usage()) == pytest.approx(24 * 2 * HOUR_PRICE, abs=100)


async def test_car_with_an_unconfirmed_exit_that_returns_is_offered_parking_without_its_old_debt(
    park: SensedPark,
) -> None:
    gone, _, slow = [await park.enter(number) for number in (1, 2, 3)]
    await leaves_twice(park, slow, 4)
    await park.backend.free(gone, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S)

    offer = await park.asks(gone, 5, Needs(time_s=3_600, has_left=True), stay=None)
    assert (offer.tariff.cost(Usage()), len(park.backend.cars)) == (0, 1)


async def test_driver_can_retract_a_report_of_having_left_and_pays_the_full_time(
    park: SensedPark,
) -> None:
    """The session then ends at the exit for good."""
    terms = await park.enter(1)
    await park.backend.free(terms, DialogueEnd.FAILED)
    await leaves_twice(park, await park.enter(2), 3)
    assert await park.says_left(terms, 4) == WAY_IS_FREE
    await park.clock.advance(DAY_S)

    inside = Needs(time_s=60, is_inside=True)
    offer = await park.asks(terms, 5, inside, stay=terms.dialogue)
    whole = Usage(time_s=3_600, idle_s=round(park.clock.story_s()) - 3_600)
    assert offer.tariff.cost(Usage()) == pytest.approx(terms.tariff.cost(whole), abs=3)

    await park.backend.deliver(offer, 0)
    await park.comes()
    await park.pays(offer)
    await park.drives_off()
    assert await park.asks(terms, 6, inside, stay=terms.dialogue) == WAY_IS_FREE
    assert (park.exit.pulses, park.backend.cars) == (3, ())


async def test_staff_confirming_that_a_car_has_left_does_not_end_the_next_session_in_its_bay(
    park: SensedPark,
) -> None:
    await miscount(park)
    await park.enter(4)
    (line,) = park.backend.to_check
    await ParkingByHand(park.backend).note_left(line.session[:8])
    assert (len(park.backend.cars), park.backend.presumed_gone, park.backend.faults) == (1, (), {})


@pytest.mark.alerts("sensor-fault")
async def test_a_sensor_that_misses_cars_locks_nobody_in(park: SensedPark) -> None:
    """A driver who asks again gets out. After some cars, the exit ignores the sensor."""
    for number in range(1, MISSED_MAX + 1):
        terms = await park.enter(number)
        await park.pays(terms)
        assert park.exit.pulses == number - 1
        assert await park.asks_to_leave(terms, 10 + number) == WAY_IS_FREE
        await park.clock.advance(10)
        assert park.exit.pulses == number
    fault = "its sensor did not detect the last 3 cars: check the sensor"
    assert park.backend.faults["exit"] == fault
    await park.pays(await park.enter(9))
    assert park.exit.pulses == MISSED_MAX + 1
    await park.clock.advance(LEAVE_WITHIN_S)
    assert park.backend.cars == ()


async def test_silent_exit_sensor_does_not_end_a_session(park: SensedPark) -> None:
    """The exit has never opened for the car, so its driver must still be able to pay and leave."""

    async def silent() -> bool:
        raise DriverSilentError("it is silent")

    await park.pays(await park.enter())
    park.exit.vehicle_present = silent
    await park.clock.advance(LEAVE_WITHIN_S + 1)
    assert (park.exit.pulses, len(park.backend.cars)) == (0, 1)


@pytest.mark.alerts("exit-blocked")
async def test_waiting_in_a_queue_at_the_closed_exit_is_unbilled_for_a_limited_time(
    park: SensedPark,
) -> None:
    """The kiosk is down, so no driver can pay. Staff are called."""
    for number in (1, 2):
        await park.backend.free(await park.enter(number), DialogueEnd.FAILED)
    watching = asyncio.create_task(park.backend.watch())
    await park.comes(waits_s=ONLINE_EVERY_S)
    owed = park.backend.status["owed"]

    await park.clock.advance(QUEUE_REPORTED_S)
    assert "check your kiosk" in park.backend.faults["exit"]
    await park.clock.advance(QUEUE_FREE_S - QUEUE_REPORTED_S)
    assert park.backend.status["owed"] == pytest.approx(owed, abs=2)

    await park.clock.advance(ONLINE_EVERY_S)
    assert park.backend.status["owed"] > owed + 2
    await end_tasks(watching)


async def test_repeated_exit_requests_from_a_bay_do_not_end_the_session(park: SensedPark) -> None:
    """The exit opens once for nobody, and the car in its bay owes its time."""
    terms = await park.enter()
    await park.pays(terms)
    for number in range(2, 6):
        await park.asks_to_leave(terms, number)
        await park.clock.advance(60)
    await park.clock.advance(DAY_S)
    assert (park.exit.pulses, bays(park.backend)) == (1, 1)
    assert park.backend.status["owed"] > 20 * HOUR_PRICE


async def test_exit_without_a_sensor_reopens_for_a_paid_driver_even_if_another_car_owes_money() -> (
    None
):
    park = SensedPark(exit=BarrierSettings())
    await park.backend.open()
    other, terms = await park.enter(1), await park.enter(2)
    await park.backend.free(other, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S)
    await park.backend.free(terms, DialogueEnd.SETTLED)
    await park.clock.advance(60)
    assert await park.asks_to_leave(terms, 3) == WAY_IS_FREE
    assert await park.exit_position() is Position.OPEN


async def test_short_queue_at_the_exit_does_not_reduce_a_parked_cars_billable_time(
    park: SensedPark,
) -> None:
    await park.backend.free(await park.enter(), DialogueEnd.FAILED)
    watching = asyncio.create_task(park.backend.watch())
    await park.comes(waits_s=QUEUE_REPORTED_S - ONLINE_EVERY_S)
    await end_tasks(watching)
    assert park.backend.cars[0].excused_us == 0


@pytest.mark.heavy
async def test_one_minute_bookings_cannot_keep_extending_a_paid_cars_free_time_to_exit(
    park: SensedPark,
) -> None:
    """Shortly before each pass expires, the car books a minute and asks to leave at once."""
    terms = await park.enter()
    await park.pays(terms)
    for number in range(2, 12):
        await park.clock.advance(LEAVE_WITHIN_S - 10)
        await park.pays(await books_a_minute(park, terms, number))

    (parked,) = park.backend.cars
    assert park.clock.now_us() - parked.paid_until_us < 2 * LEAVE_WITHIN_S * 1_000_000


async def test_car_that_backs_off_from_a_broken_exit_and_books_again_owes_its_time(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise it would count as waiting at the exit forever."""

    async def stuck(_seconds: float) -> None:
        raise DriverSilentError("no power")

    terms = await park.enter()
    await park.pays(terms)
    monkeypatch.setattr(park.exit, "pulse_open", stuck)
    await park.comes(waits_s=NEXT_DRIVER_S + 10)
    await park.backend.free(await books_a_minute(park, terms, 2), DialogueEnd.FAILED)
    await park.clock.advance(30)
    await park.drives_off()

    await park.clock.advance(DAY_S)
    assert park.backend.status["owed"] > 20 * HOUR_PRICE
