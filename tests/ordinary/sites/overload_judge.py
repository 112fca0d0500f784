"""Judges the currents of a play by guarantee 5, with none of the product's code.

An overload is wrong even if an alert names it, and its time also runs during reboots and outages.
It is accepted only where a broken device causes it, and the site cannot see or stop that device.
"""

from itertools import pairwise

from tests.ordinary.sites.plan import WELDED
from tests.ordinary.sites.swaps import OUTAGES

OVERLOAD_S = 120
"""Guarantee 5. The age of a meter's values is added."""

POWER_CUT_S = 15
"""How long a station that has lost its limits in a power cut may overload the site. The two minutes
of guarantee 5 are only for stations that are online."""

RETRY_S = 300
"""After this time, the site tries the limits of a stopped outlet once more."""

OF_LIMITS = ("limits refused", "limits ignored")
UNSEEN = (*OUTAGES, "frozen meter")


def overloads(plan, record):
    """Yield at most one overload: whether it is accepted, and a detail."""
    allowed_s = OVERLOAD_S + max(map(plan.age_s, plan.devices))
    if plan.is_ocpp and any(each.kind in OF_LIMITS for each in plan.troubles):
        allowed_s += plan.sample_s

    times_s = {at_s for each in record.traces.values() for at_s in each.changes_s}
    times_s |= {at_s for each in plan.troubles for at_s in (each.at_s, each.ends_s)}
    accepted = None
    total_s = avoidable_s = after_cut_s = 0
    for from_s, to_s in pairwise(sorted(times_s | {plan.story_s + plan.heals_s})):
        amperes = _amperes(plan, record, from_s)
        if not _is_overload(plan, amperes.values()):
            total_s = avoidable_s = after_cut_s = 0
            continue

        total_s += to_s - from_s
        if not _is_unavoidable(plan, amperes, from_s):
            avoidable_s += to_s - from_s
            if any(_has_lost_limit(plan, record, each, from_s) for each in amperes):
                after_cut_s += to_s - from_s
        detail = f"{[*amperes.values()]} A of {plan.site_a} at {from_s:.0f} s"
        if avoidable_s > allowed_s or after_cut_s > POWER_CUT_S:
            yield False, detail
            return
        if total_s > allowed_s:
            accepted = accepted or detail
    if accepted:
        yield True, accepted


def has_overloaded_twice(plan, record, outlet):
    """Return whether an outlet that followed no limits overloaded the site again at its retry."""
    times_s = [
        at_s
        for each in plan.troubles_at(outlet, *OF_LIMITS)
        for at_s in range(each.at_s, each.ends_s)
        if record.traces[outlet].power_w(at_s)
        and _is_overload(plan, _amperes(plan, record, at_s).values())
    ]
    return bool(times_s) and max(times_s) - min(times_s) >= RETRY_S


def _amperes(plan, record, at_s):
    traces = record.traces.items()
    return {outlet: round(each.power_w(at_s) / plan.ampere_w, 1) for outlet, each in traces}


def _is_overload(plan, amperes):
    return sum(amperes) > 1.02 * plan.site_a + 0.6 * sum(map(bool, amperes))


def _lasting(plan, outlet, kinds, at_s):
    """Return an outlet's troubles at a time. A building's load has none."""
    troubles = plan.troubles_at(outlet, *kinds) if outlet in plan.devices else ()
    return [each for each in troubles if each.at_s <= at_s < each.ends_s]


def _is_unavoidable(plan, amperes, at_s):
    """Return whether an excess is hidden, or devices that nothing stops are too much alone."""
    drawing = {outlet: each_a for outlet, each_a in amperes.items() if each_a}
    if any(_exceeds_unseen(plan, it, at_s) or _is_first_cut(plan, it, at_s) for it in drawing):
        return True
    ends_transactions = plan.is_ocpp or plan.driver == "everest"
    kinds = (WELDED,) if ends_transactions else (WELDED, *OF_LIMITS)  # Others ignore a stop, too.
    unstoppable = [outlet for outlet in drawing if _lasting(plan, outlet, kinds, at_s)]
    loads = [outlet for outlet in drawing if outlet not in plan.devices]
    return bool(unstoppable) and _is_overload(plan, [drawing[it] for it in unstoppable + loads])


def _exceeds_unseen(plan, outlet, at_s):
    """Return whether a device or its car does not keep its limit while its values are missing."""
    if not (hiding := _lasting(plan, outlet, UNSEEN, at_s)):
        return False
    since_s = min(each.at_s for each in hiding) - OVERLOAD_S
    is_deaf = any(
        each.at_s <= at_s and each.ends_s > since_s for each in plan.troubles_at(outlet, *OF_LIMITS)
    )
    cars = [each for each in plan.stays if each.outlet == outlet and each.comes_s <= at_s]
    return is_deaf or any(each.more_a > 0 or each.more_percent > 0 for each in cars[-1:])


def _is_first_cut(plan, outlet, at_s):
    """Return whether an unknown firmware is without its limits for the first time."""
    if outlet not in plan.devices or not _lasting(plan, outlet, OUTAGES, at_s):
        return False
    cuts = [each for each in plan.troubles_at(outlet, "reboot") if each.ends_s <= at_s]
    return plan.forgets_limits(outlet) and plan.has(outlet, "other make") and len(cuts) == 1


def _has_lost_limit(plan, record, outlet, at_s):
    """Return whether an outlet is not reached since a power cut, and draws more than before it."""
    outages = _lasting(plan, outlet, OUTAGES, at_s)
    trace = record.traces[outlet]
    return any(
        outage.at_s <= cut.ends_s <= at_s
        and trace.power_w(at_s) > trace.power_w(cut.at_s - 1) + plan.ampere_w
        for outage in outages
        for cut in plan.troubles_at(outlet, "reboot")
    )
