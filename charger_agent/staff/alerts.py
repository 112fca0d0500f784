"""Converts a site's answer to `show` into the alerts that the dashboard and `status` list."""

from msgspec.structs import replace

from charger_agent.staff.messages import SiteEvent, SiteEventKind, SiteView
from tangleway.alerts.alert import Alert, Level
from tangleway.alerts.staff_link import LINK_EXPIRED, REFUSAL_SHOWN_US, SeenBadge


def faults_in(view: SiteView) -> list[Alert]:
    """Return an alert for each outlet or other part that has a problem."""
    return [
        replace(each.as_alert(), subject=view.name, about=about)
        for each in (*view.alerts, *view.warnings)
        for about in each.about
    ]


def warnings_in(view: SiteView) -> list[Alert]:
    """Return the recent unknown badges and expired links, the newest first. They fail no check."""
    badges = [(each.at_us, _about_badge(each)) for each in view.unknown_badges]
    links = [(each.at_us, f"outlet {each.outlet}: {each.text}") for each in expired_links(view)]
    return [
        Alert(subject=view.name, problem=problem, level=Level.WARN, at_us=at_us)
        for at_us, problem in sorted(badges + links, reverse=True)
    ]


def expired_links(view: SiteView) -> list[SiteEvent]:
    """Return each outlet's latest attempt if that has recently failed for an expired link."""
    latest = {each.outlet: each for each in view.events if each.kind is SiteEventKind.ATTEMPT}
    since_us = view.as_of_us - REFUSAL_SHOWN_US
    return [each for each in latest.values() if each.code == LINK_EXPIRED and each.at_us > since_us]


def _about_badge(seen: SeenBadge) -> str:
    cause = f"unknown badge {seen.badge}" + (f" at outlet {seen.outlet}" if seen.outlet else "")
    if name := seen.likely_member:
        return (
            f"{cause}, probably {name}'s in another notation: add it to the members' file as shown"
        )
    return f"{cause}: add it to the members' file, or let the driver link it to a prepaid card"
