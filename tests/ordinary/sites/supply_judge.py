"""Judges a site with a `Supply`, with none of the product's code.

The usual checks of currents know only one three-phase limit. So they are run once for each limit,
with a record in which each outlet's power stands for its current under that limit.
"""

import copy
from dataclasses import replace

from tests.ordinary.buildings.meter_setup import ALERTS, evident_at_s
from tests.ordinary.sites.judge import (
    Accepted,
    Failure,
    _alerts,
    _overloads,
    _starved_cars,
    failures,
)
from tests.ordinary.sites.plan import AMPERE_W
from tests.ordinary.sites.record import Trace
from tests.ordinary.sites.rows_judge import ALERT_S
from tests.ordinary.sites.supply_plan import SuppliedPlan

OF_CURRENTS = (_overloads, _starved_cars, _alerts)

HEARTBEAT_S = 120
"""How long a grid operator may be silent until the site has only the guaranteed 6 A."""


def judged(plan, record, judge):
    """Return what `judge` finds in any play, with the currents judged by the plan's supply."""
    found = judge(plan, record)
    if not isinstance(plan, SuppliedPlan):
        return found

    blind = [each for check in OF_CURRENTS for each in check(plan, record)]
    currents = [*_overloads_of_limits(plan, record), *_shares_and_alerts(plan, record)]
    is_named = False
    if plan.supply.building and plan.supply.building.setup.mistake:
        right_alert = ALERTS[plan.supply.building.setup.mistake]
        is_named = any(right_alert in each.detail for each in currents)
        currents = _behind_wrong_meter(plan, record, currents)
        found = [each for each in found if right_alert not in each.detail]
    found = [each for each in found if each not in blind and not _names_silence(plan, each)]
    found += currents
    if is_named:  # Cars may get only `silent_w`, which is 0 here.
        found = [Accepted(*each) if each.cause == "no power" else each for each in found]
    return [each for each in found if judge is not failures or not isinstance(each, Accepted)]


def _names_silence(plan, failure):
    """Return whether a passing alert is about a meter or an operator that was silent then."""
    if (failure.cause, failure.outlet) != ("false alert", 0):
        return False
    sources = {"building meter": plan.supply.building, "operator": plan.supply.operator}
    at_s = int(failure.detail.split()[-2])
    return any(
        name in failure.detail and 0 <= at_s - each.silence.at_s <= each.silence.for_s + ALERT_S
        for name, each in sources.items()
        if each and each.silence
    )


def _behind_wrong_meter(plan, record, found):
    """Require the alert about a meter's set-up. It excuses no overload."""
    mistake, judged_s = plan.supply.building.setup.mistake, plan.story_s + plan.heals_s
    others = [each for each in found if ALERTS[mistake] not in each.detail]
    if len(others) < len(found):
        return others

    traces = record.traces.values()
    cars_w = [sum(each.power_w(at_s) for each in traces) for at_s in range(judged_s)]
    if evident_at_s(mistake, cars_w) is None:
        return found
    return [*found, Failure("alert", 0, f"no alert names the meter's mistake: {mistake}")]


def _overloads_of_limits(plan, record):
    for name, limit_a, factors, periods in _limits(plan):
        view = _view(record, factors, periods)
        for each in _overloads(replace(plan, site_a=limit_a), view):
            yield each._replace(detail=f"{name}: {each.detail}")


def _limits(plan):
    """Yield each limit: its name, its current, each outlet's factor, and when it is lower."""
    supply, building = plan.supply, plan.supply.building
    for wire in range(supply.phases):
        on_wire = {it: _factor(supply, it) for it in plan.devices if wire in supply.wires(it)}
        loads = [each for each in building.loads if wire in each.wires] if building else []
        free_a = supply.fuse_a - (building.base_a if building else 0)
        yield f"L{wire + 1}", free_a, on_wire, _once_shown(loads, building)
        if supply.circuit:
            in_circuit = {it: factor for it, factor in on_wire.items() if it in supply.circuit}
            yield f"the circuit's L{wire + 1}", supply.circuit_a, in_circuit, []

    if operator := supply.operator:
        totals = dict.fromkeys(plan.devices, 3 / supply.phases)
        yield "the operator", plan.site_a, totals, _once_shown([operator.cut], operator)
        if operator.silence and operator.silence.for_s > HEARTBEAT_S:
            at_s, for_s = operator.silence.at_s + HEARTBEAT_S, operator.silence.for_s - HEARTBEAT_S
            failsafe = replace(operator.silence, at_s=at_s, for_s=for_s, amperes=plan.site_a - 6)
            yield "the operator's failsafe", plan.site_a, totals, [failsafe]


def _once_shown(periods, source):
    """Return periods from the time at which their meter or operator has reported them."""
    shown = []
    for each in periods:
        at_s = each.at_s + getattr(source, "every_s", 0) + getattr(source, "lag_s", 0)
        if source.silence and (source.silence.covers(each.at_s) or source.silence.covers(at_s)):
            at_s += source.silence.at_s + source.silence.for_s - each.at_s
        shown.append(replace(each, at_s=at_s, for_s=each.at_s + each.for_s - at_s))
    return [each for each in shown if each.for_s > 0]


def _shares_and_alerts(plan, record):
    supply = plan.supply
    factors = {each: _factor(supply, each) for each in plan.devices}
    periods = [*(supply.building.loads if supply.building else ())]
    periods += [supply.operator.cut] if supply.operator else []
    view = _view(record, factors, periods)

    # A full car has got its energy in the view, too.
    stays = {each: copy.copy(each) for each in plan.stays}
    for stay, scaled in stays.items():
        scaled.needs_wh *= factors[stay.outlet]
    view.visits = {stays.get(stay, stay): visit for stay, visit in record.visits.items()}
    plan = replace(plan, stays=list(stays.values()))
    return [*_starved_cars(plan, view), *_alerts(plan, view)]


def _factor(supply, outlet):
    """Return how much more current a watt needs at an outlet than on three phases."""
    return 3 / len(supply.wires(outlet))


def _view(record, factors, periods):
    """Return a record with some outlets' scaled powers, and periods as if they were outlets."""
    traces = {
        outlet: Trace(*((at_s, trace.power_w(at_s) * factors[outlet]) for at_s in trace.changes_s))
        for outlet, trace in record.traces.items()
        if outlet in factors
    }
    for number, each in enumerate(periods):
        steps = (each.at_s, each.amperes * AMPERE_W), (each.at_s + each.for_s, 0)
        traces[f"period {number}"] = Trace(*steps)
    return replace(record, traces=traces)
