"""The frame: every key does what the help says, at any size."""

import inspect

import pytest
from textual.binding import Binding
from textual.command import CommandPalette
from textual.pilot import Pilot
from textual.widgets import Input

from tangleway.dashboard.app import PANES, DashboardApp
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.errors import ScreenError, ThemeError
from tangleway.dashboard.model import Model, take
from tangleway.dashboard.screens.charts import ChartsPane
from tangleway.dashboard.screens.frame import Frame
from tangleway.dashboard.screens.help import KEYS, HelpScreen, help_lines
from tangleway.dashboard.widgets.city_map import CityMap
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted
from tests.support.dashboard.received import (
    alarm,
    began,
    metrics,
    model_of,
    news,
    refused,
    session,
    until,
)
from tests.unit.tangleway.dashboard.still import StillViewer, picture


def city() -> Model:
    """Return a small city in which something went wrong."""
    return model_of(
        began(),
        metrics(0),
        *(news(0, f"car-{n}", "vehicle", topic="vehicle", doing="driving") for n in range(30)),
        session(1, "delivering", billed=300),
        refused(2, 5),
    )


def app_of(model: Model, **options: object) -> DashboardApp:
    """Return the frame around a model that stands still."""
    return DashboardApp(StillViewer(model), **options)  # type: ignore[arg-type]


def table(pilot: Pilot[int]) -> LiveTable:
    """Return the main table of the screen that is seen."""
    assert isinstance(pilot.app, DashboardApp)
    found = pilot.app.pane.main_table
    assert found is not None
    return found


@pytest.mark.heavy
async def test_number_keys_switch_screens_and_escape_returns_to_the_first() -> None:
    app = app_of(city())
    async with app.run_test(size=(80, 24)) as pilot:
        for number, pane in enumerate(PANES, 1):
            await pilot.press(str(number))
            assert app.pane.NAME == pane.NAME
        await pilot.press("escape", "escape")
        assert app.pane.NAME == PANES[0].NAME


