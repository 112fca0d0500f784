"""Sales that only a receipt still proves, because the journal has deleted them or was lost."""

from pathlib import Path

from ledger_core import Kind, Receipt, ReceiptError, TanglewayError, parse_records
from tangleway.negotiation import (
    Propose,
    SessionReceipt,
    Terms,
    paid_session,
    unseal,
)
from tangleway.runtime.accounts.rules import BookedSale


def sale_of_receipt(file: Path) -> BookedSale | None:
    """Return the sale that a receipt proves; None if it proves none. It shows no refund."""
    try:
        receipt = SessionReceipt.parse(file.read_bytes())
        if (paid := paid_session(receipt)) is None:
            return _sale_paid_at_once(receipt)
    except (OSError, TanglewayError):
        return None

    terms, chunks = paid.terms, paid.bill.chunks
    ended_us = chunks[-1].end.at_us if chunks else int(paid.record["issued_at"])
    return _proved_sale(terms, ended_us=ended_us, paid=int(paid.record["amount"]))._replace(
        began_us=chunks[0].start.at_us if chunks else ended_us,
        quantity=paid.bill.usage.quantity(terms.service),
    )


def _sale_paid_at_once(receipt: SessionReceipt) -> BookedSale:
    """Return a sale without a bill, such as a toll.

    Raises:
        TanglewayError: The receipt is for something else.
    """
    ledger = Receipt.parse(receipt.ledger.encode())
    record, offer = parse_records(ledger.record)[0], unseal(receipt.propose).body
    is_payment = record["kind"] == Kind.TRANSFER
    if not (is_payment and isinstance(offer, Propose) and ledger.binds_terms(offer.terms.encode())):
        raise ReceiptError("the receipt proves no payment for its terms")
    return _proved_sale(offer.terms, ended_us=int(record["issued_at"]), paid=int(record["amount"]))


def _proved_sale(terms: Terms, *, ended_us: int, paid: int) -> BookedSale:
    return BookedSale(
        dialogue=terms.dialogue.hex(),
        service=terms.service,
        terms=terms,
        buyer=terms.buyer.hex(),
        began_us=ended_us,
        ended_us=ended_us,
        quantity=1,
        paid=paid,
    )
