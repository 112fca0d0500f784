"""Judges a play by guarantees 5, 8 and 10 of the threat model, with none of the product's code.

A play is right, accepted, empty or wrong. A case that the threat model accepts is `Accepted` only
if the remedy that is named there has worked. Everything else that a check finds is a `Failure`. If
a paid car has stayed without power, the play is empty, whatever the cause.
"""

from typing import NamedTuple

from tests.ordinary.sites.energy_judge import energy_faults, interruption_faults
from tests.ordinary.sites.overload_judge import OF_LIMITS, has_overloaded_twice, overloads
from tests.ordinary.sites.page_judge import is_beyond_cap, may_end, page_faults
from tests.ordinary.sites.plan import PRICE
from tests.ordinary.sites.rows_judge import is_stuck, row_faults
from tests.ordinary.sites.swaps import OUTAGES, accepted_swap, locked_out_drivers
from tests.ordinary.sites.trouble_judge import FAIR, starved_cars

STARTED_WH = 20
ROUNDING = 0.02
"""[€]"""

USUAL_FORM = ("TxProfile", 7, "Absolute")
"""One level below the emulator's highest, as the manual says."""

EMPTY = {"no power", "pays again", "plugs in again", "needs its whole rating"}
"""The causes that mean a paid car without power."""

ESTIMATE_OFF = 2
"""The factor by which an estimated power may be off."""


class Failure(NamedTuple):
    cause: str
    outlet: int
    detail: str


class Accepted(Failure):
    """A case that the threat model accepts, and whose remedy was given."""


def findings(plan, record):
    checks = (_overloads, _starved_cars, _starved_in_troubles, _unsold_outlets, _bills, _energy)
    checks += (_alerts, _shown_powers, _profiles, _pages, _rows, _second_drivers)
    return [each for check in checks for each in check(plan, record)]


def failures(plan, record):
    return [each for each in findings(plan, record) if not isinstance(each, Accepted)]


def outcome(found):
    """Return the outcome of a play with these findings; it can be both wrong and empty."""
    is_wrong = not all(isinstance(each, Accepted) for each in found)
    words = ["wrong"] * is_wrong + ["empty"] * any(each.cause in EMPTY for each in found)
    return " and ".join(words) or ("accepted" if found else "right")


def _judged_s(plan):
    return plan.story_s + plan.heals_s


def _got_wh(record, stay):
    visit = record.visits[stay]
    return record.traces[stay.outlet].between_wh(visit.plugged_s, visit.unplugged_s)


def _overloads(plan, record):
    for is_accepted, detail in overloads(plan, record):
        yield (Accepted if is_accepted else Failure)("overload", 0, detail)


# Guarantee 8.


def _starved_cars(plan, record):
    at_s, rows = _judged_s(plan), record.shown[_judged_s(plan)]
    paid = [each for each in plan.stays if not each.leaves_s and record.visits[each].has_paid]
    sharing = {each.outlet for each in paid}
    sharing |= {number for number, each in record.traces.items() if each.power_w(at_s - 1)}
    unlimited = {each for each in sharing if plan.has(each, "no limits")}
    rest_a = plan.site_a - len(unlimited) * plan.outlet_a
    takes_turns = rest_a < 8 * len(sharing - unlimited)
    for_s = min(180, plan.heals_s / 2)
    charging = {
        it for it, trace in record.traces.items() if any(trace.powers_w(at_s - for_s, at_s))
    }
    forgetful = set(filter(plan.forgets_limits, charging))

    for stay in paid:
        visit, trace = record.visits[stay], record.traces[stay.outlet]
        if stay.needs_wh and trace.between_wh(visit.plugged_s, at_s) >= stay.needs_wh - 1:
            continue
        share_a = plan.outlet_a if stay.outlet in unlimited else rest_a / len(sharing - unlimited)
        fair_a = min(plan.outlet_a, max(6, share_a))
        mean_a = trace.between_wh(at_s - for_s, at_s) * 3_600 / for_s / plan.ampere_w
        if mean_a >= FAIR * fair_a - max(0, -stay.more_a):
            continue

        gets_power = visit.later_wh is None or visit.later_wh > STARTED_WH
        if visit.is_running and unlimited and takes_turns and gets_power:
            continue
        told = f"row: {rows[stay.outlet].text}; page: {visit.page}"
        has_turns = _lacks_room(plan, stay, mean_a, charging=charging, forgetful=forgetful)
        if visit.is_running and gets_power and has_turns:
            yield Accepted("takes turns", stay.outlet, told)
        elif not visit.is_running and may_end(plan, stay) and gets_power:
            yield Accepted("pays again", stay.outlet, told)
        elif visit.was_replugged and gets_power and is_stuck(plan, record, stay.outlet, at_s):
            yield Accepted("plugs in again", stay.outlet, told)
        elif has_overloaded_twice(plan, record, stay.outlet) and rows[stay.outlet].alert:
            yield Accepted("needs its whole rating", stay.outlet, told)
        else:
            cause = "low power" if mean_a >= 1 else "no power"
            yield Failure(cause, stay.outlet, f"{mean_a:.1f} of {fair_a:.1f} A; {told}")


def _lacks_room(plan, stay, mean_a, *, charging, forgetful):
    """Return whether a car is short only because stations that forget limits need their ratings."""
    whole = {each for each in charging if plan.needs_rating(each)} - {stay.outlet}
    others = len(charging - whole - {stay.outlet})
    rest_a = plan.site_a - len(whole) * plan.outlet_a
    if plan.forgets_limits(stay.outlet):
        return rest_a - 6 * others < plan.outlet_a
    share_a = rest_a / (others + 1)
    return bool(forgetful) and (share_a < 6 or mean_a >= FAIR * share_a - max(0, -stay.more_a))


