"""Stores, for each payment, the key epoch of the tokens that the till has signed for it.

A payment buys tokens of only one epoch, but does not name it. So the till saves the epoch before it
submits the payment. The entry is deleted together with the epoch in which the payment was signed.
The payment has expired by then.

The signatures are stored in the same way, so that a repeated purchase costs no second signing.
"""

from typing import NamedTuple

from ledger_core import Records, record_ids
from tangleway.extras.till.key_epochs import issue_at
from tangleway.runtime import Journal
from tangleway.runtime.journal.note_kinds import NoteChanges, NoteKind, NoteName, ValueT

SALES = NoteKind("till/{}sale/", str, encoding="text")
"""Prefix of a sale's journal key, with its epoch and a slash; the payment's id follows."""

SIGNATURES = NoteKind("till/{}signed/", tuple[bytes, ...], encoding="msgpack")
"""The same for a sale's signatures."""


class TokenSale(NamedTuple):
    """A sale of tokens by a till, for one payment."""

    epoch: int
    is_paid: bool
    """Whether the payment is known to be on the ledger."""

    def encode(self) -> bytes:
        """Return the sale in the journal's format."""
        return f"{self.epoch} {self.is_paid:d}".encode()


async def sale_of(payment: Records, journal: Journal) -> TokenSale | None:
    """Return the sale of tokens for which a payment was used; None if there is none.

    Args:
        payment: The signed TRANSFER, shape ().
        journal: The till's journal.
    """
    name = _entry_name(SALES, payment)
    entry = (await journal.notes(name)).get(name)
    if entry is None:
        return None
    epoch, flag = entry.split()
    return TokenSale(int(epoch), flag == b"1")


def notes_of_sale(payment: Records, sale: TokenSale | None) -> NoteChanges:
    """Return the journal entry that saves a sale, or deletes it.

    Args:
        payment: The signed TRANSFER, shape ().
        sale: What the payment was used for; None deletes the entry.
    """
    return {_entry_name(SALES, payment): None if sale is None else sale.encode()}


async def signatures_of(payment: Records, journal: Journal) -> tuple[bytes, ...] | None:
    """Return the signatures that a payment has bought; None if they are not saved."""
    name = _entry_name(SIGNATURES, payment)
    entry = (await journal.notes(name)).get(name)
    return None if entry is None else SIGNATURES.unpack(name, entry)


async def save_signatures(
    payment: Records, signatures: tuple[bytes, ...], journal: Journal
) -> None:
    """Save the signatures that a payment has bought."""
    await journal.note(_entry_name(SIGNATURES, payment), SIGNATURES.pack(signatures))


def _entry_name(kind: NoteKind[ValueT], payment: Records) -> NoteName:
    epoch = issue_at(int(payment["issued_at"]))
    payment_id: bytes = record_ids(payment)[0].tobytes()
    return kind.of(f"{epoch}/") + payment_id.hex()
