"""A car that the site pauses repeatedly stays off for a while."""

import pytest

from charger_agent.power.restart_delays import RestartDelays


@pytest.mark.parametrize(
    ("pauses_s", "at_s", "is_delayed"),
    [
        ([0], 1, False),
        ([0, 0.5], 1, False),
        ([0, 10], 249, True),
        ([0, 10], 250, False),
        ([0, 10, 260], 499, True),
        ([0, 900], 901, False),
    ],
)
def test_only_a_repeatedly_paused_car_has_its_next_start_delayed(pauses_s, at_s, is_delayed):
    delays = RestartDelays()
    for each in pauses_s:
        delays.record_pause("a", each)
    assert delays.delayed(at_s) == ({"a"} if is_delayed else set())
    delays.forget("a")
    assert not delays.delayed(at_s)
