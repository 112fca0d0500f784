"""Reads from a gate's journal which tolls are still open or owed."""

from collections.abc import Collection, Mapping
from typing import Self

from parking_agent.gates.trust_book import TrustBook
from parking_agent.settings import OfflineSettings
from tangleway.negotiation import DialogueEnd, DialogueState
from tangleway.runtime import Entry, Journal
from tangleway.runtime.journal.note_kinds import NoteKind

REPAID_NOTE = NoteKind("repaid toll/", bytes, encoding="bytes")
"""Prefix of the journal key that marks a debt as paid before a restore; its dialogue follows. The
value is the id of the payment, except in entries that 0.5.0 has saved."""

UNCLEAR_NOTE = NoteKind("unclear toll/", bytes, encoding="bytes")
"""Prefix of the journal key that leaves a debt to staff, because it may have been paid before a
restore; its dialogue follows."""


class UncollectedTolls:
    """A gate's open dialogues, and all sales to accounts that have had debts.

    Args:
        repaid: The payment that has cancelled a debt, by the debt's dialogue.
        unclear: The dialogues whose debts are left to staff.
    """

    def __init__(
        self,
        entries: Collection[Entry],
        *,
        repaid: Mapping[bytes, bytes],
        unclear: Collection[bytes] = (),
    ) -> None:
        self.repaid = repaid
        self.cancelled = {*repaid, *unclear}
        """The dialogues whose debts the gate does not collect."""
        self.tolls = [DialogueState.decode(each.snapshot) for each in entries]
        self.opened_us = {bytes.fromhex(each.dialogue): each.opened_at_us for each in entries}
        self._unclear = unclear
        self._debts = TrustBook(OfflineSettings(), self.tolls, repaid=self.cancelled).debts

    @classmethod
    async def load(cls, journal: Journal) -> Self:
        entries = await journal.debtors_sales() + await journal.open_dialogues()
        return cls(
            {entry.dialogue: entry for entry in entries}.values(),
            repaid=await _notes_by_dialogue(journal, REPAID_NOTE),
            unclear=await _notes_by_dialogue(journal, UNCLEAR_NOTE),
        )

    def for_staff(self) -> list[dict[str, object]]:
        """Return the signed tolls that are open or owed, oldest first and ready for JSON."""
        return [
            {
                "session": toll.dialogue.hex(),
                "at_us": self._time_us(toll),
                "payer": toll.partner.hex(),
                "amount": self.amount_of(toll),
                "state": self._state_of(toll),
            }
            for toll in sorted(self._unsettled(), key=self._time_us)
        ]

    def collectable(self) -> list[DialogueState]:
        """Return the trusted tolls that are debts or may become debts, oldest first."""
        trusted = (each for each in self._unsettled() if each.on_trust)
        tolls = (each for each in trusted if each.dialogue not in self.cancelled)
        return sorted(tolls, key=lambda each: self.opened_us[each.dialogue])

    def amount_of(self, toll: DialogueState) -> int:
        """Return what is owed for a toll, or else its price. [base units]"""
        assert toll.terms is not None, "a payment follows an agreement"
        return self._debts.get(toll.dialogue, toll.terms.limits.amount_max)

    def _unsettled(self) -> list[DialogueState]:
        listed = {*self._debts, *self._unclear}
        return [
            each
            for each in self.tolls
            if each.transfer
            and (not each.ended or (each.end is DialogueEnd.UNPAID and each.dialogue in listed))
        ]

    def _time_us(self, toll: DialogueState) -> int:
        return toll.crossed_us or self.opened_us[toll.dialogue]

    def _state_of(self, toll: DialogueState) -> str:
        if toll.ended:
            return "unclear" if toll.dialogue in self._unclear else "owed"
        if toll.jammed:
            return "refused"
        return "trusted" if toll.on_trust else "waiting"


async def _notes_by_dialogue(journal: Journal, prefix: str) -> dict[bytes, bytes]:
    notes = await journal.notes(prefix)
    return {bytes.fromhex(name.removeprefix(prefix)): value for name, value in notes.items()}
