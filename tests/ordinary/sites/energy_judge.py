"""Judges where the energy went (guarantee 10), and how often each car was interrupted."""

from tests.ordinary.sites.plan import PRICE

METER_STEP_WH = 100
"""The largest step of a meter that can be used for billing."""
HALF_CENT_WH = 0.005 * 1_000 / PRICE
"""A card's page shows whole cents."""

RESTARTS_MAX, WITHIN_S = 3, 240
"""How often a car may be switched on again within some time. Each trouble adds one."""


def unaccounted_wh(record, outlet):
    """Return an outlet's energy that is neither paid nor recorded; negative if some is both."""
    paid = sum(visit.paid for stay, visit in record.visits.items() if stay.outlet == outlet)
    flowed_wh = record.traces[outlet].energy_wh(10**6)
    return flowed_wh - paid * 1_000 / PRICE - record.unsold_wh[outlet]


def energy_faults(plan, record):
    """Yield a cause, an outlet and a detail. No outage excuses energy: the register has it."""
    for outlet in plan.devices:
        cars = sum(each.outlet == outlet for each in record.visits)
        allowed_wh = METER_STEP_WH + cars * HALF_CENT_WH
        missing_wh, unsold_wh = unaccounted_wh(record, outlet), record.unsold_wh[outlet]
        if missing_wh > allowed_wh:
            yield "unaccounted energy", outlet, f"{missing_wh:.0f} Wh, beside {unsold_wh} unsold"
        elif min(-missing_wh, unsold_wh) > allowed_wh:
            yield "false unsold energy", outlet, f"{-missing_wh:.0f} of {unsold_wh} Wh"


def restarts_s(record, stay):
    """Return when a car's power came back after an interruption."""
    visit, trace = record.visits[stay], record.traces[stay.outlet]
    times_s = [each for each in trace.changes_s if visit.plugged_s <= each < visit.unplugged_s]
    powers_w = [0, *map(trace.power_w, times_s)]
    return [at_s for i, at_s in enumerate(times_s) if powers_w[i + 1] > 0 == powers_w[i]][1:]


def interruption_faults(plan, record):
    for stay in record.visits:
        times_s = restarts_s(record, stay)
        for from_s in times_s:
            count = sum(from_s <= each < from_s + WITHIN_S for each in times_s)
            troubles = [it for it in plan.troubles if from_s - WITHIN_S < it.ends_s]
            if count > RESTARTS_MAX + sum(it.at_s < from_s + WITHIN_S for it in troubles):
                detail = f"{count} times within {WITHIN_S} s from {from_s:.0f} s"
                yield "interrupted", stay.outlet, detail
                break
