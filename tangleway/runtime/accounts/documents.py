"""Receipts and credit notes as a seller issues them.

A refund adds a *credit note*, which has the seller's data and the tax rates of its receipt. If the
money of a credit note comes back from a bank, a *correction* follows: a credit note with a positive
sum.
"""

import datetime as dt
import re
from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.records import ReceiptLine, RecordSettings, SalesReceipt, TaxSettings, included_taxes

KIOSK_REFUNDS_US = 90 * US_PER_DAY
"""How long a kiosk keeps a sale, and can pass a refund on to its visitor. [µs]"""

ON_ACCOUNT = "on account"
"""The `card` of a member, who is billed later."""

TEST_CARD = "TEST"
"""The first word of the `card` of a payment with a provider's test money."""


class SaleDocument(msgspec.Struct, frozen=True, kw_only=True):
    """A receipt, or a credit note."""

    sale: str
    """The seller's own key of the sale. A kiosk's is secret."""
    sessions: tuple[str, ...]
    """The ids of the sale's dialogues. The receipt's id is the start of the last one."""
    content: SalesReceipt
    """What the document shows. A credit note's sums are negative."""
    dated: dt.datetime
    """The end of the delivery, or the time of the refund, in local time."""
    site: str = ""
    """The seller at which a kiosk has bought; empty if an account has paid."""
    payment_id: str = ""
    """The provider's id of a payment by bank card."""
    card: str = ""
    member: str = ""
    """The member on whose bill it is. If it is empty, the kiosk's journal may still name one."""
    refunded: int = 0
    """All refunds of the sale up to this credit note; 0 for the receipt. [base units]"""
    running_number: int = 0
    """0 if the document is not in a book."""
    series: str = ""
    """The prefix of its number; empty for the first series."""
    provider_id: str = ""
    """The provider's id of the refund or dispute that it books, if that is known."""
    reason: str = ""
    """Why a bank's money has moved, for staff; empty if the kiosk has ordered that."""
    is_amendment: bool = False
    """Whether it is a correction, or follows one."""

    @property
    def is_receipt(self) -> bool:
        return not (self.refunded or self.provider_id)

    @property
    def is_correction(self) -> bool:
        return not self.is_receipt and self.content.total > 0

    @property
    def position(self) -> int:
        """Its place among the documents of its sale; 0 for the receipt."""
        return int(self.content.number.partition("-C")[2] or 0)

    @property
    def number(self) -> int | str:
        """The running number as it is printed: 17, or `R261229KQX-17` in a later series."""
        is_prefixed = self.series and self.running_number
        return f"{self.series}-{self.running_number}" if is_prefixed else self.running_number

    @property
    def dated_us(self) -> int:
        """[µs since 1970]"""
        return round(self.dated.timestamp() * US_PER_S)

    @property
    def is_test(self) -> bool:
        """Whether test money has paid it, so that it counts in no total."""
        return self.card.startswith(TEST_CARD)

    @property
    def has_sellers_data(self) -> bool:
        return bool(self.content.taxes or self.content.address)

    @property
    def tax_rates(self) -> tuple[TaxSettings, ...]:
        return tuple(_tax_rate(tax.name, f"{tax.percentage:f}") for tax in self.content.taxes)


class CreditBooking(NamedTuple):
    """The content of a new credit note or correction; see `SaleDocument`."""

    amount: int
    """What the customer has got back; negative for a correction. [base units]"""
    payment_id: str = ""
    """Empty if a prepaid card has got the money."""
    provider_id: str = ""
    reason: str = ""


@lru_cache(maxsize=16)
def _tax_rate(name: str, percentage: str) -> TaxSettings:
    return TaxSettings(name=name, percentage=percentage)


def receipt_id(typed: str) -> str:
    """Return the id of a receipt as people type it, or copy it from a credit note."""
    return re.sub(r"-c\d*$", "", typed.strip().strip("#,.…").lower())


def split_number(typed: str) -> tuple[str, int] | None:
    """Return the series and the running number in a text; None if it is no document's number."""
    found = re.fullmatch(r"(?:(R[0-9]{6}[A-Z]{3})-)?([1-9][0-9]{0,8})", receipt_id(typed).upper())
    return None if found is None else (found[1] or "", int(found[2]))


