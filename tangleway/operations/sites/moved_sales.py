"""Ends the open sales of a site that has moved to a new ledger, which has none of their holds."""

from pathlib import Path

from tangleway.basics.add_ons import load_add_on
from tangleway.negotiation import (
    DialogueState,
    Ending,
    Performative,
    Phase,
    Role,
)
from tangleway.operations.folders.site_folder import JOURNAL
from tangleway.operations.sites.seller_kinds import SELLER_KINDS
from tangleway.runtime import SqlJournal, SystemClock, is_journal_missing
from tangleway.runtime.journal.session_summary import SessionSummary


async def end_moved_sales(data: Path) -> None:
    """End the open dialogues of all sellers and of the kiosk in a new data folder, unpaid."""
    folders = [*(kind.data_in(data) for kind in SELLER_KINDS.values()), data / "kiosk"]
    for file in (each / JOURNAL for each in folders):
        if is_journal_missing(file):
            continue
        journal = await SqlJournal.open(file)
        try:
            await _end_dialogues(journal)
        finally:
            await journal.close()


async def _end_dialogues(journal: SqlJournal) -> None:
    for entry in await journal.open_dialogues():
        memory = DialogueState.decode(entry.snapshot)
        if memory.awaits_ledger:  # The old ledger may have paid it, and its balances have moved.
            continue
        memory.enter(Phase.ENDED, by=Performative.FAILURE)
        memory.reason = load_add_on("kiosk", "reasons").Reason.LEDGER_MOVED.value
        memory.cause = None
        if memory.role is Role.BUYER:
            memory.ending = Ending.AT_DEVICE  # As after a stop by staff, it buys nothing more.
        await journal.save(SessionSummary.of(entry).entry(memory, SystemClock().now_us()))
