"""Stores, for each payment, the key epoch of the tokens that the till has signed for it.

A payment buys tokens of only one epoch, but does not name it. So the till saves the epoch before it
submits the payment. The entry is deleted together with the epoch in which the payment was signed.
The payment has expired by then.

The signatures are stored in the same way, so that a repeated purchase costs no second signing.
"""

from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from ledger_core import Records, record_ids
from tangleway.extras.till.key_epochs import issue_at
from tangleway.runtime import Journal

SALES = "sale/"
"""The part of a sale's journal key between the epoch and the payment's id."""

SIGNATURES = "signed/"
"""The same part of the journal key of a sale's signatures."""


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


def notes_of_sale(payment: Records, sale: TokenSale | None) -> Mapping[str, bytes | None]:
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
    return None if entry is None else msgspec.msgpack.decode(entry, type=tuple[bytes, ...])


async def save_signatures(
    payment: Records, signatures: tuple[bytes, ...], journal: Journal
) -> None:
    """Save the signatures that a payment has bought."""
    await journal.note(_entry_name(SIGNATURES, payment), msgspec.msgpack.encode(signatures))


def _entry_name(kind: str, payment: Records) -> str:
    epoch = issue_at(int(payment["issued_at"]))
    return f"till/{epoch}/{kind}{record_ids(payment)[0].tobytes().hex()}"
