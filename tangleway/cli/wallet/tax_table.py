"""The purchases of cars as one table for the tax office, with one row for each receipt."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from decimal import Decimal

from ledger_core import Currency
from ledger_core.units import US_PER_S
from tangleway.basics.text_table import table_lines
from tangleway.basics.visible_text import visible
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.negotiation import UNKNOWN_STAY, DialogueState, Service
from tangleway.records import TaxSettings, included_taxes
from tangleway.runtime import Entry

HEAD = ("time", "car", "seller", "service", "kWh", "sum", "VAT", "currency", "receipt")


@dataclass(frozen=True, kw_only=True)
class CarPurchase:
    """A payment, or the last one of a stay with the sums of all."""

    car: str
    currency: Currency
    entry: Entry
    memory: DialogueState
    paid: int
    """Without what the seller has returned at once. [base units]"""
    quantity: int

    @classmethod
    def of(cls, entry: Entry, *, car: str, currency: Currency) -> "CarPurchase":
        """Return the purchase in a journal's entry."""
        memory = DialogueState.decode(entry.snapshot)
        paid = entry.paid - memory.credited
        quantity = entry.quantity
        return cls(
            car=car, currency=currency, entry=entry, memory=memory, paid=paid, quantity=quantity
        )

    @property
    def time(self) -> datetime:
        """When the purchase ended, or the car crossed, in this machine's time zone."""
        entry = self.entry
        memory = self.memory
        if memory.transfer and memory.call and memory.started:
            signed_us = memory.started.at_us
            at_us = min(memory.call.needs.arrival_us or signed_us, signed_us)
        else:
            # After a crash, the journal learns of the end only at the next start.
            read_us = memory.latest.at_us if memory.latest else entry.changed_at_us
            at_us = max(min(read_us, entry.changed_at_us), entry.opened_at_us)
        return datetime.fromtimestamp(at_us // US_PER_S, UTC).astimezone()

    @property
    def vat(self) -> int | None:
        """The taxes in the sum; None if no receipt names valid ones. [base units]"""
        rates = self.memory.issued.taxes if self.memory.issued else ()
        try:
            taxes = [TaxSettings(name=name, percentage=rate) for name, rate in rates]
        except ValueError:
            return None
        included = included_taxes(self.currency.round(self.paid), taxes, self.currency)
        return sum(each.amount for each in included) if taxes else None


def with_joined_stays(payments: Iterable[CarPurchase]) -> list[CarPurchase]:
    """Join the payments of each stay, as its receipt does. They are one car's, oldest first."""
    joined: list[CarPurchase] = []
    open_stays: dict[bytes, tuple[bytes, CarPurchase]] = {}  # By car park, each with its id.
    for payment in payments:
        memory = payment.memory
        whole = payment
        if memory.service is Service.PARK:
            named = memory.call.stay if memory.call else None
            stay, earlier = open_stays.pop(memory.partner, (b"", None))
            if earlier is not None and named in {stay, b"", UNKNOWN_STAY}:
                joined = [each for each in joined if each is not earlier]
                quantity = earlier.quantity + payment.quantity
                whole = replace(payment, paid=earlier.paid + payment.paid, quantity=quantity)
            else:
                stay = named or memory.dialogue
            if memory.issued is None:
                open_stays[memory.partner] = (stay, whole)
        joined.append(whole)
    return joined


def tax_table(purchases: Sequence[CarPurchase]) -> SalesTable:
    """Return the table for a workbook or a CSV file."""
    return SalesTable("purchases", HEAD, [*map(_row, purchases)], has_cents=True)


def tax_lines(purchases: Sequence[CarPurchase]) -> list[str]:
    """Return the table as text, with a total for each currency."""
    rows = [[visible(str(cell)) for cell in _row(each)] for each in purchases]
    lines = [*table_lines([HEAD, *rows], numbers={"kWh", "sum", "VAT"}), ""]
    for currency in dict.fromkeys(each.currency for each in purchases):
        own = [each for each in purchases if each.currency == currency]
        total = currency.format_sum(sum(currency.round(each.paid) for each in own))
        vat = currency.format_sum(sum(each.vat or 0 for each in own))
        lines.append(f"total: {total}, including {vat} VAT")
    return lines


def _row(purchase: CarPurchase) -> tuple[Cell, ...]:
    memory = purchase.memory
    currency = purchase.currency
    vat = purchase.vat
    return (
        purchase.time.replace(tzinfo=None),
        purchase.car,
        memory.issued.seller if memory.issued else memory.partner_name,
        str(memory.service),
        Decimal(purchase.quantity).scaleb(-3) if memory.service is Service.CHARGE else "",
        _number(purchase.paid, currency),
        "" if vat is None else _number(vat, currency),
        currency.code or currency.unit,
        memory.issued.number if memory.issued else "",
    )


def _number(amount: int, currency: Currency) -> Decimal:
    return Decimal(currency.sum_digits(amount).replace(",", ""))
