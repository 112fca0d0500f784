"""The table of a car's way out is what happens to its record."""

import pytest

from parking_agent.car_parks.exit_queue import (
    MOVES,
    WITH_PASS,
    ExitEvent,
    ExitQueue,
    ExitStage,
    stage_of,
)
from parking_agent.car_parks.stays import ParkedCar
from tests.support.town.shops import HOUR_PRICE, tariff

RECORDS = {
    ExitStage.AWAY: {},
    ExitStage.HAS_PASS: {"exit_by_us": 900},
    ExitStage.WAITING: {"exit_by_us": 900, "out_since_us": 100},
    ExitStage.PASSING: {"exit_by_us": 900, "out_since_us": 100, "is_passing": True},
    ExitStage.STUCK: {"out_since_us": 100},
    ExitStage.OBSTRUCTING: {"out_since_us": 100, "is_passing": True},
}


def car_in(stage, name=b"a"):
    times = dict.fromkeys(("since_us", "paid_until_us", "booked_until_us"), 1)
    prices = tariff(time=HOUR_PRICE)
    return ParkedCar(stay=name, car=name, bay="1", tariff=prices, **times, **RECORDS[stage])


def play(queue, parked, event):
    match event:
        case ExitEvent.GETS_PASS:
            parked.note_pass(until_us=900)
            queue.ask(parked, at_us=100)
        case ExitEvent.ARRIVES:
            parked.note_at_exit(100)
        case ExitEvent.EXIT_OPENS:
            queue.note_opened(parked, 200, is_recognised=True)
        case ExitEvent.GOES_THROUGH:
            parked.note_opening_over()
            parked.note_passed()
            queue.set_back(parked, ExitEvent.PASS_IS_REVOKED)
        case _:
            queue.set_back(parked, event)


@pytest.mark.parametrize(
    ("stage", "event"), [(stage, event) for stage in ExitStage for event in MOVES[stage]]
)
def test_each_exit_event_follows_the_state_transition_table(stage, event):
    queue, parked = ExitQueue(pass_us=800), car_in(stage)
    queue.follow(parked)
    if stage in WITH_PASS - {ExitStage.PASSING}:
        queue.ask_as_at_first(parked)

    play(queue, parked, event)

    after = MOVES[stage][event]
    assert stage_of(parked) is after
    assert bool(queue) == (after is not ExitStage.AWAY)
    if after in {ExitStage.HAS_PASS, ExitStage.WAITING}:  # Whoever has paid is still to be served.
        assert parked.stay in queue.requests
    if after not in WITH_PASS:
        assert not queue.requests


def test_car_that_backs_off_from_the_exit_moves_to_the_end_of_the_queue():
    queue, first, second = (
        ExitQueue(800),
        car_in(ExitStage.WAITING),
        car_in(ExitStage.HAS_PASS, b"b"),
    )
    queue.ask_as_at_first(first)
    queue.ask_as_at_first(second)
    play(queue, first, ExitEvent.EXIT_OPENS)
    play(queue, first, ExitEvent.BACKS_OFF)
    assert list(queue.requests) == [b"b", b"a"]
