"""A town or a fleet opens on its alerts, and on everybody who should be there."""

import re

import pytest

from tangleway.alerts.alert import Alert
from tangleway.alerts.catalogue import KINDS
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.status import status_of
from tangleway.dashboard.summary import summary
from tests.unit.tangleway.dashboard.on_call import fleet, town
from tests.unit.tangleway.dashboard.still import StillViewer, picture


@pytest.mark.heavy
async def test_alerts_of_a_large_town_can_be_scrolled_and_a_missing_seller_removed():
    forgotten = []
    viewer = StillViewer(town(200))
    app = DashboardApp(
        viewer, on_call=True, ascii=True, forget=lambda name: str(forgotten.append(name))
    )
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.pause()
        assert re.search(r"21 alerts +payments work +sellers 180/200 +validators 2/3", picture(app))

        await pilot.press("d", "escape", "down", "d", "enter", "end", "d")

        assert "Start this validator, or read its log." in picture(app)
    assert forgotten == ["site-020"]


@pytest.mark.heavy
async def test_fleet_view_lists_cars_with_the_worst_problems_first():
    app = DashboardApp(StillViewer(fleet(20)), on_call=True)
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.pause()
        rows = picture(app).partition("Who should be there")[2].splitlines()[2:]

    assert re.search(r"van-5 +silent", rows[0])
    assert re.search(r"van-3 +low card +12 s +drives, 71 % +3.10 +97", rows[1])
    assert "Paid 2.50" in rows[0]
    assert any("van-5, 2 min ago: Paid 2.50 for the toll at bridge." in row for row in rows)


def test_status_has_a_row_for_each_car():
    car = status_of(fleet(3)).cars[2]

    assert (car.state, car.balance, car.signal_age_s) == ("low card", 3_100_000, 12)
    assert sum(line.startswith("car ") for line in summary(fleet(3))) == 3


def test_a_cars_row_in_status_has_its_latest_purchase():
    (row,) = [line for line in summary(fleet(5)) if line.startswith("car       van-5")]

    assert row.endswith("; 2 min ago: Paid 2.50 for the toll at bridge.")


@pytest.mark.heavy
@pytest.mark.parametrize("on_call", [False, True])
async def test_chosen_alert_is_explained_in_full_on_a_small_terminal(on_call):
    model = town(0)
    shown = [kind for kind in KINDS.values() if kind.code != "general"]
    longest = sorted(shown, key=lambda kind: len(kind.meaning + kind.sales + kind.advice))[-3:]
    model.alerts.update(
        [Alert(subject="mill", problem=each.code, kind=each.code) for each in longest], 1
    )
    app = DashboardApp(StillViewer(model), on_call=on_call)
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("9")
        for kind in longest:
            await pilot.pause()
            words = " ".join(picture(app).replace("│", " ").split())
            assert f"What to do {kind.code}" in words
            assert f"{kind.meaning} {kind.sales} {kind.advice}".replace("`", "") in words
            await pilot.press("down")
