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


def test_narrow_top_bar_hides_agent_and_ledger_status_but_keeps_alerts_and_replay_status() -> None:
    model = model_of(began(), alarm(0))
    assert bar(model, 100).endswith(PLAYS)
    for columns, goes in ((100, ""), (82, "agents"), (62, "ledger")):
        shown = bar(model, columns)
        assert PLAYS in shown
        assert "1 alert (key 9)" in shown
        assert not goes or goes not in shown


@pytest.mark.parametrize(("ok", "mark"), [(True, "✓ all"), (False, "✗ all"), (None, "all")])
def test_finished_run_shows_its_result_with_a_pass_or_fail_mark(ok: bool | None, mark: str) -> None:
    """A run that was stopped has no mark."""
    model = model_of(began())
    assert ending(model, Signs()) is None
    take(model, RunEnded(at_us=at(1), ok=ok, text="all 11 checks hold"))
    line = ending(model, Signs())
    assert line is not None
    assert text([line]).strip().startswith(mark)
    assert "all 11 checks hold" in text([line])


def test_waiting_for_ledger_banner_is_hidden_while_a_run_is_starting() -> None:
    model = new_model(BEGIN_US, sources={"ledger": "tcp://127.0.0.1:1"})
    assert banner(model, Signs()) is not None
    take(model, began())
    assert banner(model, Signs()) is None
    take(model, news(1, "anna", "vehicle"))
    line = banner(model, Signs())
    assert line is not None
    assert "waiting for ledger" in text([line])
