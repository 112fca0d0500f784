"""The map and the overview as screens: what is chosen in one place is chosen in the others."""

import pytest

from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.screens.map import MapPane
from tangleway.dashboard.widgets.city_map import CityMap
from tangleway.dashboard.widgets.live_table import LiveTable
from tests.unit.tangleway.dashboard.small_city import town
from tests.unit.tangleway.dashboard.still import StillViewer, picture


def app_of(start: str) -> DashboardApp:
    """Return a dashboard of a small town."""
    model = town(anna=(-1500, 0), ben=(0, 3000))
    return DashboardApp(StillViewer(model), start=start)


def chosen(app: DashboardApp) -> str | None:
    """Return who the map points at."""
    return app.query_one("#city", CityMap).chosen


def place(app: DashboardApp, name: str) -> tuple[int, int]:
    """Return column and line at which somebody stands on the map."""
    row, column = app.query_one("#city", CityMap)._picture.cells[name]
    return column, row


@pytest.mark.heavy
async def test_click_or_arrow_selects_an_agent_on_the_map_and_in_the_list() -> None:
    app = app_of("map")
    async with app.run_test(size=(120, 30)) as pilot:
        assert chosen(app) is None
        await pilot.click("#city", offset=place(app, "anna"))
        assert chosen(app) == "anna"
        assert "driving to north  50 km/h" in picture(app)
        assert app.query_one("#map-table", LiveTable).table.cursor == "anna"
        await pilot.press("right")
        assert chosen(app) != "anna"


@pytest.mark.heavy
async def test_repeated_clicks_cycle_through_agents_at_the_same_place() -> None:
    app = app_of("map")
    async with app.run_test(size=(80, 24)) as pilot:
        seen = set()
        for _ in range(2):
            await pilot.click("#city", offset=place(app, "fast"))
            seen.add(chosen(app))
        assert seen == {"fast", "park"}


@pytest.mark.heavy
async def test_selecting_an_agent_in_the_list_selects_it_on_the_map() -> None:
    app = app_of("map")
    async with app.run_test(size=(120, 30)) as pilot:
        await pilot.press("tab", "end")
        await pilot.pause()
        app.update_content()
        assert chosen(app) == "ben"


@pytest.mark.parametrize("start", ["agents", "overview"])
async def test_key_m_shows_the_selected_agent_on_the_map(start: str) -> None:
    """Without a selection, the screen does not change."""
    app = app_of(start)
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("m")
        if start == "overview":
            assert app.pane.NAME == "overview"
        else:
            assert isinstance(app.pane, MapPane)
            assert chosen(app) == "anna"


@pytest.mark.heavy
async def test_clicking_a_car_on_the_overview_map_selects_it_on_the_map_screen() -> None:
    app = app_of("overview")
    async with app.run_test(size=(120, 40)) as pilot:
        small = app.query_one("#small-city", CityMap)
        row, column = small._picture.cells["anna"]
        await pilot.click(small, offset=(column, row))
        assert isinstance(app.pane, MapPane)
        assert chosen(app) == "anna"


@pytest.mark.heavy
async def test_search_hides_non_matching_cars_on_the_map() -> None:
    app = app_of("map")
    async with app.run_test(size=(80, 24)) as pilot:
        before = picture(app).count("●")
        await pilot.press("slash", *"ben", "enter")
        app.update_content()
        await pilot.pause()
        assert picture(app).count("●") == before - 1


@pytest.mark.heavy
async def test_clicking_a_tab_opens_its_screen_even_in_a_narrow_terminal() -> None:
    app = app_of("log")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.click("#tabs", offset=(15, 0))
        assert app.pane.NAME == "agents"
        await pilot.resize_terminal(40, 12)
        await pilot.click("#tabs", offset=(39, 0))
        assert app.pane.NAME == "agents"
        await pilot.click("#tabs", offset=(2, 0))
        assert app.pane.NAME == "overview"
