"""The rows of a seller's accounts: a *movement* for each receipt and each credit note.

A movement has the date, the sum and the tax rates of its document. What the ledger has moved beyond
the documents is a movement of its own, such as a kiosk's old debt. A sale or refund that has no
document, or none yet, counts as the journal has it. A refund to a bank card usually has only its
document, because the money leaves the provider's account, and not the ledger's.
"""

import datetime as dt
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from ledger_core import TanglewayError
from ledger_core.units import US_PER_S
from tangleway.accounting.sold_sessions import Days, SoldSessions, StoredSale
from tangleway.basics.add_ons import load_add_on
from tangleway.negotiation import SERVICES, Service
from tangleway.records import TaxSettings
from tangleway.records.listed_sales import CORRECTION, PaymentWay
from tangleway.runtime.accounts import (
    ON_ACCOUNT,
    BookedSale,
    PaidRefund,
    ReceiptBook,
    SaleDocument,
    SaleOrigin,
    taxes_at,
)

# Money that is on no document: an earlier sale's debt, a lost payment, or anything else.
DEBT = "debt"
LOST = "lost"
DIFFERENCE = "difference"

TEST = "test"
"""A sale or refund with a payment provider's test money. It counts as 0, and is in no total."""


class Movement(NamedTuple):
    """A sale or its refund, on the day on which it counts."""

    sale: BookedSale
    origin: SaleOrigin
    began: dt.datetime
    """In the site's time zone, like `ended`. A refund begins when it ends."""
    ended: dt.datetime
    is_refund: bool = False
    site: str = ""
    """The folder or the name of its seller, if the export has several."""
    document: SaleDocument | None = None
    """Its receipt or credit note."""
    stated: tuple[int, int] | None = None
    """`kept` by the documents, if the sale has some."""
    taxes: tuple[TaxSettings, ...] | None = None
    """The tax rates of its sale; None if only today's are known."""
    debt: int = 0
    """The debt from an earlier sale that its payment includes. [base units]"""
    other: str = ""
    """The kind of money that is neither a sale nor its refund, such as `DEBT`. It has no taxes."""
    bank_notes: tuple[SaleDocument, ...] = ()
    """All credit notes and corrections of its sale, of any day, if these follow a bank."""
    payment: PaymentWay = PaymentWay.TOWN

    @property
    def kind(self) -> str:
        if self.other == TEST and self.is_refund:
            return f"{TEST} refund"
        if self.document and self.document.is_correction:
            return CORRECTION
        return self.other or ("refund" if self.is_refund else "sale")

    @property
    def is_sale(self) -> bool:
        return not (self.is_refund or self.other)

    @property
    def on_ledger(self) -> int:
        """The exact sum that was paid or refunded. [base units]"""
        return self.sale.refund.amount if self.is_refund and self.sale.refund else self.sale.paid

    @property
    def kept(self) -> tuple[int, int]:
        """What the seller keeps of the sale before and after this. [base units]"""
        paid = self.sale.paid
        return self.stated or ((paid, paid - self.on_ledger) if self.is_refund else (0, paid))

    @property
    def amount(self) -> int:
        """The change of `kept`, rounded as on its document; negative for a refund. [base units]"""
        before, after = map(self.origin.currency.round, self.kept)
        return after - before

    @property
    def outlet(self) -> str:
        """The outlet, bay or gate, after the site."""
        bay = self.sale.terms.bay if self.sale.terms else ""
        return ": ".join(dict.fromkeys(filter(None, (self.site, bay))))

    @property
    def vehicle_class(self) -> str:
        """The class that a toll has paid for; empty if neither journal nor receipt has it."""
        on_receipt = self.document.content.vehicle_class if self.document else ""
        return self.sale.vehicle_class or on_receipt

    @property
    def time_s(self) -> int:
        """How long the sale has used its place. [s]"""
        return (self.quantity("s") or self.sale.stay_s) if self.is_sale else 0

    def quantity(self, unit: str) -> int:
        """Return what was delivered in a unit."""
        is_counted = self.is_sale and SERVICES[self.sale.service].unit == unit
        return self.sale.quantity if is_counted else 0


