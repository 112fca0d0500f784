"""The event log: who was away and when, who lied, who raised an alarm about whom."""

from scenarios.run.event_log import Alarm, Outage, RunEventLog
from scenarios.run.events import LieBegan, ProcessFaultInjected, RunEvent
from tangleway.supervision.events import LieFound, ProcessDied, ProcessEnded, ProcessReady


def test_planned_kills_are_distinguished_from_crashes_and_clean_exits() -> None:
    event_log = RunEventLog()
    happenings: list[RunEvent] = [
        ProcessReady("city", 1, 0.1),
        ProcessFaultInjected("city", 5.0),
        ProcessDied("city", "signal SIGKILL", ""),
        ProcessReady("city", 2, 0.1),
        ProcessDied("city", "exit code 1", ""),
        ProcessEnded("auditor"),
    ]
    for at_us, happening in enumerate(happenings):
        event_log.take(happening, at_us)
    assert event_log.outages == [
        Outage(name="city", from_us=2, until_us=3, wanted=True),
        Outage(name="city", from_us=4),
    ]


def test_failed_restart_counts_as_part_of_the_same_outage() -> None:
    event_log = RunEventLog()
    for at_us in (1, 2):
        event_log.take(ProcessDied("node", "exit code 3", ""), at_us)
    event_log.take(ProcessReady("node", 2, 0.1), 9)
    assert event_log.outages == [Outage(name="node", from_us=1, until_us=9)]


def test_overlap_of_an_outage_with_an_interval_is_computed_even_if_the_outage_is_ongoing() -> None:
    outage = Outage(name="node", from_us=10, until_us=20)
    assert [outage.covers_us(*ends) for ends in ((0, 5), (0, 15), (12, 14), (15, 90))] == [
        0,
        5,
        2,
        5,
    ]
    assert Outage(name="node", from_us=10).covers_us(0, 90) == 80


def test_alarms_are_grouped_and_counted_by_reporter_and_accused() -> None:
    """The first of each group is kept in full."""
    event_log = RunEventLog()
    for number in range(3):
        event_log.take(LieFound("node", "toll", 20 + number, f"lie {number}"), number)
    event_log.take(LieFound("city", "node", 7, "another root"), 9)
    assert event_log.alarms == (
        Alarm(by="node", about="toll", position=20, reason="lie 0", count=3),
        Alarm(by="city", about="node", position=7, reason="another root"),
    )


def test_only_the_time_of_a_validators_first_lie_is_kept() -> None:
    event_log = RunEventLog()
    event_log.take(LieBegan("toll"), 5)
    event_log.take(LieBegan("toll"), 8)
    assert event_log.lies_from_us == {"toll": 5}


def test_validators_lie_counts_as_undetected_until_an_alarm_is_raised() -> None:
    """A run does not end before that, or the lie would go untested."""
    event_log = RunEventLog()
    assert not event_log.undetected_lies
    event_log.take(LieBegan("toll"), 5)
    assert event_log.undetected_lies == {"toll"}
    event_log.take(LieFound("node", "toll", 20, "another tree"), 6)
    assert not event_log.undetected_lies
