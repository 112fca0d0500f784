"""The keys of a talk, on a watched town and on its recording, and the screen of its figures."""

import json
from collections import Counter
from contextlib import asynccontextmanager

import pytest

import tangleway as tw
from tangleway.basics.quantity_text import kw_text
from tangleway.dashboard.app import EXPORTS, DashboardApp
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.replaying import ReplayViewer
from tangleway.dashboard.screens.form import FormScreen
from tangleway.dashboard.town_viewer import TownViewer
from tangleway.dashboard.town_window import TownApp
from tangleway.dashboard.widgets.painted import Painted
from tangleway.runtime import SystemClock
from tangleway.runtime.clock import ManualClock
from tests.support.patience import until
from tests.support.towns import result_of
from tests.unit.tangleway.dashboard.still import picture

pytestmark = pytest.mark.heavy

CHARGE = {"step": "charge", "energy_wh": "11 kWh"}
SCENARIO = {
    "begins_at": "08:00",
    "network": {"currency": "EUR"},
    "place": [{"name": "square", "position_m": [0, 0]}, {"name": "quay", "position_m": [900, 0]}],
    "road": [{"ends": ["square", "quay"]}],
    "charger": [
        {"name": "mill", "place": "square", "price": "0.30", "outlets": 2},
        {"name": "yard", "place": "quay", "price": "0.90", "outlets": 1},
    ],
    "car_park": [{"name": "deck", "place": "quay", "price": "1.00", "bays": 4}],
    "grid": {"limit_w": "30 kW"},
    "vehicle": [
        {"name": name, "place": "square", "charge_percent": 10, "itinerary": [CHARGE]} | start
        for name, start in (("anna", {}), ("ben", {"starts_s": "08:20"}))
    ],
}
CHANGED = SCENARIO | {"change": [{"at_s": "08:30", "set": "mill", "price": "0.45"}]}


class Talk:
    """A dashboard, and the user at its keys."""

    def __init__(self, pilot):
        self.pilot = pilot
        self.app = pilot.app
        self.viewer = pilot.app.viewer

    async def press(self, *keys):
        await self.pilot.press(*keys)
        await until(lambda: "COMPUTING" not in self.viewer.playback_state)

    async def fill(self, *keys):
        """Open a form, fill it in, and send it."""
        await self.pilot.press(*keys, "enter")
        await until(lambda: not isinstance(self.app.screen, FormScreen))
        await self.press()

    async def shows(self, text):
        await until(lambda: text in " ".join(picture(self.app).split()), text)

    @property
    def clock(self):
        return self.viewer.shown.run.clock

    @property
    def notice(self):
        return [each.message for each in self.app._notifications][-1]


@asynccontextmanager
async def watched(town, *, size=(80, 24), **options):
    viewer = TownViewer(town, clock=SystemClock(), finish=town.outcome)
    async with TownApp(viewer, **options).run_test(size=size) as pilot:
        yield Talk(pilot)


@asynccontextmanager
async def replayed(path, **options):
    viewer = ReplayViewer(Recording(path), clock=ManualClock())
    async with DashboardApp(viewer, **options).run_test(size=(80, 24)) as pilot:
        yield Talk(pilot)


@pytest.fixture
def town():
    with tw.start(SCENARIO) as town:
        yield town


@pytest.fixture(scope="module")
def day(tmp_path_factory):
    """Return the recording of a changed town, and its result."""
    path = tmp_path_factory.mktemp("talk") / "day.rec"
    with tw.start(CHANGED, record=path) as town:
        return path, town.finish()


async def check_time_keys(talk):
    """Press the keys that a watched town and a recording share."""
    await talk.fill("g", *"8:10")
    await talk.shows("08:10 " + talk.viewer.playback_state)
    assert "PAUSED" in talk.viewer.playback_state
    for keys, clock in (("..", "08:12"), (",", "08:11"), ("{", "08:01"), ("}]", "08:12")):
        await talk.press(*keys)
        assert talk.clock == clock, keys

    for _ in range(2):  # The second time, both are in the past.
        await talk.press("N")
        assert (talk.clock, talk.notice) == ("08:20", "08:20 ben buys from mill")
        assert talk.app.pane.purchase.buyer == "ben"
        await talk.press("F")
        assert (talk.clock, talk.notice) == ("08:30", "08:30 mill asks 0.45 €")
        await talk.press(".")
        assert talk.viewer.shown.agents["mill"].price == 450_000
        logged = next(it for it in talk.viewer.shown.log.lines if "mill asks 0.45" in it.text)
        assert talk.viewer.shown.run.clock_at(logged.at_us) == "08:30:00"
        await talk.fill("g", *"0812")
        assert talk.viewer.shown.agents["mill"].price == 300_000
        assert "◆" in talk.app.query_one("#timeline", Painted).text()

    await talk.press(")")
    assert talk.notice == "an hour takes 30 s"
    await talk.press("(", "ctrl+end")
    await talk.shows("All is paid")
    await talk.press("N")
    assert "no further sale" in talk.notice
    await talk.pilot.click("#timeline", offset=(20, 0))
    assert "08:05" < talk.clock < "08:20"


