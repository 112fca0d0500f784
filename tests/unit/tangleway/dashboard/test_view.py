"""What one does with a view: look further back, wind it, keep it as files."""

import csv
import json
import re
from pathlib import Path
from zipfile import ZipFile

import pytest
from hypothesis import example, given, settings, strategies as st

from tangleway.dashboard.app import EXPORTS, PANES, DashboardApp
from tangleway.dashboard.export import view_of, write_view
from tangleway.dashboard.observed import Observation
from tangleway.dashboard.recording import Recorder, Recording
from tangleway.dashboard.replaying import ReplayViewer
from tangleway.dashboard.view_app import WINDOWS_S
from tangleway.runtime.clock import ManualClock
from tests.support.dashboard.received import BEGIN_US, at, began, metrics, model_of, news, until
from tests.unit.tangleway.dashboard.still import StillViewer, picture

SIZE = (100, 30)


def cars() -> tuple[Observation, ...]:
    """Return news of some cars, of which one has chosen a dangerous name."""
    names = ("car-1", "car-2", "van", "=1+1")
    return tuple(
        news(0, name, "vehicle", topic="vehicle", doing="parking", charge_percent=number)
        for number, name in enumerate(names)
    )


@pytest.mark.heavy
async def test_export_writes_the_filtered_and_sorted_view_as_json_and_csv(tmp_path: Path) -> None:
    model = until(model_of(began(), metrics(0), *cars()), 9, silent=("ledger",))
    app = DashboardApp(StillViewer(model), start="agents", state=tmp_path)
    async with app.run_test(size=SIZE) as pilot:
        await pilot.press("slash", *"parking", "enter", "r", "e")
    [reported] = (tmp_path / EXPORTS).glob("agents-*.json")
    view = json.loads(reported.read_text())
    assert [row["agent"] for row in view["rows"]] == ["van", "car-2", "car-1", "=1+1"]
    assert {key: view[key] for key in ("screen", "stale", "filter", "sort", "descending")} == {
        "screen": "agents",
        "stale": True,
        "filter": "parking",
        "sort": "agent",
        "descending": True,
    }
    assert view["as_of"] == "2023-11-14T22:13:29+00:00"
    with reported.with_suffix(".csv").open() as file:
        rows = list(csv.DictReader(file))
    assert [row["agent"] for row in rows] == ["van", "car-2", "car-1", "'=1+1"]
    assert {(row["as_of"], row["stale"]) for row in rows} == {(view["as_of"], "true")}


@pytest.mark.heavy
async def test_every_screen_can_be_exported(tmp_path: Path) -> None:
    """A screen without a table is written as its lines."""
    app = DashboardApp(StillViewer(model_of(began(), metrics(0))), state=tmp_path)
    async with app.run_test(size=SIZE) as pilot:
        for number in range(1, len(PANES) + 1):
            await pilot.press(str(number), "e")
    kept = {path.name.partition("-")[0] for path in (tmp_path / EXPORTS).glob("*.json")}
    assert kept == {pane.NAME for pane in PANES}


@pytest.mark.heavy
async def test_export_to_an_unwritable_or_missing_folder_shows_a_notification(
    tmp_path: Path,
) -> None:
    (tmp_path / EXPORTS).write_text("")
    for state, words in ((tmp_path, "not written"), (None, "no folder")):
        app = DashboardApp(StillViewer(model_of()), state=state)
        async with app.run_test(size=SIZE) as pilot:
            await pilot.press("e")
            assert [one for one in app._notifications if words in one.message]


def test_csv_export_escapes_formulas_but_not_numbers(tmp_path: Path) -> None:
    cells = ("-", "-1.5,2", "-x", "@a", "1")
    view = view_of(model_of(), "x", columns="abcde", rows=[cells])
    path = write_view(tmp_path / "x", view).with_suffix(".csv")
    assert path.read_text().splitlines()[1].startswith("""-,"'-1.5,2",'-x,'@a,1,""")


