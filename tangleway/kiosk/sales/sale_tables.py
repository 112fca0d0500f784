"""The tables of a kiosk's sales, in its journal. `saved_sales` explains the fields.

Each sale has a row in `kiosk_sale`. A charge or a parking session has a second one, in the table of
its service. *Derived* columns repeat what other fields say, so that an index can find it.
"""

from sqlalchemy import Index, text
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

# SQLite uses a partial index only for a query that contains exactly its condition.
IS_OPEN = text("stage != 'ended'")
IS_INSIDE = text("is_inside = 1")
HAS_ID = text("id_hash != ''")
HAS_SHORTFALL = text("shortfall > 0 AND is_shortfall_dismissed = 0")
WAS_UNUSED = text("unused_us > 0")


class _Row(SQLModel, registry=registry()):
    """The base class of these rows, whose tables only a kiosk's journal has."""


class SaleRow(_Row, table=True):
    """A `VisitorSale`."""

    __tablename__ = "kiosk_sale"
    __table_args__ = (
        Index("kiosk_sale_open", "began_us", sqlite_where=IS_OPEN),
        Index("kiosk_sale_payer", "payer", "was_refused"),
        Index("kiosk_sale_visit", "visit"),
        Index("kiosk_sale_age", "was_refused", "latest_us"),
        Index("kiosk_sale_outlet", "seller", "service", "ended_us"),
    )

    number: str = Field(primary_key=True)
    payer: str
    began_us: int
    ended_us: int
    stage: str
    dialogue: str
    place: str
    currency: str
    reserved: int | None
    takes_whole_balance: bool
    too_little: int
    paid: int
    rounding: int
    unpaid: int
    refunded: int
    old_debt: int
    payment_id: str
    bank_card: str
    reason: str
    coded_reason: str
    stopped: str

    # Derived.
    service: str
    seller: str
    visit: str
    was_refused: bool
    latest_us: int

    quote: str
    """A `ShownPrice`, as JSON."""
    purchases: str | None
    """A `VisitRecord`, as JSON."""


class ChargeRow(_Row, table=True):
    """What a `ChargeSale` adds."""

    __tablename__ = "kiosk_charge"
    __table_args__ = (
        Index("kiosk_charge_id", "id_hash", sqlite_where=HAS_ID),
        Index("kiosk_charge_cable", "outlet", "cable_us"),
        Index("kiosk_charge_energy", "outlet", "charged_until_us"),
        Index("kiosk_charge_shortfall", "sale", sqlite_where=HAS_SHORTFALL),
    )

    sale: str = Field(primary_key=True)
    energy_wh: int
    time_s: int
    id_hash: str
    plugged_us: int
    cable_from_us: int
    cable_by_us: int
    plug_in: int
    is_takeover_confirmed: bool
    budget: int
    suspended_us: int
    charged_until_us: int
    stopped_us: int
    shortfall: int
    is_shortfall_dismissed: bool
    mix_up_loss: int
    evidence: str
    """A `CarEvidence`, as JSON."""
    gap: str | None
    """A `CableGap`, as JSON."""

    # Derived.
    outlet: str
    cable_us: int


class ParkingRow(_Row, table=True):
    """What a `StaySale` adds."""

    __tablename__ = "kiosk_parking"
    __table_args__ = (
        Index("kiosk_parking_inside", "stay", sqlite_where=IS_INSIDE),
        Index("kiosk_parking_account", "account"),
    )

    sale: str = Field(primary_key=True)
    time_s: int
    account: int | None
    stay: str
    is_inside: bool
    left_us: int
    exit_paid_us: int
    may_owe: bool
    refused_us: int
    is_in_doubt: bool
    is_said_left: bool
    said_left_us: int
    is_ended_by_restart: bool


class PartRow(_Row, table=True):
    """A `SalePart`."""

    __tablename__ = "kiosk_part"
    __table_args__ = (Index("kiosk_part_unused", "ended_us", sqlite_where=WAS_UNUSED),)

    sale: str = Field(primary_key=True)
    position: int = Field(primary_key=True)
    """Its index in `VisitorSale.parts`."""
    dialogue: str
    place: str
    own_debt: int
    is_cut_by_account: bool
    unused_us: int
    ended_us: int
    paid: int | None
    credited_later: int


class PaymentRow(_Row, table=True):
    """A `SalePayment`."""

    __tablename__ = "kiosk_payment"
    __table_args__ = (Index("kiosk_payment_id", "id"),)

    sale: str = Field(primary_key=True)
    id: bytes = Field(primary_key=True)
    dialogue: str
    account: bytes
    paid: int
    earned: int | None
    credited: int
    credit: bytes


class DueDocumentRow(_Row, table=True):
    """An ended sale with a cost, whose receipt or latest credit note may not be issued yet."""

    __tablename__ = "kiosk_due_document"

    sale: str = Field(primary_key=True)


METADATA = _Row.metadata

SALES = METADATA.tables["kiosk_sale"]
CHARGES = METADATA.tables["kiosk_charge"]
PARKINGS = METADATA.tables["kiosk_parking"]
PARTS = METADATA.tables["kiosk_part"]
PAYMENTS = METADATA.tables["kiosk_payment"]
DUE_DOCUMENTS = METADATA.tables["kiosk_due_document"]