async def test_time_keys_move_a_watched_town_and_leave_its_result_alone(day):
    with tw.start(CHANGED) as town:
        async with watched(town) as talk:
            await check_time_keys(talk)
        assert town.finish().sales == day[1].sales


async def test_time_keys_move_a_recording_and_the_others_say_why_they_cannot(day):
    async with replayed(day[0]) as talk:
        await check_time_keys(talk)
        for key in "pwcX+s":
            talk.app.clear_notifications()
            await talk.press(key)
            assert "a recording cannot be changed" in talk.notice, key
        await talk.press("0")
        assert "car park" in talk.notice
        await talk.press("Q")
        assert talk.notice == "Q does nothing here: ? lists the keys"
        await talk.fill("g", *"7:00")
        assert "the recording begins at" in talk.notice


async def test_space_plays_the_past_up_to_the_present_and_on_and_a_form_holds_the_time(town):
    town.run_until("08:05")
    async with watched(town) as talk:
        await talk.press()
        await talk.press(",", ",", ")", "space")
        await until(lambda: town.time_s > 5 * 60)
        await talk.shows("space Pause")
        await talk.press("p")
        held_s = town.time_s
        await talk.press("down", "up", "down")
        assert town.time_s == held_s
        await talk.press("escape")
        await until(lambda: town.time_s > held_s)
        await talk.press("space")
        await talk.shows("PAUSED")
        await talk.shows("space Play")
    assert "change" not in town.scenario


