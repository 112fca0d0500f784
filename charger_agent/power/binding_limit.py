"""Names the limit that keeps a car from drawing more. It reads what the allocation has recorded."""

import math
from enum import StrEnum
from typing import NamedTuple

from charger_agent.power.wiring import Bottleneck
from charger_agent.site import Site
from tangleway.capacity import CapacitySource

USED_SHARE = 0.85
"""A car that draws this part of its limit uses it: cars stay a little below theirs."""

RATED_SHARE = 0.9
"""The part of its rating at which an outlet is at its maximum, even with a low voltage."""


class LimitKind(StrEnum):
    """The limits that can bind an outlet."""

    SITE = "site"
    CIRCUIT = "circuit"
    PHASE = "phase"
    BUILDING = "building"
    SILENT_METER = "meter"
    OPERATOR = "operator"
    BOOKED = "booked"
    CONTROL = "control"
    STATION = "station"
    """The outlet's rated power."""
    UNCONFIRMED = "unconfirmed"
    """The station keeps to another limit than the outlet's share."""
    CAR = "car"


KINDS_BY_SOURCE = {
    CapacitySource.CONNECTION: LimitKind.SITE,
    CapacitySource.METER: LimitKind.BUILDING,
    CapacitySource.OPERATOR: LimitKind.OPERATOR,
    CapacitySource.BOOKED: LimitKind.BOOKED,
    CapacitySource.SHARED: LimitKind.OPERATOR,
}


class BindingLimit(NamedTuple):
    """The limit that binds an outlet; one that outlets share has its `bottleneck`."""

    kind: LimitKind
    bottleneck: Bottleneck | None = None


def binding_limit(
    site: Site, name: str, *, power_w: int, confirmed_w: int, site_kind: LimitKind
) -> BindingLimit:
    """Return the limit that binds a car which asks for power.

    Args:
        power_w: The outlet's measured power. [W]
        confirmed_w: The limit that its device has confirmed. [W]
        site_kind: What sets the power of all outlets together.
    """
    claim = site.claims[name]
    outlet = site.outlets[name]
    draw = site.draws.get(name)
    share_w = claim.limit_w
    valid_w = share_w if name in site.switched else min(confirmed_w, share_w)
    # The latest plan may be older than the device's answer.
    has_applied = confirmed_w == share_w >= site.sent[name].lasting_w
    if name in site.unreached_w and not has_applied:
        return BindingLimit(LimitKind.UNCONFIRMED)
    if power_w and (draw.load_w if draw else power_w) < USED_SHARE * valid_w:
        return BindingLimit(LimitKind.CAR)
    if power_w and valid_w < USED_SHARE * share_w:
        return BindingLimit(LimitKind.UNCONFIRMED)

    if bottleneck := site.allocation.bottleneck(name):
        total_kind = LimitKind.CIRCUIT if bottleneck.limit.name else site_kind
        return BindingLimit(LimitKind.PHASE if bottleneck.wire else total_kind, bottleneck)
    if site.caps_w.get(name, math.inf) <= share_w < site.demands_w.get(name, 0):
        return BindingLimit(LimitKind.CONTROL)

    # A car with one phase leaves most of the rated power unused, even at the highest current.
    is_rated = power_w >= RATED_SHARE * outlet.power_w_max
    has_all = share_w >= outlet.whole_limit_w(outlet.power_w_max)
    return BindingLimit(LimitKind.STATION if is_rated and has_all else LimitKind.CAR)