class IssuedDocuments:
    """The documents in some books, by session. Those of the exported days are read at once."""

    def __init__(self, books: Sequence[ReceiptBook], days: Days) -> None:
        self._books = books
        self._periods = max((book.tax_periods() for book in books), key=len, default=())
        self._found: dict[str, list[SaleDocument]] = {}
        for book in books:
            self._add(book.with_dates(days.times_us))
        self.sessions_of_days = list(self._found)

    @cached_property
    def _sales(self) -> list[tuple[ReceiptBook, dict[str, str]]]:
        return [(book, book.sales_by_session()) for book in self._books]

    def of_session(self, dialogue: str) -> list[SaleDocument]:
        """Return a session's receipt and credit notes; nothing if it has none."""
        for book, sales in () if dialogue in self._found else self._sales:
            if dialogue in sales:
                self._add(book.of_sale(sales[dialogue]))
        return self._found.get(dialogue, [])

    def is_test(self, dialogue: str) -> bool:
        return any(each.is_test for each in self.of_session(dialogue))

    def taxes_of(self, sale: BookedSale) -> tuple[TaxSettings, ...] | None:
        """Return the rates on a sale's receipt, or else those of its day; None if unknown."""
        documents = self.of_session(sale.dialogue)
        if documents and documents[0].has_sellers_data:
            return documents[0].tax_rates
        return taxes_at(self._periods, sale.ended_us)

    def _add(self, documents: list[SaleDocument]) -> None:
        for document in documents:
            for session in document.sessions:
                if (known := self._found.get(session)) is None:
                    self._found[session] = [document]
                else:  # Two books may have the same document.
                    by_place = {(it.position, it.refunded): it for it in (*known, document)}
                    self._found[session] = [by_place[each] for each in sorted(by_place)]


def movements_of(
    sessions: SoldSessions,
    *,
    has_folders: bool,
    has_names: bool = False,
    books: Sequence[ReceiptBook] = (),
    kiosks: Callable[[], Sequence[Path]] = list,
) -> list[Movement]:
    """Return the sales and refunds of the exported days, oldest first.

    Args:
        has_folders: Whether to tell sellers apart by the folders of their journals.
        has_names: Whether to tell them apart by their names instead.
        books: Where the receipts of the sales may be.
        kiosks: Finds the kiosks' journals, which know how a sale without a receipt was paid.
    """
    days = sessions.days
    issued = IssuedDocuments(books, sessions.days)

    def movement(stored: StoredSale) -> Movement:
        sale = stored.sale
        if has_names:
            site = stored.origin.seller
        else:
            site = stored.files.journal.absolute().parent.name if has_folders else ""
        return Movement(
            sale,
            stored.origin,
            days.local(sale.began_us),
            days.local(sale.ended_us),
            site=site,
            taxes=issued.taxes_of(sale),
            debt=stored.memory.owed if stored.memory and books else 0,
        )

    paid = {each.sale.dialogue: movement(each) for each in sessions}
    found = list[Movement]()
    done = set[str]()
    ways = _kiosks_ways(kiosks, [each for each in paid if not issued.of_session(each)])
    for dialogue in [*paid, *issued.sessions_of_days]:
        if dialogue in done:
            continue
        if not (documents := issued.of_session(dialogue)):
            way = ways.get(dialogue, PaymentWay.TOWN)
            found += _without_documents(paid[dialogue]._replace(payment=way), days)
        else:
            # A receipt may have payments of other days, such as the first hour of a stay.
            done.update(names := documents[0].sessions)
            others = filter(None, (sessions.named(each) for each in names if each not in paid))
            paid |= {each.sale.dialogue: movement(each) for each in others}
            if parts := [paid[each] for each in names if each in paid]:
                rows = _of_documents(documents, parts, days)
                found += map(_as_test, rows) if documents[0].is_test else rows

    first = days.first or dt.date.min
    last = days.last or dt.date.max
    found = [each for each in found if first <= each.ended.date() <= last]
    return sorted(found, key=lambda each: (each.ended.timestamp(), each.sale.dialogue))


def payment_way(document: SaleDocument) -> PaymentWay:
    """Return how a receipt was paid, or where the money of a credit note has gone."""
    if document.member or document.card == ON_ACCOUNT:
        return PaymentWay.MEMBER
    if document.payment_id:
        return PaymentWay.BANK_CARD
    return PaymentWay.PREPAID_CARD if document.site else PaymentWay.TOWN


def _kiosks_ways(
    kiosks: Callable[[], Sequence[Path]], dialogues: Sequence[str]
) -> dict[str, PaymentWay]:
    ways: dict[str, PaymentWay] = {}
    for journal in kiosks() if dialogues else ():
        with suppress(TanglewayError):  # The kiosk may run as another user.
            ways |= load_add_on("kiosk", "ways").payment_ways(journal, dialogues)
    return ways


def _as_test(movement: Movement) -> Movement:
    return movement._replace(other=TEST, stated=(0, 0))


