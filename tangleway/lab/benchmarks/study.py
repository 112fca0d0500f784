"""The benchmark of a study: the processor time of simulated and replayed days at workplaces.

The reference is ACN-Sim, which shares power but neither negotiates nor pays. It is measured if
`acnportal` is installed here, or for the Python that `ACN_PYTHON` names.
"""

import json
import math
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from importlib.util import find_spec
from operator import itemgetter
from types import ModuleType
from typing import NamedTuple

from ledger_core import CheckFailedError, UnavailableError
from ledger_core.units import MS_PER_S
from tangleway.lab.benchmarks import commuter_weeks, depot_nights, replay_days, workplace_day
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.rounds import Rounds

CARS = 100
CARS_QUICK = 3
STAYS = 10
STAYS_QUICK = 1
DEPOT_CARS = 30
DEPOT_CARS_QUICK = 2
WALLBOXES = 20
WALLBOXES_QUICK = 2
WALLBOX_DAYS = 14
REPLAY_DAYS = 30
SCARCE_CARS = 150
SCARCE_DAYS = 20
LARGER = 10
"""The large town has so many times the cars."""

LONG_RUNS = 3
"""The large town and the depots take long, so they are measured in no more runs than these."""

DAY_TIMEOUT_S = 3_600
"""Time limit of one simulation, even on a busy machine. [s]"""

Figures = dict[str, float]
"""What a simulator's program prints."""


class _Simulator(NamedTuple):
    name: str
    python: str
    """The Python that has it; empty if it is not installed."""


