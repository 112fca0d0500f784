"""What car parks and toll gates ask for."""

import pytest

from parking_agent import ParkingPricing, TollPricing, toll_tariff
from parking_agent.policy import parking_tariff, slice_worth, stay_limits, toll_limits
from tangleway.negotiation import Element, ElementKind, HourPrice, Limits, Needs, Tariff


def tariff(time: int, overstay: int, *, flat: int = 0, maximum: int | None = None) -> Tariff:
    """Return a parking tariff."""
    return Tariff(
        elements=(
            Element(kind=ElementKind.FLAT, price=flat),
            Element(kind=ElementKind.TIME, price=time, step=60),
            Element(kind=ElementKind.PARKING_TIME, price=overstay, step=60),
        ),
        maximum=maximum,
    )


RUSH = HourPrice(from_hour=7, until_hour=9, percent=200)
PRICING = ParkingPricing(tariff=tariff(1_000, 3_000, flat=50), hours=(RUSH,))


@pytest.mark.parametrize(
    ("occupancy", "hour", "prices"),
    [
        (0, 12, (50, 1_000, 3_000)),
        (0.5, 12, (50, 1_250, 3_750)),
        (1, 12, (50, 1_500, 4_500)),
        (0, 7, (50, 2_000, 6_000)),
        (1, 24 + 8.9, (50, 3_000, 9_000)),
        (-1, 9, (50, 1_000, 3_000)),
    ],
)
def test_parking_price_depends_on_occupancy_and_hour(
    occupancy: float, hour: float, prices: tuple[int, int, int]
) -> None:
    """Time and overstay change; the flat fee does not."""
    offered = parking_tariff(PRICING, occupancy=occupancy, at_s=hour * 3_600)
    assert tuple(element.price for element in offered.elements) == prices


def test_tariff_with_overstay_cheaper_than_booked_time_is_refused() -> None:
    with pytest.raises(ValueError, match=r'"parking_time", price = "0\.001"'):
        ParkingPricing(tariff=tariff(1_000, 999))


def test_spending_limit_covers_booked_time_overstay_and_a_margin() -> None:
    """Two booked hours, half an hour more, and a tenth of money above it."""
    limits = stay_limits(
        Needs(time_s=7_200), tariff(1_000, 3_000), overstay_s=1_800, reserved_s=900
    )
    assert limits == Limits(time_s_max=7_200, amount_max=3_850)


@pytest.mark.parametrize(
    ("time_s", "cap", "amount_max"),
    [(7_200, 3_000, 3_000), (7_200, 2_000, 2_000), (7_200, 1_999, None), (0, None, None)],
)
def test_offer_requires_a_budget_that_covers_the_booked_time(
    time_s: int, cap: int | None, amount_max: int | None
) -> None:
    """Overstay may exceed the budget."""
    limits = stay_limits(
        Needs(time_s=time_s),
        tariff(1_000, 3_000),
        overstay_s=1_800,
        reserved_s=0,
        amount_cap=cap,
    )
    assert (limits.amount_max if limits else None) == amount_max


@pytest.mark.parametrize(("slice_s", "worth"), [(600, 500), (1, 1), (86_400, 9_000)])
def test_amount_per_payment_follows_the_higher_hourly_price_up_to_the_session_maximum(
    slice_s: int, worth: int
) -> None:
    limits = Limits(amount_max=9_000)
    assert slice_worth(tariff(1_000, 3_000), limits, slice_s=slice_s) == worth


TOLL = TollPricing(classes={"car": 1_000, "truck": 4_001}, hours=(RUSH,))


@pytest.mark.parametrize(
    ("vehicle_class", "hour", "price"),
    [("car", 0, 1_000), ("car", 8, 2_000), ("truck", 0, 4_001), ("truck", 8, 8_002)],
)
def test_toll_depends_on_vehicle_class_and_hour(vehicle_class: str, hour: int, price: int) -> None:
    """One flat price for each, and exactly that as the limit."""
    offered = toll_tariff(TOLL, vehicle_class=vehicle_class, at_s=hour * 3_600)
    assert offered == Tariff(elements=(Element(kind=ElementKind.FLAT, price=price),))
    assert toll_limits(offered) == Limits(amount_max=price)


def test_unknown_vehicle_class_has_no_toll_and_empty_pricing_is_refused() -> None:
    assert toll_tariff(TOLL, vehicle_class="tank", at_s=0) is None
    with pytest.raises(
        ValueError, match="a toll gate needs a price for at least one vehicle class"
    ):
        TollPricing(classes={})