def _without_documents(payment: Movement, days: Days) -> Iterator[Movement]:
    sale = payment.sale
    if 0 < sale.paid <= payment.debt:
        payment = payment._replace(other=DEBT)
    if sale.is_lost:
        yield payment._replace(other=LOST)
    elif sale.paid or sale.is_free:
        yield payment
    if sale.refund:
        yield _refund(payment, sale.refund, days)


def _of_documents(
    documents: list[SaleDocument], parts: list[Movement], days: Days
) -> Iterator[Movement]:
    """Yield the movements of a receipt's payments, on whichever days they count."""
    receipt = documents[0]
    sales = [each.sale for each in parts]
    total = receipt.content.total
    paid = sum(each.paid for each in sales)
    extra = _beyond_rounding(paid - total, receipt)
    dated = days.local(receipt.dated_us)
    issued = parts[-1]._replace(
        sale=_with_free_rest(_joined(sales, paid=paid - extra), receipt),
        debt=parts[0].debt,
        began=min(parts[0].began, dated),
        ended=dated,
        document=receipt,
        stated=(0, total),
        bank_notes=tuple(documents[1:]) if any(each.provider_id for each in documents) else (),
        payment=payment_way(receipt),
    )
    if not (extra or documents[1:] or any(each.refund for each in sales)):
        yield issued
        return

    whole = issued._replace(document=None, stated=None)
    if extra < 0 and any(each.is_lost for each in sales):
        loss = PaidRefund(at_us=receipt.dated_us, amount=-extra)
        yield _refund(whole, loss, days)._replace(stated=(-extra, 0), other=LOST)
    elif extra:
        other = DEBT if any(each.debt for each in parts) else DIFFERENCE
        yield whole._replace(sale=whole.sale._replace(paid=extra), other=other)
    yield issued

    refunds = [each.refund for each in sales if each.refund]
    credited = documents[-1].refunded
    rest = sum(each.amount for each in refunds) - credited
    uncredited = _beyond_rounding(rest, receipt)
    for before, note in pairwise(documents):
        fraction = rest - uncredited if note is documents[-1] else 0
        refund = PaidRefund(at_us=note.dated_us, amount=note.refunded - before.refunded + fraction)
        stated = total - before.refunded, total - note.refunded
        yield _refund(whole, refund, days)._replace(
            document=note, stated=stated, payment=payment_way(note)
        )

    # The kiosk has not passed a refund on yet, or the site has refunded more than the receipt.
    at_us = max((each.at_us for each in refunds), default=0)
    kept = total - credited
    excess = max(0, _beyond_rounding(uncredited - kept, receipt))
    if (amount := uncredited - excess) > 0 and not issued.bank_notes:
        stated = kept, max(0, whole.sale.paid - credited - amount)
        yield _refund(whole, PaidRefund(at_us=at_us, amount=amount), days)._replace(stated=stated)
    if excess:
        refund = PaidRefund(at_us=at_us, amount=excess)
        yield _refund(whole, refund, days)._replace(stated=(excess, 0), other=DIFFERENCE)


def _joined(sales: list[BookedSale], *, paid: int) -> BookedSale:
    """Return the payments of one receipt as a single sale."""
    if len(sales) == 1 and sales[0].paid == paid:
        return sales[0]
    return sales[-1]._replace(
        terms=sales[0].terms,
        minimum=sales[0].minimum,
        paid=paid,
        quantity=sum(each.quantity for each in sales),
        stay_s=sum(each.stay_s for each in sales),
        energy_cost=sum(each.energy_cost for each in sales),
    )


def _with_free_rest(sale: BookedSale, receipt: SaleDocument) -> BookedSale:
    """Add the parking time after the last payment, if that had paid for it in advance."""
    rest_s = int(receipt.content.ended.timestamp() - sale.ended_us / US_PER_S)
    has_rest = sale.service is Service.PARK and rest_s > 0
    return sale._replace(quantity=sale.quantity + rest_s) if has_rest else sale


def _refund(payment: Movement, refund: PaidRefund, days: Days) -> Movement:
    at = days.local(refund.at_us)
    sale = payment.sale._replace(refund=refund)
    return payment._replace(sale=sale, began=at, ended=at, is_refund=True)


def _beyond_rounding(difference: int, receipt: SaleDocument) -> int:
    """Return a difference in whole cents; 0 if rounding a receipt's payments explains it."""
    currency = receipt.content.currency
    if abs(difference) < currency.step * (len(receipt.sessions) + 1) // 2:
        return 0
    return currency.round(difference) if difference > 0 else -currency.round(-difference)
