"""The benchmark of a district: a day with streets, tolls, car parks and charging sites.

The reference is Eclipse SUMO, which moves every car each second, but neither negotiates nor pays.
It is measured if its programs are on the PATH; the package `eclipse-sumo` has them.
"""

import json
import sys
import tempfile
from functools import partial
from operator import itemgetter
from pathlib import Path

from tangleway.lab.benchmarks import district_day, sumo_day
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result
from tangleway.lab.benchmarks.rounds import Rounds
from tangleway.lab.benchmarks.study import LARGER, Figures
from tangleway.lab.benchmarks.timed_programs import timed_program

CARS_QUICK = 4
JUNCTIONS_QUICK = 60

FEWER_CARS = 5
"""On the large map, the number of cars is divided by this."""


def run(options: Options) -> list[Result]:
    """Simulate the day beside SUMO, with ten times the junctions, and with ten times the cars.

    The last takes minutes, so it is measured once.

    Returns:
        ``district.day_s``, ``district.map_s``, ``district.large_s`` and ``district.large_mb``.

    Raises:
        CheckFailedError: A simulation has failed.
    """
    cars = CARS_QUICK if options.is_quick else district_day.CARS
    junctions = JUNCTIONS_QUICK if options.is_quick else district_day.JUNCTIONS
    few = max(1, cars // FEWER_CARS)
    day = Rounds[float]()
    large_map = Rounds[Figures]()
    large = Rounds[Figures]()

    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        folder = Path(name)
        simulate = partial(_simulate, folder)
        sumo_s = None
        if sumo_day.is_installed():
            scenario = district_day.district(folder, cars=cars, junctions=junctions)
            sumo_s = sumo_day.SumoDay(scenario, folder).processor_s

        for done in range(options.runs):
            options.progress(done, options.runs + 1, "simulating the district")
            day.measure(lambda: simulate(cars, junctions)["processor_s"], sumo_s)
            large_map.measure(
                partial(simulate, few, LARGER * junctions), partial(simulate, few, junctions)
            )
        options.progress(options.runs, options.runs + 1, "ten times the cars")
        large.measure(
            partial(simulate, LARGER * cars, junctions), partial(simulate, cars, junctions)
        )
    options.progress(options.runs + 1, options.runs + 1, "done")

    seconds = itemgetter("processor_s")
    memory = itemgetter("resident_mb")
    usual = f"{cars} cars, same runs"
    return [
        day.result("district.day_s", unit="s", peer_name="SUMO, microscopic"),
        large_map.result(
            "district.map_s", unit="s", peer_name=f"{junctions} junctions", figure=seconds
        ),
        large.result("district.large_s", unit="s", peer_name=usual, figure=seconds),
        large.result("district.large_mb", unit="MB", peer_name=usual, figure=memory),
    ]


def _simulate(folder: Path, cars: int, junctions: int) -> Figures:
    command = (sys.executable, "-m", district_day.__name__, ".", str(cars), str(junctions))
    return dict(json.loads(timed_program(command, folder).output))
