"""An hour of business without a fault: does any process, log or write-ahead file grow?

    nice python -m tests.integration.benchmarks.steady_load --minutes 60

Buses drive to and fro, pay at toll gates and charge, at two nodes on one database. The last line is
the verdict; the exit code is 0 only if every process is level and all the scenario's invariants
held. Memory needs one run: who is interrupted begins anew.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from statistics import median

from scenarios import find_scenario
from tests.support.processes.running_command import COMMAND

SPEED = 60
"""Simulated seconds in a real one."""

ROUND_S = 1_300
"""How long a bus takes at least from north to east and back, with its stop at the charger: on a
busy machine three times as long, so that a run lasts as long as it shall, or longer.
[simulated s]"""

LOOK_S = 5.0
"""Between two looks at the processes. [s]"""

WARM_UP_S = 600.0
"""After this no process may grow; in shorter runs a third of the time. [s]"""

GROWTH_MAX = 1.05
"""How much larger a level process may be at the end: caches breathe."""

NOISE_BYTES = 2 << 20
"""What does not count: a few pages of a small process."""

TRIP = """\
    { step = "drive", to = "centre" },
    { step = "drive", to = "east" },
    { step = "drive", to = "centre" },
    { step = "charge", energy_wh = 5_000, budget = "6 tokens" },
    { step = "drive", to = "north" },
"""


def scenario(minutes: float) -> str:
    """Return the scenario of two nodes, without faults, and for so long."""
    text = find_scenario("two_nodes").read_text("utf-8")
    text = re.sub(r"\[\[fault\]\]\n(\w+ = .*\n)+", "", text)
    text = text.partition("[[vehicle]]")[0]
    text = re.sub(r"outlets = .*", "outlets = [" + ", ".join(OUTLETS) + "]", text)
    text = re.sub(r"site_power_w = .*", "site_power_w = 352_000", text)
    text = re.sub(r"time_limit_s = .*", f"time_limit_s = {minutes * 60 * 4 + 120}", text)
    rounds = max(1, round(minutes * 60 * SPEED / ROUND_S))
    return f"""{text}
[[vehicle]]
name = "bus"
process = "buses"
count = 8
place = "north"
funds = "10000 tokens"
charge_percent = 60
itinerary = [
{TRIP * rounds}]
[vehicle.vary]
delay_s = [0, 600]
"""


OUTLETS = [f'{{ name = "{number}", power_w_max = 44_000 }}' for number in range(1, 9)]
"""One for each bus."""


def own_memory(process_id: int) -> int | None:
    """Return the memory that a process shares with nobody, None when it has gone. [bytes]"""
    try:
        status = Path(f"/proc/{process_id}/status").read_text("ascii", "replace")
    except OSError:
        return None
    found = re.search(r"RssAnon:\s+(\d+) kB", status)
    return None if found is None else int(found[1]) * 1_024


def watched(folder: Path, run: "subprocess.Popen[bytes]") -> dict[str, list[tuple[float, int]]]:
    """Look at all processes of a run until it ends; return when each had how much memory."""
    seen: dict[str, list[tuple[float, int]]] = defaultdict(list)
    while run.poll() is None:
        with suppress(subprocess.TimeoutExpired):
            run.wait(LOOK_S)
        try:
            rows = json.loads((folder / "processes.json").read_bytes())
        except (OSError, ValueError):
            continue  # it has not begun
        for name, process_id in [*((row["role"], row["pid"]) for row in rows), ("run", run.pid)]:
            memory = own_memory(process_id)
            if memory is not None:
                seen[f"{name} {process_id}"].append((time.monotonic(), memory))
    return seen


def levels(samples: list[tuple[float, int]]) -> tuple[float, float]:
    """Return a process's memory behind its warm-up, and at its end. [bytes]"""
    began_s, ended_s = samples[0][0], samples[-1][0]
    warm_s = began_s + min(WARM_UP_S, (ended_s - began_s) / 3)
    warm = [memory for at_s, memory in samples if at_s >= warm_s]
    few = max(1, len(warm) // 5)
    return median(warm[:few]), median(warm[-few:])


def main() -> int:
    """Run the scenario, and judge."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--minutes", type=float, default=60.0)
    asked = parser.parse_args()
    grown = []
    with tempfile.TemporaryDirectory() as place:
        file, folder = Path(place) / "steady.toml", Path(place) / "run"
        file.write_text(scenario(asked.minutes), "utf-8")
        words = [COMMAND, "run", str(file), "--headless", "--data", str(folder)]
        with subprocess.Popen(words, stdout=sys.stderr) as run:
            seen = watched(folder, run)
        for name, samples in seen.items():
            first, last = levels(samples)
            is_level = last <= first * GROWTH_MAX + NOISE_BYTES
            grown += [] if is_level else [name]
            sys.stdout.write(f"{name:24}{first / 1e6:8.1f} MB{last / 1e6:8.1f} MB\n")
        files = [each for each in folder.rglob("*") if each.name.endswith(("-wal", ".log"))]
        largest = max(files, key=lambda each: each.stat().st_size)
        size = largest.stat().st_size
    sys.stdout.write(f"largest log or write-ahead file: {largest.name}, {size / 1e6:.1f} MB\n")
    held = "all invariants held" if run.returncode == 0 else "an invariant is broken, see above"
    sys.stdout.write(f"{', '.join(grown) or 'no process'} grew; {held}\n")
    return 1 if grown or run.returncode else 0


if __name__ == "__main__":
    sys.exit(main())
