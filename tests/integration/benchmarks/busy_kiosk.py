"""What many ended sales, and many parking sessions that are no longer kept, cost a kiosk.

`python -m tests.integration.benchmarks.busy_kiosk` prints the figures, and fails if one misses its
target. Each sale is a copy of a real toll that a prepaid card has paid, with its payment,
reservation, booking and receipt. The sites are emulated, and take turns.
"""

import argparse
import asyncio
import json
import os
import re
import sqlite3
import sys
import tempfile
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from statistics import median

import aiohttp

from ledger_core.units import US_PER_DAY
from tests.support.owners.phone import Phone
from tests.support.patience import until
from tests.support.processes.servers import free_port

RATIO_TARGET = 1.5

AFTER_READY_S = 4.0
"""How long a site is watched after it is ready, for the work that it does in the background."""

PAGE_VIEWS = 40

NAME = "printf('%032x', n)"
"""The number of a copy, and the id of its dialogue."""

AGE_US = f"(n * 7919 % 88000 + 1000) * {US_PER_DAY // 1_000}"


async def tangleway(*words):
    command = (sys.executable, "-m", "tangleway", *map(str, words))
    return await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)


async def output_of(*words):
    process = await tangleway(*words)
    output, _ = await process.communicate()
    assert process.returncode == 0, words
    return output


def descendants(pid):
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    children = [each for file in lists for each in file.read_text().split()]
    return children + [each for child in children for each in descendants(child)]


def processor_s(pid):
    """Return the processor time of a process's threads, more exactly than `stat` has it."""
    files = Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(each.read_text().split()[0]) for each in files) / 1e9


