"""The receipts' side of each comparison: the month's movements, and the documents around it."""

from collections.abc import Iterable, Sequence

from ledger_core import Currency
from ledger_core.units import US_PER_DAY
from tangleway.accounting.month_end.comparison import Adjustment, Posting
from tangleway.accounting.movements import TEST, Movement, payment_way
from tangleway.accounting.sold_sessions import Days
from tangleway.negotiation import Service
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.records.listed_sales import PaymentWay
from tangleway.runtime.accounts import ReceiptBook, SaleDocument

AROUND_US = 62 * US_PER_DAY
"""How far from a month a sale's payments and its receipt are looked for. [µs]"""


class MonthReceipts:
    """The sales of a month and its neighbours, in one currency and without test money."""

    def __init__(
        self,
        movements: Sequence[Movement],
        books: Sequence[ReceiptBook],
        *,
        days: Days,
        currency: Currency,
    ) -> None:
        self.days = days
        self.currency = currency
        self.month_us = days.times_us
        self.around_us = range(self.month_us.start - AROUND_US, self.month_us.stop + AROUND_US)
        self.movements = [
            each._replace(other=Adjustment.PARKED) if books and _is_parked(each) else each
            for each in movements
            if each.other != TEST and each.origin.currency == currency
        ]
        found = {
            (each.sale, each.position): each
            for book in books
            for each in (*book.with_dates(self.around_us), *book.with_bank_refunds())
        }
        self._keys = {name: each.sale for each in found.values() for name in each.sessions}
        self._names = {it.sale: f"receipt {it.number}" for it in found.values() if it.is_receipt}
        self.kiosks_keys = {each.sale for each in found.values() if each.site}
        """The keys of the sales that a kiosk has bought."""
        self.kiosks_keys |= {
            self.key_of([each.sale.dialogue])
            for each in movements
            if each.payment is not PaymentWay.TOWN
        }
        self._documents = [each for each in found.values() if not each.is_test]

    def key_of(self, dialogues: Sequence[str]) -> str:
        """Return the `Posting.key` of a payment for one or more dialogues."""
        return next(filter(None, map(self._keys.get, dialogues)), dialogues[-1])

    def name_of(self, key: str) -> str:
        return self._names.get(key) or f"session {key[:RECEIPT_NUMBER_DIGITS]}"

    def documents(self, way: PaymentWay) -> list[SaleDocument]:
        """Return the documents of all months that were read."""
        return [each for each in self._documents if payment_way(each) is way]

    def revenue(self, way: PaymentWay) -> list[Movement]:
        """Return the month's sales and refunds."""
        return [each for each in self.movements if each.payment is way and not each.other]

    def paid(self, way: PaymentWay) -> list[Movement]:
        """Return `revenue`, and the payments of parked cars."""
        counted = {"", Adjustment.PARKED}
        return [each for each in self.movements if each.payment is way and each.other in counted]

    def postings(
        self, movements: Iterable[Movement], documents: Iterable[SaleDocument]
    ) -> list[Posting]:
        """Return the postings of the month's movements, and of the other months' documents."""
        found = []
        for each in movements:
            key = self.key_of([each.sale.dialogue])
            found.append(Posting(key, each.amount, True, self.name_of(key), each.other))
        return found + [
            Posting(each.sale, each.content.total, False, self.name_of(each.sale))
            for each in documents
            if each.dated_us not in self.month_us
        ]


def _is_parked(movement: Movement) -> bool:
    """Return whether a payment will be on a later receipt, so that it must not count twice."""
    is_unissued = movement.is_sale and not movement.document and movement.amount > 0
    return is_unissued and movement.sale.service is Service.PARK
