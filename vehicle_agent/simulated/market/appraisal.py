"""Estimates what a car will use of an offered service, and what that costs.

The limits in a seller's terms are what the seller wants to sell. They are compared with the car's
needs, but never replace them: otherwise an offer of nothing would be the cheapest one.
"""

import math

import msgspec

from ledger_core.units import US_PER_S
from tangleway.buying import BOOKING_MAX_S
from tangleway.negotiation import (
    PRICE_FACTOR_MAX,
    START_PERCENT,
    DialogueState,
    Instant,
    Needs,
    Service,
    Terms,
    Usage,
    needed_usage,
    share_of_price,
    start_fee,
    start_max,
)

SHARE_MIN = 2
"""Divisor for the smallest acceptable offer: 2 means that an offer must cover half of the need."""


LATE_S = 900
"""Assumed delay of a car that leaves a car park. When offers are compared, their prices include
this time. [simulated s]"""


def expected_usage(
    terms: Terms, needs: Needs, *, overstay_s: int = 0, reserved_s: int = 0
) -> Usage:
    """Return what the car will use if everything goes as planned.

    Args:
        overstay_s: How much longer than booked the car will park. [simulated s]
        reserved_s: How long the place is reserved. [simulated s]
    """
    usage = msgspec.structs.replace(needed_usage(terms, needs), reserved_s=reserved_s)
    if terms.service is not Service.PARK:
        return usage
    booked_s = min(usage.time_s, terms.limits.time_s_max or usage.time_s)
    idle_s = usage.time_s - booked_s + overstay_s
    return msgspec.structs.replace(usage, time_s=booked_s, idle_s=idle_s)


def expected_cost(terms: Terms, usage: Usage) -> int:
    """Return the expected cost of an offer. [base units]

    For parking, it includes a short overstay. The car park decides when its barrier opens, and it
    may demand any price for overstay.
    """
    cost = terms.tariff.cost(usage)
    if terms.service is not Service.PARK:
        return cost
    stay_s = usage.stay_s + LATE_S
    # Without a limit, everything may count as overstay.
    booked_s = min(stay_s, terms.limits.time_s_max)
    late = msgspec.structs.replace(usage, time_s=booked_s, idle_s=stay_s - booked_s)
    return max(cost, min(terms.tariff.cost(late), terms.limits.amount_max))


def costs_more_than_offered(
    memory: DialogueState, *, charge_s: int = 0, start_percent: int = 0
) -> bool:
    """Return whether a charge costs much more than the offer promised.

    A charger with a price for time earns more if it delivers less power than promised.

    Args:
        charge_s: How long the car's own battery needs to charge. [simulated s]
        start_percent: The share of the price that the car has accepted to pay in advance. [%]
    """
    terms = memory.terms
    call = memory.call
    if terms is None or call is None or not call.needs.energy_wh:
        return False
    needed = needed_usage(terms, call.needs)
    needed = msgspec.structs.replace(needed, time_s=max(needed.time_s, charge_s))
    fair = share_of_price(terms, needed, memory.bill.usage)
    fee = start_fee(terms, reserved_s=memory.bill.usage.reserved_s)
    advance = start_max(terms, needed, percent=max(START_PERCENT, start_percent))
    return memory.bill.total > PRICE_FACTOR_MAX * fair + advance + fee


def stay_cost_max(stay: DialogueState, now: Instant, *, left_s: float, speed: float) -> int | None:
    """Return the highest total price that a car pays to stay in a car park and leave. [base units]

    Prices may have risen since the car came. So it pays up to twice what the same time would cost
    under its first agreement. None if the start of the stay is unknown.

    Args:
        stay: The first dialogue of the stay.
        left_s: How much longer the car wants to stay, if it has not asked to leave. [simulated s]
        speed: Simulated seconds in a real second.
    """
    terms = stay.terms
    began = stay.started
    until = stay.leaves_since or now
    if terms is None or began is None:
        return None
    real_s = (until.at_us - began.at_us) / US_PER_S * speed
    inside_s = max(0.0, real_s, until.story_s - began.story_s)  # Clocks may have been changed.
    inside_s = math.ceil(inside_s + LATE_S + (left_s if until is now else 0))

    # A stay that was too long for one agreement costs as much again for each further one.
    agreements = 1
    if terms.limits.time_s_max >= BOOKING_MAX_S * speed:
        agreements = math.ceil(inside_s / terms.limits.time_s_max)
        inside_s = min(inside_s, terms.limits.time_s_max)

    booked_s = min(inside_s, terms.limits.time_s_max)
    usage = Usage(time_s=booked_s, idle_s=inside_s - booked_s)
    return agreements * PRICE_FACTOR_MAX * terms.tariff.cost(usage)


def sells_enough(terms: Terms, usage: Usage) -> bool:
    """Return whether an offer covers enough of what the car will use."""
    limits = terms.limits
    # A car that stays longer makes another agreement from inside.
    if terms.service is Service.PARK:
        usage = msgspec.structs.replace(usage, idle_s=0)
    pairs = [(limits.amount_max, terms.tariff.cost(usage))]
    if terms.service is Service.CHARGE:
        pairs += [(limits.energy_wh_max, usage.energy_wh), (limits.time_s_max, usage.time_s)]
    return all(not limit or limit * SHARE_MIN >= needed for limit, needed in pairs)
