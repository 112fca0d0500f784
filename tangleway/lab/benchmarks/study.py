"""The benchmark of a study: the processor time of simulated and replayed days at workplaces.

The reference is ACN-Sim, which shares power but neither negotiates nor pays. It is measured if
`acnportal` is installed here, or for the Python that `ACN_PYTHON` names.
"""

import json
import math
import os
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from importlib.util import find_spec

from ledger_core import CheckFailedError, UnavailableError
from tangleway.lab.benchmarks import depot_nights, replay_days, workplace_day
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize

CARS = 100
CARS_QUICK = 3
STAYS = 10
STAYS_QUICK = 1
DEPOT_CARS = 30
DEPOT_CARS_QUICK = 2
REPLAY_DAYS = 30
LARGER = 10
"""The large town has so many times the cars."""

DAY_TIMEOUT_S = 3_600
"""Time limit of one simulation, even on a busy machine. [s]"""


def run(options: Options) -> list[Result]:
    """Simulate a small and a large town, each in a process of its own.

    Returns:
        ``study.day_s``, ``study.large_s``, ``study.large_mb``, ``study.stays_s``,
        ``study.turns_s``, ``study.sun_s``, ``study.operator_s``, ``study.replay`` and
        ``study.replay_large``.
    """
    cars = CARS_QUICK if options.is_quick else CARS
    acn_python = os.environ.get("ACN_PYTHON") or (sys.executable if find_spec("acnportal") else "")
    day_s = []
    acn_s = []
    large = []
    for done in range(options.runs):
        options.progress(done, options.runs, f"simulating {cars:,} and {LARGER * cars:,} cars")
        day_s.append(_cost(sys.executable, "tangleway", cars)["processor_s"])
        if acn_python:
            acn_s.append(_cost(acn_python, "acn", cars)["processor_s"])
        large.append(_cost(sys.executable, "tangleway", LARGER * cars))

    options.progress(options.runs, options.runs, "done")
    acn = "ACN-Sim, steps of a minute" if acn_s else None
    small = f"{cars} cars, same runs"
    large_s = [each["processor_s"] for each in large]
    return [
        summarize("study.day_s", day_s, unit="s", peer_name=acn, peer_figures=acn_s),
        summarize("study.large_s", large_s, unit="s", peer_name=small, peer_figures=day_s),
        summarize("study.large_mb", [each["resident_mb"] for each in large], unit="MB"),
        _stays(options),
        *_depots(options),
        *_replays(options, cars, acn_python),
    ]


def _replays(options: Options, cars: int, acn_python: str) -> Iterator[Result]:
    """Compare `tw.replay` with ACN-Sim, on the same sessions and with the same function."""
    cases = {
        "study.replay": (cars, REPLAY_DAYS, "rounded"),
        "study.replay_large": (LARGER * cars, REPLAY_DAYS // LARGER, "unrounded"),
    }
    for name, work in cases.items():
        rates = []
        acn_rates = []
        for _ in range(options.runs):
            ours = _output(sys.executable, replay_days.__file__, "tangleway", *work)
            rates.append(ours["rate"])
            if acn_python:
                theirs = _output(acn_python, replay_days.__file__, "acn", *work)
                acn_rates.append(theirs["rate"])
                if not math.isclose(ours["energy_kwh"], theirs["energy_kwh"], rel_tol=0.01):
                    raise CheckFailedError(
                        f"the replay delivered {ours['energy_kwh']:.0f} kWh, but ACN-Sim"
                        f" {theirs['energy_kwh']:.0f} kWh"
                    )
        peer = "ACN-Sim, same function" if acn_python else None
        yield summarize(name, rates, unit="sessions/s", peer_name=peer, peer_figures=acn_rates)


def _stays(options: Options) -> Result:
    """Compare cars that spend eight hours in bays with as many at outlets."""
    cars = STAYS_QUICK if options.is_quick else STAYS
    park = {"step": "park", "duration_s": "8 h"}
    charge = {"step": "charge", "energy_wh": "20 kWh", "stays_s": "8 h"}
    _office_day_s(1, charge)  # Loads the modules.
    stays_s = []
    charges_s = []
    for _ in range(options.runs):
        stays_s.append(_office_day_s(cars, park))
        charges_s.append(_office_day_s(cars, charge))
    peer = "charges of that length"
    return summarize("study.stays_s", stays_s, unit="s", peer_name=peer, peer_figures=charges_s)


def _depots(options: Options) -> Iterator[Result]:
    """Compare a depot that has one more setting with the plain one."""
    cars = DEPOT_CARS_QUICK if options.is_quick else DEPOT_CARS
    times_s: dict[str, list[float]] = {setting: [] for setting in ("", *depot_nights.SETTINGS)}
    for _ in range(options.runs):
        for setting, found_s in times_s.items():
            found_s.append(_processor_s(depot_nights.depot(cars, setting)))
    for setting in depot_nights.SETTINGS:
        yield summarize(
            f"study.{setting}_s",
            times_s[setting],
            unit="s",
            peer_name="the plain depot",
            peer_figures=times_s[""],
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
    from tangleway.scripting.simulating import simulate

    simulate(scenario)
    return time.process_time() - began_s


def _output(python: str, program: str, simulator: str, *work: object) -> dict[str, float]:
    """Run a program in a process of its own, and return its figures."""
    command = [python, "-P", program, simulator, *map(str, work)]
    try:
        done = subprocess.run(  # noqa: S603 (our own program)
            command, capture_output=True, text=True, check=True, timeout=DAY_TIMEOUT_S
        )
    except (OSError, subprocess.SubprocessError) as error:
        reason = str(getattr(error, "stderr", "") or error).strip().splitlines()[-1]
        raise UnavailableError(
            f"{python} cannot simulate with {simulator} ({reason}): check its packages"
        ) from error
    return dict(json.loads(done.stdout))


def _cost(python: str, simulator: str, cars: int) -> dict[str, float]:
    """Return the cost of a day on which the cars have got their energy."""
    cost = _output(python, workplace_day.__file__, simulator, cars)
    wanted_wh = sum(stay.energy_wh for site in workplace_day.random_sites(cars) for stay in site)
    if not math.isclose(1_000 * cost["energy_kwh"], wanted_wh, rel_tol=0.01):
        raise CheckFailedError(
            f"{simulator} delivered {cost['energy_kwh']:.0f} of {wanted_wh / 1_000:.0f} kWh"
        )
    return cost