async def test_each_form_adds_its_row_and_the_saved_file_repeats_the_town(
    town, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    async with watched(town) as talk:
        await talk.fill("g", *"8:05")
        await talk.press("p")
        await talk.shows("yard 0.90 €/kWh")
        await talk.shows("New price 0.30")
        await talk.fill(*"0,60")
        assert talk.notice == "mill now asks 0.60 € per kWh"
        await talk.fill("w", *"7")
        await talk.fill("c", "down")
        await talk.press("c")
        await talk.shows("yard closed: Enter opens it")
        await talk.fill("down")
        await talk.fill("+", "2", "tab", "3")
        await talk.fill("+", "down", "down", "1", "tab", *"10 min")
        await talk.fill("+", "up", "1")
        await talk.fill("X", "5")
        await talk.press("F")
        assert "ledger is offline" in talk.notice
        await talk.fill("s")
        [path] = tmp_path.glob("*.toml")
        assert str(path) in talk.notice

    rows = town.scenario["change"]
    assert {row.pop("at_s") for row in rows} == {300}
    added = [row["add"] for row in rows if "add" in row]
    assert [row for row in rows if "add" not in row] == [
        {"set": "mill", "price": "0.60"},
        {"set": "mill", "limit_w": "7 kW"},
        {"set": "yard", "closed": True},
        {"set": "yard", "closed": False},
        {"fail": "node", "for_s": "5 min"},
    ]
    assert [(each["count"], each["place"], *each["itinerary"]) for each in added] == [
        (2, "square", {"step": "charge", "energy_wh": "3 kWh"}),
        (1, "quay", {"step": "park", "duration_s": "10 min"}),
        (1, "square", {"step": "drive", "to": "quay"}),
    ]
    with tw.start(path) as saved:
        assert result_of(town) == result_of(saved)


async def test_mistake_stays_in_its_form_and_changes_nothing(town, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.toml").write_text("mine")
    async with watched(town) as talk:
        for keys, words in (
            ("w999", "limit_w: the site's connection carries"),
            ("p-", "price"),
            ("+x", "in digits"),
            ("g25", "this is no time"),
            ("sa.toml", "a.toml already exists"),
        ):
            await talk.press(*keys, "enter")
            error = talk.app.screen.query_one("#error")
            await until(lambda: words in str(error.content), words)  # noqa: B023
            assert "change[" not in str(error.content)
            await talk.press("escape")
    assert "change" not in town.scenario
    assert (tmp_path / "a.toml").read_text() == "mine"


async def test_change_in_the_past_plays_the_day_again_with_a_progress_bar():
    with tw.start(CHANGED) as town:
        async with watched(town) as talk:
            await talk.press("ctrl+end")
            await talk.press("p")
            assert "go back with g" in talk.notice
            await talk.fill("g", *"8:15")
            assert town.has_ended
            await talk.press("p")
            await talk.shows("played again up to 08:15")

            await talk.viewer.change({"set": "mill", "price": "0.40"})  # The open form holds it.
            talk.app.update_view()
            assert "computing up to 08:15" in talk.app.query_one("#timeline", Painted).text()
            await talk.press("escape")
            assert (town.time_s, talk.clock) == (15 * 60, "08:15")
        steered = result_of(town)

    row = {"at_s": 15 * 60, "set": "mill", "price": "0.40"}
    with tw.start(CHANGED | {"change": [*CHANGED["change"], row]}) as written:
        assert steered == result_of(written)


async def test_town_with_a_function_is_not_played_again_but_its_charts_have_the_past_load():
    mill = SCENARIO["charger"][0] | {"control": lambda site: {}}
    with tw.start(SCENARIO | {"charger": [mill]}) as town:
        town.run_until("08:16")
        async with watched(town) as talk:
            assert town.time_s == 16 * 60
            await talk.press("8", ".")
            await talk.shows("kW at 08:00")
            await talk.fill("g", *"8:05")
            assert (talk.clock, talk.notice) == (
                "08:16",
                "the town was not recorded before 08:16: start it with record=FILE",
            )


async def test_load_on_the_screen_and_in_its_export_equals_the_results_power(day, tmp_path):
    path, run = day
    total_kw = Counter()
    for row in run.power:
        total_kw[row["hour"]] += row["kw"]
    hour, peak_kw = total_kw.most_common(1)[0]

    async with replayed(path, state=tmp_path) as talk:
        talk.viewer.go_to(8 * 3_600 + 19 * 60)
        await talk.press("8")
        [anna] = [each for each in talk.viewer.shown.under_way() if each.seller == "mill"]
        await talk.shows(f"{anna.billed / 1e6:.2f} pending")
        assert anna.billed > 0 == talk.viewer.shown.agents["mill"].earned

        await talk.press("ctrl+end", "e")
        await talk.shows(f"peak {kw_text(1_000 * peak_kw)} kW at 08:{hour % 1 * 60:02.0f}")
        await talk.shows(f"Revenue {sum(sale['paid'] for sale in run.sales):.2f}")
        await talk.press("down", "down")
        await talk.shows("Load of mill")

    [export] = (tmp_path / EXPORTS).glob("charts-*.json")
    rows = [row for row in json.loads(export.read_text())["rows"] if float(row["kw"] or 0)]
    keys = ("hour", "kw", "limit_kw", "price")
    shown = [{key: float(row[key]) for key in keys} for row in rows if row["seller"] == "mill"]
    assert shown == [{key: row[key] for key in keys} for row in run.power]
    town_rows = [row for row in rows if row["seller"] == "all sellers"]
    assert {float(row["hour"]): float(row["kw"]) for row in town_rows} == total_kw
    assert {row["limit_kw"] for row in town_rows} == {"30.000"}


@pytest.mark.parametrize("is_ascii", [False, True], ids=["unicode", "ascii"])
async def test_charts_timeline_and_forms_fit_each_terminal(town, is_ascii):
    town.watch()
    town.run_until("08:25")
    town.set("mill", price="0.60")
    async with watched(town, ascii=is_ascii) as talk:
        await talk.press("8", ",")
        for size in ((80, 24), (120, 36), (200, 50)):
            await talk.pilot.resize_terminal(*size)
            talk.app.update_view()
            for words in ("Load of all sites", "Price", "In use", "Queues", "Revenue", "q Leave"):
                await talk.shows(words)
            for part in talk.app.screen.query(Painted):
                if part.size.area and (part.id == "timeline" or talk.app.pane in part.ancestors):
                    assert max(map(len, part.text().splitlines())) <= part.size.width, part
            pictures = [picture(talk.app)]

            # A form is the same in each terminal, and the one for cars is the largest.
            for key in "gpwcX+s" if size == (80, 24) else "+":
                await talk.press(key)
                await talk.shows("Esc cancels")
                form = talk.app.screen.query_one("#form")
                parts = [each.region for each in form.children if each.display]
                assert all(map(form.content_region.contains_region, parts)), (size, key)
                pictures.append(picture(talk.app))
                await talk.press("escape")
            assert "".join(pictures).isascii() is is_ascii, set("".join(pictures))


async def test_failed_node_is_described_in_the_towns_own_time(town):
    town.watch()
    town.run_until("08:10")
    town.fail("node", for_s="20 min")
    town.step("10 min")
    async with watched(town, size=(120, 36)) as talk:
        await talk.shows("ledger offline for 10 min")
        await talk.shows("the node does not answer: it is switched off")
        await talk.press("4")
        await talk.shows("LOST 10m")
        await talk.shows("22m 07:58:00")
