"""Judges what the drivers' pages say: why a purchase has ended, and whether its sale is marked."""

import re

from tests.ordinary.sites.plan import PRICE
from tests.ordinary.sites.swaps import (
    HIDING,
    TRACELESS_WH,
    has_lost_count,
    hidden_s,
    is_hidden_swap,
    next_car_s,
)

LONG_GAP_S, NIGHT_S = 900, 12 * 3_600
NOTICED_S = 150
"""How long a site may take to notice that a trouble has begun, or has ended."""

MARK = re.compile(r"could not see your cable from .*?Billed since: \D?([\d.]*\d)")

OUTAGE = re.compile("out of order|does not work|does not answer|offline|interrupted")


def may_end(plan, stay):
    """Return whether the threat model lets a purchase end although its car has stayed."""
    return hidden_s(plan, stay) > NIGHT_S - NOTICED_S or _has_lost_end(plan, stay)


def _has_lost_end(plan, stay):
    return plan.is_ocpp and any(
        lost.at_s <= fault.at_s <= lost.ends_s
        for lost in plan.troubles_at(stay.outlet, "messages lost")
        for fault in plan.troubles_at(stay.outlet, "fault")
    )


def page_faults(plan, record):
    """Yield a cause, an outlet and a detail."""
    for stay in plan.stays:
        visit = record.visits[stay]
        if visit.has_paid and not _is_reason_true(plan, record, stay):
            yield "false reason", stay.outlet, visit.last_page if stay.leaves_s else visit.page
        if fault := _mark_fault(plan, record, stay):
            yield fault, stay.outlet, f"page: {visit.last_page}; staff: {visit.staff_text}"


def _is_reason_true(plan, record, stay):
    visit, has_next_car = record.visits[stay], next_car_s(record, stay) is not None
    page = (visit.last_page if stay.leaves_s else visit.page).lower()
    is_plugged = not stay.leaves_s
    claims = {
        "another car has come": has_next_car,
        "another car may have come": has_next_car or may_end(plan, stay),
        "cable was pulled": not is_plugged or _has_lost_end(plan, stay),
        "no cable was plugged in": not is_plugged,
        "you stopped": bool(stay.stops_s),
    }
    if is_plugged and OUTAGE.search(page):  # All troubles are over, so staff must know of this one.
        return bool(record.shown[plan.story_s + plan.heals_s][stay.outlet].alert)
    return all(is_true for words, is_true in claims.items() if words in page)


def _mark_fault(plan, record, stay):
    visit = record.visits[stay]
    mark = MARK.search(visit.last_page)
    got_wh = record.traces[stay.outlet].between_wh(visit.plugged_s, visit.unplugged_s)
    excess = visit.paid - got_wh * PRICE / 1_000
    if mark is None:
        is_long = hidden_s(plan, stay) > LONG_GAP_S + NOTICED_S
        is_shown = got_wh >= TRACELESS_WH and has_lost_count(plan, record, stay)
        is_due = (is_long or is_shown) and excess > 0.02 and is_hidden_swap(plan, record, stay)
        return "missing mark" * is_due

    # A paused station without limits may hide its cable for any time.
    total_s = sum(each.for_s + NOTICED_S for each in plan.troubles_at(stay.outlet, *HIDING))
    has_cause = plan.has(stay.outlet, "no limits") or has_lost_count(plan, record, stay)
    if total_s < LONG_GAP_S and not has_cause:
        return "false mark"
    if not excess - 0.02 <= float(mark[1]) <= visit.paid + 0.005:
        return "wrong mark"
    return "mark hidden from staff" * bool(float(mark[1]) and "unseen" not in visit.staff_text)


def marked_sales(record):
    return sum(bool(MARK.search(each.last_page)) for each in record.visits.values())