def memory_mb(pid):
    return int(re.search(r"VmRSS:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) / 1e3


class Site:
    """A toll gate and a car park, with one paid toll and one parked car."""

    def __init__(self, folder, session):
        self.folder, self._session = folder, session
        self.url = f"http://127.0.0.1:{free_port()}"
        self.journal = folder / "data/kiosk/journal.db"

    async def create(self):
        options = ("--emulated", "-y", "--address", self.url, "--toll", 2, "--bays", 20)
        await output_of("site", "new", self.folder, *options)
        file = self.folder / "site.toml"
        text = re.sub(r"(?<=ws://127.0.0.1:)\d+", str(free_port()), file.read_text())
        file.write_text(f'{text}\n[ledger]\nendpoint = "tcp://127.0.0.1:{free_port()}"\n')

        async with self.running():
            card = json.loads(await output_of("kiosk", "card", self.folder, 300, "--json"))
            self.phone = Phone(self._session, card)
            for lane, seller, words in (
                ("gate", "toll", "is paid"),
                ("entry", "parking", "Parked"),
            ):
                await output_of("site", "drive", self.folder, lane)
                await self._until('name="seal"', f"{self.url}/at/mill-{seller}")
                await self.phone.tap(remember="on")
                await self._until(words)
            self.parked = self.phone.url
            await self._until("Receipt", f"{self.url}/card")
            await self._watch()

    async def _until(self, words, url=""):
        async def shows():
            await self.phone.load(url)
            return words in self.phone.html

        await until(shows, words)

    async def _watch(self):
        """Let the running site do its background work."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self._process.wait(), AFTER_READY_S)

    @asynccontextmanager
    async def running(self):
        """Run the site, and yield the ids of its processes by the names of their logs."""
        site = self._process = await tangleway("site", "run", self.folder)
        try:
            while b"is open" not in (line := await site.stdout.readline()):
                assert line, "the site has not started"
            parts = {}
            for pid in descendants(site.pid):
                with suppress(OSError):
                    parts.setdefault(Path(f"/proc/{pid}/fd/2").readlink().stem, pid)
            yield parts
        finally:
            site.terminate()
            await site.communicate()

    async def measure(self):
        async with self.running() as parts:
            kiosk = parts["kiosk"]
            await self._watch()
            figures = {"memory [MB]": memory_mb(kiosk), "start [s]": processor_s(kiosk)}
            figures["start with the node [s]"] = processor_s(kiosk) + processor_s(parts["node"])
            for name, url in (("parked car's", self.parked), ("card's", f"{self.url}/card")):
                await self.phone.load(url)
                before_s = processor_s(kiosk)
                for _ in range(PAGE_VIEWS):
                    await self.phone.load(url)
                    assert self.phone.status == 200, self.phone
                figures[f"{name} page [ms]"] = (processor_s(kiosk) - before_s) * 1e3 / PAGE_VIEWS
        return figures

    def add_sales(self, count):
        with closing(sqlite3.connect(self.journal)) as file, file:
            file.execute(
                "ATTACH ? AS book", (str(self.journal.with_name("receipts") / "issued.db"),)
            )
            (toll,) = file.execute(
                "SELECT number FROM kiosk_sale WHERE service = 'toll'"
            ).fetchone()

            def copy(table, condition, **own):
                names = [each[1] for each in file.execute(f"PRAGMA table_info({table})")]
                file.execute(
                    f"WITH copies(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM copies LIMIT {count})"
                    f" INSERT INTO {table} SELECT {', '.join(own.get(it, it) for it in names)}"
                    f" FROM (SELECT * FROM {table} WHERE {condition} LIMIT 1) CROSS JOIN copies"
                )

            times = {each: f"{each} - {AGE_US}" for each in ("began_us", "ended_us", "latest_us")}
            names = dict.fromkeys(("number", "dialogue", "visit"), NAME)
            copy(
                "kiosk_sale",
                f"number = '{toll}'",
                payer="printf('%032x', n % 5000)",
                **names,
                **times,
            )
            copy("kiosk_part", f"sale = '{toll}'", sale=NAME, dialogue=NAME)
            copy("kiosk_payment", f"sale = '{toll}'", sale=NAME, dialogue=NAME, id="randomblob(32)")
            numbers = dict.fromkeys(("running_number", "number"), "n + 100")
            copy(
                "document",
                f"sale = '{toll}'",
                sale=NAME,
                sessions=NAME,
                **numbers,
                dated_us=f"dated_us - {AGE_US}",
            )
            copy(
                "note", f"name = 'kiosk reservation/{toll}'", name=f"'kiosk reservation/' || {NAME}"
            )

            counter = "kiosk booking count"
            (booked,) = file.execute("SELECT value FROM note WHERE name = ?", (counter,)).fetchone()
            serial = f"printf('kiosk booking/%010d', n + {int(booked)})"
            free = "CAST(json_set(CAST(value AS TEXT), '$.amount', 0) AS BLOB)"  # The sum holds.
            copy("note", f"name = 'kiosk booking/{int(booked):010}'", name=serial, value=free)
        self.set_note(counter, int(booked) + count)

    def set_note(self, name, number):
        with closing(sqlite3.connect(self.journal)) as file, file:
            file.execute("UPDATE note SET value = ? WHERE name = ?", (b"%d" % number, name))


async def compare(top, *, sales, stays, runs):
    """Print the medians; return whether all ratios meet the target."""
    jars = [aiohttp.CookieJar(unsafe=True) for _ in range(3)]
    sessions = [aiohttp.ClientSession(cookie_jar=each) for each in jars]
    names = ("one sale", f"{sales:,} sales", f"{stays:,} former parking sessions")
    sites = {name: Site(top / str(at) / "mill", sessions[at]) for at, name in enumerate(names)}
    for site in sites.values():
        site.folder.parent.mkdir()
        await site.create()
    sites[names[1]].add_sales(sales)
    sites[names[2]].set_note("trip_account_next", stays)

    # In the first round, the parked cars' sales end, and the kiosk adds up the new bookings.
    rounds = [{name: await it.measure() for name, it in sites.items()} for _ in range(1 + runs)]
    for each in sessions:
        await each.close()

    ratios = []
    for figure in rounds[0][names[0]]:
        medians = [median(each[name][figure] for each in rounds[1:]) for name in names]
        ratios += [each / medians[0] for each in medians]
        shown = (
            f"{it:.2f} ({it / medians[0]:.2f}) with {name}"
            for it, name in zip(medians, names, strict=True)
        )
        sys.stdout.write(f"{figure}: {'; '.join(shown)}\n")
    return max(ratios) <= RATIO_TARGET


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sales", type=int, default=180_000)
    parser.add_argument("--stays", type=int, default=40_000)
    parser.add_argument("--runs", type=int, default=3)
    with tempfile.TemporaryDirectory() as folder:
        os.environ |= {"HOME": folder, "XDG_STATE_HOME": folder}
        sys.exit(not asyncio.run(compare(Path(folder), **vars(parser.parse_args()))))
