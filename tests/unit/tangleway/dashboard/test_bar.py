"""The upper lines: what has to be seen has room on any terminal, and how a run has ended."""

import pytest

from tangleway.dashboard.drawing.bar import banner, ending, status_bar
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.model import Model, new_model, take
from tangleway.dashboard.observed import RunEnded
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import BEGIN_US, alarm, at, began, model_of, news

PLAYS = "REPLAY x4 01:21/10:00"


def bar(model: Model, columns: int) -> str:
    """Return the status bar of a replay."""
    return text([status_bar(model, Signs(), playback_state=PLAYS, columns=columns)])


def test_what_goes_first() -> None:
    """Where there is little room agents go first, then sources; alerts and playback stay."""
    model = model_of(began(), alarm(0))
    assert bar(model, 100).endswith(PLAYS)
    for columns, goes in ((100, ""), (82, "agents"), (62, "ledger")):
        reported = bar(model, columns)
        assert PLAYS in reported
        assert "1 alert (key 9)" in reported
        assert not goes or goes not in reported


@pytest.mark.parametrize(("ok", "mark"), [(True, "✓ all"), (False, "✗ all"), (None, "all")])
def test_how_it_has_ended(ok: bool | None, mark: str) -> None:
    """A run that is over says how it went, one that was stopped only that it is over."""
    model = model_of(began())
    assert ending(model, Signs()) is None
    take(model, RunEnded(at_us=at(1), ok=ok, text="all 11 checks hold"))
    line = ending(model, Signs())
    assert line is not None
    assert text([line]).strip().startswith(mark)
    assert "all 11 checks hold" in text([line])


def test_a_run_that_starts_misses_nothing() -> None:
    """Nobody is told to check a node that its runner is just starting; later he is."""
    model = new_model(BEGIN_US, sources={"ledger": "tcp://127.0.0.1:1"})
    assert banner(model, Signs()) is not None
    take(model, began())
    assert banner(model, Signs()) is None
    take(model, news(1, "anna", "vehicle"))
    line = banner(model, Signs())
    assert line is not None
    assert "waiting for ledger" in text([line])