def _starved_in_troubles(plan, record):
    def is_excused(outlet, at_s):
        shown_s = min(each for each in record.shown if each >= at_s)
        return is_stuck(plan, record, outlet, shown_s) or has_overloaded_twice(plan, record, outlet)

    for each in starved_cars(plan, record, is_excused=is_excused):
        yield Failure(*each)


def _unsold_outlets(plan, record):
    for stay, visit in record.visits.items():
        if stay not in plan.stays and _got_wh(record, stay) <= STARTED_WH:
            yield Failure(
                "no power" if visit.has_paid else "cannot sell", stay.outlet, f"page: {visit.page}"
            )


# Money.


def _bills(plan, record):
    for stay, visit in record.visits.items():
        due = _got_wh(record, stay) * PRICE / 1_000
        is_too_much = max(visit.held, visit.paid) - due > ROUNDING
        case = "the next car takes more than the cap" * is_beyond_cap(visit)
        if is_too_much and (case := case or accepted_swap(plan, record, stay)):
            if visit.paid - visit.refunded - due > ROUNDING:
                yield Failure("no refund", stay.outlet, f"{visit.paid - due:.2f} €; {case}")
            else:
                yield Accepted("swap", stay.outlet, f"{visit.refunded:.2f} € refunded; {case}")
        elif visit.held - due > 5:
            yield Failure("money held", stay.outlet, f"{visit.held - due:.2f} € of {stay}")
        elif visit.paid - due > 5:
            yield Failure("money held", stay.outlet, f"{visit.paid - due:.2f} € in the end")
        elif visit.paid - due > ROUNDING:
            yield Failure("bill too high", stay.outlet, f"by {visit.paid - due:.2f} € for {stay}")


def _second_drivers(plan, record):
    for stay, page in locked_out_drivers(plan, record):
        yield Failure("cannot pay", stay.outlet, f"page: {page}")


def _energy(plan, record):
    for each in (*energy_faults(plan, record), *interruption_faults(plan, record)):
        yield Failure(*each)


def _pages(plan, record):
    for each in page_faults(plan, record):
        yield Failure(*each)


# What staff see.


def _rows(plan, record):
    for each in row_faults(plan, record):
        yield Failure(*each)


def _alerts(plan, record):
    for outlet, row in record.shown[_judged_s(plan)].items():
        if is_stuck(plan, record, outlet, _judged_s(plan)):
            continue
        if row.alert and not (
            plan.has(outlet, "no limits") or has_overloaded_twice(plan, record, outlet)
        ):
            yield Failure("alert", outlet, row.alert)
    unlimited = {f"CP{plan.station_of(it)}" for it in plan.devices if plan.needs_rating(it)}
    for text in record.other_alerts:
        if text.partition(":")[0] not in unlimited or "limit" not in text:
            yield Failure("alert", 0, text)


def _shown_powers(plan, record):
    """An outlet's row has a power that has lately flowed, unless its device has told nothing.

    A plausible estimate may be off if the row marks it, and concludes nothing from it.
    """
    for outlet, trace in record.traces.items():
        age_s = max(120, 2 * plan.sample_s * plan.is_ocpp + plan.age_s(outlet))
        unseen, is_accepted = plan.troubles_at(outlet, *OUTAGES, "frozen meter"), False
        for at_s, rows in record.shown.items():
            if rows[outlet].is_estimate and "the car" in rows[outlet].text:
                yield Failure("estimate believed", outlet, rows[outlet].text)
                break
            if any(each.at_s <= at_s <= each.ends_s + age_s for each in unseen):
                continue
            refusals = plan.troubles_at(outlet, "limits refused")
            is_refusing = any(each.at_s <= at_s <= each.ends_s + age_s for each in refusals)
            if is_refusing and rows[outlet].is_unknown:
                continue
            true_w, shown_w = trace.powers_w(at_s - age_s, at_s), rows[outlet].power_w
            measured = (w for s, w in trace.measured_w.items() if at_s - age_s <= s <= at_s)
            true_w = [*set().union(*measured), *true_w]
            if not 0.95 * min(true_w) - 300 <= shown_w <= 1.05 * max(true_w) + 300:
                detail = f"{shown_w} W instead of {true_w[-1]} at {at_s} s; {rows[outlet].text}"
                recent_w = trace.powers_w(at_s - 2 * age_s, at_s)
                if rows[outlet].is_estimate and _is_plausible(plan, shown_w, recent_w):
                    if not is_accepted:
                        yield Accepted("estimated power", outlet, detail)
                    is_accepted = True
                    continue
                yield Failure("wrong power", outlet, detail)
                break


def _is_plausible(plan, shown_w, recent_w):
    highest_w = min(ESTIMATE_OFF * max(recent_w), 1.1 * plan.outlet_a * plan.ampere_w)
    return min(recent_w) / ESTIMATE_OFF <= shown_w <= highest_w


def _profiles(plan, record):
    """A station that follows its limits keeps its owner's profile, and the usual form of limit."""
    for outlet, forms in record.forms.items():
        if plan.has(outlet, "no limits") or plan.troubles_at(outlet, *OF_LIMITS):
            continue
        if outlet in record.lost_profiles:
            yield Failure("profile lost", outlet, "the owner's default at level 0 is gone")
        if others := [each for each in forms if each != USUAL_FORM]:
            yield Failure("other form", outlet, f"{others[0]}")
