"""The benchmark of a talk: a district's day in the dashboard, at full speed and recorded.

`python -m tangleway.lab.benchmarks.presenting FOLDER CARS JUNCTIONS` plays one day, and prints its
figures; with the further argument `keys`, it presses keys meanwhile. The dashboard draws into
memory, and all times are processor time.
"""

import asyncio
import inspect
import json
import math
import random
import sys
import tempfile
import threading
import time
from functools import partial
from itertools import cycle
from operator import itemgetter
from pathlib import Path

from textual.events import Key

from ledger_core.units import MS_PER_S
from tangleway.dashboard.town_viewer import TownViewer
from tangleway.dashboard.town_window import TownApp, no_full_collections
from tangleway.lab.benchmarks import district_day
from tangleway.lab.benchmarks.district import CARS_QUICK, JUNCTIONS_QUICK
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.rounds import Rounds
from tangleway.lab.benchmarks.study import Figures
from tangleway.lab.benchmarks.timed_programs import timed_program
from tangleway.runtime import SystemClock
from tangleway.scripting.town import Town

SIZE = (120, 36)

KEYS = "863241"
"""The keys of the screens that a talk shows. Each one paints a whole new picture."""

KEY_EVERY_S = (0.1, 0.5)
"""The range of the pauses between two keys, in processor time. [s]"""

POLL_S = 0.01
"""How often the typist looks at the processor's clock. [s]"""

JUMPS = 20
"""How often the dashboard goes to a past time."""


def run(options: Options) -> list[Result]:
    """Play the day with and without the dashboard, and once more with keys.

    Returns:
        ``presenting.day_s``, ``presenting.recording_mb``, ``presenting.back_s`` and
        ``presenting.key_ms``.

    Raises:
        CheckFailedError: A simulation has failed.
    """
    cars = CARS_QUICK if options.is_quick else district_day.CARS
    junctions = JUNCTIONS_QUICK if options.is_quick else district_day.JUNCTIONS
    days = Rounds[Figures]()
    keys_ms = []
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as folder:

        def play(module: str, *more: str) -> Figures:
            command = (sys.executable, "-m", module, ".", str(cars), str(junctions), *more)
            return dict(json.loads(timed_program(command, Path(folder)).output))

        for done in range(options.runs):
            options.progress(done, options.runs, "watching the district")
            days.measure(partial(play, __name__), partial(play, district_day.__name__))
            keys_ms.append(play(__name__, "keys")["key_ms"])
    options.progress(options.runs, options.runs, "done")

    seconds = itemgetter("processor_s")
    return [
        days.result("presenting.day_s", unit="s", peer_name="the plain day", figure=seconds),
        *(
            summarize(f"presenting.{name}", [each[name] for each in days.own], unit=unit)
            for name, unit in (("recording_mb", "MB"), ("back_s", "s"))
        ),
        summarize("presenting.key_ms", keys_ms, unit="ms"),
    ]


class TimedTownApp(TownApp):
    """A dashboard that notes when it has painted another screen."""

    CSS_PATH = str(Path(inspect.getfile(TownApp)).with_name("dashboard.tcss"))

    def __init__(self, viewer: TownViewer) -> None:
        super().__init__(viewer)
        self.answered = threading.Event()
        self.answered_s = 0.0
        self._has_switched = False

    def action_go(self, name: str) -> None:
        """Show another screen."""
        super().action_go(name)
        self._has_switched = True

    def post_display_hook(self) -> None:
        """Note the time of a picture."""
        super().post_display_hook()
        if self._has_switched:
            self._has_switched = False
            self.answered_s = time.process_time()
            self.answered.set()


def _type_keys(app: TimedTownApp, town: Town, loop: asyncio.AbstractEventLoop) -> list[float]:
    """Press keys at random moments until the town ends; return the time of each answer. [s]"""
    chance = random.Random(1)  # noqa: S311 (it repeats a measurement)
    keys = cycle(KEYS)
    waits_s: list[float] = []
    due_s = 0.0
    while not (town.has_ended and waits_s) and app.is_running:
        time.sleep(POLL_S)
        if (pressed_s := time.process_time()) >= due_s:
            key = next(keys)
            app.answered.clear()
            loop.call_soon_threadsafe(app.post_message, Key(key, key))
            while not app.answered.wait(1) and not loop.is_closed() and app.return_code is None:
                continue
            waits_s.append(app.answered_s - pressed_s)
            due_s = app.answered_s + chance.uniform(*KEY_EVERY_S)
    return waits_s


async def _present(town: Town, *, began_s: float, has_keys: bool) -> Figures:
    viewer = TownViewer(
        town, clock=SystemClock(), finish=town.outcome, speed=math.inf, is_playing=True
    )
    app = TimedTownApp(viewer)
    async with app.run_test(size=SIZE):
        if has_keys:
            loop = asyncio.get_running_loop()
            waits_s = sorted(await asyncio.to_thread(_type_keys, app, town, loop))
            return {
                "keys": len(waits_s),
                "median_key_ms": MS_PER_S * waits_s[len(waits_s) // 2],
                "key_ms": MS_PER_S * waits_s[math.ceil(0.99 * len(waits_s)) - 1],
            }

        ended = asyncio.Event()
        viewer.on_arrival = ended.set
        if not town.has_ended:
            await ended.wait()
        town.finish(progress=False)
        day_s = time.process_time() - began_s

        chance = random.Random(1)  # noqa: S311 (it repeats a measurement)
        timeline = viewer.timeline
        jumps_s = []
        for _ in range(JUMPS):
            viewer.go_to(timeline.end_s)
            jumped_s = time.process_time()
            app.action_go_to_time(chance.uniform(timeline.begin_s, timeline.end_s))
            jumps_s.append(time.process_time() - jumped_s)
    return {"processor_s": day_s, "back_s": max(jumps_s)}


def _cost_of_talk(folder: Path, *, cars: int, junctions: int, has_keys: bool) -> Figures:
    scenario = district_day.district(folder, cars=cars, junctions=junctions)
    path = folder / "day.rec"
    began_s = time.process_time()
    with Town(scenario, seed=None, record=path) as town, no_full_collections():
        figures = asyncio.run(_present(town, began_s=began_s, has_keys=has_keys))
    return figures | {"recording_mb": path.stat().st_size / 1e6}


if __name__ == "__main__":
    _, place, car_count, junction_count, *mode = sys.argv
    cost = _cost_of_talk(
        Path(place), cars=int(car_count), junctions=int(junction_count), has_keys=bool(mode)
    )
    sys.stdout.write(json.dumps(cost))
