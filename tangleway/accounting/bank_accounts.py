"""A kiosk's payments by bank card for accountants: a row links payout, receipt and ledger.

In each row, `ledger` + `rounding` - `lost` = `paid`. A refund has a row of its own, on its own day,
and money that has come back is a negative refund. A test payment has its sums only in the
column `test`.
"""

import datetime as dt
from collections.abc import Sequence
from decimal import Decimal
from pathlib import Path

from ledger_core import TOKEN
from ledger_core.units import US_PER_S
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.kiosk import KioskSettings, stored_bank_payments, stored_unbooked_changes
from tangleway.records import RECEIPT_NUMBER_DIGITS, RecordSettings
from tangleway.runtime.accounts import ReceiptBook, SaleDocument
from tangleway.settings import load

HEAD = (
    *("ended", "payment id", "receipt", "site", "place", "service", "currency"),
    *("paid", "refunded", "lost", "rounding", "ledger", "sessions", "test", "refund id"),
)

UNBOOKED = "beyond the receipt"
"""The `refund id` of money that the provider has taken, but that no credit note can hold."""

CENTS = Decimal("0.01")


def bank_payments_table(
    settings: KioskSettings, *, since: dt.date | None, until: dt.date | None
) -> SalesTable:
    """Return a row for each bank payment and refund of some days, in the seller's time zone."""
    zone = load(settings.records, RecordSettings).zone if settings.records else None
    rows: list[tuple[int, tuple[Cell, ...]]] = []
    notes: dict[str, list[SaleDocument]] = {}
    for each in ReceiptBook(Path(settings.data, "receipts")).with_bank_refunds():
        if each.provider_id:
            notes.setdefault(each.payment_id, []).append(each)
    unbooked: dict[str, list[tuple[int, list[Decimal], str]]] = {}
    for change in stored_unbooked_changes(Path(settings.data)):
        row = change.at_us, _sums(refunded=change.amount), UNBOOKED
        unbooked.setdefault(change.payment_ids, []).append(row)

    for payment in stored_bank_payments(Path(settings.data)):
        quote = payment.quote
        lost = payment.due - payment.taken
        receipt = "".join(payment.dialogues[-1:])[:RECEIPT_NUMBER_DIGITS] if payment.taken else ""
        about = (payment.payment_ids, receipt, quote.seller, quote.place, quote.service)
        sessions = " ".join(payment.dialogues)

        paid = _sums(paid=payment.taken, lost=lost, ledger=payment.cost)
        refunds = _refunds(payment.refunds, notes.get(payment.payment_ids, []))
        refunds += unbooked.get(payment.payment_ids, [])
        for at_us, sums, refund_id in ((payment.closed_us, paid, ""), *refunds):
            test: Cell = sums[0] - sums[1] if payment.is_test else ""
            ended = dt.datetime.fromtimestamp(at_us // US_PER_S, dt.UTC).astimezone(zone)
            if (since or dt.date.min) <= ended.date() <= (until or dt.date.max):
                cells: list[Cell] = [*about, payment.order.currency]
                cells += _sums() if payment.is_test else sums
                rows.append(
                    (at_us, (ended.replace(tzinfo=None), *cells, sessions, test, refund_id))
                )

    rows.sort(key=lambda each: each[0])
    return SalesTable("bank payments", HEAD, [row for _, row in rows], has_cents=True)


def _refunds(
    saved: Sequence[tuple[int, int]], notes: Sequence[SaleDocument]
) -> list[tuple[int, list[Decimal], str]]:
    """Return the time, the sums and the provider's id of each refund of a payment.

    Args:
        saved: See `BankPayment.refunds`. Only it has those of releases up to 0.11.0, which booked
            them without a provider's id.
        notes: The documents with a provider's id, which the journal copies a moment later.
    """
    booked_us = {each.dated_us for each in notes}
    return [
        *((at_us, _sums(refunded=amount), "") for at_us, amount in saved if at_us not in booked_us),
        *((it.dated_us, _sums(refunded=-it.content.total), it.provider_id) for it in notes),
    ]


def _sums(*, paid: int = 0, refunded: int = 0, lost: int = 0, ledger: int = 0) -> list[Decimal]:
    """Return the cells from "paid" to "ledger", for amounts in base units."""
    cents = [(Decimal(each) / TOKEN).quantize(CENTS) for each in (paid, refunded, lost)]
    return [*cents, Decimal(paid + lost - ledger) / TOKEN, Decimal(ledger) / TOKEN]
