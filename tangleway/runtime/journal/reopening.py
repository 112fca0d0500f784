"""Turns the open dialogues in a journal back into their states, after a restart."""

from tangleway.negotiation import (
    DialogueState,
    Role,
)
from tangleway.runtime.clock import Clock
from tangleway.runtime.journal.journal import Entry, Journal
from tangleway.runtime.journal.session_summary import SessionSummary


async def open_dialogues(
    journal: Journal, clock: Clock, role: Role
) -> list[tuple[DialogueState, SessionSummary]]:
    """Return the dialogues that were open when a crash interrupted them.

    Several of a seller's may name one place, and the first one gets it back. So they are ordered.

    Args:
        clock: Real time.
        role: The agent's role in these dialogues.

    Raises:
        DamagedMemoryError: A dialogue's state is damaged.
    """
    entries: list[Entry] = await journal.open_dialogues()
    now_us = clock.now_us()
    found = [
        (
            _correct_deadlines(DialogueState.decode(entry.snapshot), entry, now_us),
            SessionSummary.of(entry),
        )
        for entry in entries
        if entry.role == role
    ]
    return sorted(found, key=lambda each: _rank_at_place(each[0])) if role is Role.SELLER else found


def _rank_at_place(memory: DialogueState) -> tuple[bool, bool, int]:
    """Rank a car that is there first, then one with a deposit, then the one that is due earlier."""
    if memory.terms is None or not memory.awaits_car:
        return False, False, 0
    return True, not memory.deposit, memory.terms.start_by_us


def _correct_deadlines(memory: DialogueState, entry: Entry, now_us: int) -> DialogueState:
    """Correct deadlines that were saved while the clock was ahead.

    Deadlines are times of day: if the clock is set back, they are too late. The entry also contains
    the time at which it was saved; if that is in the future, the clock was ahead by the difference.
    """
    ahead_us = max(0, entry.changed_at_us - now_us)
    memory.deadline_us = max(0, memory.deadline_us - ahead_us)
    memory.resend_at_us = max(0, memory.resend_at_us - ahead_us)
    return memory
