"""What a stay costs at a car park's prices. This needs no running car park."""

import datetime as dt
import math

from msgspec.structs import replace

from ledger_core.units import S_PER_HOUR, US_PER_S
from parking_agent.car_parks.stays import Debt, ParkedCar, UsualPrices, debt_of
from parking_agent.policy import (
    LATE_S,
    STAY_MAX_S,
    ParkingPricing,
    entry_tariff,
    long_stay_tariff,
    open_ended_tariff,
    priced_s,
    running_caps,
)
from tangleway.negotiation import Element, ElementKind, Tariff, Usage
from tangleway.negotiation.long_tariffs import (
    complete_until_s,
    for_agreement,
    joined,
    with_rest_of_caps,
)

FIRST_AGREEMENT_S = S_PER_HOUR
"""The time that a kiosk's visitor agrees to at the entry. [simulated s]"""

FIXED_TICKET_S = S_PER_HOUR
"""How much further time the fixed price of a lost ticket includes. [simulated s]"""


def stay_debt(
    pricing: ParkingPricing,
    parked: ParkedCar,
    *,
    at_us: int,
    entered: dt.datetime,
    speed: float = 1,
    more_s: int = 0,
) -> Debt:
    """Return a car's debt, and the price of its further time.

    Args:
        at_us: The time of the debt. [µs since 1970]
        entered: The local time of the car's entry.
        speed: Simulated seconds in a real second.
        more_s: How much longer the car wants to stay. [simulated s]
    """
    stays_s = (at_us - parked.since_us) / US_PER_S * speed + more_s
    agreed_s = complete_until_s(parked.tariff)
    if pricing.is_recurring or parked.rates_from_us:
        agreed_s = min(agreed_s, parked.priced_s)
    until_s = stays_s + pricing.overstay_s + LATE_S
    needed_s = until_s if more_s else stays_s + pricing.overstay_s
    if needed_s <= agreed_s:
        return debt_of(parked, at_us, speed=speed)

    begins = entered
    if parked.rates_from_us:
        begins = dt.datetime.fromtimestamp(parked.rates_from_us / US_PER_S, entered.tzinfo)
    tariff = long_stay_tariff(pricing, begins=begins, stay_s=until_s)
    if parked.is_open_ended:
        tariff = open_ended_tariff(tariff, longest_s=pricing.longest_s)
    from_s = math.floor(agreed_s)
    if pricing.occupancy_percent:  # The agreed prices have used up more of a cap than these.
        caps = running_caps(pricing, begins, fold=begins.fold, at_s=from_s)
        tariff = with_rest_of_caps(tariff, parked.tariff, caps, at_s=from_s) if caps else tariff
    usual = UsualPrices(tariff=tariff, from_s=from_s, until_s=until_s)
    return debt_of(parked, at_us, speed=speed, usual=usual)


def visitor_price(pricing: ParkingPricing, arrival: dt.datetime, *, stay_s: int) -> int:
    """Return the bill of a visitor who enters an empty car park, and books no time. [base units]

    Args:
        arrival: The local time of the entry.
    """
    public = entry_tariff(
        pricing, arrival, occupancy=0, stay_s=FIRST_AGREEMENT_S, is_open_ended=True
    )
    parked = ParkedCar(
        stay=b"",
        car=b"",
        bay="",
        tariff=open_ended_tariff(public, longest_s=pricing.longest_s),
        is_open_ended=True,
        priced_s=priced_s(pricing, booked_s=FIRST_AGREEMENT_S),
        since_us=0,
        paid_until_us=0,
        booked_until_us=FIRST_AGREEMENT_S * US_PER_S,
    )
    return stay_debt(pricing, parked, at_us=stay_s * US_PER_S, entered=arrival).amount


def booked_price(pricing: ParkingPricing, arrival: dt.datetime, *, stay_s: int) -> int:
    """Return the list price of a stay without overstay, as for a lost ticket. [base units]"""
    tariff = long_stay_tariff(pricing, begins=arrival, stay_s=stay_s)
    return tariff.cost(Usage(time_s=stay_s))


def fixed_ticket_tariff(pricing: ParkingPricing, begins: dt.datetime, *, price: int) -> Tariff:
    """Return the tariff of a lost ticket with a fixed price. A car that stays on pays as usual."""
    usual = long_stay_tariff(pricing, begins=begins, stay_s=STAY_MAX_S)
    overstay = (each for each in usual.elements if each.kind is ElementKind.PARKING_TIME)
    ticket = Tariff(elements=(Element(kind=ElementKind.FLAT, price=price), *overstay))
    if usual.maximum is not None:
        ticket = replace(ticket, maximum=price + usual.maximum)
    return for_agreement(joined(ticket, usual, at_s=FIXED_TICKET_S))
