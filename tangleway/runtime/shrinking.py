"""Shrinks what an agent keeps of sessions whose receipts are saved: receipt and journal.

Each step is complete or has no effect, and can be repeated. So a crash loses nothing, and the next
start continues.
"""

import glob
from collections.abc import Callable
from contextlib import AsyncExitStack
from pathlib import Path

from tangleway.negotiation import Performative
from tangleway.process_lock import LockHeldError, ProcessLock
from tangleway.runtime.errors import JournalInUseError, JournalUnavailableError
from tangleway.runtime.journal import Journal
from tangleway.runtime.journal_archive import ArchivingJournal
from tangleway.runtime.ledger import ReceiptFolder, ReceiptStore


async def shrink_session(journal: Journal, receipts: ReceiptStore, dialogue: str) -> None:
    """Pack a session's receipt if an earlier version has written it, and archive its dialogue.

    Raises:
        ReceiptUnwritableError: The receipt cannot be written.
        JournalUnavailableError: The journal cannot be written.
        JournalDamagedError: The journal is damaged.
    """
    if not isinstance(journal, ArchivingJournal):
        return
    if isinstance(receipts, ReceiptFolder):
        messages = await journal.messages(dialogue)
        frames = [each.frame for each in messages if each.performative == Performative.RECEIPT]
        await receipts.pack(f"{dialogue}.json", frames)
    await journal.archive(dialogue)


async def shrink_journal(path: Path, receipts: Path, *, report: Callable[[int, int], None]) -> int:
    """Shrink all sessions of an agent that is not running, and return their number.

    Args:
        path: The journal.
        receipts: The folder of its receipts.
        report: Is called with the number of sessions that are done, and the number of all.

    Raises:
        JournalInUseError: An agent uses the journal.
        ReceiptUnwritableError: A receipt cannot be written.
        JournalUnavailableError: The journal cannot be written.
        JournalDamagedError: The journal is damaged.
    """
    # Imported late, because it needs 25 MB of memory, which simulations can save.
    from tangleway.runtime.sql_journal import SqlJournal

    async with AsyncExitStack() as stack:
        _lock_out_agents(path, stack)
        journal = await SqlJournal.open(path)
        stack.push_async_callback(journal.close)

        dialogues = await journal.archivable()
        for done, dialogue in enumerate(dialogues, 1):
            await shrink_session(journal, ReceiptFolder(receipts), dialogue)
            report(done, len(dialogues))
        await journal.release_space()
    return len(dialogues)


def _lock_out_agents(journal: Path, stack: AsyncExitStack) -> None:
    """Take the locks of all agents that have used a journal, until the stack is closed."""
    file = journal.resolve()
    for lock in file.parent.glob(f"{glob.escape(file.name)}.*.lock"):
        try:
            stack.callback(ProcessLock(lock).close)
        except LockHeldError as error:
            raise JournalInUseError(
                f"{journal} is used by a running agent (process {error.process_id}), which shrinks"
                " it by itself: wait for that, or stop the agent"
            ) from error
        except OSError as error:
            raise JournalUnavailableError(
                f"cannot lock {journal} ({error.strerror}): run this as the agent's user"
            ) from error
