"""What a charging site asks its kiosk for its staff, on the kiosk's operator socket.

The site knows outlets and sales. Only the kiosk knows who pays, and which purchases still wait.
"""

import msgspec

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.alerts.alert import Alert

FREE_GROUP = "free of charge"
"""The price group of a charge that staff have started. No group in settings can have this name."""

MEMBERS = "members"
"""The part that an alert about the members' file names."""

LINK_EXPIRED = "link_expired"
"""The code of an attempt with a card or car whose link to a prepaid card has expired."""

REFUSAL_SHOWN_US = 15 * S_PER_MINUTE * US_PER_S
"""How long staff see an unknown badge or an expired link among the alerts. The badge itself is
never written to a file or a log. [µs]"""

KIOSK_SOCKET = "kiosk.sock"
"""The name of the socket in the kiosk's data folder."""


class _Request(msgspec.Struct, frozen=True, kw_only=True, tag_field="do"):
    seller: str
    """The site's name."""
    until_us: int = 0
    """When the site stops waiting, by the machine's clock; 0 for never. A kiosk that was frozen
    must not act after staff have learned that it did not answer. [µs since 1970]"""


class AskForReport(_Request, frozen=True, kw_only=True, tag="report"):
    """A request for the kiosk's purchases at a site."""

    since_us: int
    """Purchases that have ended before this time are left out. [µs since 1970]"""
    groups: tuple[str, ...] = ()
    """The site's price groups, with which the kiosk checks its members' file."""


class StartFreeCharge(_Request, frozen=True, kw_only=True, tag="start free"):
    """A request to buy for the cable that is in, at the price of `FREE_GROUP`."""

    outlet: str


class StopPurchases(_Request, frozen=True, kw_only=True, tag="stop"):
    """A request to stop the purchase that uses an outlet, or else those that wait for it."""

    outlet: str


class DismissShortfalls(_Request, frozen=True, kw_only=True, tag="dismiss"):
    """A request to end the alerts about an outlet's charges that were not paid in full."""

    outlet: str


class CheckPlace(_Request, frozen=True, kw_only=True, tag="place"):
    """A request that is refused if the seller says that it has no such outlet or bay."""

    outlet: str


class RefundBankPayment(_Request, frozen=True, kw_only=True, tag="refund"):
    """A request to refund a receipt, if bank cards have paid it. Any seller may send it."""

    sessions: tuple[str, ...]
    """The whole ids of the receipt's sessions."""
    amount: str
    """All that the visitor should have back, as it was typed; empty for the receipt's sum."""


class UnsoldCables(_Request, frozen=True, kw_only=True, tag="cables"):
    """A request to buy for those of some cables that are at members' own outlets."""

    outlets: tuple[str, ...]
    """All outlets of the site, with which the kiosk checks its members' file."""
    plugged_s: dict[str, int]
    """How long each cable has been in, by outlet. [real s]"""


StaffRequest = RefundBankPayment | (
    CheckPlace | AskForReport | StartFreeCharge | StopPurchases | DismissShortfalls | UnsoldCables
)


class KioskPurchase(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A driver's attempt to charge: a purchase, or a badge that was refused."""

    id: str
    outlet: str
    who: str
    began_us: int
    """[µs since 1970]"""
    dialogues: tuple[str, ...] = ()
    """The site's sales for it, hexadecimal."""
    is_running: bool = False
    has_charged: bool = False
    code: str = ""
    """Why it has ended, for programs."""
    why: str = ""
    """Why it waits or has ended, for people."""


class SeenBadge(msgspec.Struct, frozen=True, kw_only=True):
    """A badge or car that a station has read, and that the kiosk does not know."""

    badge: str
    outlet: str
    at_us: int
    """[µs since 1970]"""
    likely_member: str = ""
    """The member whose row has this badge with reversed bytes, or in another base."""

    @property
    def hint(self) -> str:
        """What staff can do, as the end of a line about the badge."""
        name = self.likely_member
        return f": probably {name}'s in another notation, so add it as shown" if name else ""


class BankRefund(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a `RefundBankPayment`. Sums are in base units."""

    paid: int
    before: int
    """What the visitor had got back already, in whichever way."""
    ordered: int
    card: str


class KioskReport(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The kiosk's answer to each request."""

    error: str = ""
    """Why nothing was done."""
    exit_code: int = 0
    """The exit code of that error."""
    bank_refund: BankRefund | None = None
    """None if the ledger has to pay the refund."""
    takes_bank_cards: bool = True
    """False if a refund has found bank cards turned off."""
    account: str = ""
    """The key with which the kiosk buys charges, hexadecimal."""
    time_zone: str = ""
    """The time zone of its receipts; empty for the machine's."""
    purchases: tuple[KioskPurchase, ...] = ()
    """All purchases for a report; otherwise those that the request has changed."""
    unknown_badges: tuple[SeenBadge, ...] = ()
    member_problems: tuple[str, ...] = ()
    """A sentence for each row of the members' file that cannot be used."""
    open_alerts: tuple[Alert, ...] = ()
    """The kiosk's problems, which a site without `site run` shows and posts."""
