"""Curves: one value a second, gaps where nothing was heard."""

from tangleway.dashboard.model.series import SECONDS_KEPT, Series


def test_seconds_without_a_value_are_none_and_not_filled_in() -> None:
    series = Series()
    series.add(100, 1)
    series.add(103, 4)
    assert series.window(104, 5) == [None, 1, None, None, 4]
    assert series.window(102, 3) == [None, 1, None]
    assert series.last == 4


def test_last_value_added_for_a_second_replaces_earlier_ones() -> None:
    """Two values of one second are one, also when a later second is there already."""
    series = Series()
    for second, value in ((100, 1), (100, 2), (101, 3), (100, 9)):
        series.add(second, value)
    assert series.window(102, 2) == [9, 3]


def test_oldest_values_are_dropped_beyond_the_retention_time() -> None:
    series = Series()
    for second in range(SECONDS_KEPT + 50):
        series.add(second, second)
    assert len(series.values) == SECONDS_KEPT
    assert series.values[0] == 50
    series.add(10 * SECONDS_KEPT, 7)
    assert series.values == [7]


def test_value_older_than_the_retention_time_is_ignored() -> None:
    series = Series(kept_s=10)
    series.add(100, 1)
    series.add(50, 2)
    assert series.values == [1]
    assert Series().last is None
