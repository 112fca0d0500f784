"""Measures real cars: how soon barriers open for one, and what a fleet of them costs its server.

The sellers are processes with emulated devices. The fleet has a process of its own, which starts
with the usual limit of 1,024 files.
"""

import asyncio
import sys
import tempfile
import time
from pathlib import Path

import tangleway as tw
from ledger_core import CheckFailedError
from tangleway.lab.benchmarks.machine import memory_bytes, processor_s
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.street import EmulatedStreet, location_at

CARS = 100
CARS_QUICK = 5

# How long the fleet's processor time is measured in each run: two reports of each car. [s]
WATCHED_S = 30.0
WATCHED_QUICK_S = 3.0

POLL_S = 0.005

TIMEOUT_S = 1_800.0
"""How long the fleet may take to park, even on a busy machine. [s]"""

PLATE = "M-AN 4711"

OPEN_CAR_PARK = {
    "square": {
        "entry": {"location": [*location_at(200)], "pulse_s": 0.1},
        "exit": {"location": [*location_at(320)]},
    }
}
"""Simulated barriers without sensors, so that a whole fleet can park quickly."""


def run(options: Options) -> list[Result]:
    """Measure each barrier once in each run, and then the fleet."""
    runs = 1 if options.is_quick else options.runs
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as folder:
        options.progress(0, 2, "driving through barriers")
        opened_ms = asyncio.run(_time_barriers(Path(folder), runs))
        options.progress(1, 2, "parking a fleet")
        fleet = asyncio.run(_watch_fleet(Path(folder), runs, is_quick=options.is_quick))
    options.progress(2, 2, "done")
    return [summarize(f"cars.{key}_ms", each, unit="ms") for key, each in opened_ms.items()] + fleet


def _sellers_folder() -> Path:
    package = Path(tw.__file__).parent
    folders = (each / "examples" / "drive" for each in (package, package.parent))
    return next(each for each in folders if each.is_dir())


async def _time_barriers(folder: Path, runs: int) -> dict[str, list[float]]:
    """Return the times from a standing car's report to each barrier's relay. [ms]"""
    async with (
        asyncio.timeout(TIMEOUT_S),
        EmulatedStreet.open(_sellers_folder(), runs=folder) as at,
    ):
        times_ms: dict[str, list[float]] = {each: [] for each in at.barriers}
        card = await at.new_card("anna")
        async with tw.Vehicle.open(card=card, plate=PLATE, sellers=at.sellers) as car:
            for barrier, place in runs * list(at.barriers.items()):
                await at.see({PLATE: place})
                began_s = time.perf_counter()
                car.report(latitude=place[0], longitude=place[1], speed_kmh=0, heading=90)
                await _until_switched(at, barrier, is_on=True)
                times_ms[barrier].append((time.perf_counter() - began_s) * 1_000)

                await asyncio.sleep(1)
                await at.see({})
                car.report(speed_kmh=30)
                await _until_switched(at, barrier, is_on=False)
    return times_ms


async def _until_switched(street: EmulatedStreet, barrier: str, *, is_on: bool) -> None:
    while street.is_switched_on(barrier) is not is_on:  # noqa: ASYNC110 (a relay has no event)
        await asyncio.sleep(POLL_S)


async def _watch_fleet(folder: Path, runs: int, *, is_quick: bool) -> list[Result]:
    count, watched_s = (CARS_QUICK, WATCHED_QUICK_S) if is_quick else (CARS, WATCHED_S)
    async with EmulatedStreet.open(_sellers_folder(), runs=folder, changes=OPEN_CAR_PARK) as at:
        cards = [str(await at.new_card(f"car-{number}")) for number in range(count)]
        fleet = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", f"{__package__}.fleet_process", ",".join(at.sellers), *cards),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
        )
        try:
            assert fleet.stdout is not None, "it is a pipe"
            if not await asyncio.wait_for(fleet.stdout.readline(), TIMEOUT_S):
                raise CheckFailedError("The fleet did not park.")
            percents = []
            sizes_mb = []
            for _ in range(runs):
                before_s = processor_s(fleet.pid)
                await asyncio.sleep(watched_s)
                percents.append((processor_s(fleet.pid) - before_s) / watched_s * 100)
                sizes_mb.append(memory_bytes(fleet.pid, "VmHWM") / 1e6)
        finally:
            if fleet.returncode is None:
                fleet.kill()
            await fleet.wait()
    return [
        summarize("cars.resident_mb", sizes_mb, unit="MB"),
        summarize("cars.core_percent", percents, unit="%"),
    ]
