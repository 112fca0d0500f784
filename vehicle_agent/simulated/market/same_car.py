"""Keeps a car from paying for a stranger who has taken its outlet during an outage."""

from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.buying import Visit
from tangleway.negotiation import CAR_CHANGE_S, DialogueState, means_car_unseen

BRIEF_OUTAGE_S = 60.0
"""For how long after an outage has begun the car assumes that it is still the connected one, if its
site has only lost sight of it: enough for a restart of the site or of a charger. [real s]"""

RESTS_W = 500
"""Below this mean power, a chunk of a bill does not show that the car was there. [W]"""


def may_be_for_stranger(offer: DialogueState, visit: Visit | None, now_us: int) -> bool:
    """Return whether an offer is for the car's earlier outlet, where another may be now."""
    if visit is None or visit.is_same_car(offer) is not False:
        return False

    charge = visit.agreements[-1]
    if charge.partner != offer.partner:
        return True

    is_brief_outage = now_us <= _outage_began_us(charge) + BRIEF_OUTAGE_S * US_PER_S
    if is_brief_outage and means_car_unseen(charge.stopped):
        return False
    if _has_rested_since(charge, now_us - round(BRIEF_OUTAGE_S * US_PER_S)):
        return True  # What has flowed after that rest may have been the stranger's already.
    return now_us > _last_flowed_us(charge) + CAR_CHANGE_S * US_PER_S


def _outage_began_us(charge: DialogueState) -> int:
    """Return a time safely before the outage that has ended a charge. [µs since the Unix epoch]"""
    if not charge.bill.usage.energy_wh:
        return 0
    chunks = charge.bill.chunks  # Each may span an outage, and the last one certainly does.
    starts_us = [each.start.at_us for each in chunks[:-1] if each.end.since(each.start).energy_wh]
    return max(starts_us, default=chunks[0].start.at_us)


def _has_rested_since(charge: DialogueState, since_us: int) -> bool:
    """Return whether a bill has lately had almost no energy for long enough to change cars."""
    rest_s = 0.0
    for chunk in charge.bill.chunks:
        time_s = (chunk.end.at_us - chunk.start.at_us) / US_PER_S
        is_rest = chunk.end.since(chunk.start).energy_wh * S_PER_HOUR <= RESTS_W * time_s
        rest_s = rest_s + time_s if is_rest else 0.0
        if rest_s > CAR_CHANGE_S and chunk.end.at_us > since_us:
            return True
    return False


def _last_flowed_us(charge: DialogueState) -> int:
    """Return when energy surely still flowed; 0 if it never did. [µs since the Unix epoch]"""
    for chunk in reversed(charge.bill.chunks):
        if energy_wh := chunk.end.since(chunk.start).energy_wh:
            # A chunk may span an outage, so only the time counts that its energy has needed.
            assert charge.terms is not None, "it has a bill"
            power_w = charge.terms.limits.power_w_max
            needed_us = energy_wh * S_PER_HOUR * US_PER_S // power_w if power_w else 0
            return min(chunk.start.at_us + needed_us, chunk.end.at_us)
    return 0
