"""What a charger asks for, and how far it goes."""

import datetime as dt
from typing import Any

import msgspec
import pytest

from charger_agent.policy import (
    Pricing,
    agreed_slice,
    at_risk,
    limit_life_s,
    present_tariff,
    session_limits,
    slice_worth,
)
from tangleway.negotiation import (
    Element,
    ElementKind,
    HourPrice,
    Limits,
    Needs,
    Service,
    Tariff,
    Terms,
)

BASE = Tariff(
    elements=(
        Element(kind=ElementKind.ENERGY, price=400_000),
        Element(kind=ElementKind.PARKING_TIME, price=6_000_000, step=60),
    )
)
PRICING = Pricing(
    tariff=BASE,
    load_percent=50,
    hours=(
        HourPrice(from_hour=17, until_hour=21, percent=150),
        HourPrice(from_hour=22, until_hour=6, percent=80),
    ),
)


@pytest.mark.parametrize(
    ("load", "hour", "price"),
    [
        (0, 12, 400_000),
        (0.5, 12, 500_000),
        (1, 12, 600_000),
        (7, 12, 600_000),
        (0, 17, 600_000),
        (0, 21, 400_000),
        (0, 23, 320_000),
        (0, 24 + 5, 320_000),
        (0, 6, 400_000),
        (1, 20.99, 900_000),
    ],
)
def test_energy_price_depends_on_site_load_and_hour(load: float, hour: float, price: int) -> None:
    """Other prices stay the same."""
    tariff = present_tariff(PRICING, load=load, at_s=hour * 3_600)
    assert tariff.price(ElementKind.ENERGY) == price
    assert tariff.price(ElementKind.PARKING_TIME) == 6_000_000


def test_hourly_prices_start_from_the_configured_first_hour() -> None:
    """Second 0 is the first hour of the scenario."""
    pricing = msgspec.structs.replace(PRICING, first_hour=16)
    prices = [
        present_tariff(pricing, load=0, at_s=at_s).price(ElementKind.ENERGY) for at_s in (0, 3_600)
    ]
    assert prices == [400_000, 600_000]


def asked(energy: int, **changes: Any) -> Tariff:
    """Return a counter-offer with a price for energy and some other fields."""
    return Tariff(elements=(Element(kind=ElementKind.ENERGY, price=energy),), **changes)


def test_session_limits_cover_energy_time_power_and_cost_with_a_margin() -> None:
    """Energy, time for a slow car, and a tenth more power and money than are expected."""
    limits = session_limits(
        Needs(energy_wh=10_000, power_w_max=20_000),
        BASE,
        power_w_max=50_000,
        idle_s=600,
        reserved_s=0,
    )
    assert limits == Limits(
        power_w_max=55_000, energy_wh_max=10_000, time_s_max=3_000, amount_max=5_500_000
    )


@pytest.mark.parametrize(
    ("needs", "cap", "is_sold"),
    [
        (Needs(energy_wh=1_000), None, True),
        (Needs(energy_wh=0), None, False),
        (Needs(energy_wh=-5), None, False),
        (Needs(energy_wh=1_000), 300_000, True),
        (Needs(energy_wh=1_000), 0, False),
    ],
)
def test_offer_needs_positive_energy_and_is_capped_by_the_buyers_budget(
    needs: Needs, cap: int | None, is_sold: bool
) -> None:
    limits = session_limits(
        needs, asked(400_000), power_w_max=11_000, idle_s=0, reserved_s=0, amount_cap=cap
    )
    assert (limits is not None) == is_sold
    assert limits is None or limits.amount_max == (cap or 440_000)


def test_no_offer_if_the_minimum_price_exceeds_the_buyers_budget() -> None:
    tariff = asked(1, minimum=500)
    limits = session_limits(
        Needs(energy_wh=1), tariff, power_w_max=1, idle_s=0, reserved_s=0, amount_cap=499
    )
    assert limits is None


@pytest.mark.parametrize(("slice_wh", "worth"), [(500, 200_000), (1, 400), (50_000, 1_000_000)])
def test_amount_per_payment_follows_the_energy_price_and_is_capped_by_the_session_maximum(
    slice_wh: int, worth: int
) -> None:
    limits = Limits(amount_max=1_000_000)
    assert slice_worth(BASE, limits, slice_wh=slice_wh) == worth
    assert slice_worth(asked(0), limits, slice_wh=slice_wh) == 1


@pytest.mark.parametrize(("said_wh", "slice_wh"), [(0, 2_000), (20, 2_000), (3_000, 3_000)])
def test_energy_per_payment_is_at_least_twice_the_meters_resolution(
    said_wh: int, slice_wh: int
) -> None:
    """Even if the owner has set less, because energy within a step is invisible."""
    limits = Limits(amount_max=10**9, power_w_max=11_000, energy_wh_max=10_000)
    worth = agreed_slice(BASE, limits, slice_wh=said_wh, meter_step_wh=1_000)
    assert worth == slice_worth(BASE, limits, slice_wh=slice_wh)


def test_power_limit_lasts_a_quarter_of_the_time_between_payments_or_the_devices_minimum() -> None:
    """The energy of that time is at risk, too."""
    terms = Terms(
        dialogue=bytes(16),
        service=Service.CHARGE,
        network=1,
        buyer=bytes(32),
        seller=bytes(32),
        place="left",
        tariff=BASE,
        limits=Limits(amount_max=10**9, power_w_max=150_000),
        slice_amount=80_000,
        start_by_us=0,
        hold_until_us=0,
    )
    assert limit_life_s(terms, speed=1.0) == pytest.approx(1.2)
    assert limit_life_s(terms, speed=1.0, shortest_limit_s=10.0) == 10.0
    assert at_risk(150_000, slice_wh=200, life_s=10.0).total_wh == 617
    assert at_risk(150_000, slice_wh=200, life_s=10.0, is_bounded=False).total_wh is None


def test_energy_price_follows_the_sites_time_zone_not_its_start_time() -> None:
    pricing = msgspec.structs.replace(PRICING, time_zone="Europe/Berlin")
    half_past_five = dt.datetime(2026, 7, 1, 15, 30, tzinfo=dt.UTC)
    tariffs = [
        present_tariff(pricing, load=0, at_s=at_s, at_us=round(half_past_five.timestamp() * 1e6))
        for at_s in (0, 40_000)
    ]
    evening = present_tariff(PRICING, load=0, at_s=17.5 * 3_600)
    assert tariffs == [evening, evening]
    assert evening != present_tariff(PRICING, load=0, at_s=0)


def test_published_tariff_is_fixed_regardless_of_load_or_bargaining() -> None:
    pricing = Pricing(tariff=PRICING.tariff, published=True)
    assert (pricing.floor_percent, pricing.load_percent, pricing.moves) == (100, 0, {})
    assert present_tariff(pricing, load=1, at_s=0) == PRICING.tariff
    with pytest.raises(ValueError, match="leave out load_percent, or published"):
        Pricing(tariff=PRICING.tariff, published=True, load_percent=10)
