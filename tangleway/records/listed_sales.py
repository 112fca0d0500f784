"""The rows of a list of sales, as the dashboard and `sessions list` show them, and their sums."""

import datetime as dt
from collections import Counter
from collections.abc import Iterable
from enum import StrEnum
from typing import NamedTuple, Self

import msgspec

from tangleway.negotiation.messages import NO_BAY
from tangleway.records.sales_receipts import LOST_TICKET

SALE = "sale"
REFUND = "refund"
CORRECTION = "correction"
"""Money of a refund or a dispute that has come back from a bank."""

PLACE_NOUNS = {"charge": "outlet", "park": "bay"}


class PaymentWay(StrEnum):
    """How a sale was paid."""

    TOWN = "town"
    """From an account on the ledger, as a car's agent pays."""
    MEMBER = "member"
    PREPAID_CARD = "prepaid card"
    BANK_CARD = "bank card"


def place_text(service: str, place: str) -> str:
    """Return a place with its kind, such as `outlet 2`, unless its name starts with that."""
    noun = "" if place in {NO_BAY, LOST_TICKET} else PLACE_NOUNS.get(service, "")
    return place if not place or place.lower().startswith(noun) else f"{noun} {place}"


class ListedGap(msgspec.Struct, frozen=True, kw_only=True):
    """A long time in which a site could not see a sale's cable, so that cars may have changed."""

    began: dt.datetime
    ended: dt.datetime
    energy_wh: int
    """What has been billed since the gap began, like `amount`."""
    amount: int

    @property
    def times_text(self) -> str:
        return f"from {self.began:%a %H:%M} to {self.ended:%a %H:%M}"


class ListedSale(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One row of a seller's accounts, with its customer. Money is in base units."""

    kind: str
    """`sale`, `refund` or `correction`; `debt`, `lost` or `difference` for money that is on no
    document; `test` or `test refund` for test money."""
    began: dt.datetime
    """In the site's time zone, like `ended`."""
    ended: dt.datetime
    """The time at which it counts."""
    number: str
    """The running number of its receipt or credit note; empty if it has none yet."""
    receipt: str
    """The id of the receipt; a refund has that of its sale."""
    sessions: tuple[str, ...]
    """The short ids of all sessions on that receipt."""
    seller: str
    service: str
    place: str
    """The outlet, bay or gate."""
    buyer: str
    """A member's name, a card's public number, or the start of an account's key."""
    quantity: int
    unit: str
    price: int | None
    """The agreed price of a kWh, an hour or a crossing; None if it has followed the clock."""
    amount: int
    """Rounded as on the receipt; negative for a refund."""
    refunded: int
    """What has been refunded for a sale until now, on whichever day."""
    currency: str
    """Empty for tokens."""
    reason: str
    """Why a charge has ended, if its site has recorded that."""
    gap: ListedGap | None = None
    """The gap that marks a charge, if there was one."""
    refunded_at: dt.datetime | None = None
    """When a sale's refund was paid, on whichever day."""
    refund_reason: str = ""
    """The reason that staff have given for a refund, on its own row and on that of its sale."""
    vehicle_class: str = ""
    """The class that a toll has paid for."""
    is_by_bank: bool = False
    """Whether a bank card has paid it, which can be refunded several times."""

    @property
    def energy_wh(self) -> int:
        return self.quantity if self.unit == "Wh" else 0

    @property
    def place_text(self) -> str:
        place = place_text(self.service, self.place)
        return f"{place}, {self.vehicle_class}" if self.vehicle_class else place

    @property
    def stage(self) -> str:
        """What has become of it, in a word or two."""
        if self.kind != SALE:
            return self.kind
        if self.refunded:
            return "refunded" if self.refunded >= self.amount else "reduced"
        return "paid" if self.amount else "free"


class ListedDays(NamedTuple):
    """The rows of some days, oldest first."""

    rows: list[ListedSale]
    missing: int
    """Number of sales whose journal entry and receipt are both missing."""


class OpenSale(NamedTuple):
    """A sale that has been agreed, and has not ended."""

    receipt: str
    seller: str
    service: str
    state: str
    place: str
    unit: str
    quantity: int
    billed: int
    """[base units]"""
    opened_us: int
    """[µs since 1970]"""


class SalesSum(NamedTuple):
    """The totals of some rows. Money of different currencies is never added up."""

    sales: int
    energy_wh: int
    revenue: Counter[str]
    """Sales less refunds, by currency. [base units]"""
    refunded: Counter[str]
    """By currency. [base units]"""

    @classmethod
    def of(cls, rows: Iterable[ListedSale]) -> Self:
        sales = 0
        energy_wh = 0
        revenue = Counter[str]()
        refunded = Counter[str]()
        for row in rows:
            sales += row.kind == SALE
            energy_wh += row.energy_wh
            revenue[row.currency] += row.amount
            refunded[row.currency] -= row.amount if row.kind == CORRECTION else min(0, row.amount)
        return cls(sales, energy_wh, revenue, refunded)
