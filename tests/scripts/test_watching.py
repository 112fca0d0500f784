"""The dashboard on a town in virtual time: `town.show()`, and `simulate --watch` and `--record`."""

import json
import math
import re

import pytest

import tangleway as tw
from ledger_core import InputError
from tangleway.dashboard import town_window
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.replaying import ReplayViewer
from tangleway.dashboard.screens.help import CHANGE_LINE, TIME_KEYS
from tangleway.dashboard.town_viewer import TownViewer
from tangleway.dashboard.town_window import TownApp
from tangleway.runtime import SystemClock
from tests.support.patience import until
from tests.support.processes.running_command import run_here
from tests.unit.tangleway.dashboard.still import picture

CHARGE = {"step": "charge", "energy_wh": "11 kWh"}
SCENARIO = {
    "begins_at": "08:00",
    "charger": [{"name": "mill", "price": "0.30", "outlets": [{"name": "1"}]}],
    "vehicle": [{"name": "car", "charge_percent": 10, "itinerary": [CHARGE]}],
}


@pytest.fixture
def town():
    with tw.start(SCENARIO) as town:
        yield town


def app_of(town, **options):
    return TownApp(TownViewer(town, clock=SystemClock(), finish=town.outcome, **options))


async def shows(app, text):
    await until(lambda: text in picture(app))


def test_clock_of_an_idle_town_is_the_towns_own():
    with tw.start(SCENARIO | {"lasts_s": "12 h"}) as town:
        town.run_until("15:00")
        clocks = []
        for _ in range(5):
            town.step("1 min")
            clocks.append(town.dashboard_model().run.clock)

    assert clocks == ["15:01", "15:02", "15:03", "15:04", "15:05"]


@pytest.mark.heavy
async def test_help_names_the_towns_keys_and_its_end_shows_the_result_of_the_plain_run(town):
    app = app_of(town, speed=math.inf)
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("?")
        text = picture(app)
        assert all(line in text for line in TownApp.OWN_HELP.values())
        assert "freezes" not in text
        for line in (*TIME_KEYS.values(), CHANGE_LINE[1], "7 log 8 charts", "Esc closes"):
            assert line in text

        await pilot.press("escape", "space")
        await shows(app, "All is paid")
        assert " END " in picture(app)
        assert "  1 purchase  3.30" in picture(app)
        assert "seen since" not in picture(app)

    assert town.finish().sales == tw.simulate(SCENARIO).sales


class SteppedClock:
    """A real clock on which sleeping takes no time, and which ends the viewer after a while."""

    speed = 1.0

    def __init__(self, until_s):
        self._now_s = 0.0
        self._until_s = until_s

    def story_s(self):
        return self._now_s

    async def sleep(self, seconds):
        self._now_s += seconds
        if self._now_s > self._until_s:
            raise TimeoutError


@pytest.mark.parametrize("speed", [0.5, 60.0, 333.0])
async def test_town_runs_at_any_speed(town, speed):
    viewer = TownViewer(
        town, clock=SteppedClock(2.01), finish=town.outcome, speed=speed, is_playing=True
    )

    with pytest.raises(TimeoutError):
        await viewer.run()

    assert town.time_s == pytest.approx(2 * speed, rel=0.01)


async def test_change_that_is_sent_while_the_town_catches_up_applies_at_its_present(town):
    town.run_until("08:10")
    viewer = TownViewer(town, clock=SystemClock(), finish=town.outcome)
    town.run_until("08:05")  # It has started again, to record its past.

    await viewer.change({"set": "mill", "price": "0.60"})

    assert [row["at_s"] for row in town.scenario["change"]] == [town.time_s] == [10 * 60]


def test_shortest_slices_make_progress_and_leave_the_result_alone(town):
    ends_s = []
    for _ in range(500):
        town.run_slice(math.inf, is_enough=lambda: True)
        ends_s.append(town.time_s)

    assert ends_s == [number / 100 for number in range(1, 501)]
    with tw.start(SCENARIO) as plain:
        assert town.outcome().digest == plain.outcome().digest


@pytest.fixture
def keys(monkeypatch):
    """Let the dashboard run without a terminal; it gets the keys in the returned list."""
    pressed = []

    async def press(pilot):
        *first, last = pressed
        await pilot.press(*first)
        await until(lambda: "COMPUTING" not in pilot.app.viewer.playback_state)
        await pilot.press(last)

    monkeypatch.setattr("tangleway.dashboard.terminal_check.terminal_trouble", lambda: "")
    monkeypatch.setattr(town_window, "prepare_state_folder", lambda _: None)
    monkeypatch.setattr(town_window, "show", lambda app: app.run(headless=True, auto_pilot=press))
    return pressed


@pytest.mark.heavy
def test_script_continues_where_its_user_has_left_the_dashboard(town, keys):
    town.run_until("08:10")
    keys += [".", "q"]

    town.show()

    assert town.time_s == 11 * 60
    keys[:] = [",", ",", "q"]  # Looking at the past does not rewind the town.
    town.show(ascii=True, theme="tangleway-light")
    assert town.time_s == 11 * 60
    keys[:] = ["ctrl+c"]
    with pytest.raises(KeyboardInterrupt):
        town.show()


@pytest.mark.parametrize(
    ("speed", "reason"),
    [(60, "needs a terminal: .*record="), (0, "above 0"), ("fast", "above 0"), (math.nan, "above")],
)
def test_show_says_why_it_cannot_open(town, speed, reason):
    with pytest.raises(InputError, match=reason):
        town.show(speed=speed)


def simulate(tmp_path, *options):
    ran = run_here("simulate", "one_charge", "--json", tmp_path / "result.json", *options)
    assert ran.returncode == 0, ran.stderr
    is_summary = "checks have passed" in ran.stdout and ran.stdout.count("  ok  ") == 1
    assert is_summary == ("--watch" in options), ran.stdout
    assert re.search(r"0 failed; (\d+ h )?\d+ min.* simulated in", ran.stdout), ran.stdout
    result = json.loads((tmp_path / "result.json").read_text())
    return result | {"wall_s": 0}


@pytest.mark.heavy
def test_recorded_or_watched_command_has_the_plain_result(tmp_path, keys):
    path = tmp_path / "day.rec"
    keys += ["space", "q"]

    plain = simulate(tmp_path, "--times", "2")
    assert simulate(tmp_path, "--times", "2", "--record", path) == plain
    assert simulate(tmp_path, "--times", "2", "--watch", "--speed", "500") == plain

    viewer = ReplayViewer(Recording(path), clock=SystemClock())
    viewer.seek(math.inf)
    assert viewer.shown.run.ok
    earned = sum(agent.earned for agent in viewer.shown.agents.values())
    assert earned == round(sum(sale["paid"] for sale in plain["sales"]) * 1_000_000) > 0


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (["--record", "day.rec", "--seeds", "1..2"], "--record needs a single seed"),
        (["--watch", "--seeds", "1..2"], "--watch needs a single seed"),
        (["--speed", "5"], "add --watch"),
        (["--ascii"], "--ascii only applies"),
        (["--watch", "--speed", "0"], "--speed must be a number above 0"),
        (["--watch"], "needs a terminal: use --record FILE"),
        (["--record", "missing/day.rec"], "cannot be written"),
    ],
)
def test_command_refuses_options_that_cannot_work(options, reason, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    ran = run_here("simulate", "one_charge", *options)

    assert (ran.returncode, reason in " ".join(ran.stderr.split())) == (2, True), ran.stderr
    assert not list(tmp_path.iterdir())
