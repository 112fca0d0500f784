"""Decides what a running dialogue saves in the journal, and when."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Sequence
from typing import Any

from ledger_core.units import US_PER_S
from tangleway.negotiation import (
    Command,
    DialogueState,
    Envelope,
    Send,
    SignedValue,
    unseal_own,
)
from tangleway.runtime.discovery import MessageNews, Telemetry
from tangleway.runtime.journal.journal import Journal, JournalMessage, JournalVoucher
from tangleway.runtime.journal.memory_journal import MemoryJournal
from tangleway.runtime.journal.note_kinds import NoteName
from tangleway.runtime.journal.receipt_notes import receipt_notes, signed_notes
from tangleway.runtime.journal.session_summary import SessionSummary


def evidence(way: str, envelope: Envelope, frame: bytes) -> JournalMessage:
    """Return a message for the journal, as evidence."""
    return JournalMessage(
        way=way,
        number=envelope.number,
        performative=envelope.body.performative,
        frame=frame,
    )


READING_SAVE_INTERVAL_S = 1.0
"""If only the `counted_quantities` have changed, the journal saves the dialogue at most once in
this time. Writing every reading would wear out the disk. [real s]"""


def counted_quantities(memory: DialogueState) -> tuple[int, int]:
    """Return the registers that the agent counts itself, so that no device has them."""
    if memory.latest is None:
        return 0, 0
    return memory.latest.messages or 0, memory.latest.capacity_wh or 0


class DeferringJournal(MemoryJournal, ABC):
    """A simulation's journal, which may put off encoding a dialogue until it is read."""

    @abstractmethod
    def defer(
        self,
        dialogue: str,
        write: Callable[[], Coroutine[Any, Any, None]],
        *,
        messages: Sequence[JournalMessage],
        vouchers: Sequence[JournalVoucher],
    ) -> bool:
        """Store the evidence and call `write` later, or return False if a crash is possible."""


class JournalWriter:
    """Saves a dialogue, always before its messages are sent.

    Energy and time that are on no bill yet are saved with the next message, because a device's
    register and the clock still have them. So a charge or a stay writes nothing in between.

    Args:
        journal: The agent's journal.
        summary: Additional information about the dialogue.
        now_us: Returns the dialogue's current time. [µs since 1970]
        telemetry: Publishes each message after it is saved.
    """

    def __init__(
        self,
        journal: Journal,
        memory: DialogueState,
        summary: SessionSummary,
        *,
        now_us: Callable[[], int],
        telemetry: Telemetry,
    ) -> None:
        self.signed: tuple[SignedValue, ...] = ()
        """The values signed by the device's meter, saved for the receipt."""
        self.has_only_measured = False
        """Whether this step only contains a meter reading that need not be sent."""
        self.closing_notes: Callable[[], dict[NoteName, bytes]] = dict
        """Returns further journal entries to save with the dialogue's end."""
        self.device_notes: Callable[[], dict[NoteName, bytes]] = dict
        """Returns the journal entries that must match the saved reading."""
        self._journal = journal
        self._now_us = now_us
        self._memory = memory
        self._summary = summary
        self._news = MessageNews(memory, telemetry)
        self._received: list[JournalMessage] = []
        self._last_sent = memory.last_frame
        self._are_closing_notes_taken = False
        self._saved_us = now_us()
        self._saved_quantities = counted_quantities(memory)

    def add_received(self, envelope: Envelope, frame: bytes) -> None:
        """Add a message from the partner, to be saved as evidence."""
        self._received.append(self._record_message("heard", envelope, frame))

    def add_earlier(self, frames: list[bytes]) -> None:
        """Add checked messages of both sides from before the session, to be saved as evidence."""
        for frame in frames:
            envelope = unseal_own(frame)
            way = "heard" if envelope.sender == self._memory.partner else "sent"
            self._received.append(self._record_message(way, envelope, frame))

    def begin_step(self) -> None:
        """Begin a step: its result is saved before anything is sent."""
        self.has_only_measured = False

    def mark_only_measured(self) -> None:
        """Record that this step only contains a meter reading that need not be sent."""
        self.has_only_measured = True

    async def save(self, commands: list[Command]) -> None:
        """Save the dialogue's state, before the commands are carried out.

        Raises:
            JournalUnavailableError: The journal cannot be written.
        """
        now_us = self._now_us()
        quantities = counted_quantities(self._memory)
        is_early = now_us - self._saved_us < READING_SAVE_INTERVAL_S * US_PER_S
        if self.has_only_measured and (is_early or quantities == self._saved_quantities):
            return
        self._saved_us = now_us
        self._saved_quantities = quantities

        received, self._received = self._received, []
        messages = (*received, *self._record_sent_messages(commands))
        if not self._defer(messages):
            await self._write(messages)
        self._news.publish()

    def _defer(self, messages: Sequence[JournalMessage]) -> bool:
        """Try to put off a write, unless it is the dialogue's first or last one."""
        journal = self._journal
        saved = self._summary.saved
        memory = self._memory
        if saved.entry is None or memory.ended or not isinstance(journal, DeferringJournal):
            return False
        vouchers = self._summary.new_vouchers(memory)
        if not journal.defer(
            saved.entry.dialogue, self._write, messages=messages, vouchers=vouchers
        ):
            return False
        if vouchers:
            self._summary.saved = saved._replace(vouched=memory.vouched)
        return True

    async def _write(self, messages: Sequence[JournalMessage] = ()) -> None:
        summary = self._summary
        memory = self._memory
        entry = summary.entry(memory, self._saved_us)
        progress = summary.progress(memory, entry)
        if progress == summary.saved and not messages:
            return  # At most a message was repeated, which is not worth a write.

        await self._journal.save(
            entry,
            messages=messages,
            chunks=summary.new_chunks(memory),
            vouchers=summary.new_vouchers(memory),
            notes=self.device_notes() | self._take_closing_notes(),
        )
        summary.saved = progress

    def _take_closing_notes(self) -> dict[NoteName, bytes]:
        """Return the entries to save when the dialogue ends. Later calls return no entries."""
        if self._are_closing_notes_taken or not self._memory.ended:
            return {}
        self._are_closing_notes_taken = True
        summary = self._summary
        notes = receipt_notes(self._memory, is_final=summary.is_final, reason=summary.not_final)
        if notes:
            notes |= signed_notes(self._memory, self.signed)
        return notes | self.closing_notes()

    def _record_sent_messages(self, commands: list[Command]) -> list[JournalMessage]:
        """Return the messages that are sent for the first time."""
        frames = [command.frame for command in commands if isinstance(command, Send)]
        new = [frame for frame in frames if frame != self._last_sent]
        self._last_sent = new[-1] if new else self._last_sent
        return [self._record_message("sent", unseal_own(frame), frame) for frame in new]

    def _record_message(self, way: str, envelope: Envelope, frame: bytes) -> JournalMessage:
        """Return a message for the journal, and add it to the telemetry."""
        self._news.add(way, envelope)
        return evidence(way, envelope, frame)
