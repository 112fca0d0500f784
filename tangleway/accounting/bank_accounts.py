"""A kiosk's payments by bank card for accountants: a row links payout, receipt and ledger.

In each row, `ledger` + `rounding` - `lost` = `paid`. A refund has a row of its own, on its own day.
A test payment has its sums only in the column `test`.
"""

import datetime as dt
from decimal import Decimal
from pathlib import Path

from ledger_core import TOKEN
from ledger_core.units import US_PER_S
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.kiosk import KioskSettings, stored_bank_payments
from tangleway.records import RECEIPT_NUMBER_DIGITS, RecordSettings
from tangleway.settings import load

HEAD = (
    *("ended", "payment id", "receipt", "site", "place", "service", "currency"),
    *("paid", "refunded", "lost", "rounding", "ledger", "sessions", "test"),
)

CENTS = Decimal("0.01")


def bank_payments_table(
    settings: KioskSettings, *, since: dt.date | None, until: dt.date | None
) -> SalesTable:
    """Return a row for each bank payment and refund of some days, in the seller's time zone."""
    zone = load(settings.records, RecordSettings).zone if settings.records else None
    rows: list[tuple[int, tuple[Cell, ...]]] = []
    for payment in stored_bank_payments(Path(settings.data)):
        quote = payment.quote
        lost = payment.due - payment.taken
        receipt = "".join(payment.dialogues[-1:])[:RECEIPT_NUMBER_DIGITS] if payment.taken else ""
        about = (payment.payment_ids, receipt, quote.seller, quote.place, quote.service)
        sessions = " ".join(payment.dialogues)

        paid = _sums(paid=payment.taken, lost=lost, ledger=payment.cost)
        refunds = [(at_us, _sums(refunded=amount)) for at_us, amount in payment.refunds]
        for at_us, sums in ((payment.closed_us, paid), *refunds):
            test: Cell = sums[0] - sums[1] if payment.is_test else ""
            ended = dt.datetime.fromtimestamp(at_us // US_PER_S, dt.UTC).astimezone(zone)
            if (since or dt.date.min) <= ended.date() <= (until or dt.date.max):
                cells: list[Cell] = [*about, payment.order.currency]
                cells += _sums() if payment.is_test else sums
                rows.append((at_us, (ended.replace(tzinfo=None), *cells, sessions, test)))

    rows.sort(key=lambda each: each[0])
    return SalesTable("bank payments", HEAD, [row for _, row in rows], has_cents=True)


def _sums(*, paid: int = 0, refunded: int = 0, lost: int = 0, ledger: int = 0) -> list[Decimal]:
    """Return the cells from "paid" to "ledger", for amounts in base units."""
    cents = [(Decimal(each) / TOKEN).quantize(CENTS) for each in (paid, refunded, lost)]
    return [*cents, Decimal(paid + lost - ledger) / TOKEN, Decimal(ledger) / TOKEN]