@pytest.mark.heavy
async def test_search_filters_the_table_until_escape_clears_it() -> None:
    app = app_of(city(), start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("slash", *"car-1")
        assert len(table(pilot).table.order) == 11
        await pilot.press("enter")
        assert app.focused is table(pilot)
        app.update_content()
        await pilot.pause()
        assert "only 11 of 32 shown: car-1   Esc shows all" in picture(app)
        await pilot.press("escape")
        assert app.query_one("#find", Input).value == ""
        assert len(table(pilot).table.order) == 32


@pytest.mark.heavy
async def test_cursor_stays_on_its_row_when_the_table_is_sorted() -> None:
    app = app_of(city(), start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("down", "down", "down")
        chosen = table(pilot).table.cursor
        await pilot.press("r", "greater_than_sign", "f")
        assert table(pilot).table.cursor == chosen
        assert table(pilot).table.descending


@pytest.mark.heavy
async def test_navigation_keys_move_the_table_cursor() -> None:
    app = app_of(city(), start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        rows = table(pilot).size.height - 2
        for key, place in (
            ("down", 1),
            ("j", 2),
            ("up", 1),
            ("k", 0),
            ("pagedown", rows),
            ("pageup", 0),
            ("end", 31),
            ("home", 0),
        ):
            await pilot.press(key)
            assert table(pilot).table.place == place, key


@pytest.mark.heavy
async def test_clicking_a_header_sorts_and_clicking_a_row_selects_it() -> None:
    app = app_of(city(), start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.click(table(pilot), offset=(3, 0))
        assert table(pilot).table.descending
        await pilot.click(table(pilot), offset=(3, 2))
        assert table(pilot).table.place == 1


@pytest.mark.heavy
async def test_space_pauses_and_resumes_the_display() -> None:
    app = app_of(city())
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("space")
        assert app.viewer.is_paused
        assert "PAUSED" in app.query_one("#bar").text()  # type: ignore[attr-defined]
        await pilot.press("space")
        assert not app.viewer.is_paused


@pytest.mark.heavy
async def test_pressing_a_dismisses_the_alert_about_a_ledger_alarm() -> None:
    take(model := city(), alarm(2))
    app = app_of(model, start="log")
    async with app.run_test(size=(80, 24)) as pilot:
        assert model.alerts.open
        await pilot.press("a")
        assert model.alerts.open == []


@pytest.mark.heavy
async def test_key_y_copies_the_id_of_the_selected_row() -> None:
    app = app_of(city(), start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("y")
        assert app.clipboard == table(pilot).table.cursor


def test_every_key_binding_has_an_action_method() -> None:
    for owner in (DashboardApp, LiveTable, HelpScreen):
        for binding in owner.BINDINGS:
            assert isinstance(binding, Binding)
            action = binding.action.partition("(")[0]
            assert hasattr(owner, f"action_{action}"), binding


def test_help_lists_exactly_the_existing_screens_with_their_keys() -> None:
    [screens] = [text for name, text in KEYS if name == "Screens"]
    for number, pane in enumerate((*PANES, ChartsPane), 1):
        assert f"{number} {pane.NAME}" in screens
    assert f"{len(PANES) + 2} " not in screens


@pytest.mark.heavy
async def test_tab_moves_the_focus_from_the_log_to_the_alert_table() -> None:
    take(model := city(), alarm(2))
    app = app_of(model, start="log")
    async with app.run_test(size=(80, 24)) as pilot:
        assert app.focused is table(pilot)
        await pilot.press("tab")
        assert app.focused is not None
        assert app.focused.id == "alert-table"


@pytest.mark.heavy
@pytest.mark.parametrize("key", ["pageup", "pagedown", "up", "down"])
async def test_navigation_keys_do_not_crash_a_command_palette_that_is_still_loading(
    key: str,
) -> None:
    app = app_of(city())
    async with app.run_test(size=(80, 24)) as pilot:
        app.action_command_palette()
        await pilot.press(key, key, key)
        assert isinstance(app.screen, CommandPalette)


@pytest.mark.heavy
async def test_command_palette_survives_becoming_busy_after_escape() -> None:
    app = app_of(city())
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("colon", "a")
        palette = app.screen
        await pilot.press("escape")
        await palette._watch__show_busy()  # Under load, Textual calls it this late.
        assert not isinstance(app.screen, CommandPalette)
        assert not palette.children


@pytest.mark.heavy
async def test_every_command_palette_entry_runs_without_error() -> None:
    app = app_of(city())
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("colon")
        assert isinstance(app.screen, CommandPalette)
        await pilot.press("escape")
        entries = list(app.get_system_commands(app.screen))
        assert entries[-1].title == "Quit"
        for entry in entries:
            found = entry.callback()
            if inspect.isawaitable(found):
                await found
            await pilot.press("escape")
    assert app.return_code == 0


@pytest.mark.heavy
async def test_help_begins_with_the_keys_of_the_present_screen() -> None:
    app = app_of(city())
    async with app.run_test(size=(80, 24)) as pilot:
        for key, subject in {"3": "Sessions", "4": "Tangle", "7": "Move", "9": "Alerts"}.items():
            await pilot.press(key, "question_mark")
            first = picture(app).partition("Keys of this screen")[2].splitlines()[1]
            assert f"│{subject} " in first
            await pilot.press("escape")


@pytest.mark.heavy
async def test_help_fits_a_small_terminal() -> None:
    """One page of 80 columns and 24 lines, in both alphabets; the same key closes it."""
    for signs in (Signs(), Signs(ascii=True)):
        lines = help_lines(signs)
        app = app_of(city(), ascii=signs.is_ascii)
        async with app.run_test(size=(80, 24)) as pilot:
            await pilot.press("question_mark")
            assert isinstance(app.screen, HelpScreen)
            seen = picture(app)
        assert all("".join(span.text for span in line).strip() in seen for line in lines)
    app = app_of(city())
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("question_mark")
        await pilot.press("question_mark")
        assert not isinstance(app.screen, HelpScreen)


@pytest.mark.heavy
@pytest.mark.parametrize(
    "keys", [("q",), ("ctrl+c",), ("slash", "q", "ctrl+c"), ("question_mark", "ctrl+c")]
)
async def test_q_and_ctrl_c_quit_with_exit_code_zero(keys: tuple[str, ...]) -> None:
    """Ctrl+C also works in the search box and in the help."""
    app = app_of(city(), start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        for key in keys[:-1]:
            await pilot.press(key)
        assert app.return_code is None
        await pilot.press(keys[-1])
    assert app.return_code == 0


@pytest.mark.heavy
async def test_refresh_does_not_crash_while_widgets_are_being_removed() -> None:
    app = app_of(city())
    async with app.run_test(size=(80, 24)):
        await app.query_one(CityMap).remove()
        app.update_content()
        await app.query_one(Frame).remove()
        app.update_content()


@pytest.mark.heavy
async def test_no_screen_crashes_at_any_terminal_size() -> None:
    app = app_of(city())
    async with app.run_test(size=(200, 60)) as pilot:
        for size in ((60, 16), (20, 6), (1, 1), (120, 40)):
            await pilot.resize_terminal(*size)
            for number in range(1, len(PANES) + 1):
                await pilot.press(str(number))


@pytest.mark.heavy
async def test_ascii_mode_renders_only_ascii_on_every_screen() -> None:
    app = app_of(until(city(), 9), ascii=True)
    async with app.run_test(size=(80, 24)) as pilot:
        for number in range(1, len(PANES) + 1):
            await pilot.press(str(number))
            for shown in app.pane.query(LiveTable):
                assert all(shown.render_line(y).text.isascii() for y in range(shown.size.height))
            for painted in app.pane.query(Painted):
                assert painted.text().isascii()
        assert app.query_one("#bar").text().isascii()  # type: ignore[attr-defined]


def test_unknown_screen_is_refused_with_a_list_of_valid_ones() -> None:
    with pytest.raises(ScreenError, match="agents"):
        app_of(city(), start="moon")


def test_unknown_theme_is_refused_with_a_list_of_valid_ones() -> None:
    with pytest.raises(ThemeError, match="tangleway-light"):
        app_of(city(), theme="moon")


@pytest.mark.heavy
async def test_light_dark_and_textual_themes_can_be_applied() -> None:
    for name in ("tangleway-dark", "tangleway-light", "nord"):
        app = app_of(city(), theme=name)
        async with app.run_test(size=(80, 24)):
            assert app.theme == name
