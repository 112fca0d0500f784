"""Judges what staff have seen during a play: empty outlets, passing alerts and waiting cars."""

from tests.ordinary.sites.swaps import OUTAGES

EMPTY_S = 30
"""How long after its car has left an outlet may still show that car."""
RECOVERS_S = 150
"""How long after a trouble a row may still be outdated."""
ALERT_S = 600
"""How long after its cause an alert may last, by guarantee 8."""
SETTLES_S = 60
"""How long a purchase takes to begin, to end, or to go on after a restart."""

HIDING = (*OUTAGES, "fault", "frozen meter", "node down")
REFUSALS = ("limits refused", "starts refused")
METER_WORDS = ("bills may be wrong", "have it checked")
REPLUG = "plug the car in again"
WITHOUT_SALE = ("free", "plugged", "faulted", "offline")


def row_faults(plan, record):
    """Yield a cause, an outlet and a detail; at most one of each cause for an outlet."""
    for outlet in plan.devices:
        for check in (_empty_outlet, _passing_alerts, _waiting_cars):
            for cause, detail in check(plan, record, outlet):
                yield cause, outlet, detail
                break
    for detail in _passing_site_alerts(plan, record):
        yield "false alert", 0, detail
        break


def _looks(record, outlet):
    return [(at_s, rows[outlet]) for at_s, rows in record.shown.items()]


def _lasts(troubles, at_s, *, more_s):
    return any(each.at_s <= at_s <= each.ends_s + more_s for each in troubles)


def _empty_outlet(plan, record, outlet):
    """An outlet without a car or a driver is free, and shows no power."""
    stays = [each for each in plan.stays if each.outlet == outlet]
    hiding = plan.troubles_at(outlet, *HIDING)
    refusals = [] if plan.is_ocpp else plan.troubles_at(outlet, *REFUSALS)
    for at_s, row in _looks(record, outlet):
        if _lasts(hiding, at_s, more_s=RECOVERS_S):
            continue
        if any(it.comes_s <= at_s <= (it.leaves_s or at_s) + EMPTY_S for it in stays):
            continue
        if row.power_w:
            yield "power without a car", f"{row.power_w} W at {at_s} s; {row.text}"
        elif row.text.startswith("faulted") and _lasts(refusals, at_s, more_s=EMPTY_S):
            continue  # A wallbox that refuses commands cannot sell.
        elif (
            row.text
            and not row.text.startswith("free")
            and not _may_wait(plan, record, outlet, at_s)
        ):
            yield "not free", f"{row.text} at {at_s} s"


def _may_wait(plan, record, outlet, at_s):
    """Return whether a row may still show the latest car or its purchase."""
    gone = [it for it in plan.stays if it.outlet == outlet and 0 < it.leaves_s <= at_s]
    if not gone:
        return False
    stay, outages = gone[-1], plan.troubles_at(outlet, *OUTAGES)
    if "the sale is ending" in record.shown[at_s][outlet].text:
        return at_s <= stay.leaves_s + SETTLES_S
    if "must be plugged in again" in record.shown[at_s][outlet].text:  # It awaits that replug.
        return at_s <= stay.leaves_s + SETTLES_S
    is_hidden = _lasts(outages, stay.leaves_s, more_s=0)
    if is_hidden and plan.has(outlet, "drops refused start"):  # It never reports that state.
        return True
    # A purchase without energy waits for a replug, or for a cable that the site has not seen.
    got_wh = record.traces[outlet].between_wh(stay.comes_s, stay.leaves_s)
    hiding = plan.troubles_at(outlet, *HIDING)
    waits_s = 600 if _lasts(hiding, stay.comes_s + 15, more_s=RECOVERS_S) else SETTLES_S
    is_waiting = record.shown[at_s][outlet].text.startswith("waiting")
    return is_waiting and got_wh < 20 and at_s <= stay.leaves_s + waits_s


def _passing_alerts(plan, record, outlet):
    """Each alert has a cause that fits it. Those at the judgement have a check of their own."""
    for at_s, row in _looks(record, outlet):
        if row.alert and at_s < plan.story_s + plan.heals_s:
            if any(words in row.alert for words in METER_WORDS):
                has_cause = _lasts(plan.troubles_at(outlet, "frozen meter"), at_s, more_s=ALERT_S)
            else:
                causes = [each for each in plan.troubles if plan.affects(each, outlet)]
                has_cause = _lasts(causes, at_s, more_s=ALERT_S) or plan.has(outlet, "no limits")
                has_cause |= is_stuck(plan, record, outlet, at_s)
            if not has_cause:
                yield "false alert", f"{row.alert} at {at_s} s"


