"""A site with a year of sales, each a copy of a real charge by an account."""

import asyncio
import datetime as dt
import os
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from random import Random

from ledger_core import CheckFailedError
from tangleway.buying import CardBuyer, PurchaseOrder, read_card
from tangleway.lab.benchmarks.charging_site import TANGLEWAY
from tangleway.lab.benchmarks.site_process import READY_S
from tangleway.lab.benchmarks.whole_site import WITHOUT_FORK
from tangleway.runtime import ClockSettings

YEAR_US = 365 * 86_400 * 1_000_000

CHARGES_WH = (7_000, 14_000, 21_000, 60_000)
"""The real charges, which are copied in turn."""

SPEED = 600
"""Simulated seconds in a real second."""

BOOK = "receipts/issued.db"
"""The book of numbered receipts, in the data folder."""

CUSTOMERS = 2_000

POLL_INTERVAL_S = 0.1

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
    site = subprocess.Popen(  # noqa: S603 (our own program)
        [sys.executable, "-c", WITHOUT_FORK, "site", "run", folder],
        stdout=subprocess.PIPE,
        text=True,
    )
    try:
        if not any("is open" in line for line in site.stdout or ()):
            raise CheckFailedError("the site has not started: see its message")
        yield site
    finally:
        site.terminate()
        site.communicate(timeout=READY_S)


async def buy(folder: Path, charges_wh: Sequence[int]) -> None:
    """Buy charges at the running site, one after the other, and wait for the site's receipts."""
    book = folder / "data" / BOOK
    issued = rows(book, "document") if book.exists() else 0
    card = folder / f"card-{issued}.toml"
    command = [*TANGLEWAY, "ledger", "card", str(folder / "data"), "99", "-o", str(card)]
    await asyncio.to_thread(subprocess.run, command, stdout=subprocess.DEVNULL, check=True)
    clock = ClockSettings(speed=SPEED)
    async with CardBuyer.open(read_card(card), folder=folder / card.stem, clock=clock) as buyer:
        for outlet, energy_wh in enumerate(charges_wh):
            order = PurchaseOrder(
                seller="mill", place=str(outlet), energy_wh=energy_wh, at_most=40_000_000
            )
            result = await (await buyer.buy(await buyer.ask(order))).result()
            if result.energy_wh < energy_wh:
                raise CheckFailedError(f"a charge has ended early: {result.reason}")

    journal = folder / "data" / "journal.db"
    async with asyncio.timeout(READY_S):
        while rows(journal, "chunk") or rows(book, "document") < issued + len(charges_wh):  # noqa: ASYNC110 (another process writes them)
            await asyncio.sleep(POLL_INTERVAL_S)


def rows(journal: Path, table: str) -> int:
    """Return the number of rows in a table of a journal."""
    with closing(sqlite3.connect(journal)) as database:
        return int(database.execute(f"SELECT count(*) FROM {table}").fetchone()[0])  # noqa: S608 (our own names)


def copy_sales(data: Path, count: int) -> None:
    """Add copies of a stopped site's sales, with proofs and numbered receipts, over a year.

    Each copy has its own id, time and one of the customers. They are written in the order of time,
    as a site writes them, so the indexes are as loosely filled as real ones.
    """
    chance = Random(count)  # noqa: S311 (no secret is drawn from it)
    now_us = time.time_ns() // 1_000
    customers = [chance.randbytes(32).hex() for _ in range(CUSTOMERS)]
    with closing(sqlite3.connect(data / "journal.db")) as database, database:
        database.row_factory = sqlite3.Row
        database.execute("ATTACH ? AS book", (str(data / BOOK),))
        sales = [dict(row) for row in database.execute("SELECT * FROM dialogue WHERE paid > 0")]
        notes = dict(map(tuple, database.execute("SELECT * FROM note")))
        documents = {row["sale"]: dict(row) for row in database.execute("SELECT * FROM document")}

        def insert(table: str, row: dict[str, object]) -> None:
            database.execute(f"INSERT INTO {table} VALUES (:{', :'.join(row)})", row)  # noqa: S608 (our own names)

        for number in range(count):
            sale = sales[number % len(sales)]
            dialogue = chance.randbytes(16).hex()
            at_us = now_us - YEAR_US + YEAR_US * number // count
            own: dict[str, object] = {"dialogue": dialogue, "partner": chance.choice(customers)}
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
