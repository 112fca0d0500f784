"""Judges what the drivers' pages say: why a purchase has ended, and what it has not billed."""

import re

from tests.ordinary.sites.plan import PRICE
from tests.ordinary.sites.swaps import (
    NOTICED_S,
    hidden_s,
    is_hidden_swap,
    is_replug,
    may_be_doubtful,
    next_car_s,
)

NIGHT_S = 12 * 3_600

CAP_EUROS = 20 * PRICE
"""The most that one payer is given after doubtful gaps."""

WAIVER = re.compile(r"could not see your cable from .*?Not billed: \D?([\d.]*\d)")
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
        if fault := _waiver_fault(plan, record, stay):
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


def _waiver_fault(plan, record, stay):
    """Only a doubtful gap gives energy away, and only what exceeds the cap is billed and marked."""
    visit = record.visits[stay]
    given = given_away(visit)
    if given and not may_be_doubtful(plan, record, stay):
        return "needless waiver"
    if given > CAP_EUROS + 0.01:
        return "waiver above the cap"
    if MARK.search(visit.last_page) is None:
        return ""
    if given < CAP_EUROS - 0.01:
        return "false mark"
    return "mark hidden from staff" * ("unseen" not in visit.staff_text)


def given_away(visit):
    """Return what a purchase's page calls not billed. [€]"""
    waiver = WAIVER.search(visit.last_page)
    return float(waiver[1]) if waiver else 0.0


def is_beyond_cap(visit):
    """Return whether a purchase has got all that one payer is given, and is marked."""
    return given_away(visit) >= CAP_EUROS - 0.01 and bool(MARK.search(visit.last_page))


def sums(plan, record):
    """Return the revenue, what was given away, and how much of it to cars that had stayed. [€]"""
    visits = record.visits.items()
    swapped = [
        stay for stay, _ in visits if is_replug(record, stay) or is_hidden_swap(plan, record, stay)
    ]
    return {
        "revenue": sum(visit.paid - visit.refunded for _, visit in visits),
        "given": sum(given_away(visit) for _, visit in visits),
        "stayed": sum(given_away(visit) for stay, visit in visits if stay not in swapped),
    }


def waived_sales(record):
    return sum(bool(WAIVER.search(each.last_page)) for each in record.visits.values())
