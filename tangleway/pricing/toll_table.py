"""A toll gate's list prices by vehicle class and time: the gate sells by them, and cars plan."""

import datetime as dt
from collections.abc import Mapping
from typing import Annotated, Self

import msgspec

from tangleway.negotiation import Asked, HourPrice, Hours, hour_percent, rate_at, share_of
from tangleway.runtime import UTC, check_zone, place_time

TOLL_MAX = 10**12
"""The highest price of a crossing. [base units]"""

PERCENT = 100

ADVERT_KEY = "tolls"

ADVERTISED_SIZE_MAX = 4_096
"""Maximum size of a table in an advert, a quarter of its limit. Otherwise cars ask. [bytes]"""


class TollRate(Hours, frozen=True, kw_only=True):
    """The price of a crossing during certain hours."""

    classes: dict[str, Annotated[Asked, msgspec.Meta(ge=0, le=TOLL_MAX)]]
    """Prices by vehicle class; classes that are not listed pay the normal price. [base units]"""


class TollTable(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The settings of `TollPricing` that decide a list price.

    Raises:
        ValueError: The time zone is unknown.
    """

    classes: dict[str, Annotated[int, msgspec.Meta(ge=0, le=TOLL_MAX)]]
    rates: tuple[TollRate, ...] = ()
    hours: tuple[HourPrice, ...] = ()
    holidays: tuple[dt.date, ...] = ()
    time_zone: str = UTC
    first_hour: Annotated[int, msgspec.Meta(ge=0, le=23)] = 0
    first_day: dt.date | None = None

    def __post_init__(self) -> None:
        check_zone(self.time_zone)

    @classmethod
    def advertised_in(cls, details: Mapping[str, object]) -> Self | None:
        """Return the table in an advert's details; None if it is missing or malformed."""
        try:
            return msgspec.convert(details.get(ADVERT_KEY), cls)
        except msgspec.ValidationError:
            return None

    @property
    def advert_details(self) -> dict[str, object]:
        text = msgspec.json.encode(self)
        return {ADVERT_KEY: msgspec.json.decode(text) if len(text) <= ADVERTISED_SIZE_MAX else None}

    def toll(self, vehicle_class: str, *, at_s: float, at_us: int | None = None) -> int | None:
        """Return the toll at a time, or None if the class cannot pass. [base units]

        Args:
            at_s: The time. [simulated s]
            at_us: The real time; None in a scenario. [µs since the Unix epoch]
        """
        price = self.classes.get(vehicle_class)
        if price is None:
            return None
        moment = place_time(
            self.time_zone,
            first_hour=self.first_hour,
            first_day=self.first_day,
            at_s=at_s,
            at_us=at_us,
        )
        if rate := rate_at(self.rates, moment, self.holidays):
            price = rate.classes.get(vehicle_class, price)
        percent = hour_percent(self.hours, first_hour=0, at_s=0, moment=moment)
        return share_of(price, percent, PERCENT)
