"""A station's clock is learnt from what it dates, and not from what has waited in a queue."""

import pytest

from charger_agent.drivers.ocpp.connection.station_clock import StationClock
from tangleway.runtime import SystemClock

US_PER_S = 1_000_000
HOUR_S = 3_600


class HandClock(SystemClock):
    """Real time by hand."""

    now_s = 1_000_000

    def now_us(self):
        return self.now_s * US_PER_S


@pytest.fixture
def ours():
    """Return our own clock."""
    return HandClock()


def receive(station, ours, ahead_s, *, after_s=5, **more):
    """Let a message come that shows a clock."""
    ours.now_s += after_s
    station.compare((ours.now_s + ahead_s) * US_PER_S, **more)
    return None if station.ahead_us is None else station.ahead_us // US_PER_S


def test_station_clock_offset_is_learned_from_the_first_message(ours):
    """Later messages that agree within a second do not change it."""
    station = StationClock(ours)
    assert receive(station, ours, 2 * HOUR_S) == 2 * HOUR_S
    assert receive(station, ours, 2 * HOUR_S - 1) == 2 * HOUR_S
    assert station.is_off


def test_queued_old_messages_do_not_change_the_clock_offset(ours):
    """They are older than expected, and arrive all at once."""
    station = StationClock(ours)
    receive(station, ours, 0)
    for waited_s in (-900, -600, -300):
        assert receive(station, ours, waited_s, after_s=0) == 0


@pytest.mark.parametrize("ahead_s", [-2 * HOUR_S, 2 * HOUR_S])
def test_clock_offset_follows_a_station_clock_that_is_reset_while_running(ours, ahead_s):
    """A future timestamp counts at once, and an old one when it is seen again."""
    station = StationClock(ours)
    receive(station, ours, 0)
    receive(station, ours, ahead_s)
    assert receive(station, ours, ahead_s) == ahead_s


def test_timestamp_in_a_direct_response_updates_the_clock_offset_at_once(ours):
    """A missing or invalid timestamp changes nothing."""
    station = StationClock(ours)
    receive(station, ours, 0)
    assert receive(station, ours, -HOUR_S, is_now=True) == -HOUR_S
    station.compare(None)
    station.compare(-5)
    assert station.ahead_us == -HOUR_S * US_PER_S


def receive_periodic(station, ours, ahead_s):
    ours.now_s += 60
    station.compare_periodic((ours.now_s + ahead_s) * US_PER_S, interval_s=60)
    return station.now_us // US_PER_S - ours.now_s


@pytest.mark.parametrize("ahead_s", [0, -HOUR_S])
@pytest.mark.parametrize("late_s", [10, 60, 120, 900])
def test_periodic_values_never_set_the_clock_back(ours, ahead_s, late_s):
    station = StationClock(ours)
    receive(station, ours, ahead_s)
    assert [receive_periodic(station, ours, ahead_s - late_s) for _ in range(3)] == [ahead_s] * 3


def test_periodic_value_sets_the_clock_forward_and_confirms_a_status_that_sets_it_back(ours):
    station = StationClock(ours)
    receive(station, ours, 0)
    assert receive_periodic(station, ours, HOUR_S) == HOUR_S
    assert receive(station, ours, 0) == HOUR_S
    assert receive_periodic(station, ours, 0) == 0


def test_without_other_messages_only_a_date_older_than_its_interval_shows_a_slow_clock(ours):
    station = StationClock(ours)
    assert receive_periodic(station, ours, -60) == 0
    assert receive_periodic(station, ours, -HOUR_S) == -HOUR_S
    assert receive_periodic(station, ours, -60) == 0