def _passing_site_alerts(plan, record):
    """The same for alerts about no outlet, such as those about a station or the node."""
    unlimited = {f"CP{plan.station_of(it)}" for it in plan.devices if plan.needs_rating(it)}
    for at_s, texts in record.earlier_alerts.items():
        if at_s < plan.story_s + plan.heals_s and not _lasts(plan.troubles, at_s, more_s=ALERT_S):
            for text in texts:
                if text.partition(":")[0] not in unlimited or "limit" not in text:
                    yield f"{text} at {at_s} s"


def is_stuck(plan, record, outlet, at_s):
    """Return whether an alert asks for a replug, in a case that the threat model accepts.

    A fault came before the cable's only transaction, or that has ended before the site knew this
    habit.
    """
    stays = [it for it in plan.stays if it.outlet == outlet and it.comes_s <= at_s]
    if not stays or not plan.starts_once(outlet) or 0 < stays[-1].leaves_s < at_s - EMPTY_S:
        return False
    if REPLUG not in record.shown[at_s][outlet].alert:
        return False
    if _had_fault_before_start(plan, record, stays[-1]):
        return True
    ends_s = [each for each in record.ends_s[outlet] if stays[-1].comes_s < each <= at_s]
    if not ends_s:
        return False
    # Even before it knows the habit, the site needs a reason to end a transaction.
    reasons = plan.troubles_at(outlet, "limits ignored", "limits refused", "messages lost")
    if ends_s[0] <= stays[-1].comes_s + SETTLES_S:  # The first payment needs the node.
        reasons += plan.troubles_at(outlet, "node down")
    has_reason = _lasts(reasons, ends_s[0], more_s=RECOVERS_S)
    return has_reason and not _knows_habit(plan, record, outlet, ends_s[0])


def _had_fault_before_start(plan, record, stay):
    """Return whether a fault met a cable that had got no energy, or none since a reboot."""
    plugged_s, trace = record.visits[stay].plugged_s, record.traces[stay.outlet]
    for fault in plan.troubles_at(stay.outlet, "fault"):
        boots_s = [it.ends_s for it in plan.troubles_at(stay.outlet, "reboot")]
        since_s = max([plugged_s, *(each for each in boots_s if each <= fault.ends_s)])
        if plugged_s <= fault.ends_s and trace.between_wh(since_s, fault.ends_s) < 1:
            return True
    return False


def _knows_habit(plan, record, outlet, at_s):
    """Return whether its make, the settings or an earlier alert say that it starts only once."""
    if not plan.has(outlet, "other make"):
        return True
    outlets = [each for each in plan.devices if plan.station_of(each) == plan.station_of(outlet)]
    earlier = (row for each in outlets for seen_s, row in _looks(record, each) if seen_s < at_s)
    return plan.has(outlet, "starts_once is set") or any(REPLUG in row.alert for row in earlier)


def _waiting_cars(plan, record, outlet):
    """A paid car that has no power at a restart of the site still has its purchase afterwards."""
    troubles, trace = plan.troubles_at(outlet), record.traces[outlet]
    if [each.kind for each in troubles] != ["site restart"]:
        return
    (restart,) = troubles
    before = [row for at_s, row in _looks(record, outlet) if at_s < restart.at_s]
    if before and before[-1].text.startswith("plugged"):  # Its driver has not paid yet.
        return
    for stay in (each for each in plan.stays if each.outlet == outlet):
        has_paid = record.visits[stay].has_paid and stay.comes_s + SETTLES_S <= restart.at_s
        if not has_paid or stay.needs_wh or trace.power_w(restart.at_s - 1):
            continue
        for at_s, row in _looks(record, outlet):
            is_here = restart.ends_s + SETTLES_S <= at_s < (stay.leaves_s or at_s + 1)
            is_dropped = "plug the car in" in row.alert or row.text.startswith(WITHOUT_SALE)
            if is_here and is_dropped:
                yield "waiting car dropped", f"{row.text} at {at_s} s"
