"""Measures how fast tolls are sold in live scenarios, from the detection of a car to the open gate.

The command runs a scenario with a process for each agent. The scenario's report contains the
latencies of the gates. A run that breaks an invariant is not counted.
"""

import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import msgspec

from ledger_core import CheckFailedError
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize

SCENARIO = "rush_hour"
"""The scenario that is run: fifty cars pass four gates, often enough for a 99th percentile."""

SCENARIO_QUICK = "commute"
"""The scenario for a quick run, with three cars."""

ONE_GATE = """
title = "One gate"
speed = 60
place = [{{ name = "a", position_m = [0, 0] }}, {{ name = "b", position_m = [500, 0] }}]
road = [{{ ends = ["a", "b"] }}]
toll_gate = [{{ road = ["a", "b"], at_m = 250, price = "0.10" }}]

[[vehicle]]
place = "a"
itinerary = [{drives}]
"""
"""A scenario in which one car drives to and fro, so that the gate need not wait for a core."""

THERE_AND_BACK = '{ step = "drive", to = "b" }, { step = "drive", to = "a" }, '

ROUND_TRIPS = 12
ROUND_TRIPS_QUICK = 1

SCENARIO_S = 600.0
"""Time limit for a scenario. [s]"""

PEER = "settlement sent to durable verdict, same runs"
"""Name of the value that results are compared with: the time from sending a settlement until the
ledger has stored it."""

LATENCIES = ("toll_p50", "toll_p99", "settle_p50", "settle_p99")

_COMMAND = "from tangleway.cli.command import main; main()"


class ScenarioFailedError(CheckFailedError):
    """A scenario failed, so its figures are invalid."""


def run(options: Options) -> list[Result]:
    """Measure tolls; a quick run plays a small scenario once.

    Returns:
        ``toll.p50_ms``, ``toll.p99_ms`` and ``toll.alone_p50_ms``, with one figure from each run.

    Raises:
        ScenarioError: A scenario broke an invariant, or no car passed a gate.
    """
    runs = 1 if options.is_quick else options.runs
    scenario = SCENARIO_QUICK if options.is_quick else SCENARIO

    found = []
    alone_ms = []
    for done in range(runs):
        options.progress(done, runs, f"running the scenario {scenario}")
        found.append(_measure_latencies_ms(scenario, seed=done + 1, place=options.folder))
        alone_ms.append(_measure_one_gate_ms(options, seed=done + 1))
    options.progress(runs, runs, "done")

    results = [
        summarize(
            f"toll.{which}_ms",
            [latencies[f"toll_{which}"] for latencies in found],
            unit="ms",
            peer_name=PEER,
            peer_figures=[latencies[f"settle_{which}"] for latencies in found],
        )
        for which in ("p50", "p99")
    ]
    return [*results, summarize("toll.alone_p50_ms", alone_ms, unit="ms")]


def _measure_one_gate_ms(options: Options, *, seed: int) -> float:
    """Return the median latency of a gate that serves a single car. [ms]"""
    round_trips = ROUND_TRIPS_QUICK if options.is_quick else ROUND_TRIPS
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        file = Path(name) / "one_gate.toml"
        file.write_text(ONE_GATE.format(drives=THERE_AND_BACK * round_trips), "utf-8")
        latencies_ms = _measure_latencies_ms(
            str(file), seed=seed, place=options.folder, needed=("toll_p50",)
        )
    return latencies_ms["toll_p50"]


def _measure_latencies_ms(
    scenario: str, *, seed: int, place: Path | None, needed: tuple[str, ...] = LATENCIES
) -> dict[str, float]:
    """Run a scenario and return its latencies. [ms]"""
    with tempfile.TemporaryDirectory(dir=place, prefix="tangleway-bench-") as name:
        result = Path(name) / "result.json"
        options = ["run", scenario, "--headless", "--json", str(result), "--seed", str(seed)]
        done = subprocess.run(  # noqa: S603 (our own program)
            [sys.executable, "-c", _COMMAND, *options, "--data", str(Path(name) / "data")],
            capture_output=True,
            text=True,
            timeout=SCENARIO_S,
            check=False,
        )
        if done.returncode:
            raise ScenarioFailedError(
                f"The scenario {scenario} ended with {done.returncode}: {done.stderr[-300:]}"
            )

        document: dict[str, Any] = msgspec.json.decode(result.read_bytes())
    latency_ms: dict[str, float | None] = document["latency_ms"]
    known = {key: value for key, value in latency_ms.items() if value is not None}
    if missing := set(needed) - set(known):
        raise ScenarioFailedError(
            f"The scenario {scenario} measured no {', '.join(sorted(missing))}."
        )
    return known
