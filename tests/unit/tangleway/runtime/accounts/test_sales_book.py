"""What a seller has sold, as its operator asks for it."""

import datetime as dt
from pathlib import Path

from msgspec.structs import replace

from tangleway.negotiation import DialogueState, Role, Service
from tangleway.runtime import ManualClock
from tangleway.runtime.accounts import SalesBook
from tangleway.runtime.journal.journal import Entry, Journal, MemoryJournal
from tangleway.runtime.journal.sql_journal import SqlJournal
from tests.support.records.sold import sold

NOON_US = round(dt.datetime.fromisoformat("2026-07-15T12:00").timestamp() * 1e6)
"""A Wednesday, by the clock on this machine's wall."""

HOUR_US = 3_600_000_000

SALE = Entry(
    dialogue="",
    role="seller",
    service="charge",
    partner="aa",
    state="settled",
    ended=True,
    agreed={"place": "left"},
    paid=1_500_000,
    opened_at_us=1,
    changed_at_us=NOON_US,
)


def ended(*, paid: int) -> DialogueState:
    """Return a sale at the place `left` that has just ended."""
    terms = replace(sold(Service.PARK).terms, place="left")
    return DialogueState(
        role=Role.SELLER,
        dialogue=paid.to_bytes(16),
        partner=b"",
        service=Service.PARK,
        network=7,
        terms=terms,
        paid=paid,
    )


async def filled(journal: Journal) -> Journal:
    """Fill a journal with sales of today, of Monday and of last week, and with a purchase."""
    entries = (
        SALE,
        replace(SALE, agreed={"place": "right"}),
        replace(SALE, changed_at_us=NOON_US - 48 * HOUR_US),
        replace(SALE, changed_at_us=NOON_US - 72 * HOUR_US),
        replace(SALE, role="buyer"),
        replace(SALE, paid=0),
    )
    for number, entry in enumerate(entries):
        await journal.save(replace(entry, dialogue=f"{number:02}"))
    return journal


async def test_today_and_this_week(tmp_path: Path) -> None:
    """The journal knows it after a restart, by outlet; last week and purchases do not count."""
    file = await SqlJournal.open(tmp_path / "journal.db")
    for journal in (await filled(MemoryJournal()), await filled(file)):
        clock = ManualClock(now_us=NOON_US)
        book = SalesBook(journal, clock)
        await book.load()
        book.add(ended(paid=500_000))
        book.add(ended(paid=0))
        assert book.news == {
            "today": (3, 3_500_000),
            "week": (4, 5_000_000),
            "places": {"left": (2, 2_000_000), "right": (1, 1_500_000)},
        }
        await clock.advance(24 * 3_600)
        assert book.news == {"today": (0, 0), "week": (4, 5_000_000), "places": {}}
    await file.close()
