"""Wrong guesses, trailers and a jammed entry lock nobody in, and ask staff for no guess."""

import pytest

from parking_agent.car_parks.departures import SAID_LEFT_KEPT_S
from parking_agent.operator_commands import OperatorCommand, Verb
from parking_agent.operator_console import OperatorConsole
from parking_agent.parking_by_hand import ParkingByHand
from parking_agent.passes.barrier import DRIVE_OFF_S
from parking_agent.passes.lane import NEXT_DRIVER_S
from tangleway.negotiation import UNKNOWN_STAY, WAY_IS_FREE, CarDetails, Needs
from tangleway.runtime import MemoryJournal
from tests.parking.real_cars import DRIVE_S, EXITS, INSIDE, Car, debtor, fee, unknown_exit

ANNA, BEN = "KA-NN 100", "HH-XY 4711"

BY_HAND = "staff have let a car out: check that the right session has ended"
MAY_HAVE_LEFT = "this car may have left"

SHUT_S = 3 * DRIVE_OFF_S
"""Enough for any barrier to close."""


def staff(park):
    return ParkingByHand(park.backend)


def lines(park):
    return [each.text for each in park.backend.to_check]


@pytest.mark.parametrize("kind", EXITS)
@pytest.mark.parametrize("mistake", ["left", "left all", "open exit"])
async def test_car_that_staff_took_for_gone_pays_for_all_its_time_and_gets_out(
    start, kind, mistake
):
    park = await start(kind)
    car = await park.enter(ANNA)
    if mistake == "open exit":
        await staff(park).pass_by_hand("exit", car.bay)
    else:
        await staff(park).note_left("all" if mistake == "left all" else car.bay)
    await park.skip(7_200)
    await park.restart()
    assert (park.backend.cars, lines(park)) == ((), [])

    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    await park.wait(3 * DRIVE_S)

    assert car.paid == pytest.approx(car.left_s - car.entered_s, abs=15)
    assert (park.backend.cars, lines(park)) == ((), [])


async def test_exit_by_hand_for_the_wrong_car_is_listed_until_the_right_one_is_cleared(start):
    park = await start("relay")
    named, other = await park.enter(ANNA), await park.enter(BEN)
    await park.drive_to_exit(other)
    await staff(park).pass_by_hand("exit", named.bay)
    await park.wait(SHUT_S)
    await park.restart()
    assert (other.is_inside, lines(park)) == (False, [BY_HAND])
    await staff(park).clear_lines(Verb.DISMISS, ["all"])
    assert lines(park) == []

    await park.drive_to_exit(named)
    await park.pay_to_leave(named)
    await park.wait(SHUT_S)
    assert [(it.bay, it.text) for it in park.backend.to_check] == [(other.bay, MAY_HAVE_LEFT)]
    await staff(park).note_left(other.bay)
    assert lines(park) == []


@pytest.mark.parametrize(("kind", "listed"), [("relay", [BY_HAND]), ("cameras", [])])
async def test_exit_by_hand_is_listed_while_another_car_may_have_used_it(start, kind, listed):
    park = await start(kind)
    named, other = await park.enter(ANNA), await park.enter(BEN)
    await park.drive_to_exit(named)
    await staff(park).pass_by_hand("exit", named.bay)
    await park.wait(SHUT_S)
    assert lines(park) == listed

    await park.drive_to_exit(other)
    await park.pay_to_leave(other)
    await park.wait(SHUT_S)
    assert lines(park) == []


async def test_restart_keeps_the_debt_and_the_line_of_a_car_that_was_marked_as_gone(start):
    park = await start("cameras")
    car = await park.enter(ANNA)
    await park.pay(car, park.sale_of(car), leaves=False)
    await staff(park).note_left(car.bay)
    await park.skip(100 * 3_600)
    await park.drive_to_exit(car)
    assert lines(park) == ["this car has not paid since"]
    await park.restart()
    assert lines(park) == ["this car has not paid since"]


