"""Turns a warning about a station into an alert while a car waits, or the fuse is at risk."""

from collections.abc import Collection, Iterator

from charger_agent.drivers import LEAST_A
from charger_agent.power.site_power import SitePower
from tangleway.alerts.faults import Faults
from tangleway.alerts.kind import AlertKind
from tangleway.alerts.kinds.outcomes import (
    CAR_HELD_UP,
    FUSE_AT_RISK,
    IGNORES_LIMIT,
    IGNORES_LIMITS_OFFLINE,
    LOSES_LIMITS,
    PROFILE_CONFLICT,
    TAKES_NO_LIMITS,
)
from tangleway.alerts.problem import Problem

FACTS = (TAKES_NO_LIMITS, IGNORES_LIMITS_OFFLINE, LOSES_LIMITS, PROFILE_CONFLICT, IGNORES_LIMIT)
CODES = frozenset(kind.code for kind in FACTS)

LONG_WAIT_S = 600.0
"""At a station that takes no limits, cars wait for each other every day. Only a wait this long is
worth a person's time. [simulated s]"""


def with_consequences(
    faults: Faults, power: SitePower, *, long_waits: Collection[str] = ()
) -> Faults:
    """Return a site's faults, with an alert in place of each warning that does harm now.

    Args:
        long_waits: The outlets whose cars have been without power for `LONG_WAIT_S`.
    """
    if not any(each.kind in CODES for _, each in faults.problems()):
        return faults

    stations = power.stations
    harms = {
        cause: CAR_HELD_UP
        for waiting, cause in _holding_up(power)
        if waiting in long_waits or not _takes_no_limits(power, cause)
    }
    harms |= dict.fromkeys(_risking_fuse(power), FUSE_AT_RISK)
    by_fact = {stations[name].station_alert: it for name, it in harms.items() if name in stations}
    raised = Faults()
    for about in faults:
        problems = (_raised(it, harms.get(about) or by_fact.get(it)) for it in faults.of(about))
        raised.add(about, *problems)
    return raised


def _raised(fact: Problem, harm: AlertKind | None) -> Problem:
    return harm(fact=fact.cause, remedy=fact.remedy) if harm and fact.kind in CODES else fact


def _takes_no_limits(power: SitePower, name: str) -> bool:
    """Return whether the site plans for a station without limits, and is not surprised by it."""
    station = power.stations.get(name)
    if name in power.site.draws and power.site.draws[name].is_offender:
        return False
    alert = station.station_alert if station else None
    return alert is not None and alert.kind == TAKES_NO_LIMITS.code


def _holding_up(power: SitePower) -> Iterator[tuple[str, str]]:
    """Yield each outlet whose car gets no power, with an outlet whose limits are the cause."""
    site = power.site
    keeping = {name for name, is_on in site.switched.items() if is_on}
    keeping |= {name for name, draw in site.draws.items() if draw.is_offender}
    for visit in power.visits():
        outlet = visit.outlet
        name = outlet.name
        if not power.waits_for_turn(visit) or site.claims[name].is_resting or name in site.delayed:
            continue
        if site.alone_w(name) < LEAST_A * outlet.voltage_v * outlet.phases:
            continue  # It would wait at any station.

        bottleneck = site.allocation.bottleneck(name)
        if name in site.switched:
            yield name, name
        if bottleneck is not None:
            yield from ((name, cause) for cause in keeping.intersection(bottleneck.outlets))


def _risking_fuse(power: SitePower) -> Iterator[str]:
    """Yield the outlets with a share that would overload the site if they lost their limits."""
    site = power.site
    for name, claim in site.claims.items():
        may_lose_limit = site.outlets[name].is_unguarded or site.switched.get(name)
        if claim.limit_w and may_lose_limit and not site.carries(name):
            yield name
