"""Explains why a plugged-in car has no sale: its last failed attempt, or how its sale ended."""

from collections.abc import Sequence

from msgspec.structs import replace

from charger_agent.staff.messages import (
    STARTED,
    OutletCondition,
    OutletView,
    SiteEvent,
    SiteEventKind,
)
from ledger_core.units import US_PER_S
from tangleway.alerts.staff_link import LINK_EXPIRED, KioskPurchase, SeenBadge
from tangleway.basics.staff_text import staff_text
from tangleway.basics.visible_text import visible
from tangleway.negotiation import Cause, DialogueEnd, DialogueState, StopReason
from tangleway.negotiation.messages import ReasonDetail

TAP_BEFORE_CABLE_US = 60 * US_PER_S
"""An attempt this long before a cable is plugged in still belongs to that car. [µs]"""

PASSING_FAILURE_US = 300 * US_PER_S
"""How long a row shows a failed attempt whose cause may pass by itself, such as an outage. The
outlet's history keeps it. [µs]"""

LOW_BALANCE = "low_balance"
UNKNOWN_BADGE = "unknown_badge"

FAILURE_TEXTS = {
    "monthly_limit": "refused: monthly limit reached",
    UNKNOWN_BADGE: "refused: unknown badge",
    LINK_EXPIRED: "refused: {}",
    "badge_refused": "refused: {}",
    LOW_BALANCE: "not started: the buyer's balance is too low",
    DialogueEnd.REFUSED: "refused: {}",
    DialogueEnd.REJECTED: "offer declined: {}",
}
"""The text in an outlet's row, by the code of a failed attempt; `{}` is its recorded reason."""

OF_DRIVER = FAILURE_TEXTS.keys() - {DialogueEnd.REFUSED}
"""The failures that last until the car's driver, or staff, do something."""


class OutletOutcomes:
    """Follows a site's events, and keeps the latest outcome for the car at each outlet."""

    def __init__(self) -> None:
        self._latest: dict[str, SiteEvent] = {}
        self._empty: set[str] = set()
        self._counts_from_us: dict[str, int] = {}
        """For each outlet, the time before which events belong to earlier cars."""

    def add(self, event: SiteEvent) -> None:
        """Process an event. Attempts may arrive late, because the kiosk reports at intervals."""
        name = event.outlet
        match event.kind:
            case SiteEventKind.STATE if event.code == OutletCondition.FREE:
                self._empty.add(name)
                self._latest.pop(name, None)
                self._counts_from_us[name] = event.at_us
            case SiteEventKind.STATE if name in self._empty:
                self._empty.remove(name)
                arrived_us = event.at_us - TAP_BEFORE_CABLE_US
                self._counts_from_us[name] = max(self._counts_from_us[name], arrived_us)
            case SiteEventKind.SALE if name not in self._empty:
                self._latest[name] = event
            case SiteEventKind.ATTEMPT if event.at_us >= self._latest.get(name, event).at_us:
                self._latest[name] = event

    def explained(
        self, view: OutletView, unknown_badges: Sequence[SeenBadge], *, now_us: int
    ) -> OutletView:
        """Return an outlet with its latest outcome. Do not store it: it may contain a badge."""
        event = self._latest.get(view.name)
        if view.state is not OutletCondition.PLUGGED or event is None or event.code == STARTED:
            return view
        if event.at_us < self._counts_from_us.get(view.name, 0):
            return view
        if event.kind is SiteEventKind.SALE:
            if 0 < event.until_us < now_us:
                return view
            return replace(view, who=event.who, why=visible(staff_text(event.reason or event.text)))
        if event.code not in OF_DRIVER and now_us > event.at_us + PASSING_FAILURE_US:
            return view

        cause = staff_text(event.text or event.code)
        why = FAILURE_TEXTS.get(event.code, "not started: {}").format(cause)
        if event.code == UNKNOWN_BADGE:
            why += next((f" {it.badge}" for it in unknown_badges if it.at_us == event.at_us), "")
        return replace(view, who=event.who, why=visible(why), failure=event.code)


def failure_code(negotiation: DialogueState) -> str:
    """Return why a negotiation ended without a sale; empty if the buyer only wanted a quote."""
    if negotiation.end is not DialogueEnd.REJECTED:
        return str(DialogueEnd.REFUSED)
    if negotiation.cause is Cause.NO_MONEY:
        return LOW_BALANCE
    return "" if negotiation.detail is ReasonDetail.ONLY_ASKED else str(DialogueEnd.REJECTED)


def has_car_left(sale: DialogueState) -> bool:
    """Return whether a sale has ended because its cable was pulled."""
    may_have_stayed = sale.cause in {Cause.OTHER_CAR_CAME, Cause.REPLUG, Cause.NO_CABLE}
    return sale.stopped is StopReason.CABLE and not may_have_stayed


def shown_until_us(sale: DialogueState, *, now_us: int) -> int:
    """Return until when a row shows a sale's end; 0 for as long as its cable is in.

    After an outage, that cable may be the next car's. [µs since 1970]
    """
    return now_us + PASSING_FAILURE_US if sale.cause is Cause.OTHER_CAR_CAME else 0


def ending_text(sale: DialogueState, purchase: KioskPurchase | None) -> str:
    """Return how a sale ended, for staff."""
    if sale.detail is ReasonDetail.ENDED_BY_DEVICE:  # That says more than the driver's page.
        return f"ended: {sale.reason}"
    if purchase is not None and purchase.why and not purchase.is_running:
        return f"ended: {purchase.why}"
    if sale.stopped is StopReason.BUYER and purchase is None:
        return "stopped by the buyer"
    return f"ended: {sale.reason or sale.state}"
