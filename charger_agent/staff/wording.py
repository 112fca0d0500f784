"""Words for a site's events and times, which the command line and the dashboard share."""

import datetime as dt
import re

from charger_agent.staff.messages import STARTED, OutletView, SiteEvent, SiteEventKind, SiteView
from ledger_core import format_sum
from ledger_core.units import US_PER_S, WH_PER_KWH
from tangleway.alerts.alert import Alert
from tangleway.basics.quantity_text import kw_text
from tangleway.basics.staff_text import staff_text
from tangleway.records import RECEIPT_NUMBER_DIGITS

RESERVED_NAMED_W = 1_000
"""The reserved power from which an outlet's row names it."""


def event_words(event: SiteEvent) -> tuple[str, str]:
    """Return an event as one word, and its details."""
    text = staff_text(event.text)
    match event.kind:
        case SiteEventKind.STATE:
            return event.code, ": ".join(filter(None, (event.who, text)))
        case SiteEventKind.ATTEMPT if event.code == STARTED:
            return "attempt", f"{event.who}: started"
        case SiteEventKind.ATTEMPT:
            return "failed", ": ".join(filter(None, (event.who, text or event.code)))
        case SiteEventKind.SALE:
            number = event.receipt[:RECEIPT_NUMBER_DIGITS]
            sums = f"{kwh_text(event.energy_wh)} kWh, {format_sum(event.cost)}"
            return "sale", f"{number}, {sums}, {event.who}: {text}".removesuffix(": ")
        case SiteEventKind.UNSOLD if event.receipt:
            number = event.receipt[:RECEIPT_NUMBER_DIGITS]
            return "unsold", f"{kwh_text(event.energy_wh)} kWh of {number}, {event.who}: {text}"
        case SiteEventKind.UNSOLD:
            transaction = f", transaction {event.code}" if event.code else ""
            return "unsold", f"{kwh_text(event.energy_wh)} kWh without a sale{transaction}"
        case SiteEventKind.COMMAND:
            command = f"{event.who or f'user {event.user}'}: {event.code} {event.target}"
            return "command", f"{command} ({event.reason}): {event.text or 'outcome unknown'}"
        case SiteEventKind.ALERT:
            return "alert", f"{event.code}: {Alert(about=event.target, problem=event.text).text}"
        case SiteEventKind.RUN:
            return "site", "started"


def power_text(view: SiteView) -> str:
    """Return what a site draws with its building, and its limit if that is known."""
    limit_w = (view.capacity_w or None) if view.limit_w is None else view.limit_w
    total = kw_text(view.power_w + (view.building_w or 0))
    return f"{total} kW" if limit_w is None else f"{total} of {kw_text(limit_w)} kW"


def why_text(outlet: OutletView) -> str:
    """Return an outlet's reason, and the power that is kept for it although it is not drawn."""
    reserved_w = round(outlet.reserved_w or 0, -2)
    is_named = reserved_w >= RESERVED_NAMED_W and outlet.limited_by in {"", "car"}
    reserved = f"{kw_text(reserved_w)} kW reserved" * is_named
    return "; ".join(filter(None, (outlet.mark, outlet.why, reserved)))


def kwh_text(energy_wh: int) -> str:
    """Return an energy in kWh, without the unit."""
    return f"{energy_wh / WH_PER_KWH:.2f}"


def moment_text(
    at_us: int, *, now_us: int, has_seconds: bool = False, zone: dt.tzinfo | None = None
) -> str:
    """Return a time of today, or an earlier one with its date; a dash for 0."""
    if not at_us:
        return "-"
    moment, now = (dt.datetime.fromtimestamp(each // US_PER_S, zone) for each in (at_us, now_us))
    clock = f"{moment:%H:%M:%S}" if has_seconds else f"{moment:%H:%M}"
    return clock if moment.date() == now.date() else f"{moment:%d %b} {clock}"


def natural_order(name: str) -> list[tuple[int, str]]:
    """Return a key by which outlet 2 is sorted before outlet 10."""
    parts = re.findall(r"[0-9]+|[^0-9]+", name)
    return [(len(part), part) if part.isdecimal() else (0, part) for part in parts]
