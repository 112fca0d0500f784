"""The figures of a real town, which are sampled from telemetry; and typed times of day."""

import pytest

from ledger_core import Currency, using_currency
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.figure_rows import figure_rows
from tangleway.dashboard.drawing.mark_lines import mark_lines
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.model import advance, take
from tangleway.dashboard.model.figures import (
    QUARTER_S,
    QUARTERS_KEPT,
    DayClock,
    TimeMark,
    TownFigures,
)
from tangleway.dashboard.playback import PlaybackPosition
from tests.support.dashboard.page_text import text as text_of
from tests.support.dashboard.received import BEGIN_US, at, model_of, news
from tests.unit.tangleway.dashboard.still import StillViewer, picture

FIRST_S = -(BEGIN_US // 1_000_000) % QUARTER_S
"""When the viewer's first whole quarter hour begins."""


def real_town():
    """Return a stranger's view of a site that draws 10 kW for two seconds, and 20 kW for two."""
    model = model_of()
    advance(model, at(FIRST_S))
    for second, power_w in enumerate((10_000, 10_000, 20_000, 20_000)):
        shared = {"outlets": {"1": "occupied", "2": "free"}, "power_w": {"1": power_w}}
        shared |= {"site_limit_w": 30_000, "building_w": 8_000}
        take(model, news(FIRST_S + second, "mill", "seller", topic="charger", **shared))
    advance(model, at(FIRST_S + 4))
    return model


def test_quarter_hour_has_the_mean_load_and_the_limit_that_the_building_leaves():
    town, _ = figure_rows(real_town())

    [quarter] = town.quarters.values()
    assert (quarter.power_w, quarter.limit_w, quarter.taken) == (15_000, 22_000, 1)
    assert (quarter.price, quarter.queue, quarter.revenue) == (None, None, None)


@pytest.mark.heavy
async def test_real_town_has_charts_of_what_its_viewer_may_see_and_no_keys_for_changes():
    app = DashboardApp(StillViewer(real_town()))
    async with app.run_test(size=(120, 36)) as pilot:
        await pilot.press("8", "p", "g")
        await pilot.pause()
        text = picture(app)
        notices = [each.message for each in app._notifications]

    assert "20 of 22 kW now" in text
    assert "In use 1 of 2" in text
    assert text.count("The seller does not") == 3
    assert notices[0] == "p does nothing here: ? lists the keys"
    assert "only a recording" in notices[1]


def test_changes_around_the_present_are_listed_whole():
    marks = [
        TimeMark(minute * 60_000_000, "change", "", f"birch-kerb asks 0.{minute} € and closes")
        for minute in (10, 20, 30, 40)
    ]
    now_us = marks[1].at_us

    with using_currency(Currency("EUR")):
        lines = mark_lines(marks, DayClock(0, 1), Signs(), now_us=now_us, columns=29, rows=5)

    assert text_of(lines).splitlines() == [
        "00:20 ◆ birch-kerb asks",
        "  0.20 € and closes",
        "00:30 ◆ birch-kerb asks",
        "  0.30 € and closes",
    ]


def test_only_the_latest_two_days_are_kept():
    figures = TownFigures()
    for quarter in range(QUARTERS_KEPT + 5):
        figures.quarter_of("mill", quarter)

    assert sorted(figures.sellers["mill"]) == list(range(5, QUARTERS_KEPT + 5))


@pytest.mark.parametrize(
    ("now_h", "text", "hours"),
    [
        (6, "18:00", 18),
        (6, "23", 23),
        (6, "3:00", 27),
        (18, "12.30", 12.5),
        (29, "12:00", 12),
        (29, "6:15", 30.25),
        (7, "0615", 6.25),
        (7, "6:15 day 2", 30.25),
        (29, " 06:15 on day 1", 6.25),
        *((7, text, None) for text in ("", "25:00", "8:60", "noon", "-1", "8:00 day")),
    ],
)
def test_typed_time_is_the_nearest_one_on_the_timeline(now_h, text, hours):
    timeline = PlaybackPosition(DayClock(0, 60), 6 * 3_600, 31 * 3_600, 0, now_h * 3_600, ())

    assert timeline.time_in(text) == (hours and hours * 3_600)
