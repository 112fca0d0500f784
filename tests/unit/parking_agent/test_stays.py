"""Who is inside, what a stay owes, and what becomes of a car that passes twice."""

import pytest

from ledger_core import DamagedError
from parking_agent.car_parks.stays import (
    LEFT_MAX,
    PARKED_NOTE,
    AntiPassback,
    ParkedCar,
    Passback,
    StayBook,
    covered_s,
    debt_of,
    may_leave,
)
from parking_agent.errors import PassbackError
from tangleway.negotiation import Element, ElementKind, State, Tariff, Usage
from tangleway.runtime import MemoryJournal

CAR, OTHER = b"car" * 8, b"other" * 5
FIRST, SECOND = b"1" * 16, b"2" * 16


@pytest.mark.parametrize("rule", list(Passback))
def test_alternating_entries_and_exits_pass_anti_passback(rule: Passback) -> None:
    """Even if each is reported twice."""
    inside = AntiPassback(rule)
    for dialogue in (FIRST, SECOND):
        assert inside.check_entry(CAR, dialogue) == ""
        inside.enter(CAR, dialogue)
        inside.enter(CAR, dialogue)
        assert inside.check_entry(CAR, dialogue) == "", "the same stay told again"
        assert inside.report["inside"] == 1
        assert inside.check_exit(CAR, dialogue) == ""
        inside.leave(CAR, dialogue)
        inside.leave(CAR, dialogue)
    assert inside.report == {"inside": 0, "double_entries": 0, "exits_without_entry": 0}


def test_soft_anti_passback_counts_violations_but_lets_cars_pass() -> None:
    inside = AntiPassback(Passback.SOFT)
    inside.enter(CAR, FIRST)
    assert "this car is already inside" in inside.check_entry(CAR, SECOND)
    assert "this car has not entered" in inside.check_exit(OTHER, SECOND)
    assert inside.report == {"inside": 1, "double_entries": 1, "exits_without_entry": 1}


def test_hard_anti_passback_refuses_and_counts_violations() -> None:
    inside = AntiPassback(Passback.HARD)
    inside.enter(CAR, FIRST)
    with pytest.raises(PassbackError, match="this car is already inside"):
        inside.check_entry(CAR, SECOND)
    with pytest.raises(PassbackError, match="this car has not entered"):
        inside.check_exit(OTHER, SECOND)
    assert inside.check_exit(CAR, FIRST) == ""
    assert inside.report == {"inside": 1, "double_entries": 1, "exits_without_entry": 1}


def test_ending_an_older_session_does_not_end_the_cars_newer_one() -> None:
    inside = AntiPassback(Passback.SOFT)
    inside.enter(CAR, FIRST)
    inside.enter(CAR, SECOND)
    left = []
    for dialogue in (FIRST, SECOND):
        inside.leave(CAR, dialogue)
        left.append(inside.report["inside"])
    assert left == [1, 0]


@pytest.mark.parametrize(
    ("state", "lost", "opens_on_fault", "leaves"),
    [
        (State.SETTLED, False, False, True),
        (State.RELEASED, False, False, True),
        (State.UNPAID, False, True, False),
        (State.FAILED, False, True, False),
        (State.RECLAIMED, False, True, True),
        (State.RECLAIMED, False, False, False),
        (State.FAILED, True, True, True),
        (State.UNPAID, True, False, False),
    ],
)
def test_car_may_leave_once_paid_or_optionally_if_the_car_park_caused_the_payment_failure(
    state: State, *, lost: bool, opens_on_fault: bool, leaves: bool
) -> None:
    found = may_leave(state, lost_registers=lost, opens_on_fault=opens_on_fault)
    assert found is leaves


HOUR_US = 3_600_000_000
HOURLY = Tariff(
    elements=(
        Element(kind=ElementKind.TIME, price=600, step=3_600),
        Element(kind=ElementKind.PARKING_TIME, price=1_200, step=3_600),
    )
)


def parked(number: int = 1, **changes: object) -> ParkedCar:
    """Return a car that came in at the beginning of time and has booked three hours."""
    values = {
        "stay": number.to_bytes(16, "big"),
        "car": bytes(32),
        "bay": f"bay-{number}",
        "tariff": HOURLY,
        "since_us": 0,
        "paid_until_us": 0,
        "booked_until_us": 3 * HOUR_US,
        "is_in": True,
    }
    return ParkedCar(**(values | changes))


@pytest.mark.parametrize(
    ("amount", "hours"), [(0, 0), (600, 1), (1_799, 2), (1_800, 3), (3_000, 4)]
)
def test_payment_covers_parking_time_in_whole_billing_steps(amount: int, hours: int) -> None:
    """A started hour is paid to its end, the fourth one at the price of overstay."""
    assert covered_s(HOURLY, amount, booked_s=3 * 3_600, elapsed_s=0) == hours * 3_600


@pytest.mark.parametrize(
    ("booked_s", "elapsed_s", "covered"), [(1_200, 300, 3_600), (4_000, 10, 7_200), (600, 900, 600)]
)
def test_payment_for_a_started_hour_covers_the_whole_hour_unless_the_car_overstayed(
    booked_s: int, elapsed_s: int, covered: int
) -> None:
    """A new agreement within a paid hour costs no second one, but an overstay does."""
    amount = HOURLY.cost(Usage(time_s=booked_s))
    assert covered_s(HOURLY, amount, booked_s=booked_s, elapsed_s=elapsed_s) == covered


@pytest.mark.parametrize(
    ("hours", "paid_hours", "owed"), [(0.5, 1, 0), (1.5, 1, 600), (3.5, 1, 2_400), (0.5, 0, 600)]
)
def test_debt_is_the_price_of_the_unpaid_time(hours: float, paid_hours: int, owed: int) -> None:
    """Nothing within a paid hour, then each started one, and overstay at its own price."""
    car = parked(paid=600 * paid_hours, paid_until_us=paid_hours * HOUR_US)
    debt = debt_of(car, round(hours * HOUR_US), speed=1.0)
    assert debt.amount == owed


@pytest.mark.parametrize("paid_hours", [0, 1])
def test_car_parked_for_a_week_owes_the_full_tariff_minus_what_it_paid(paid_hours: int) -> None:
    """It pays the agreed tariff for the full week."""
    week = HOURLY.cost(Usage(time_s=3 * 3_600, idle_s=165 * 3_600))
    car = parked(paid=600 * paid_hours, paid_until_us=paid_hours * HOUR_US)
    assert debt_of(car, 168 * HOUR_US, speed=1.0).amount == week - 600 * paid_hours


@pytest.mark.heavy
async def test_parked_and_recently_departed_cars_survive_a_restart() -> None:
    """So no old session takes a bay. The oldest departures are forgotten."""
    journal = MemoryJournal()
    book = StayBook(journal)
    await book.load(5)
    await book.save(parked(1))
    for number in range(2, LEFT_MAX + 4):
        await book.save(parked(number, is_out=True))
    again = StayBook(journal)
    await again.load(99)
    assert again.began_us == 5
    assert [each.bay for each in again] == ["bay-1"]
    assert again.find(parked(2).stay) is None
    gone = again.find(parked(LEFT_MAX + 3).stay)
    assert gone is not None
    assert gone.is_out


async def test_corrupt_parked_car_record_raises_an_error_on_load() -> None:
    journal = MemoryJournal()
    await journal.note(PARKED_NOTE + "00", b"nonsense")
    with pytest.raises(DamagedError, match="restore the journal"):
        await StayBook(journal).load(1)
