"""Lets a kiosk continue on another ledger: after `ledger move`, or on its joined site's own.

Positions and sequence numbers begin again there. So the journal must forget how far it has read.
Each ledger has another network number, by which a move is noticed.
"""

from pathlib import Path

from sqlalchemy import select

from tangleway.kiosk.sales.network_refunds import earlier_refunds_note
from tangleway.kiosk.sales.refunds import REFUNDS_NOTE
from tangleway.kiosk.sales.sale_store import SaleStatement, read_stored
from tangleway.kiosk.sales.sale_tables import IS_INSIDE, IS_OPEN, PARKINGS, SALES
from tangleway.runtime import JournalNotes, JournalReader, Runtime, is_journal_missing
from tangleway.runtime.accounts import KIOSK_REFUNDS_US
from tangleway.runtime.journal.note_kinds import NoteKind

NETWORK_NOTE = NoteKind("kiosk network number", int)

MOVED_NOTE = NoteKind("kiosk moved at", int)
"""The journal key for the time of the latest move. [µs since 1970]"""

_NOT_OVER = SaleStatement(
    select(SALES.c.number).where(IS_OPEN).union_all(select(PARKINGS.c.sale).where(IS_INSIDE))
)


def has_open_business(folder: Path) -> bool:
    """Return whether a stopped kiosk has a sale, debt or missing proof that needs its ledger."""
    if is_journal_missing(file := folder / "journal.db"):
        return False
    with JournalReader(file) as journal:
        return bool(read_stored(journal, _NOT_OVER)) or journal.needs_ledger()


async def has_moved_lately(runtime: Runtime) -> bool:
    """Return whether sales from before the kiosk's latest move can still be refunded."""
    moved_us = await JournalNotes(runtime.journal, MOVED_NOTE).get()
    return moved_us is not None and runtime.clock.now_us() < moved_us + KIOSK_REFUNDS_US


async def adopt_ledger(runtime: Runtime) -> None:
    """Save the ledger's network number; if it has changed, forget what depends on the old one."""
    journal = runtime.journal
    number = b"%d" % runtime.network_number
    saved = (await journal.notes(NETWORK_NOTE)).get(NETWORK_NOTE)
    if saved == number:
        return

    notes = {NETWORK_NOTE.name: number}
    if saved is not None:
        notes[MOVED_NOTE.name] = b"%d" % runtime.clock.now_us()
        for name, position in (await journal.notes(REFUNDS_NOTE)).items():
            notes[earlier_refunds_note(int(saved)) + name.removeprefix(REFUNDS_NOTE)] = position
            notes[REFUNDS_NOTE + name.removeprefix(REFUNDS_NOTE)] = b"-1"
        if runtime.wallet.payments is not None:
            await runtime.wallet.payments.forget()
    await journal.note_all(notes)
