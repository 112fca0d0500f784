"""The screens of car parks and toll gates. `test_pictures` has their layout."""

import time

import pytest
from msgspec.structs import replace
from textual import events

from parking_agent.gate_view import UnmatchedPayment
from tangleway.dashboard.drawing.day_chart import HOUR_US, DayCounts, day_chart
from tangleway.dashboard.drawing.signs import ASCII
from tangleway.dashboard.model import new_model
from tests.support.dashboard.page_text import text
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still import picture
from tests.unit.tangleway.dashboard.still_gates import (
    CAR_PARK,
    GANTRY,
    NOW_US,
    StillGate,
    car,
    gates_app,
)
from tests.unit.tangleway.dashboard.still_site import settled_picture


@pytest.mark.heavy
async def test_a_search_finds_one_of_a_thousand_bays_and_a_receipt_of_yesterday():
    app = gates_app(replace(CAR_PARK, inside=tuple(map(car, range(1, 1_001)))), start="parking")
    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda: "000 cars" in picture(app) and app.viewer.shown.booked, "the cars")

        await pilot.press("slash", *"bay 70", "enter")
        assert (app.pane.selected.bay, app.pane.matches) == ("bay-70", "1 of 1012")

        await pilot.press("escape", "slash", *"99", "enter")
        assert (app.pane.selected.bay, app.pane.matches) == ("bay-99", "2 of 1012")
        await pilot.press("down", "b")
        assert "Refund receipt 99?" in await settled_picture(pilot)


@pytest.mark.heavy
async def test_key_0_cycles_through_parking_and_toll_and_escape_leaves_a_receipt():
    app = gates_app(CAR_PARK, GANTRY)
    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda: app.viewer.shown.booked, "the sales")
        await pilot.press("0", "0", "o", "O", "tab", "enter")
        assert "toll / receipt" in await settled_picture(pilot)

        await pilot.press("escape")
        assert app.pane.NAME == "toll"
        await pilot.press("0")
        assert app.pane.NAME == "parking"


@pytest.mark.heavy
async def test_keys_that_arrive_together_keep_their_order():
    app = gates_app(CAR_PARK)
    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda: "13 cars" in picture(app), "the cars")
        await pilot.press("0")
        for key in ("down", "down", "down", "down", "l"):
            app.post_message(events.Key(key, None))

        await until(lambda: len(app.screen_stack) > 1, "the question")
        assert "Open the exit for the car of bay-1?" in await settled_picture(pilot)


@pytest.mark.heavy
@pytest.mark.parametrize("has_outlets", [False, True])
async def test_the_screens_survive_a_tiny_terminal_in_ascii(has_outlets):
    app = gates_app(CAR_PARK, GANTRY, has_outlets=has_outlets, ascii=True)
    async with app.run_test(size=(20, 5)) as pilot:
        await until(lambda: app.viewer.shown.booked, "the sales")
        for key in ("1", "0", "0"):
            await pilot.press(key, "down")
            assert picture(app).isascii()


async def test_staff_command_is_logged_once_and_only_when_it_has_an_outcome():
    (done,) = CAR_PARK.orders
    old = replace(done, at_us=NOW_US - 25 * HOUR_US)
    link = StillGate(replace(CAR_PARK, orders=(old, done, replace(done, at_us=NOW_US, outcome=""))))
    model = new_model(NOW_US, sources={})
    for _ in range(2):
        await link.refresh()
        link.inform(model)

    assert [(each.at_us, each.text) for each in model.log.lines] == [
        (done.at_us, "eva: open exit (no battery): exit opens for one car: bay-20 is free")
    ]


@pytest.mark.parametrize(("noon_s", "hours"), [(1_806_228_000, 23), (1_824_980_400, 25)])
def test_daily_chart_has_23_or_25_hours_on_daylight_saving_days(noon_s, hours):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "Europe/Berlin")
        time.tzset()
        noon_us = noon_s * 10**6
        crossings = [(noon_us, 1), (noon_us + 1, 1), (noon_us - 24 * HOUR_US, 1)]
        day = DayCounts.of(crossings, step_us=HOUR_US, now_us=noon_us + 4 * HOUR_US)
        bar, axis = text(day_chart(day, ASCII, columns=4 + 3 * hours, rows=2)).splitlines()
    time.tzset()

    assert (len(day.counts), sum(day.counts)) == (hours, 2)
    assert bar.index("##") == axis.index("12:00")


async def test_payment_that_matches_no_crossing_shows_its_class_and_can_be_refunded():
    payment = UnmatchedPayment(session="c0" * 16, at_us=NOW_US, vehicle_class="truck", amount=10**6)
    app = gates_app(replace(GANTRY, unmatched=(payment,)), start="toll")
    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda: "truck paid by phone, but settles no crossing" in picture(app))
        await pilot.press("slash", *"c0c0", "enter", "b")
        await until(lambda: "of session c0c0c0c0?" in picture(app))
