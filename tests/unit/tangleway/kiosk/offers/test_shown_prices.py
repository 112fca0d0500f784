"""What counts as more expensive than the price that a visitor was shown."""

import msgspec
import pytest

from tangleway.kiosk.offers.quotes import is_more_expensive
from tangleway.negotiation import Element, ElementKind, Tariff

ENERGY = Element(kind=ElementKind.ENERGY, price=400_000)
FLAT = Element(kind=ElementKind.FLAT, price=250_000)
SHOWN = Tariff(elements=(FLAT, ENERGY), minimum=50_000)


def priced(element, price):
    return msgspec.structs.replace(element, price=price)


@pytest.mark.parametrize(
    ("now", "expected"),
    [
        (SHOWN, False),
        (msgspec.structs.replace(SHOWN, maximum=5_000_000), False),
        (Tariff(elements=(FLAT, priced(ENERGY, 399_999)), minimum=0), False),
        (Tariff(elements=(FLAT, priced(ENERGY, 400_001)), minimum=50_000), True),
        (Tariff(elements=(FLAT, ENERGY), minimum=50_001), True),
        (Tariff(elements=(FLAT, ENERGY, FLAT), minimum=50_000), True),
        (Tariff(elements=(FLAT,)), False),
        (Tariff(elements=(ENERGY, FLAT), minimum=50_000), True),
    ],
)
def test_tariff_is_more_expensive_only_if_an_element_or_the_minimum_is_higher(now, expected):
    assert is_more_expensive(now, SHOWN) is expected


@pytest.mark.parametrize(("price", "expected"), [(300_000, False), (300_001, True)])
def test_later_arrival_that_brings_the_evening_rate_closer_does_not_count_as_a_price_rise(
    price, expected
):
    """It begins at the same time of day."""
    evening = Element(kind=ElementKind.TIME, price=300_000, from_s=3_600)
    later = Tariff(elements=(msgspec.structs.replace(evening, price=price, from_s=3_000),))
    assert is_more_expensive(later, Tariff(elements=(evening,)))
    assert is_more_expensive(later, Tariff(elements=(evening,)), may_shift=True) is expected
