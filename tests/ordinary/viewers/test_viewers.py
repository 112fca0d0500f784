"""Every dashboard shows the ledger's figures, whenever it opens and whatever it misses."""

import pytest

from tangleway.dashboard import past_sales
from tangleway.dashboard.drawing import sessions_title
from tangleway.dashboard.model import ShownSession, ledger_reducer, totals
from tangleway.dashboard.model.totals import SalesTotal
from tests.ordinary.viewers.judge import faults, shown_figures
from tests.ordinary.viewers.play import VIEWS, play
from tests.support.shares import slow_after


@pytest.mark.seeds(*slow_after(1, [0, 8, 174990662, 174990669]))
def test_dashboard_figures_match_the_ledger(seed):
    played = play(seed)
    assert faults(played) == []
    for view in VIEWS:
        looks = (each for each in played.looks if each.view == view)
        assert any(screen == "sessions" for it in looks for screen, *_ in shown_figures(it, []))
    last = next(each for each in reversed(played.looks) if each.view == "run")
    assert all(last.balances[car] is not None for car in played.cars)


def added_up(model):
    paid = [each.paid for each in model.sessions.values() if each.paid]
    return SalesTotal(len(paid), sum(paid))


PLANTED = {
    "sums of received messages": (sessions_title, "sales_total", added_up),
    "silent sellers are not named": (totals, "unreported_sellers", lambda _: ()),
    "balances are asked once": (ledger_reducer, "_outdate_balances", lambda *_: None),
    "a scenario lists only what was heard": (ShownSession, "book", lambda *_: None),
    "a site lists telemetry beside its journal": (
        past_sales.JournalSales,
        "unbooked",
        lambda _, model, __: model.sessions.values(),
    ),
}


@pytest.mark.parametrize("error", slow_after(2, PLANTED))
def test_checker_detects_an_injected_dashboard_error(error, monkeypatch):
    monkeypatch.setattr(*PLANTED[error])
    assert faults(play(8))
