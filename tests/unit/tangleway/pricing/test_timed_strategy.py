"""A slow strategy cannot take all of a site's time."""

import pytest

from tangleway.pricing.timed_strategy import WINDOW_S, TimedStrategy


def test_many_slow_calls_pause_a_strategy_for_a_while():
    passed_s = []

    def slow(_):
        passed_s.append(0.8)
        return 5

    strategy = TimedStrategy(slow, lambda: sum(passed_s))
    assert [strategy(None) for _ in range(4)] == [5] * 4
    with pytest.raises(TimeoutError, match="took 3 s"):
        strategy(None)
    passed_s.append(WINDOW_S)
    assert strategy(None) == 5
