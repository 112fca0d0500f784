"""The state of a car park or toll gate, as `gate show` and the dashboard receive it.

Each kind of seller sends only its own fields, so all have defaults. No field contains a number
plate.
"""

from enum import StrEnum

import msgspec

from parking_agent.operator_commands import NotedOrder, SiteStanding

UNCOLLECTED = {
    "waiting": "not collected yet",
    "trusted": "passed on trust, not collected yet",
    "refused": "the gate stayed shut; refunded automatically if it is collected",
    "owed": "could not be collected; added to this account's next toll",
    "unclear": "not collected, because the node no longer shows whether it was repaid",
}
"""The explanation of each state of a toll that is not collected."""

PASSES = {
    "queued": "opens the gate in turn",
    "kept": "not used yet; opens on its holder's tap, or is refunded automatically",
    "opened": "the gate has opened, but no car was seen to pass yet",
    "doubtful": "its car may have passed; opens on its holder's tap while the queue lasts",
    "lent": "a car with another plate has passed; opens only for the payer's plate",
    "unused": "expired unused; its refund is on the way",
}
"""The explanation of each state of a paid toll that is not used up."""

UNMATCHED = "paid by phone, but settles no crossing"


def card_text(card: str) -> str:
    """Return a `CarView.card` in words."""
    return "bank card" if card == "bank" else f"card {card}"


class LaneView(msgspec.Struct, frozen=True, kw_only=True):
    """A barrier, and the lane in front of it."""

    name: str
    is_exit: bool = False
    is_open: bool | None = None
    """None if the device cannot tell, like most relays."""
    has_sensor: bool = False
    has_car: bool | None = None
    """None without a working sensor."""
    car_since_us: int = 0
    """Since when the sensor has detected a car. A tight queue looks like one car. [µs]"""


class ParkedCarState(StrEnum):
    """Whether a parked car has paid. The states are ordered by their urgency."""

    AT_EXIT = "at the exit"
    """It may leave, and waits for the exit to open."""
    MAY_LEAVE = "may leave"
    """It has paid to leave, or has signed a promise to pay."""
    UNPAID = "not paid"
    PAYING = "pays as it parks"
    """An open agreement bills its time."""
    PAID = "paid"
    NOTHING_DUE = "nothing due"


class CarView(msgspec.Struct, frozen=True, kw_only=True):
    """A car that is recorded as inside. Money is in base units."""

    bay: str
    session: str
    """The id of its parking session, hexadecimal."""
    since_us: int
    """When it has entered. [µs since 1970]"""
    owed: int
    """Its debt beyond what it has paid or signed vouchers for."""
    paid: int = 0
    """What it has paid or signed vouchers for."""
    state: ParkedCarState | None = None
    card: str = ""
    """The public number of the prepaid card that has paid the entry, or `bank`; else empty."""


class CheckView(msgspec.Struct, frozen=True, kw_only=True):
    """A line of the list for staff."""

    at_us: int
    text: str
    bay: str = ""
    session: str = ""
    """Empty if the car is unknown."""
    owed: int = 0
    """[base units]"""
    card: str = ""
    since_us: int = 0
    """Like `card`, as in `CarView`."""


class UncollectedView(msgspec.Struct, frozen=True, kw_only=True):
    """A toll that was signed, but is not collected."""

    session: str
    at_us: int
    amount: int
    """[base units]"""
    state: str
    """A key of `UNCOLLECTED`."""


class PassView(msgspec.Struct, frozen=True, kw_only=True):
    """A toll that is paid, and neither used up nor refunded."""

    session: str
    at_us: int
    amount: int
    """[base units]"""
    state: str
    """A key of `PASSES`."""


class UnpaidPlates(msgspec.Struct, frozen=True, kw_only=True):
    """The crossings that a gantry's camera has seen, and that nobody has paid."""

    count: int
    latest_us: tuple[int, ...]
    """The times of the latest ones, the newest first. [µs since 1970]"""


class UnmatchedPayment(msgspec.Struct, frozen=True, kw_only=True):
    """A toll that was paid by phone for a plate without an unpaid crossing."""

    session: str
    at_us: int
    vehicle_class: str
    amount: int
    """[base units]"""


class GateView(msgspec.Struct, frozen=True, kw_only=True):
    """The facts in the answer to `show`."""

    as_of_us: int = 0
    standing: SiteStanding = SiteStanding.OPEN
    currency: str = ""
    barriers: tuple[str, ...] = ()
    lanes: tuple[LaneView, ...] = ()
    faults: dict[str, str] = {}
    """A sentence for each barrier or other part that has a problem."""
    orders: tuple[NotedOrder, ...] = ()

    bays: int = 0
    free_bays: int = 0
    """The bays that can be sold."""
    unreachable_bays: int = 0
    """The empty bays that cannot be sold, because the entry is out of order."""
    inside: tuple[CarView, ...] = ()
    to_check: tuple[CheckView, ...] = ()
    with_plate: tuple[str, ...] = ()
    """The sessions in those lists that have the plate for which the command has asked."""
    occupancy: tuple[tuple[int, int], ...] = ()
    """The start of each recent quarter hour in which the car park has run, and the most cars that
    were inside during it. [µs since 1970]"""

    prices: dict[str, int] = {}
    """The list price of a crossing now, by vehicle class. [base units]"""
    free_crossings: dict[str, int] = {}
    """The openings for a toll of 0 in the last 24 hours, by vehicle class."""
    uncollected: tuple[UncollectedView, ...] = ()
    passes: tuple[PassView, ...] = ()
    unpaid_plates: UnpaidPlates | None = None
    """None unless it is a gantry with a camera."""
    unmatched: tuple[UnmatchedPayment, ...] = ()