@pytest.mark.parametrize("kind", ["relay", "cameras"])
async def test_driver_who_has_paid_before_the_mistake_pays_nothing_more(start, kind):
    park = await start(kind)
    car = await park.enter(ANNA)
    await park.pay_to_leave(car)
    paid = car.paid
    await staff(park).note_left(car.bay)
    await park.wait(30)

    await park.drive_to_exit(car)
    if kind == "relay":  # A camera needs no tap.
        await park.ask(car, INSIDE)
    await park.wait(NEXT_DRIVER_S + 3 * DRIVE_S)

    assert (car.is_inside, car.paid, park.backend.cars) == (False, paid, ())


async def test_car_whose_agent_has_forgotten_its_session_resumes_it_at_the_exit(start):
    park = await start("relay")
    car = await debtor(park, owes_s=3_600)
    await staff(park).note_left(car.bay)
    await park.drive_to_exit(car)

    offer = await park.ask(car, Needs(), stay=UNKNOWN_STAY, car=CarDetails(is_at_barrier=True))

    assert fee(offer) == pytest.approx(3_600, abs=60)


async def test_buyer_that_names_an_unknown_stay_gets_a_removed_car_out(start):
    park = await start("relay")
    car = await debtor(park, owes_s=3_600)
    await staff(park).note_left(car.bay)
    await park.drive_to_exit(car)

    assert await park.ask(car, Needs(), stay=UNKNOWN_STAY) == WAY_IS_FREE
    await park.wait(3 * DRIVE_S)
    assert not car.is_inside


async def test_camera_does_not_resume_the_session_of_a_car_that_staff_are_letting_out(start):
    park = await start("cameras")
    car = await debtor(park, owes_s=3_600)
    car.has_trailer = True
    await park.drive_to_exit(car)
    await staff(park).pass_by_hand("exit", "")
    await park.wait(SHUT_S)

    assert (car.is_inside, park.backend.cars, lines(park)) == (False, (), [])


@pytest.mark.parametrize("read_at_entry", [ANNA, "KA-NN 108", "ZZ 9"])
@pytest.mark.parametrize("has_paid_on_foot", [False, True])
async def test_car_that_was_rightly_marked_as_gone_returns_and_pays_only_its_new_stay(
    start, read_at_entry, has_paid_on_foot
):
    park = await start("cameras")
    earlier = await park.enter(ANNA)
    await staff(park).note_left(earlier.bay)
    await park.skip(7_200)
    car = await park.enter(read_at_entry)
    park.exit.misread = ANNA

    if has_paid_on_foot:
        await park.pay_to_leave(car)
    await park.drive_to_exit(car)
    if not has_paid_on_foot:
        await park.pay_to_leave(car)
    await park.wait(NEXT_DRIVER_S + 3 * DRIVE_S)

    assert (car.is_inside, park.backend.cars, lines(park)) == (False, (), [])


async def test_lost_ticket_lets_out_a_car_that_staff_took_for_gone_before_others_entered(start):
    park = await start("cameras")
    car = await debtor(park, owes_s=3_600)
    await staff(park).note_left(car.bay)
    await park.enter(BEN)

    await park.drive_to_exit(car)
    await park.pay(car, await park.ask(car, Needs(), stay=bytes(range(16)), has_no_ticket=True))
    await park.wait(NEXT_DRIVER_S + 3 * DRIVE_S)

    assert not car.is_inside


async def test_car_that_staff_took_for_gone_gets_out_although_others_have_entered_since(start):
    park = await start("cameras")
    car = await debtor(park, owes_s=3_600)
    await staff(park).note_left(car.bay)
    other = await park.enter(BEN)

    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    await park.wait(3 * DRIVE_S)

    assert not car.is_inside
    assert ([each.stay for each in park.backend.cars], lines(park)) == ([other.stay], [])


async def test_plate_of_a_car_marked_as_gone_is_deleted_after_30_days(start):
    park = await start("cameras")
    car = await park.enter(ANNA)
    await staff(park).note_left(car.bay)
    await park.skip(SAID_LEFT_KEPT_S)
    await park.backend._departures.tidy_departures()

    assert park.backend._stays.find(car.stay).plate is None


@pytest.mark.alerts("unexplained-cars")
async def test_unexplained_exit_is_a_warning_that_can_be_dismissed_without_ending_a_session(start):
    park = await start("relay")
    await park.enter(ANNA)
    await unknown_exit(park)
    assert park.backend.faults.of("books")[0].is_warning

    (line,) = park.backend.to_check
    await staff(park).clear_lines(Verb.DISMISS, [str(line.at_us)])
    await park.restart()

    assert (park.backend.faults, len(park.backend.cars)) == ({}, 1)


