"""What a year of sales costs a site.

`python -m tests.integration.accounting.year_of_sales` prints the size on disk, and the time for a
start. The buyers have accounts, as cars do. Ledger and logs are not counted.
"""

import asyncio
import os
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from statistics import median

from tangleway.lab.benchmarks.past_sales import CHARGES_WH, buy, copy_sales, running_site

SALES = 36_500
"""A hundred sales a day."""

START_RATIO_TARGET = 1.5
"""How many times an empty site's processor time the start should take at most."""

AFTER_READY_S = 3.0
"""How long a site is watched after it is ready, for the work that it does in the background."""


def size_on_disk(folder: Path) -> int:
    """Return the blocks that a seller's journal, proofs and book of receipts take. [bytes]"""
    receipts = folder / "receipts"
    files = [*folder.glob("journal.db*"), receipts, *receipts.iterdir()]
    return sum(file.stat().st_blocks * 512 for file in files)


def start_s(folder: Path) -> float:
    """Return the processor time of the site's charger, from its start until after it is ready."""
    with running_site(folder) as site:
        with suppress(subprocess.TimeoutExpired):
            site.wait(AFTER_READY_S)
        lists = Path(f"/proc/{site.pid}/task").glob("*/children")
        parts = [Path("/proc", pid) for each in lists for pid in each.read_text().split()]
        [charger] = (each for each in parts if "charger_agent" in (each / "cmdline").read_text())
        fields = (charger / "stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def build(folder: Path) -> int:
    """Build the year in a site's folder, and return its size. [bytes]"""
    with running_site(folder):
        asyncio.run(buy(folder, CHARGES_WH))
    copy_sales(folder / "data", SALES - len(CHARGES_WH))
    return size_on_disk(folder / "data")


def measure(folder: Path) -> tuple[int, float, float]:
    """Build the year; return its size, and the times of its start and a new site's. [bytes, s]"""
    size = build(folder)
    with tempfile.TemporaryDirectory() as empty:
        pairs = [(start_s(folder), start_s(Path(empty))) for _ in range(3)]
    full_s, empty_s = map(median, zip(*pairs, strict=True))
    return size, full_s, empty_s


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place:
        size, seconds, empty_s = measure(Path(place))
    sys.stdout.write(
        f"{SALES:,} sales: {size / 1e6:.0f} MB, or {size / SALES:,.0f} bytes each;"
        f" a start takes {seconds:.2f} s, and {empty_s:.2f} s without sales:"
        f" {seconds / empty_s:.2f} times, with a target of {START_RATIO_TARGET}\n"
    )
