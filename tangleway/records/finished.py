"""The result of a finished session."""

from datetime import UTC, datetime, timedelta
from typing import Self

import msgspec

from ledger_core import Kind, Receipt, parse_records, record_ids
from tangleway.negotiation import (
    STARTS_SMALL,
    Bill,
    DialogueEnd,
    DialogueState,
    PaidSession,
    ParkedTime,
    Propose,
    Role,
    Service,
    SessionReceipt,
    SignedValue,
    Terms,
    paid_session,
    unseal,
)

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
"""Start of Unix time."""


class FinishedSession(msgspec.Struct, frozen=True, kw_only=True):
    """A delivered and paid session, from its seller's journal."""

    dialogue: bytes
    """The dialogue's id, 16 bytes."""
    buyer: bytes
    """The payer's account key."""
    terms: Terms
    """The agreed terms."""
    bill: Bill
    """The part of the bill that both sides have signed."""
    paid: int
    """Amount paid on the ledger. [base units]"""
    credited: int = 0
    """Refunded amount. [base units]"""
    transactions: tuple[str, ...] = ()
    """Ids of the session's transactions on the ledger, hexadecimal; the payment, then the credit
    note."""
    closed_at_us: int
    """When the session was closed. [µs since 1970]"""
    reason: str = ""
    """The reason for the end of the session."""
    signed: tuple[SignedValue, ...] = ()
    """Values signed by the meter itself, oldest first."""
    crossed_us: int = 0
    """For a toll that was paid afterwards: when the car crossed. [µs since 1970]"""
    parked: ParkedTime | None = None
    """For a payment that continues a parking session: the time that it pays for."""
    vehicle_class: str = ""
    """For a toll: the class that its buyer has declared. The proof of a sale lacks it."""

    @classmethod
    def of(
        cls, memory: DialogueState, *, closed_at_us: int, signed: tuple[SignedValue, ...] = ()
    ) -> Self | None:
        """Return the session of a dialogue, or None if it was not a sale by the journal's owner.

        Args:
            memory: The dialogue's state from the seller's journal.
            closed_at_us: Time of the dialogue's last change. [µs since 1970]
            signed: Values signed by the meter itself.
        """
        is_sale = memory.role is Role.SELLER and memory.end is DialogueEnd.SETTLED
        if not is_sale or memory.terms is None or not memory.agreed_bill.chunks:
            return None
        return cls(
            dialogue=memory.dialogue,
            buyer=memory.partner,
            terms=memory.terms,
            bill=memory.agreed_bill,
            paid=memory.paid,
            credited=memory.credited,
            transactions=tuple(each.hex() for each in memory.transactions),
            closed_at_us=closed_at_us,
            reason=memory.reason,
            signed=signed,
            parked=memory.parked,
        )

    @classmethod
    def of_receipt(cls, receipt: SessionReceipt, *, with_tolls: bool = False) -> Self | None:
        """Return the session of a receipt, or None if nothing was sold.

        The reason for its end and later refunds are only in the journal.

        Args:
            receipt: The receipt, from the seller's folder.
            with_tolls: Whether sales that are paid at once count too; they have no bill.

        Raises:
            SessionReceiptError: The receipt's parts do not match.
            ReceiptError: The ledger's part cannot be read or was altered.
        """
        paid = paid_session(receipt) or (_paid_toll(receipt) if with_tolls else None)
        if paid is None or (paid.terms.service.on_hold and not paid.bill.chunks):
            return None
        chunks = paid.bill.chunks
        return cls(
            dialogue=paid.terms.dialogue,
            buyer=paid.terms.buyer,
            terms=paid.terms,
            bill=paid.bill,
            paid=int(paid.record["amount"]),
            transactions=(bytes(record_ids(paid.record.reshape(1))[0].tobytes()).hex(),),
            closed_at_us=chunks[-1].end.at_us if chunks else int(paid.record["issued_at"]),
            signed=receipt.signed_meter or (),
            crossed_us=0 if chunks else receipt.crossed_us,
        )

    def without_returned_advance(self) -> Self:
        """Return the session as if an advance that came back had never been paid.

        Buyers of energy or data pay fees and a minimum in advance, and the seller returns what it
        has not earned. For people, that is no refund: the sale simply costs less.
        """
        if self.service not in STARTS_SMALL:
            return self
        return msgspec.structs.replace(self, paid=self.paid - self.credited, credited=0)

    @property
    def service(self) -> Service:
        return self.terms.service

    @property
    def started_at_us(self) -> int:
        """Start of the delivery. [µs since 1970]"""
        if self.parked is not None:
            return self.parked.since_us
        return self.bill.chunks[0].start.at_us if self.bill.chunks else self.ended_at_us

    @property
    def ended_at_us(self) -> int:
        """End of the delivery. [µs since 1970]"""
        if self.parked is not None and self.parked.left_us:
            return self.parked.left_us
        chunks = self.bill.chunks
        return chunks[-1].end.at_us if chunks else self.crossed_us or self.closed_at_us

    @property
    def is_paid_afterwards(self) -> bool:
        """Whether the car had crossed or left before the payment began."""
        return bool(self.crossed_us or (self.parked and self.parked.left_us))


def _paid_toll(receipt: SessionReceipt) -> PaidSession | None:
    """Return a sale that one TRANSFER has paid, None if the receipt is for something else.

    Raises:
        FrameError: The seller has not signed the terms.
    """
    ledger = Receipt.parse(receipt.ledger.encode())
    record = parse_records(ledger.record)[0]
    offer = unseal(receipt.propose).body
    if record["kind"] != Kind.TRANSFER or not isinstance(offer, Propose):
        return None
    is_bound = ledger.binds_terms(offer.terms.encode())
    return PaidSession(offer.terms, Bill(), record) if is_bound else None


def moment(at_us: int) -> datetime:
    """Return a time as `datetime`, exact to the microsecond. [µs since 1970]"""
    return EPOCH + timedelta(microseconds=at_us)


def utc(at_us: int) -> str:
    """Return a time in the format of OCPI and APDS, exact to the second. [µs since 1970]"""
    return moment(at_us).strftime("%Y-%m-%dT%H:%M:%SZ")
