"""The benchmark of accounting: the processor time of its commands, at a site with a long past."""

import asyncio
import csv
import tempfile
from pathlib import Path

from ledger_core import CheckFailedError
from tangleway.lab.benchmarks import past_sales
from tangleway.lab.benchmarks.charging_site import TANGLEWAY
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result
from tangleway.lab.benchmarks.rounds import Rounds
from tangleway.lab.benchmarks.timed_programs import timed_program

SALES = 50_000
SALES_QUICK = 200
CHARGES_QUICK_WH = (1_000,)


def run(options: Options) -> list[Result]:
    """Export a year's totals by month, beside the same command for a day without sales.

    Returns:
        ``export.year_s``.

    Raises:
        CheckFailedError: The export has failed, or lacks sales.
    """
    count = SALES_QUICK if options.is_quick else SALES
    charges_wh = CHARGES_QUICK_WH if options.is_quick else past_sales.CHARGES_WH
    rounds = Rounds[float]()
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        folder = Path(name)
        options.progress(0, options.runs, "selling, and copying the sales")
        with past_sales.running_site(folder):
            asyncio.run(past_sales.buy(folder, charges_wh))
        past_sales.copy_sales(folder / "data", count - len(charges_wh))

        for done in range(options.runs):
            options.progress(done, options.runs, "exporting")
            rounds.measure(
                lambda: _export_s(folder, count),
                lambda: _export_s(folder, 0, last_day="2000-01-01"),
            )
    options.progress(options.runs, options.runs, "done")
    return [rounds.result("export.year_s", unit="s", peer_name="an export without sales")]


def _export_s(folder: Path, count: int, *, last_day: str = "9999-12-31") -> float:
    """Return the processor time of an export that must have `count` sales. [s]"""
    words = ["sessions", "export", ".", "--by", "month", "--until", last_day]
    done = timed_program([*TANGLEWAY, *words], folder)
    exported = sum(int(row["sales"] or 0) for row in csv.DictReader(done.output.splitlines()))
    if exported != count:
        raise CheckFailedError(f"the export has {exported} of {count} sales")
    return done.processor_s
