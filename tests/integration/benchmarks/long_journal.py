"""A journal of many sessions, each a copy of a real one, and what it costs to use it.

`python -m tests.integration.benchmarks.long_journal` makes one of 50,000 sessions (2 GB) and prints
what was measured.
"""

import argparse
import asyncio
import sqlite3
import subprocess
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from random import Random

from tangleway.lab.benchmarks.report import Document, Result, encode, summarize, this_machine
from tangleway.runtime import SqlJournal
from tangleway.runtime.journal import sql_journal
from tests.integration.support.exported_sales import SETTINGS
from tests.released.releases import STORED
from tests.released.stored import put_back

SESSIONS = 50_000
"""Some years of a busy site."""

RUNS = 5
"""How often each figure is taken."""

APART_US = 1_800_000_000
"""Time between two sessions. [µs]"""

EXPORT = """
import sys
from tangleway.cli.command import run_command
assert run_command(sys.argv[1:]) == 0
print(next(line for line in open("/proc/self/status") if line.startswith("VmHWM")))
"""
"""Runs the command, and tells what memory that took. [kB]"""

TABLES = ("dialogue", "message", "chunk", "voucher")
"""What a session has rows in."""


def multiply(file: Path, count: int) -> None:
    """Make a journal of copies of the one session that the released version has stored.

    Args:
        file: The journal.
        count: How many.
    """
    put_back(dict(STORED)["mill-charger/journal.db"], file)
    chance = Random(count)
    with closing(sqlite3.connect(file, isolation_level=None)) as database:
        database.executescript("PRAGMA synchronous = OFF; PRAGMA cache_size = -1000000; BEGIN")
        (old,) = database.execute("SELECT dialogue FROM dialogue WHERE paid > 0").fetchone()
        names = [row[1] for row in database.execute("PRAGMA table_info(dialogue)")]
        snapshot, *times = map(names.index, ("snapshot", "opened_at_us", "changed_at_us"))
        found = {name: database.execute(f"SELECT * FROM {name}").fetchall() for name in TABLES}
        (note,) = database.execute("SELECT value FROM note").fetchone()
        for number, new in enumerate(sorted(chance.randbytes(16).hex() for _ in range(count))):
            for name, rows in found.items():
                for _, *rest in rows:
                    row = [new, *rest]
                    if name == "dialogue":
                        row[snapshot] = row[snapshot].replace(
                            bytes.fromhex(old), bytes.fromhex(new)
                        )
                        for place in times:
                            row[place] += number * APART_US
                    marks = ",".join("?" * len(row))
                    database.execute(f"INSERT INTO {name} VALUES ({marks})", row)
            database.execute("INSERT INTO note VALUES (?, ?)", (f"receipt/{new}", note))
        database.execute("COMMIT")


async def measured(file: Path) -> list[Result]:
    """Open a journal and use it, several times.

    Args:
        file: The journal.
    """
    await (await SqlJournal.open(file)).close()  # an old journal gets its new indexes once
    sql_journal.CHECK_DELAY_MAX_S = 0.0
    opening, selling = [], []
    for _ in range(RUNS):
        began_s = time.process_time()
        journal = await SqlJournal.open(file)
        await journal.notes("receipt/")
        opening.append(time.process_time() - began_s)
        [entry] = await journal.latest_sales(1)
        if journal._check._thread.is_alive():
            await asyncio.to_thread(journal._check._thread.join)
        began_s = time.process_time()
        await journal.save(entry)
        await journal.session(entry.dialogue)
        await journal.notes(f"signed/{entry.dialogue}")
        await journal.forget(kept_max=10_000)
        await journal.forget_sales(kept_years=10, confirmed_us=2**62)
        selling.append((time.process_time() - began_s) * 1e3)
        await journal.close()
    return [
        summarize("journal.open_s", opening, unit="s"),
        summarize("journal.sale_ms", selling, unit="ms"),
    ]


def exported_mb(file: Path) -> float:
    """Export a journal, and return what memory that took. [MB]"""
    settings = file.with_name("records.toml")
    settings.write_text(SETTINGS.replace("outlets.mill-1", "outlets.left"), "utf-8")
    how = ["--format", "ocpi", "--settings", settings, "-o", file.with_name("cdrs.json")]
    command = [sys.executable, "-c", EXPORT, "sessions", "export", "--data", file, *how]
    reported = subprocess.run(
        list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True
    ).stdout
    return int(reported.strip().splitlines()[-1].split()[1]) / 1e3


def main() -> None:
    """Make a journal, measure it, and write down what came of it."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--sessions", type=int, default=SESSIONS)
    asked = parser.parse_args()
    machine = this_machine(is_quick=asked.sessions < SESSIONS)
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "journal.db"
        multiply(file, asked.sessions)
        results = asyncio.run(measured(file))
        results.append(summarize("journal.export_mb", [exported_mb(file)], unit="MB"))
    sys.stdout.write(encode(Document(machine=machine, results=results)).decode())


if __name__ == "__main__":
    main()
