"""Axes: ticks that a person would choose, and places that never lie outside."""

import datetime as dt

import pytest

from scenarios.reporting.axes import clock_axis, linear_axis, log_axis
from scenarios.reporting.collecting import time_span
from tests.unit.scenarios.reporting.pictures import BEGAN_US, S, session


@pytest.mark.parametrize(
    ("high", "labels"),
    [
        (3, ["0", "1", "2", "3"]),
        (72.4, ["0", "20", "40", "60", "80"]),
        (0.48, ["0", "0.2", "0.4", "0.6"]),
        (150_000, ["0", "50k", "100k", "150k"]),
    ],
)
def test_linear_ticks_are_round_numbers_that_cover_the_maximum(
    high: float, labels: list[str]
) -> None:
    axis = linear_axis(high)
    assert [label for _, label in axis.ticks] == labels
    assert axis.high >= high


@pytest.mark.parametrize("high", [1e-12, 0.0, 1e18, 2.0**63])
def test_axis_has_two_to_eight_ticks_even_for_extreme_maxima(high: float) -> None:
    axis = linear_axis(high)
    assert 2 <= len(axis.ticks) <= 8
    assert 0 <= axis.share(high) <= 1


def test_log_axis_spans_whole_decades_and_clamps_lower_values() -> None:
    axis = log_axis(4.8, 38)
    assert [label for _, label in axis.ticks] == ["1", "10", "100"]
    assert axis.share(10) == pytest.approx(0.5)
    assert axis.share(0) == 0


@pytest.mark.parametrize(
    ("long_s", "first_day", "ticks"),
    [
        (27, None, [(8, "07:40\nMon"), (18, "07:50\nMon")]),
        (2_000, None, [(268, "12:00\nMon"), (988, "00:00\nTue"), (1_708, "12:00\nTue")]),
        (7_300, dt.date(2026, 2, 26), [(2_428, "00:00\nSat 28 Feb"), (5_308, "00:00\nMon 2 Mar")]),
    ],
)
def test_a_time_axis_has_round_times_and_names_the_day(long_s, first_day, ticks):
    axis = clock_axis(long_s, midnight_s=-452, speed=60, first_day=first_day)  # from 07:32
    assert list(axis.ticks) == ticks


def test_time_axis_starts_at_the_first_session_or_an_earlier_fault() -> None:
    """The scenario's first minutes may be empty."""
    story_us = BEGAN_US - 60 * S
    assert time_span(story_us, [session()], ()) == (BEGAN_US + S, BEGAN_US + 10 * S)
    assert time_span(story_us, [session()], [BEGAN_US])[0] == BEGAN_US
    assert time_span(story_us, (), ()) == (story_us, story_us + S)
