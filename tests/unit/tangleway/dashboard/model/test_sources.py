"""Whether a source still speaks, by the age of its last word."""

import pytest

from tangleway.dashboard.model import ShownSource, SourceState
from tangleway.dashboard.model.sources import LOST_AFTER_S, QUIET_AFTER_S, STALE_AFTER_S
from tests.support.dashboard.received import at


def received(*, news: float | None = 0, beat: float = 0) -> ShownSource:
    """Return a source that was heard at these seconds."""
    source = ShownSource(name="ledger")
    if news is not None:
        source.record_message(at(news), is_news=True)
    source.record_message(at(beat), is_news=False)
    return source


def test_source_without_any_message_stays_in_the_waiting_state() -> None:
    source = ShownSource(name="ledger")
    assert source.state(at(0)) is SourceState.WAIT
    assert source.state(at(900)) is SourceState.WAIT
    assert source.age_s(at(900)) == 0


@pytest.mark.parametrize(
    ("age_s", "state"),
    [
        (0, SourceState.LIVE),
        (STALE_AFTER_S, SourceState.LIVE),
        (STALE_AFTER_S + 0.1, SourceState.STALE),
        (LOST_AFTER_S, SourceState.STALE),
        (LOST_AFTER_S + 0.1, SourceState.LOST),
    ],
)
def test_silent_source_becomes_stale_and_then_lost_at_the_thresholds(
    age_s: float, state: SourceState
) -> None:
    assert received().state(at(age_s)) is state


def test_source_with_only_heartbeats_is_quiet_and_not_lost() -> None:
    source = received(news=0, beat=QUIET_AFTER_S + 1)
    assert source.state(at(QUIET_AFTER_S + 1)) is SourceState.QUIET
    assert source.quiet_s(at(QUIET_AFTER_S + 1)) == QUIET_AFTER_S + 1
    source.record_message(at(QUIET_AFTER_S + 2), is_news=True)
    assert source.state(at(QUIET_AFTER_S + 2)) is SourceState.LIVE


def test_broken_connection_marks_the_source_lost_until_its_next_message() -> None:
    source = received()
    source.record_loss(at(0.1), "refused")
    source.record_loss(at(1.1), "refused again")
    assert source.state(at(0.2)) is SourceState.LOST
    assert (source.lost_us, source.attempts, source.reason) == (at(0.1), 2, "refused again")
    source.record_message(at(2), is_news=False)
    assert source.state(at(2)) is SourceState.LIVE
    assert (source.lost_us, source.attempts, source.reason) == (0, 0, "")


def test_ended_source_never_becomes_stale_or_lost() -> None:
    source = received()
    source.ended = True
    assert source.state(at(99)) is SourceState.ENDED
