"""A stay in a car park: its holds, its renewals, and each way out."""

from types import SimpleNamespace

import pytest

from ledger_core import TOKEN, RefusedError, UnavailableError
from tangleway.buying import Ending
from tangleway.negotiation import Bill, CarDetails, Cause, Phase
from tangleway.negotiation.messages import NO_BAY
from tests.unit.vehicle_agent.real.bench import spending_limits
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedCarPark,
    entry_of,
)

BY_CALL, BY_POSITION = CarDetails(), CarDetails(is_at_barrier=True)


@pytest.fixture
def square(car):
    return ScriptedCarPark(car, camera=True)


def stay(car):
    return car.agent.places.car_park(entry_of("square"))


def enter(car):
    car.do(car.agent.places.complete(stay(car).enter(BY_CALL)))


def leave(car, how=BY_CALL):
    car.do(car.agent.places.complete(stay(car).leave(how)))


def run_into_debt(car, square, **settings):
    """Park until the owner's limit allows no further agreement."""
    car.start(purse=spending_limits(daily_spend_max=0.1), **settings)
    enter(car)
    square.running.end(Ending.USED_UP)
    square.debt = TOKEN
    car.wait(1)


@pytest.mark.parametrize(
    ("balance", "limit", "minutes"),
    [(57.6, 99, 240), (99, 57.5, 60), (14.3, 99, 15), (99, 0.9, 15), (0.06, 99, 1)],
)
def test_parking_hold_for_an_hour_or_more_uses_at_most_a_quarter_of_the_funds(
    car, square, balance, limit, minutes
):
    car.balance = round(balance * TOKEN)
    car.start(purse=spending_limits(daily_spend_max=limit))
    enter(car)
    (sale,) = square.sales
    assert (sale.needs.time_s, car.lines) == (60 * minutes, ["Parking at square, bay 1."])
    assert sale.needs.has_left is sale.options["is_open_ended"] is True


@pytest.mark.parametrize(
    ("balance", "limit", "reported"),
    [(0.05, 9, "card has only"), (9, 0.05, "leave only"), (9, 9, "fault")],
)
def test_parking_session_that_cannot_start_raises_an_error_with_the_reason(
    car, square, balance, limit, reported
):
    car.balance, square.delivers = round(balance * TOKEN), False
    car.start(purse=spending_limits(daily_spend_max=limit))
    with pytest.raises(RefusedError, match=reported):
        enter(car)
    assert (stay(car).is_inside, car.lines) == (False, [])


@pytest.mark.parametrize(("after_s", "times"), [(19, 1), (20, 2)])
def test_repeated_request_reopens_the_barrier_only_after_20_s_and_costs_nothing(
    car, square, after_s, times
):
    car.start()
    for step in (enter, leave):
        step(car)
        car.wait(after_s)
        step(car)
    assert square.openings == ["entry"] * times + ["exit"] * times
    assert (len(square.sales), car.told("Paid 0.06")) == (1, 1)


def test_car_that_returns_at_once_starts_a_new_parking_session(car, square):
    car.start()
    for step in (enter, leave) * 2:
        step(car)
    assert (square.openings, car.told("Paid 0.06")) == (["entry", "exit"] * 2, 2)


def test_parking_session_spans_renewals_and_a_restart_with_one_bill(car, square):
    car.start()
    enter(car)
    for _ in range(2):
        car.wait(7)
        square.running.end(Ending.USED_UP)
    car.wait(6)
    car.stop()
    assert not square.running
    car.start(after_s=580)
    leave(car)
    assert (square.sold_s, square.openings) == ([0, 7, 14, 600], ["entry", "exit"])
    assert {each.stay for each in square.sales[1:]} == {square.sales[0].memory.dialogue}
    assert car.lines[1:] == ["Paid 0.24 tokens for 10 min of parking at square."]


def test_renewal_with_an_empty_card_warns_the_owner_and_is_retried_each_minute(car, square):
    car.start()
    enter(car)
    car.balance = 0
    square.running.end(Ending.USED_UP)
    car.wait(1)
    assert (car.told("may stay shut, because the card is empty"), car.trouble) == (1, "card")
    car.balance = TOKEN
    car.wait(70)
    assert (square.sold_s, car.trouble) == ([0, 60], None)


@pytest.mark.parametrize(
    ("camera", "plate", "gets_out"),
    [(True, "M-A 1", True), (True, "", False), (False, "M-A 1", False)],
)
def test_car_over_its_spending_limit_pays_the_remaining_fee_when_the_exit_reads_its_plate(
    car, camera, plate, gets_out
):
    square = ScriptedCarPark(car, camera=camera)
    run_into_debt(car, square, plate=plate)
    car.wait(10)
    assert (car.told("the rest is due at the exit"), car.trouble) == (1, "limit")
    square.sees_car_at_exit = True
    car.wait(5)
    assert square.openings.count("exit") == car.told("Paid 1.06") == gets_out


@pytest.mark.parametrize(("is_held_up", "requests"), [(True, 6), (False, 1)])
def test_exit_camera_ends_the_session_and_is_polled_while_it_still_sees_the_car(
    car, square, is_held_up, requests
):
    car.start()
    enter(car)
    square.sees_car_at_exit = is_held_up
    square.running.end(Ending.CAR_GONE)
    car.wait(200)
    assert (stay(car).is_inside, stay(car).is_seen_out, car.told("Paid")) == (False, True, 1)
    assert square.asked_s[1:] == [20, 40, 60, 80, 100, 120][:requests]


