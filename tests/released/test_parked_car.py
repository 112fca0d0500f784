"""The `note_*` methods of `ParkedCar` have the effect that they had in a1c7b6cc."""

import msgspec
import pytest

from parking_agent import ParkedCar
from tangleway.negotiation import Element, ElementKind, Tariff


@pytest.fixture
def car():
    tariff = Tariff(elements=(Element(kind=ElementKind.TIME, price=1),))
    times = {"since_us": 1, "paid_until_us": 2, "booked_until_us": 2}
    return ParkedCar(stay=b"s", car=b"c", bay="1", tariff=tariff, is_in=True, **times)


def test_legacy_methods_for_recording_entries_and_exits_still_set_the_cars_flags(car):
    car.note_seen_entering()
    car.note_pass_missed()
    car.note_opening_used()
    car.note_unrecognised_exit(now_us=5)

    assert (car.was_seen_entering, car.has_missed_exit, car.may_have_passed) == (True, True, True)
    assert car.unrecognised_exit_us == 5


def test_car_that_follows_another_through_the_exit_is_presumed_gone(car):
    car.note_followed_out(now_us=6)

    assert (car.is_presumed_gone, car.is_out, car.departure) == (True, True, "counted")
    assert car.owes_until_us(100) == 6


def test_debt_of_a_car_counted_as_gone_stops_growing_until_it_is_seen_in_its_bay(car):
    car.note_doubt(6)
    car.note_counted(first_us=10, unclear_us=3, slack_us=1)
    car.note_delay(excused_us=20, pass_us=0)
    assert car.owes_until_us(100) == 10 + 3 + 20

    car.note_seen_in_bay(resumes=True)
    assert (car.departure, car.owes_until_us(100)) == ("claimed", 100)


@pytest.mark.parametrize("resumes", [False, True])
def test_car_seen_in_its_bay_after_being_let_out_may_still_be_inside(car, resumes):
    car.note_exit_opened(7, is_recognised=False)
    car.note_passed()

    car.note_seen_in_bay(resumes=resumes)

    assert (car.may_be_inside, car.left_us, car.unseen_exit_us) == (True, 0, 7)
    assert car.is_presumed_gone is resumes


def test_changing_a_cars_location_returns_a_copy_and_leaves_the_original_unchanged(car):
    inside = car.place
    car.note_followed_out(now_us=6)
    assert (car.place.at_us, car.place.departure) == (6, "counted")

    back = car.moved_to(inside)
    assert (back.is_out, back.unseen_exit_us, car.is_out) == (False, None, True)
    assert back.moved_to(car.place).owes_until_us(100) == 6
    assert msgspec.to_builtins(car)["place"] is None


def test_car_presumed_gone_counts_as_inside_after_it_enters_again(car):
    car.note_followed_out(now_us=6)
    car.note_second_entry()

    assert (car.has_second_entry, car.is_out, car.may_have_left_us) == (True, False, None)
