"""The sessions screen lists sales, and draws the selected one."""

import re

import pytest

from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.sequence import sequence_lines
from tangleway.dashboard.drawing.signs import ASCII
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import began, model_of, news, records, said, session, tx_id
from tests.unit.tangleway.dashboard.still import StillViewer, picture

RECEIPT = "5f5db7b2bf0d"


def haggled(service, *more):
    """Return a sale with one price after six counter-offers, in a scenario at seven o'clock."""
    rounds = []
    for number in range(6):
        asked, offered = ({"flat": each * 100_000} for each in (90 - number, 70 + number))
        rounds.append(said(1, "propose", number, agent="berta", prices=asked))
        rounds.append(said(1, "counter", number + 1, prices=offered))
    end = {"ended": True, "paid": 7_500_000, "transactions": [tx_id(1)], "receipt": RECEIPT}
    return model_of(
        began(),
        news(1, "anna", "vehicle", story_s=7 * 3_600),
        said(1, "cfp", 0, service=service),
        *rounds,
        said(1, "accept", 7),
        said(1, "receipt", 7, agent="berta"),
        records(1, 1),
        session(1, "settled", service=service, **end),
        *more,
    )


@pytest.mark.parametrize("service", ["toll", "item"])
def test_sequence_diagram_shows_every_negotiation_round_in_simulated_time(service):
    model = haggled(service)

    drawn = text(sequence_lines(model, model.sessions["d1"], ASCII, columns=76, rows=10))

    steps = ["Request", *["Offer", "Counter-offer"] * 6, "Accept", "Payment", "Receipt"]
    assert re.findall(r"07:00:00  (\S+)", drawn) == steps
    assert re.search(r"\|<-+ 8.50 tokens -+\+", drawn)
    assert re.search(r"\+-+ 7.50 tokens -+>\|", drawn)


@pytest.mark.heavy
async def test_rejected_quotes_are_hidden_by_default_but_failed_sales_are_shown():
    model = haggled(
        "item",
        session(0.5, "rejected", dialogue="d2", ended=True),
        session(2, "failed", dialogue="d3", ended=True),
    )
    app = DashboardApp(StillViewer(model), start="sessions")
    async with app.run_test(size=(80, 24)) as pilot:
        assert app.pane.table.table.order == ["d3", "d1"]
        await pilot.press("down", "v")
        assert "not agreed" in picture(app)
        assert "1 sale for 7.50 tokens seen since 06:59, 1 not completed" in picture(app)

        await pilot.press("enter")
        assert f"sessions / {RECEIPT}" in picture(app)
        assert picture(app).count("Counter-offer") == 6


@pytest.mark.heavy
async def test_exports_keep_the_columns_and_values_of_earlier_releases():
    model = haggled(
        "toll",
        session(
            1, "settled", service="toll", unit="passage", quantity=1, ended=True, unearned=10**6
        ),
        session(2, "rejected", dialogue="d2", ended=True),
    )
    app = DashboardApp(StillViewer(model), start="sessions")
    async with app.run_test(size=(80, 24)) as pilot:
        view = app.pane.view()
        app.action_go("tangle")
        await pilot.pause()
        app.pane.add_class("listed")
        assert " ".join(app.pane.view().columns) == "age tx state kind from to tokens parents"

    assert (
        " ".join(view.columns)
        == "sess buyer seller for stage price rnd got tokens last why receipt"
    )
    quote, sale = view.rows
    assert (view.sort, quote[4], *sale[7:9]) == ("sess", "no deal", "1 crossing", "7.50")
