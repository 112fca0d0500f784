"""The changes of cars that the threat model accepts, because no site can see them."""

REPLUG_S = 30
WINDOW_S = 600
"""How long a driver who pays first has to plug in."""
PAYS_S = 10
"""How long a driver of the stage takes to pay."""
REPORTS_S = 10
"""How long a device that is back may take to show its cable."""

KNOWS_NO_CARS = {"own", "alfen"}
OUTAGES = ("link down", "messages lost", "reboot", "site restart")


def accepted_swap(plan, record, stay):
    """Return the accepted case in which a stay's purchase pays for the next car, or None."""
    visit = record.visits[stay]
    later = (it.plugged_s for other, it in record.visits.items() if other.outlet == stay.outlet)
    came_s = min((each for each in later if each and each > (stay.leaves_s or 1e9)), default=None)
    if came_s is None:
        return None

    got_wh = record.traces[stay.outlet].between_wh(visit.plugged_s, visit.unplugged_s)
    if got_wh < 1 and came_s <= stay.leaves_s + REPLUG_S:
        return "another car within 30 s, after a car that got no energy"
    if _covers(_hiding_troubles(plan, stay, got_wh), stay.leaves_s, came_s):
        return "cars change places while the cable is hidden"
    was_never_seen = _covers(
        plan.troubles_at(stay.outlet, *OUTAGES, "fault"), visit.plugged_s, stay.leaves_s
    )
    if was_never_seen and got_wh < 1 and came_s <= stay.comes_s + PAYS_S + WINDOW_S:
        return "a visitor pays, and leaves before the site can see a cable"
    return None


def _hiding_troubles(plan, stay, got_wh):
    """Return the troubles after which a device cannot show that it has another car."""
    if not plan.is_ocpp:  # After an outage, a wallbox recognises its car or ends the charge.
        return plan.troubles_at(stay.outlet, "fault") if plan.driver in KNOWS_NO_CARS else []
    # Only a transaction shows a change afterwards. A station without limits has none in a pause.
    kinds = {"fault", "reboot"}
    if plan.has(stay.outlet, "no limits") or got_wh < 1:
        kinds.update(OUTAGES)
    if plan.has(stay.outlet, "boots on reconnect"):  # Without its messages, that is a reboot.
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
