"""The changes of cars that the threat model accepts, because no site can see them."""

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
LOSES_COUNT = {"openevse", "evcc"}
OUTAGES = ("link down", "messages lost", "reboot", "site restart")
HIDING = (*OUTAGES, "fault")

TRACELESS_WH = 20
"""A car that has taken less leaves no trace in a wallbox's registers."""


def has_lost_count(plan, record, stay):
    """Return whether a wallbox's count of a stay's energy has fallen during an outage."""
    if plan.is_ocpp or plan.driver in {*KNOWS_NO_CARS, "everest"}:
        return False
    visit, trace = record.visits[stay], record.traces[stay.outlet]
    forgets = plan.driver in LOSES_COUNT or plan.has(stay.outlet, "loses count")
    has_rebooted = any(
        each.at_s < visit.unplugged_s and trace.between_wh(visit.plugged_s, each.at_s) > 0
        for each in plan.troubles_at(stay.outlet, "reboot")
    )
    return (forgets and has_rebooted) or is_hidden_swap(plan, record, stay)


def accepted_swap(plan, record, stay):
    """Return the accepted case in which a stay's purchase pays for the next car, or None."""
    visit = record.visits[stay]
    if (came_s := next_car_s(record, stay)) is None:
        return None

    got_wh = record.traces[stay.outlet].between_wh(visit.plugged_s, visit.unplugged_s)
    if got_wh < 1 and came_s <= stay.leaves_s + REPLUG_S:
        return "another car within 30 s, after a car that got no energy"
    if is_hidden_swap(plan, record, stay):
        return "cars change places while the cable is hidden"
    was_never_seen = _covers(plan.troubles_at(stay.outlet, *HIDING), visit.plugged_s, stay.leaves_s)
    if was_never_seen and got_wh < 1 and came_s <= stay.comes_s + PAYS_S + WINDOW_S:
        return "a visitor pays, and leaves before the site can see a cable"
    return None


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
