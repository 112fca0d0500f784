"""A feeder's prices: for each kW and hour, depending on the hour of the day.

A booking has one price: the mean of its quarter hours, weighted by the booked power.
"""

import datetime as dt
from collections.abc import Callable

from tangleway.extra_settings.grid import CapacityPricing
from tangleway.negotiation import (
    Booking,
    Element,
    ElementKind,
    Tariff,
    hour_percent,
    share_of,
)

PERCENT = 100


def booking_tariff(
    pricing: CapacityPricing, booking: Booking, *, begins: Callable[[int], dt.datetime]
) -> Tariff:
    """Return the tariff of a booking.

    Args:
        begins: Returns the start of a quarter hour, by its number.
    """
    weighted = 0
    for quarter, power_w in enumerate(booking.powers_w, booking.first_quarter):
        if power_w:
            moment = begins(quarter)
            weighted += power_w * hour_percent(pricing.hours, first_hour=0, at_s=0, moment=moment)
    price = share_of(pricing.price, weighted, PERCENT * sum(booking.powers_w))
    if booking.interruptible:
        price = share_of(price, pricing.interruptible_percent, PERCENT)
    return Tariff(elements=(Element(kind=ElementKind.CAPACITY, price=price),))
