"""Three tariffs of a car park, each with the price that its sign promises. Sums are in cents."""

import math
from collections.abc import Callable
from typing import NamedTuple

from tangleway.negotiation import Element, ElementKind, Tariff
from tests.support.kiosk.page_judge import CENT

HOUR_CENTS = 1_200


class ParkingSign(NamedTuple):
    tariff: Tariff
    price: Callable[[float], float]
    """Returns the price of a stay of some seconds, with none of the product's code."""
    has_steps: bool = True


def _by_time(cents: int, **more: int) -> Tariff:
    kinds = (ElementKind.TIME, ElementKind.PARKING_TIME)
    return Tariff(elements=tuple(Element(kind=each, price=cents * CENT, **more) for each in kinds))


_BANDS = (
    Element(kind=ElementKind.FLAT, price=280 * CENT, until_s=360),
    Element(kind=ElementKind.FLAT, price=500 * CENT, from_s=360, until_s=4_500),
    Element(kind=ElementKind.FLAT, price=900 * CENT, from_s=4_500),
)

SIGNS = (
    ParkingSign(_by_time(HOUR_CENTS), lambda s: s * HOUR_CENTS / 3_600, has_steps=False),
    ParkingSign(_by_time(HOUR_CENTS, step=600), lambda s: 200 * math.ceil(s / 600)),
    ParkingSign(Tariff(elements=_BANDS), lambda s: 280 if s <= 360 else 500 if s <= 4_500 else 900),
)