def run(options: Options) -> list[Result]:
    """Simulate a small and a large town, each in a process of its own.

    Returns:
        ``study.day_s``, ``study.large_s``, ``study.large_mb``, ``study.stays_s``,
        ``study.weeks_ms``, ``study.turns_s``, ``study.sun_s``, ``study.operator_s``,
        ``study.replay``, ``study.replay_large`` and ``study.replay_scarce``.
    """
    cars = CARS_QUICK if options.is_quick else CARS
    scarce_cars = CARS_QUICK if options.is_quick else SCARCE_CARS
    acn_python = os.environ.get("ACN_PYTHON") or (sys.executable if find_spec("acnportal") else "")
    ours = _Simulator("tangleway", sys.executable)
    acn = _Simulator("acn", acn_python)
    day, large, replay, replay_large, scarce = (Rounds[Figures]() for _ in range(5))
    stays = Rounds[float]()
    weeks = Rounds[float]()
    depots = {setting: Rounds[float]() for setting in depot_nights.SETTINGS}

    for done in range(options.runs):
        options.progress(done, options.runs, "simulating and replaying")
        _measure_days(day, (ours, cars), (acn, cars))
        _measure_replays(replay, (ours, acn), (cars, REPLAY_DAYS, "rounded"))
        _measure_replays(
            replay_large, (ours, acn), (LARGER * cars, REPLAY_DAYS // LARGER, "unrounded")
        )
        _measure_replays(scarce, (ours, acn), (scarce_cars, SCARCE_DAYS, "scarce"))
        _measure_stays(stays, options)
        _measure_weeks(weeks, options)
        if done < LONG_RUNS:
            _measure_days(large, (ours, LARGER * cars), (ours, cars))
            _measure_depots(depots, options)
    options.progress(options.runs, options.runs, "done")

    seconds = itemgetter("processor_s")
    return [
        day.result("study.day_s", unit="s", peer_name="ACN-Sim, steps of a minute", figure=seconds),
        large.result(
            "study.large_s", unit="s", peer_name=f"{cars} cars, same runs", figure=seconds
        ),
        summarize("study.large_mb", [each["resident_mb"] for each in large.own], unit="MB"),
        stays.result("study.stays_s", unit="s", peer_name="charges of that length"),
        weeks.result("study.weeks_ms", unit="ms", peer_name=f"a charge in the day of {cars} cars"),
        *(
            rounds.result(f"study.{setting}_s", unit="s", peer_name="the plain depot")
            for setting, rounds in depots.items()
        ),
        *(
            rounds.result(
                name,
                unit="sessions/s",
                peer_name="ACN-Sim, same function",
                figure=itemgetter("rate"),
            )
            for name, rounds in (("study.replay", replay), ("study.replay_large", replay_large))
        ),
        scarce.result(
            "study.replay_scarce",
            unit="sessions/s",
            peer_name="ACN-Sim, equal shares each quarter hour",
            figure=itemgetter("rate"),
        ),
    ]


def _measure_days(rounds: Rounds[Figures], *days: tuple[_Simulator, int]) -> None:
    """Measure a round of two days, each by a simulator, on which all cars must get their energy."""
    _measure_programs(rounds, workplace_day, [(each, (cars,)) for each, cars in days])
    for (simulator, cars), costs in zip(days, (rounds.own, rounds.reference), strict=True):
        wanted_wh = sum(
            stay.energy_wh for site in workplace_day.random_sites(cars) for stay in site
        )
        if costs and not math.isclose(1_000 * costs[-1]["energy_kwh"], wanted_wh, rel_tol=0.01):
            raise CheckFailedError(
                f"{simulator.name} delivered {costs[-1]['energy_kwh']:.0f} of"
                f" {wanted_wh / 1_000:.0f} kWh"
            )


def _measure_replays(
    rounds: Rounds[Figures], simulators: tuple[_Simulator, _Simulator], work: tuple[object, ...]
) -> None:
    """Compare `tw.replay` with ACN-Sim, on the same sessions and with the same function."""
    _measure_programs(rounds, replay_days, [(each, work) for each in simulators])
    if rounds.reference:
        ours = rounds.own[-1]["energy_kwh"]
        theirs = rounds.reference[-1]["energy_kwh"]
        if not math.isclose(ours, theirs, rel_tol=0.01):
            raise CheckFailedError(
                f"the replay delivered {ours:.0f} kWh, but ACN-Sim {theirs:.0f} kWh"
            )


def _measure_stays(rounds: Rounds[float], options: Options) -> None:
    """Compare cars that spend eight hours in bays with as many at outlets."""
    cars = STAYS_QUICK if options.is_quick else STAYS
    park = {"step": "park", "duration_s": "8 h"}
    charge = {"step": "charge", "energy_wh": "20 kWh", "stays_s": "8 h"}
    if not rounds.own:
        _office_day_s(1, charge)  # Loads the modules.
    rounds.measure(partial(_office_day_s, cars, park), partial(_office_day_s, cars, charge))


def _measure_weeks(rounds: Rounds[float], options: Options) -> None:
    """Compare a charge in weeks of commuting, in which agents mostly wait, with one in the day."""
    from tangleway.scripting.town import simulate

    boxes = WALLBOXES_QUICK if options.is_quick else WALLBOXES
    cars = CARS_QUICK if options.is_quick else CARS

    def weeks_ms() -> float:
        began_s = time.process_time()
        charges = len(simulate(commuter_weeks.commuters(boxes, WALLBOX_DAYS)).sales)
        return MS_PER_S * (time.process_time() - began_s) / charges

    def day_ms() -> float:
        began_s = time.process_time()
        workplace_day.with_tangleway(workplace_day.random_sites(cars))
        return MS_PER_S * (time.process_time() - began_s) / cars

    rounds.measure(weeks_ms, day_ms)


def _measure_depots(depots: Mapping[str, Rounds[float]], options: Options) -> None:
    """Compare each depot that has one more setting with the plain one."""
    cars = DEPOT_CARS_QUICK if options.is_quick else DEPOT_CARS
    for setting, rounds in depots.items():
        rounds.measure(
            partial(_processor_s, depot_nights.depot(cars, setting)),
            partial(_processor_s, depot_nights.depot(cars)),
        )


def _office_day_s(cars: int, step: dict[str, str]) -> float:
    """Return the processor time of a scenario in which all cars take one step. [s]"""

    def seller(name: str, kind: str, price: str) -> dict[str, object]:
        pricing = {"published": True, "tariff": {"elements": [{"kind": kind, "price": price}]}}
        return {"name": name, "place": "office", "pricing": pricing}

    car = {"name": "car", "place": "office", "funds": "50", "itinerary": [step | {"budget": "20"}]}
    scenario = {
        "place": [{"name": "office", "position_m": [0, 0]}],
        "car_park": [seller("garage", "time", "1") | {"bays": cars}],
        "charger": [seller("site", "energy", "0.40") | {"outlets": cars, "site_power_w": "220 kW"}],
        "vehicle": [car | {"count": cars}],
        "must": {step["step"]: cars},
    }
    return _processor_s(scenario)


def _processor_s(scenario: Mapping[str, object]) -> float:
    """Return the processor time of a simulation in this process. [s]"""
    began_s = time.process_time()
    from tangleway.scripting.town import simulate

    simulate(scenario)
    return time.process_time() - began_s


def _measure_programs(
    rounds: Rounds[Figures], program: ModuleType, sides: list[tuple[_Simulator, tuple[object, ...]]]
) -> None:
    """Measure a round in two new processes, after both have loaded their modules.

    Args:
        rounds: Gets the figures.
        program: What both run.
        sides: The simulator and the program's further arguments, for product and reference.
    """
    own, reference = sides
    with ExitStack() as stack:
        rounds.measure(
            stack.enter_context(_loaded(program, *own)),
            stack.enter_context(_loaded(program, *reference)) if reference[0].python else None,
        )


@contextmanager
def _loaded(
    program: ModuleType, simulator: _Simulator, work: tuple[object, ...]
) -> Iterator[Callable[[], Figures]]:
    """Start a program, and wait until it is ready; yield a function that lets it measure."""

    def failure(reason: object) -> UnavailableError:
        last_line = str(reason).strip().rpartition("\n")[2]
        return UnavailableError(
            f"{simulator.python} cannot simulate with {simulator.name} ({last_line}):"
            " check its packages"
        )

    def figures() -> Figures:
        try:
            output, _ = process.communicate("\n", timeout=DAY_TIMEOUT_S)
        except subprocess.TimeoutExpired as error:
            raise failure(error) from error
        if process.returncode:
            errors.seek(0)
            raise failure(errors.read() or f"exit code {process.returncode}")
        return dict(json.loads(output))

    command = [simulator.python, "-P", str(program.__file__), simulator.name, *map(str, work)]
    with tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace") as errors:
        try:
            process = subprocess.Popen(  # noqa: S603 (our own program)
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True
            )
        except OSError as error:
            raise failure(error) from error
        with process:
            try:
                assert process.stdout is not None, "it is a pipe"
                process.stdout.readline()  # If the program has failed, `figures` reports that.
                yield figures
            finally:
                process.kill()