async def test_warning_returns_if_the_car_that_staff_chose_for_it_appears(start):
    park = await start("relay")
    car = await park.enter(ANNA)
    await unknown_exit(park)
    await staff(park).note_left(car.bay)
    await park.wait(2)
    assert not lines(park)

    await park.ask(car, INSIDE)
    assert lines(park) == ["a car has left without ending a parking session"]


async def test_opening_the_exit_by_hand_right_after_another_car_adds_only_its_own_line(start):
    park = await start("relay")
    first, second, _ = [await park.enter(name) for name in (ANNA, BEN, "third")]
    await park.drive_to_exit(first)
    await park.pay_to_leave(first)
    await park.drive_to_exit(second)
    await staff(park).pass_by_hand("exit", "")
    await park.wait(SHUT_S)

    assert (second.is_inside, lines(park)) == (False, [BY_HAND])


@pytest.mark.parametrize("kind", ["relay", "position", "cameras"])
@pytest.mark.parametrize("has_paid_on_foot", [False, True])
async def test_trailer_adds_no_line_and_keeps_no_other_driver_in(start, kind, has_paid_on_foot):
    park = await start(kind)
    first, second = await park.enter(ANNA), await park.enter(BEN)
    first.has_trailer = True
    await park.drive_to_exit(first)
    await park.pay_to_leave(first)
    if has_paid_on_foot:
        await park.pay_to_leave(second)
    await park.wait(SHUT_S)

    await park.drive_to_exit(second)
    if has_paid_on_foot:
        await park.ask(second, Needs(), stay=UNKNOWN_STAY)
    else:
        await park.pay_to_leave(second)
    await park.wait(SHUT_S)

    assert (first.is_inside, second.is_inside) == (False, False)
    assert (park.backend.cars, lines(park)) == ((), [])


async def test_relay_that_returns_before_its_sensor_under_a_paid_car_adds_no_line(start):
    park = await start("relay")
    car, _ = await park.enter(ANNA), await park.enter(BEN)
    await park.drive_to_exit(car)
    park.exit.is_sensor_silent = car.is_holding_back = True
    await park.pay_to_leave(car)
    park.exit.is_sensor_silent = False
    await park.wait(1)
    car.is_holding_back = False
    await park.wait(SHUT_S)

    assert (car.is_inside, lines(park)) == (False, [])


async def test_staff_find_a_car_by_its_typed_plate(start):
    park = await start("cameras")
    car, _ = await park.enter(ANNA), await park.enter(BEN)

    found = [staff(park).sessions_with_plate(each) for each in ("kann1oo", "KA-NN 10", "X 1", "")]

    assert found == [[car.stay.hex()], [car.stay.hex()], [], []]


async def test_plate_that_names_a_car_is_not_saved_in_the_reason(start):
    park, journal = await start("cameras"), MemoryJournal()
    await park.enter(ANNA)
    log = park.backend._site.log
    console = OperatorConsole(staff(park), name="lot", clock=park.clock, journal=journal, log=log)

    order = OperatorCommand(verb=Verb.LEFT, who=ANNA, by="eva", reason=f"{ANNA} was towed")
    await console.carry_out(order, user=0)

    saved = b"".join((await journal.notes("")).values())
    assert (b"*** was towed" in saved, ANNA.encode() in saved) == (True, False)


@pytest.mark.parametrize("gets_in", [False, True])
async def test_session_is_refunded_only_if_its_car_backs_off_the_entry(start, gets_in):
    park = await start("relay")
    car = Car(name=ANNA, is_holding_back=True)
    park.entry.queue.append(car)
    await park.wait(DRIVE_S + 1)
    assert await park.buy_stay(car)
    await park.wait(SHUT_S)
    car.is_holding_back = not gets_in
    await park.ask(car, Needs(time_s=60, is_at_entry=True))
    await park.wait(SHUT_S)
    if not gets_in:
        park.entry.back_off(car)
    await park.wait(3)

    assert (len(park.backend.cars), car.stay in park.backend.paid_twice) == (gets_in, not gets_in)
    assert gets_in or not lines(park)
