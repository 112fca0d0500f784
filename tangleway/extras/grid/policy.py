"""A feeder's prices: for each kW and hour, depending on the hour of the day.

A booking has one price: the mean of its quarter hours, weighted by the booked power.
"""

import datetime as dt
from collections.abc import Callable
from typing import Annotated

import msgspec

from tangleway.negotiation import (
    Asked,
    Booking,
    Element,
    ElementKind,
    HourPrice,
    Tariff,
    hour_percent,
    share_of,
)
from tangleway.runtime import UTC, check_zone

PERCENT = 100


class CapacityPricing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The price settings of a feeder.

    Raises:
        ValueError: The time zone is unknown.
    """

    price: Asked
    """Price of a guaranteed kW for an hour. [base units]"""
    interruptible_percent: Annotated[int, msgspec.Meta(ge=1, le=100)] = 60
    """Price of interruptible capacity, relative to `price`. [%]"""
    credit_percent: Annotated[int, msgspec.Meta(ge=0, le=100)] = 100
    """Compensation if a site did not get guaranteed capacity, as a share of the capacity's price.
    The site does not pay for the missing capacity. In addition, its next capacity is cheaper by
    this amount. [%]"""
    hours: tuple[HourPrice, ...] = ()
    """Hours with a different price. If several entries include an hour, the first one applies."""
    time_zone: str = UTC
    """Time zone for `hours`, such as `Europe/Berlin`."""

    def __post_init__(self) -> None:
        check_zone(self.time_zone)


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
