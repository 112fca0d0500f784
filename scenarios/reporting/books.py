"""Reads the data for a report from an agent's journal, whether in a file or in memory."""

from dataclasses import dataclass

import numpy as np

from ledger_core import RECORD, RECORD_SIZE
from scenarios.reporting.picture import GOOD_STATES, PlotPoint
from tangleway.negotiation import DialogueState
from tangleway.runtime import Entry, Journal, JournalMessage


@dataclass(frozen=True, slots=True, kw_only=True)
class JournalPage:
    """A dialogue from one side's journal."""

    agent: str
    """Name of the journal's agent."""
    entry: Entry
    """The journal's entry for the dialogue."""
    memory: DialogueState
    """The stored state of the dialogue."""
    vouched: tuple[PlotPoint, ...] = ()
    """The total amount of the vouchers signed so far, with a point for each signature. [base
    units]"""
    messages: tuple[JournalMessage, ...] = ()
    """The dialogue's messages, if it ended badly or included a negotiation."""


@dataclass(frozen=True, slots=True)
class Book:
    """One agent's journal."""

    pages: tuple[JournalPage, ...]
    """The journal's dialogues, oldest first."""


async def read_book(agent: str, journal: Journal) -> Book:
    """Return the content of an agent's journal.

    Raises:
        JournalDamagedError: The journal is damaged.
        DamagedMemoryError: A dialogue's stored state is damaged.
    """
    return Book(
        tuple([await _read_dialogue(agent, journal, entry) for entry in await journal.sessions()])
    )


async def _read_dialogue(agent: str, journal: Journal, entry: Entry) -> JournalPage:
    """Return one dialogue."""
    vouchers = await journal.vouchers(entry.dialogue)
    memory = DialogueState.decode(entry.snapshot)
    needs_messages = entry.state not in GOOD_STATES or memory.counters
    messages = await journal.messages(entry.dialogue) if needs_messages else []
    return JournalPage(
        agent=agent,
        entry=entry,
        memory=memory,
        vouched=tuple(
            PlotPoint(int(np.frombuffer(voucher.record, RECORD)["issued_at"][0]), voucher.amount)
            for voucher in vouchers
            if len(voucher.record) == RECORD_SIZE
        ),
        messages=tuple(messages),
    )
