"""The machine of a seller and its kiosk, with real journals: it is backed up, lost and restored."""

import asyncio
import contextlib
import re
import shutil
from dataclasses import dataclass, field, replace
from unittest.mock import AsyncMock, patch

from ledger_core import TOKEN
from tangleway.kiosk import run_kiosk
from tangleway.operations.backups.backup_folder import copy_journal
from tangleway.runtime import (
    AgentSettings,
    BuyerSessions,
    ReceiptFolder,
    SellerSessions,
    SqlJournal,
    end_tasks,
    mark_restored,
)
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.journal.restore_tables import restore_mark_in
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.stage import EUROS, until
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.visits.phone import Phone
from tests.visits.stage import EURO
from tests.visits.virtual_time import wait


@dataclass
class Visit:
    """What happened to one car."""

    paid: float = 0
    """What its card or account lacks at the end. [€]"""
    used: float = 0
    """The price of all its energy, or of its time while the site was not lost. [€]"""
    used_until_backup: float = 0
    was_served_at_backup: bool = False
    is_served: bool = True
    """Whether it got energy after the restore, or got in and out."""
    has_paid_again: bool = False
    page: str = ""


@dataclass
class Record:
    visits: dict = field(default_factory=dict)
    exported: list = field(default_factory=list)
    """The rows of a charging site's list of sales."""
    open_holds: int = 0
    second_receipts: int = 0
    """The sales that have a receipt in the lost book, and a later one in the restored book."""
    unlisted_wh: dict = field(default_factory=dict)
    """The energy of each outlet that is neither paid nor listed as unsold."""


class Machine:
    """Runs `seller(journal, mark)` and the kiosk of a `tests.visits.stage.Site`."""

    def __init__(self, site, story, *, settings, seller, after_stop=None):
        self._site, self._story, self._settings = site, story, settings
        self._seller, self._after_stop = seller, after_stop
        self._seller_file, self._kiosk_file = site.folder / "staff.db", site.folder / "journal.db"
        self._receipts, self._backup = site.folder / "receipts", site.folder / "backup"
        self._tasks = {}
        self._lost_receipts = {}
        self.is_up = asyncio.Event()
        # As in the product: a later receipt would be missing from the backup.
        site.stack.enter_context(patch("tangleway.kiosk.sale_receipts.ISSUE_INTERVAL_S", 2))

    def start(self):
        starts = {"seller": self._sell, "kiosk": lambda: run_kiosk(self._site.kiosk)}
        for name, start in starts.items():
            self._tasks[name] = self._tasks.get(name) or self._site.beside(start())

    async def _stop(self):
        names = ["seller"] if self._story.keeps_kiosk else ["kiosk", "seller"]
        with patch.object(SellerSessions, "wind_up", AsyncMock()):  # A power cut ends no sale.
            await end_tasks(*map(self._tasks.pop, names))
        if self._after_stop:
            await self._after_stop()

    @contextlib.asynccontextmanager
    async def _journal(self, file):
        journal = await SqlJournal.open(file, is_story=True)
        try:
            yield journal, await journal.transact(restore_mark_in)
        finally:
            await journal.close()

    async def _sell(self):
        async with self._journal(self._seller_file) as (journal, mark):
            await self._seller(journal, mark)

    @contextlib.asynccontextmanager
    async def kiosks_buyer(self, kind):
        same = {"network": self._settings.network, "ledger": self._settings.ledger}
        settings = AgentSettings(name="kiosk", key_file="", receipts=str(self._receipts), **same)
        async with (
            self._journal(self._kiosk_file) as (journal, mark),
            self._site.town.runtime(settings, "vehicle", journal=journal) as plain,
        ):
            receipts = ReceiptFolder(self._receipts)
            runtime = replace(plain, receipts=receipts, currency=EURO, restored=mark)
            # As in a real process, the ids of a restored kiosk are not those of the lost one.
            runtime.random.seed(f"kiosk/{story_s()}")
            async with BuyerSessions.open(runtime) as sessions:
                yield kind(runtime, sessions)

    async def lose_and_restore(self):
        story, site = self._story, self._site
        self.is_up.set()
        backup_us, ledger_size = await self._back_up()
        await until(story.loss_s)
        self.is_up.clear()
        await self._stop()
        self._lost_receipts = self._numbers_by_session()

        await until(story.restore_s)
        if story.skipped_s and story.keeps_kiosk:  # Its timers would not notice the skipped days.
            await end_tasks(self._tasks.pop("kiosk"))
        site.clock.offset_us += story.skipped_s * 10**6
        if not story.keeps_ledger:
            site.town.ledger.lose(ledger_size)
        self._restore(backup_us)
        self.start()
        if story.crashes_after_s:
            await wait(story.crashes_after_s)
            await self._stop()
            self.start()
        await wait(10)
        self.is_up.set()

    async def _back_up(self):
        """Copy in the order of `tangleway backup`: journals, receipts, and the ledger."""
        story = self._story
        times_s = {self._seller_file: 0, self._kiosk_file: story.kiosk_later_s}
        await until(story.backup_s + min(times_s.values()))
        backup_us = self._site.clock.now_us()
        for file in sorted(times_s, key=times_s.get):
            await until(story.backup_s + times_s[file])
            copy_journal(file, self._backup / file.name)
        shutil.copytree(self._receipts, self._backup / "receipts")
        return backup_us, len(self._site.town.ledger.records)

    def _restore(self, backup_us):
        now_us = self._site.clock.now_us()
        for file in [self._seller_file, *[self._kiosk_file] * (not self._story.keeps_kiosk)]:
            for each in file.parent.glob(f"{file.name}-*"):
                each.unlink()
            shutil.copy(self._backup / file.name, file)
            mark_restored(file, backup_at_us=backup_us, restored_at_us=now_us)
        if not self._story.keeps_kiosk:
            shutil.rmtree(self._receipts)
            shutil.copytree(self._backup / "receipts", self._receipts)
            with contextlib.closing(ReceiptBook(self._receipts)) as book:
                book.begin_series(now_us=now_us, prefix="")

    def _numbers_by_session(self):
        with contextlib.closing(ReceiptBook(self._receipts)) as book:
            return {each: book.of_session(each)[0].number for each in book.sales_by_session()}

    def take_stock(self, record):
        for task in self._site.tasks:
            if task.done() and not task.cancelled():
                task.result()
        record.open_holds = sum(each.open for each in self._site.town.ledger.holds.values())
        numbers = self._numbers_by_session()
        record.second_receipts = sum(
            numbers.get(session, number) != number
            for session, number in self._lost_receipts.items()
        )

    async def new_card(self):
        return await new_card(self._site.kiosk, EUROS * TOKEN)

    async def spent(self, code):
        page = await Phone(self._site).open(f"/card/{code}")
        return EUROS - float(re.search(r"holds \D?([\d.]*\d)", page)[1])