@pytest.mark.parametrize("refusal", [Ending.EXIT_IS_FREE, Cause.FULL, None])
def test_failed_renewal_ends_the_parking_session_only_if_staff_let_the_car_out(
    car, square, refusal
):
    car.start(plate="")
    enter(car)
    square.refusal, square.bay, car.balance = refusal, NO_BAY, 1
    square.running.end(Ending.USED_UP)
    car.wait(1)
    assert stay(car).is_inside is (refusal is not Ending.EXIT_IS_FREE)
    assert (len(square.sales), car.trouble) == (1, None)


def test_car_that_restarts_while_entering_counts_as_outside_if_the_car_park_has_no_record(
    car, square
):
    car.start()
    enter(car)
    square.running.change(bill=Bill())
    square.bay = NO_BAY
    car.start()
    assert (stay(car).is_inside, len(square.requests)) == (False, 2)


@pytest.mark.parametrize(
    ("how", "refusal", "error"),
    [(BY_POSITION, Cause.IN_USE, RefusedError), (BY_CALL, SILENT, UnavailableError)],
)
def test_parking_session_continues_in_the_exit_queue_and_during_an_outage(
    car, square, how, refusal, error
):
    car.start()
    enter(car)
    square.refusal = refusal
    with pytest.raises(error):
        leave(car, how)
    assert (bool(square.running), car.now_s) == (True, 45 * (refusal is SILENT))


@pytest.mark.parametrize("first", [BY_CALL, BY_POSITION])
@pytest.mark.parametrize("second", [BY_CALL, BY_POSITION])
def test_only_a_car_still_stuck_at_the_exit_after_paying_buys_a_lost_ticket(
    car, square, first, second
):
    car.start()
    enter(car)
    leave(car, first)
    car.wait(30)
    square.bay, square.debt = NO_BAY, TOKEN
    if first is second is BY_POSITION:
        leave(car, second)
        assert car.told("Paid 1.00")
    else:
        with pytest.raises(RefusedError, match="has no parking session there"):
            leave(car, second)


@pytest.mark.parametrize("has_ledger", [True, False])
@pytest.mark.parametrize("then", ["waits", "restarts", "comes back"])
def test_parking_fee_left_unpaid_at_the_exit_is_later_paid_exactly_once(
    car, square, has_ledger, then
):
    run_into_debt(car, square)
    car.has_ledger, square.withdrawal = has_ledger, Ending.PAYS_LATER
    leave(car)
    assert (stay(car).is_inside, car.told("pays later")) == (False, 1)
    square.refusal = Ending.PAYS_LATER
    if then != "waits":
        car.do(stay(car).note_outside())
        car.start(purse=spending_limits())
    car.wait(70)

    car.has_ledger, square.withdrawal, square.refusal = True, None, None
    enter(car) if then == "comes back" else car.wait(80)
    assert (square.debt, car.told("Paid 1.06")) == (0, 1)
    square.requests.clear()
    car.wait(200)
    assert not square.requests


@pytest.mark.parametrize(("has_ledger", "reported"), [(True, "fault"), (False, "takes no promise")])
def test_leaving_raises_an_error_if_the_car_park_accepts_neither_payment_nor_paying_later(
    car, square, has_ledger, reported
):
    run_into_debt(car, square)
    car.has_ledger, square.delivers = has_ledger, False
    with pytest.raises((RefusedError, UnavailableError), match=reported):
        leave(car)


@pytest.mark.parametrize(
    ("to_m", "debt", "paid"), [(799, 0, ""), (801, 0, "0.06"), (801, 1, "1.06")]
)
def test_parking_session_ends_when_the_car_drives_500_m_from_all_barriers(
    car, square, to_m, debt, paid
):
    car.start(purse=spending_limits(daily_spend_max=1))
    enter(car)
    square.debt = debt * TOKEN
    car.stand(900, 20)
    car.drive(400, 500, 600, to_m)
    assert (car.told(f"Paid {paid}"), square.openings) == (bool(paid), ["entry"])
    car.start()
    assert stay(car).visit.has_begun is not bool(paid)


@pytest.mark.parametrize("billed", [{"awaits_ledger": True}, {"final": True, "leaves": True}])
def test_leaving_car_waits_only_ten_seconds_for_its_parking_payment_to_settle(car, square, billed):
    car.start()
    enter(car)
    square.running.change(phase=Phase.CLOSING, **billed)
    leave(car)
    assert (car.now_s, stay(car).is_inside) == (10, False)


def test_session_unknown_to_the_car_park_is_paid_as_a_lost_ticket(car, square):
    run_into_debt(car, square)
    square.bay = NO_BAY
    leave(car)
    assert car.lines[-1] == "Paid 1.06 tokens for 2 min of parking at square."


def test_bill_shown_to_the_owner_includes_the_receipt_number(car, square):
    car.start()
    enter(car)
    square.running.change(issued=SimpleNamespace(number="S-7"))
    leave(car)
    assert car.told("at square (receipt S-7).")