def joined_receipt(
    parts: Sequence[SalesReceipt], taxes: Sequence[TaxSettings], *, total: int
) -> SalesReceipt:
    """Return one receipt for several payments, such as those of a stay.

    Args:
        total: What the customer has paid for all of them. [base units]
    """
    first = parts[0]
    last = parts[-1]
    lines = [line for part in parts for line in part.lines]
    # The lines must add up to the total: less becomes a line of its own, and more, which only
    # rounding causes, is added to the last line.
    if (rest := total - sum(part.total for part in parts)) < 0:
        lines.append(ReceiptLine(kind="reduction", amount=rest))
    elif lines:
        lines[-1] = replace(lines[-1], amount=lines[-1].amount + rest)
    used = {
        name: sum(getattr(part.usage, name) for part in parts)
        for name in ("energy_wh", "time_s", "idle_s", "reserved_s")
    }
    return replace(
        last,
        place=last.place or first.place,
        started=first.started,
        usage=replace(last.usage, **used),
        lines=tuple(lines),
        total=total,
        taxes=included_taxes(total, taxes, last.currency),
    )


def credit_note(earlier: list[SaleDocument], refunded: int, at: dt.datetime) -> SaleDocument:
    """Return the next credit note of a sale.

    Its taxes are the difference between those of what the seller keeps before and after it. So
    after a full refund, no cent of tax is left.

    Args:
        earlier: The sale's receipt, and its credit notes so far.
        refunded: The sum of all refunds, including this one. [base units]
        at: The time of the refund.
    """
    receipt = earlier[0]
    before = earlier[-1].refunded
    content = receipt.content
    rates = receipt.tax_rates
    old, new = (
        included_taxes(content.total - each, rates, content.currency) for each in (before, refunded)
    )
    content = replace(
        content,
        number=f"{content.number}-C{len(earlier)}",
        lines=(ReceiptLine(kind="refund", amount=before - refunded),),
        total=before - refunded,
        taxes=tuple(
            replace(tax, amount=tax.amount - was.amount) for was, tax in zip(old, new, strict=True)
        ),
    )
    note = replace(receipt, content=content, dated=at, refunded=refunded, running_number=0)
    return replace(note, is_amendment=refunded < before or earlier[-1].is_amendment)


def booked_note(
    earlier: list[SaleDocument], booking: CreditBooking, at: dt.datetime
) -> SaleDocument:
    """Return the next credit note of a sale, or a correction; see `credit_note`."""
    note = credit_note(earlier, earlier[-1].refunded + booking.amount, at)
    return replace(
        note, payment_id=booking.payment_id, provider_id=booking.provider_id, reason=booking.reason
    )


def after_refunds(receipt: SaleDocument, refunded: int) -> SalesReceipt:
    """Return the sums of a sale after its refunds, at the tax rates of its receipt.

    Args:
        refunded: The sum of all refunds. [base units]
    """
    content = receipt.content
    if not (refunded := min(refunded, content.total)):
        return content
    return replace(
        content,
        lines=(*content.lines, ReceiptLine(kind="refund", amount=-refunded)),
        total=content.total - refunded,
        taxes=included_taxes(content.total - refunded, receipt.tax_rates, content.currency),
    )


def completed_copies(documents: list[SaleDocument], seller: RecordSettings) -> list[SaleDocument]:
    """Return a sale's documents with a seller's data. They differ, so they lose their numbers."""
    receipt, *credit_notes = documents
    content = replace(
        receipt.content,
        seller=seller.operator,
        address=seller.address_lines,
        tax_numbers=tuple(dict.fromkeys(filter(None, (t.account_number for t in seller.taxes)))),
        note=seller.note,
        taxes=included_taxes(receipt.content.total, seller.taxes, receipt.content.currency),
    )
    copies = [replace(receipt, content=content, running_number=0)]
    for each in credit_notes:
        booking = CreditBooking(-each.content.total, each.payment_id, each.provider_id, each.reason)
        copies.append(booked_note(copies, booking, each.dated))
    return copies
