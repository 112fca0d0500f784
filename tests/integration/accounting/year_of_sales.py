"""A site with a year of sales, each a copy of a real charge, and what they cost.

`python -m tests.integration.accounting.year_of_sales` prints the size on disk, and the time for a
start. The buyers have accounts, as cars do. Ledger and logs are not counted.
"""

import asyncio
import datetime as dt
import os
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from random import Random
from statistics import median

from tangleway.buying import CardBuyer, PurchaseOrder, read_card
from tangleway.runtime import ClockSettings
from tests.support.patience import until
from tests.support.processes.running_command import END_S, run_command

SALES = 36_500
"""A hundred sales a day."""

YEAR_US = 365 * 86_400 * 1_000_000

CHARGES_WH = (7_000, 14_000, 21_000, 60_000)
"""The real charges, which are copied in turn."""

SPEED = 600
"""Simulated seconds in a real second."""

BOOK = "receipts/issued.db"
"""The book of numbered receipts, in the data folder."""

START_RATIO_TARGET = 1.5
"""How many times an empty site's processor time the start should take at most."""

CUSTOMERS = 2_000

AFTER_READY_S = 3.0
"""How long a site is watched after it is ready, for the work that it does in the background."""

WITHOUT_FORK = "import os; from tangleway.cli.command import main; del os.fork; main()"
"""The command on a system that cannot fork, where the charger's own time covers its whole start."""

SITE = f"""
name = "mill"
currency = "EUR"
time_zone = "Europe/Berlin"
site_power_w = "88 kW"
clock.speed = {SPEED}
outlets = [{{ name = "0" }}, {{ name = "1" }}, {{ name = "2" }}, {{ name = "3" }}]

[pricing]
published = true
tariff.elements = [{{ kind = "energy", price = "0.40" }}, {{ kind = "time", price = "0.10" }}]

[records]
operator = "Old Mill Charging GmbH"
address = "1 Example Road, 12345 Example"
taxes = [{{ name = "VAT", percentage = "19", account_number = "DE123456789" }}]
"""


@contextmanager
def running_site(folder: Path) -> Iterator["subprocess.Popen[str]"]:
    """Run `site run` in a folder, from the moment at which the site is open."""
    (folder / "site.toml").write_text(SITE, "utf-8")
    site = subprocess.Popen(
        [sys.executable, "-c", WITHOUT_FORK, "site", "run", folder],
        stdout=subprocess.PIPE,
        text=True,
    )
    try:
        assert site.stdout is not None
        assert any("is open" in line for line in site.stdout), "the site has not started"
        yield site
    finally:
        site.terminate()
        site.communicate(timeout=END_S)


async def buy(folder: Path, charges_wh: Sequence[int]) -> None:
    """Buy charges at the running site, one after the other, and wait for the site's receipts."""
    book = folder / "data" / BOOK
    issued = rows(book, "document") if book.exists() else 0
    card = folder / f"card-{issued}.toml"
    assert (
        run_command("ledger", "card", str(folder / "data"), "99", "-o", str(card)).returncode == 0
    )
    clock = ClockSettings(speed=SPEED)
    async with CardBuyer.open(read_card(card), folder=folder / card.stem, clock=clock) as buyer:
        for outlet, energy_wh in enumerate(charges_wh):
            order = PurchaseOrder(
                seller="mill", place=str(outlet), energy_wh=energy_wh, at_most=40_000_000
            )
            result = await (await buyer.buy(await buyer.ask(order))).result()
            assert result.energy_wh >= energy_wh, result.reason

    await until(lambda: not rows(folder / "data" / "journal.db", "chunk"))
    await until(lambda: rows(book, "document") == issued + len(charges_wh))


def rows(journal: Path, table: str) -> int:
    """Return the number of rows in a table of a journal."""
    with closing(sqlite3.connect(journal)) as database:
        return database.execute(f"SELECT count(*) FROM {table}").fetchone()[0]


def copy_sales(data: Path, count: int) -> None:
    """Add copies of a stopped site's sales, with proofs and numbered receipts, over a year.

    Each copy has its own id, time and one of the customers. They are written in the order of time,
    as a site writes them, so the indexes are as loosely filled as real ones.
    """
    chance, now_us = Random(count), time.time_ns() // 1_000
    customers = [chance.randbytes(32).hex() for _ in range(CUSTOMERS)]
    with closing(sqlite3.connect(data / "journal.db")) as database, database:
        database.row_factory = sqlite3.Row
        database.execute("ATTACH ? AS book", (str(data / BOOK),))
        sales = [dict(row) for row in database.execute("SELECT * FROM dialogue WHERE paid > 0")]
        notes = dict(map(tuple, database.execute("SELECT * FROM note")))
        documents = {row["sale"]: dict(row) for row in database.execute("SELECT * FROM document")}

        def insert(table: str, row: dict[str, object]) -> None:
            database.execute(f"INSERT INTO {table} VALUES (:{', :'.join(row)})", row)

        for number in range(count):
            sale, dialogue = sales[number % len(sales)], chance.randbytes(16).hex()
            at_us = now_us - YEAR_US + YEAR_US * number // count
            own = {"dialogue": dialogue, "partner": chance.choice(customers)}
            insert("dialogue", sale | own | {"opened_at_us": at_us, "changed_at_us": at_us})
            for key in (key for key in notes if sale["dialogue"] in key):
                insert("note", {"key": key.replace(sale["dialogue"], dialogue), "note": notes[key]})

            own = dict.fromkeys(("running_number", "number"), len(sales) + 1 + number)
            own |= {"sale": dialogue, "sessions": dialogue, "dated_us": at_us}
            time_text = f"{dt.datetime.fromtimestamp(at_us / 1e6, dt.UTC).isoformat()} UTC"
            own |= dict.fromkeys(("dated", "started", "ended"), time_text)
            insert("document", documents[sale["dialogue"]] | own)

            receipt = data / "receipts" / f"{dialogue}.json"
            receipt.write_bytes((data / "receipts" / f"{sale['dialogue']}.json").read_bytes())
            os.utime(receipt, ns=(at_us * 1_000, at_us * 1_000))

    # As on a real site, the folder has last changed with the latest sale's receipt.
    latest = max(sales, key=lambda sale: sale["changed_at_us"])["dialogue"]
    (data / "receipts" / f"{latest}.json").touch()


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