@settings(max_examples=200, deadline=None, derandomize=True)
@given(st.lists(st.text('=+-@\uff1d;,"\t\r\n\x00 1a', max_size=8), min_size=2, max_size=2))
@example(["x", "-1+1"])
@example(["\t=1", 'a;"=1"'])
@example(["anna\n=1+1", "\r@SUM(1)"])
@pytest.mark.heavy
def test_csv_export_prevents_formula_injection_with_any_delimiter(
    tmp_path_factory: pytest.TempPathFactory, cells
) -> None:
    view = view_of(model_of(), "x", columns="ab", rows=[cells])
    path = write_view(tmp_path_factory.mktemp("view") / "x", view).with_suffix(".csv")
    for delimiter in ",;\t":
        with path.open(newline="") as file:
            _, *rows = csv.reader(file, delimiter=delimiter)
        assert len(rows) == 1
        for cell in rows[0]:
            is_number = re.fullmatch(r"-(1[1 ]*)?(,.*)?", cell)
            assert is_number or not cell.strip().startswith(("=", "+", "-", "@", "\uff1d")), cell


@pytest.mark.heavy
async def test_key_t_cycles_through_the_time_windows_of_the_charts() -> None:
    app = DashboardApp(StillViewer(model_of(metrics(0))), start="ledger")
    async with app.run_test(size=SIZE) as pilot:
        for window_s in (*WINDOWS_S[1:], WINDOWS_S[0]):
            await pilot.press("t")
            assert app.window_s == window_s
            assert f" {window_s // 60} min" in picture(app)


@pytest.fixture
def viewer(tmp_path: Path) -> ReplayViewer:
    """Return a recording of a minute that is played by a clock which stands still."""
    recorder, model = Recorder(tmp_path / "x"), model_of()
    for second in range(61):
        recorder.take(metrics(second), model)
        until(model, second)
    recorder.close()
    return ReplayViewer(Recording(tmp_path / "x"), clock=ManualClock())


@pytest.mark.heavy
async def test_replay_keys_seek_and_change_the_speed_even_while_paused(
    viewer: ReplayViewer,
) -> None:
    app = DashboardApp(viewer)
    async with app.run_test(size=SIZE) as pilot:
        for key, second in (
            ("right_curly_bracket", 10),
            ("right_square_bracket", 11),
            ("space", 11),
            ("right_curly_bracket", 21),
            ("left_curly_bracket", 11),
            ("left_square_bracket", 10),
            ("ctrl+end", 60),
        ):
            await pilot.press(key)
            assert (viewer.shown.now_us - BEGIN_US) / 1e6 == second, key
            assert f"{second // 60:02}:{second % 60:02}/01:00" in picture(app)
        await pilot.press("space", "left_square_bracket", "right_parenthesis", "right_parenthesis")
        assert "REPLAY x4 00:59/01:00" in picture(app)
        await pilot.press("left_parenthesis")
        assert "REPLAY x2 00:59/01:00" in picture(app)
        assert viewer.shown.now_us == at(59)


@pytest.mark.heavy
async def test_replay_keys_in_a_live_view_only_show_a_notification() -> None:
    app = DashboardApp(StillViewer(model_of()))
    async with app.run_test(size=SIZE) as pilot:
        for key in ("left_square_bracket", "right_parenthesis"):
            await pilot.press(key)
        assert len([one for one in app._notifications if "only a recording" in one.message]) == 2


def test_a_workbook_has_numbers_as_numbers_and_ids_as_texts(tmp_path: Path) -> None:
    row = ("1.053", "-12 000", "123456", "=1+1")
    view = view_of(model_of(), "sessions", columns="abcd", rows=[row])
    with ZipFile(write_view(tmp_path / "x", view).with_suffix(".xlsx")) as workbook:
        sheet = workbook.read("xl/worksheets/sheet1.xml").decode()
        texts = workbook.read("xl/sharedStrings.xml").decode()
    assert re.findall('2"><v>(.*?)</v>', sheet) == ["1.053", "-12000"]
    assert ">123456</t>" in texts
    assert ">=1+1</t>" in texts
