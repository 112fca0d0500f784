"""The command `show`: the state of each outlet, and the latest events."""

from functools import partial
from string import hexdigits

import msgspec

from charger_agent.staff.events import events_of_receipt, latest_events
from charger_agent.staff.limit_reasons import with_binding_limit
from charger_agent.staff.messages import SiteCommand, SiteEvent, SiteReply, SiteView
from charger_agent.staff.monitor import SiteMonitor
from charger_agent.staff.refunding import refunded_sum
from charger_agent.staff.running_site import RunningSite
from ledger_core import InputError, currency_in_use
from tangleway.basics.commands import command_line
from tangleway.records import RECEIPT_NUMBER_DIGITS

EVENTS_SHOWN = 100
"""Number of events in a reply: a few days of one outlet."""

RECEIPT_DIGITS_MIN = 6
"""A shorter text is not looked up as the number of a receipt."""


async def show(site: RunningSite, command: SiteCommand, *, monitor: SiteMonitor) -> SiteReply:
    """Return all outlets; or one outlet with its past; or the sale with a receipt's number."""
    outlets = monitor.check()
    target = command.target
    events: list[SiteEvent]
    refunded = 0
    if may_be_receipt(target) and target not in site.seller.site.outlets:
        events = await site.events.read(partial(events_of_receipt, number=target))
        refunded = await refunded_sum(site, target) if events else 0
        number = target.lower()[:RECEIPT_NUMBER_DIGITS]
        outlets = [each for each in outlets if each.receipt.startswith(number)]
        if not events and not outlets:
            raise InputError(
                f"there is no outlet or recent sale {target!r}: for older sales, use"
                f" {command_line('receipt', 'show', target)}"
            )
    else:
        if target:
            outlets = [each for each in outlets if each.name == site.outlet(target).name]
        station = outlets[0].station if target else ""
        query = partial(latest_events, count=EVENTS_SHOWN, outlet=target, station=station)
        events = await site.events.read(query)

    limit = site.seller.power.limit
    sales_today, sold_today = _sales_today(site)
    view = SiteView(
        name=site.settings.name,
        as_of_us=site.ports.clock.now_us(),
        currency=currency_in_use().code or "",
        power_w=sum(site.seller.power.shown_powers_w.values()),
        capacity_w=site.seller.site.capacity_w,
        building_w=site.seller.power.building_w,
        peak_w=monitor.quarters.minutes.peak_today_w(),
        limit_w=limit.power_w,
        limit_source=str(limit.source),
        kwh_price=site.seller.overview.coming_prices.present_price(),
        sold_today=sold_today,
        sales_today=sales_today,
        is_kiosk_up=site.kiosk.is_up,
        outlets=tuple(with_binding_limit(site, each) for each in outlets),
        alerts=tuple(monitor.alerts),
        warnings=tuple(monitor.warnings),
        unknown_badges=site.kiosk.report.unknown_badges,
        member_problems=site.kiosk.report.member_problems,
        events=tuple(events),
        refunded=refunded,
    )
    return SiteReply(text=site.settings.name, facts=msgspec.to_builtins(view))


def may_be_receipt(text: str) -> bool:
    """Return whether a text looks like the number of a receipt."""
    return len(text) >= RECEIPT_DIGITS_MIN and set(text) <= set(hexdigits)


def _sales_today(site: RunningSite) -> tuple[int, int]:
    """Return the number of today's sales, and their sum less today's refunds. [base units]"""
    match site.runtime.sales.news if site.runtime else None:
        case {"today": (int() as count, int() as sold), "refunded": (int() as refunded, _)}:
            return count, sold - refunded
        case {"today": (int() as count, int() as sold)}:
            return count, sold
    return 0, 0
