"""The changes of cars that no site can see: which ones the threat model accepts, and which not."""

import re

IN_USE = re.compile("is in use")
HAS_CHARGE = re.compile("is in use|If this is your car")
"""The refusals at an outlet that has another's charge; one names the site's outage instead."""
BEHIND = re.compile("was quicker|It is my car")

REPLUG_S = 30
WINDOW_S = 600
"""How long a driver who pays first has to plug in."""
PAYS_S = 10
"""How long a driver of the stage takes to pay."""
REPORTS_S = 10
"""How long a device that is back may take to show its cable."""

KNOWS_NO_CARS = {"own", "alfen", "heidelberg", "schneider_pro_ac"}
REPORTS_UPTIME = {"goe", "everest"}
"""Only these show that an outage was no reboot, so that a fallen count proves another car."""
OUTAGES = ("link down", "messages lost", "reboot", "site restart")
HIDING = (*OUTAGES, "fault")

LONG_GAP_S, UNWATCHED_S, TRIES_S = 900, 300, 600
"""By guarantee 10, a gap is doubtful if it is longer than the first, if no try could be noticed for
longer than the second, or if somebody tries the outlet within the third after it."""
NOTICED_S = 150
"""How long a site may take to notice that a trouble has begun, or has ended."""

TRACELESS_WH = 20
"""A car that has taken less leaves no trace in a wallbox's registers."""


def accepted_swap(plan, record, stay):
    """Return the accepted case in which a stay's purchase pays for the next car, or None."""
    visit = record.visits[stay]
    if (came_s := next_car_s(record, stay)) is None:
        return None

    if _has_next_driver_tried(record, stay) or _is_surely_long(plan, stay):
        return None

    got_wh = record.traces[stay.outlet].between_wh(visit.plugged_s, visit.unplugged_s)
    if is_replug(record, stay):
        return "another car within 30 s, after a car that got no energy, and its driver never tries"
    if is_hidden_swap(plan, record, stay):
        return "cars change places in a short gap, and the second driver never tries to pay"
    was_never_seen = _covers(plan.troubles_at(stay.outlet, *HIDING), visit.plugged_s, stay.leaves_s)
    if was_never_seen and got_wh < 1 and came_s <= stay.comes_s + PAYS_S + WINDOW_S:
        return "a visitor pays, and leaves before the site can see a cable"
    return None


def locked_out_drivers(plan, record):
    """Yield each driver who wants to pay, but is kept from it by a car that has left."""
    for stay in plan.stays:
        visit = record.visits[stay]
        earlier = [it for it in plan.stays if it.outlet == stay.outlet and it is not stay]
        if not stay.pays or not any(0 < it.leaves_s <= stay.comes_s for it in earlier):
            continue
        has_stayed = (stay.leaves_s or plan.story_s + plan.heals_s) > stay.comes_s + NOTICED_S + 60
        if has_stayed and IN_USE.search(visit.refusal):
            yield stay, visit.refusal
        elif BEHIND.search(visit.page):
            yield stay, visit.page


def is_replug(record, stay, *, within_s=REPLUG_S):
    """Return whether the next car came so soon that it looks like a second try with the cable."""
    visit, came_s = record.visits[stay], next_car_s(record, stay)
    got_wh = record.traces[stay.outlet].between_wh(visit.plugged_s, visit.unplugged_s)
    return came_s is not None and got_wh < 1 and came_s <= stay.leaves_s + within_s


def _has_next_driver_tried(record, stay):
    came_s = next_car_s(record, stay)
    return any(
        other.outlet == stay.outlet and it.plugged_s == came_s and it.tried_s is not None
        for other, it in record.visits.items()
    )


def _is_surely_long(plan, stay):
    unwatched = ("site restart", *(OUTAGES if plan.is_ocpp else ()))
    return any(
        each.for_s > (UNWATCHED_S if each.kind in unwatched else LONG_GAP_S) + NOTICED_S
        for each in plan.troubles_at(stay.outlet, *HIDING)
        if each.at_s <= stay.leaves_s <= each.ends_s
    )


def may_be_doubtful(plan, record, stay):
    """Return whether guarantee 10 can call a gap in a stay's purchase doubtful."""
    troubles = plan.troubles_at(stay.outlet, *HIDING)
    tries_s = [
        it.tried_s
        for other, it in record.visits.items()
        if other.outlet == stay.outlet and other is not stay and it.tried_s is not None
    ]
    is_tried = any(
        each.at_s - NOTICED_S <= at_s <= each.ends_s + NOTICED_S + TRIES_S
        for each in troubles
        for at_s in tries_s
    )
    is_long = sum(each.for_s + NOTICED_S / 2 for each in troubles) > UNWATCHED_S
    # The site counts the time for a replug from when it has noticed the pulled cable.
    return is_tried or is_long or is_replug(record, stay, within_s=REPLUG_S + REPORTS_S)


def next_car_s(record, stay):
    """Return when the next car came to the outlet that a stay has left; None if none did."""
    later = (it.plugged_s for other, it in record.visits.items() if other.outlet == stay.outlet)
    return min((each for each in later if each and each > (stay.leaves_s or 1e9)), default=None)


def is_hidden_swap(plan, record, stay):
    came_s = next_car_s(record, stay)
    return came_s is not None and _covers(
        _hiding_troubles(plan, record, stay), stay.leaves_s, came_s
    )


def hidden_s(plan, stay):
    """Return the length of the longest trouble that has hidden a stay's cable."""
    troubles = plan.troubles_at(stay.outlet, *HIDING)
    during = (it for it in troubles if it.at_s <= (stay.leaves_s or 1e9))
    return max((it.ends_s - max(it.at_s, stay.comes_s) for it in during), default=0)


def _hiding_troubles(plan, record, stay):
    """Return the troubles after which a device cannot show that it has another car."""
    visit, trace = record.visits[stay], record.traces[stay.outlet]
    if not plan.is_ocpp:
        is_traceless = trace.between_wh(visit.plugged_s, visit.unplugged_s) < TRACELESS_WH
        is_blind = is_traceless or plan.driver in KNOWS_NO_CARS
        kinds = ["reboot"] if plan.driver in REPORTS_UPTIME else OUTAGES
        return plan.troubles_at(stay.outlet, *(HIDING if is_blind else kinds))

    # Only a transaction shows a change afterwards, and only if the site has learned of its start.
    kinds = {"fault", "reboot"} if visit.had_transaction else set(HIDING)
    lost = plan.troubles_at(stay.outlet, "messages lost")
    is_start_lost = any(trace.between_wh(visit.plugged_s, each.at_s) <= 0 for each in lost)
    # A boot without the station's messages looks like a reboot.
    if is_start_lost or plan.has(stay.outlet, "boots on reconnect"):
        kinds.add("messages lost")
    return plan.troubles_at(stay.outlet, *kinds)


def _covers(troubles, from_s, to_s):
    """Return whether troubles last without a break from one time to another."""
    for each in sorted(troubles, key=lambda each: each.at_s):
        if each.at_s <= from_s <= each.ends_s + REPORTS_S:
            from_s = each.ends_s + REPORTS_S
            if from_s >= to_s:
                return True
    return False
