"""The journal entries for a session's receipt: whether it is due, and its signed meter values."""

from enum import StrEnum

import msgspec

from tangleway.negotiation import (
    DialogueEnd,
    DialogueState,
    SignedValue,
)
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName

SIGNED_NOTE = NoteKind("signed/", tuple[SignedValue, ...])
"""Prefix of the journal key for a session's signed meter values. The dialogue's id follows it. The
entry is deleted when the receipt is saved or unavailable."""

PROVEN_ENDS = frozenset({DialogueEnd.SETTLED, DialogueEnd.RELEASED, DialogueEnd.RECLAIMED})
"""The ends of a dialogue that a transaction on the ledger has caused."""


class ReceiptState(StrEnum):
    """The state of a session's receipt."""

    DUE = "due"
    """The receipt must still be fetched."""
    KEPT = "kept"
    """The receipt is in the agent's folder."""
    GONE = "gone"
    """The receipt is no longer available; the entry contains the reason."""


class PaymentFinality(StrEnum):
    """How certain a payment is."""

    DURABLE = "durable"
    """The node has saved the payment on its disk."""
    FINAL = "final"
    """A quorum of the agent's policy has signed the payment."""


class ReceiptNote(msgspec.Struct, frozen=True, kw_only=True):
    """The journal entry for a session's receipt."""

    state: ReceiptState
    finality: PaymentFinality = PaymentFinality.DURABLE
    """How certain the payment is."""
    reason: str = ""
    """The reason why there is no receipt, or why the payment is not final, in one sentence."""

    def encode(self) -> bytes:
        """Return the entry's bytes for the journal."""
        return RECEIPT_NOTE.pack(self)


RECEIPT_NOTE = NoteKind("receipt/", ReceiptNote)
"""Prefix of the journal key for a dialogue's receipt. The dialogue's id follows it. The entry is
deleted with the dialogue."""


def receipt_notes(memory: DialogueState, *, is_final: bool, reason: str) -> dict[NoteName, bytes]:
    """Return the journal entry for an ended dialogue's receipt; no entry if nothing needs proof.

    Args:
        memory: The ended dialogue's state.
        is_final: Whether its payment is known to be final.
        reason: Why the payment is not final, although the agent has waited for that.
    """
    if memory.end not in PROVEN_ENDS or not memory.transactions:
        return {}
    finality = PaymentFinality.FINAL if is_final else PaymentFinality.DURABLE
    note = ReceiptNote(state=ReceiptState.DUE, finality=finality, reason=reason)
    return {RECEIPT_NOTE + memory.dialogue.hex(): note.encode()}


def signed_notes(memory: DialogueState, signed: tuple[SignedValue, ...]) -> dict[NoteName, bytes]:
    """Return the journal entry for signed meter values; empty without such values.

    Args:
        signed: The signed meter values.
    """
    name = SIGNED_NOTE + memory.dialogue.hex()
    return {name: SIGNED_NOTE.pack(signed)} if signed else {}
