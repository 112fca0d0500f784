"""The battery: what it holds, takes and needs, and how long charging lasts."""

import math
from itertools import pairwise

import msgspec
import pytest

from vehicle_agent import BatteryModel
from vehicle_agent.battery import Battery, CurvePoint

FLAT = BatteryModel(capacity_wh=10_000, curve=(CurvePoint(0, 5_000), CurvePoint(100, 5_000)))
"""Five kilowatts until full."""

FALLING = BatteryModel(
    capacity_wh=10_000,
    curve=(CurvePoint(0, 10_000), CurvePoint(50, 10_000), CurvePoint(100, 2_000)),
)
"""Ten kilowatts until half, then ever less."""


def test_charging_stops_at_full() -> None:
    """`charge` returns the energy that the battery has taken."""
    battery = Battery(FLAT, energy_wh=9_500)
    assert battery.charge(300) == 300
    assert battery.charge(300) == 200
    assert (battery.energy_wh, battery.percent, battery.demand_w) == (10_000, 100, 0)


def test_driving_stops_at_empty() -> None:
    """`drive` returns the energy that the battery has supplied."""
    battery = Battery(FLAT, energy_wh=500)
    assert battery.drive(300) == 300
    assert battery.drive(300) == 200
    assert (battery.energy_wh, battery.percent, battery.demand_w) == (0, 0, 5_000)


@pytest.mark.parametrize(
    ("energy_wh", "power_w"), [(0, 10_000), (5_000, 10_000), (7_500, 6_000), (9_999, 2_000)]
)
def test_power_demand_is_interpolated_along_the_charging_curve(
    energy_wh: int, power_w: int
) -> None:
    assert abs(Battery(FALLING, energy_wh=energy_wh).demand_w - power_w) <= 1


def test_missing_energy_is_rounded_up_and_never_negative() -> None:
    battery = Battery(FLAT, energy_wh=5_000)
    assert [battery.missing_wh(percent) for percent in (40, 50, 50.001, 80)] == [0, 0, 1, 3_000]


def test_time_to_charge_is_energy_over_the_lower_of_car_and_charger_power() -> None:
    battery = Battery(FLAT, energy_wh=0)
    assert battery.time_to_charge_s(2_500, power_w_limit=9_000) == pytest.approx(1_800)
    assert battery.time_to_charge_s(2_500, power_w_limit=2_500) == pytest.approx(3_600)
    assert battery.time_to_charge_s(0, power_w_limit=2_500) == 0
    assert battery.time_to_charge_s(1, power_w_limit=0) == math.inf


@pytest.mark.parametrize("limit_w", [1_000, 2_000, 5_000, 10_000, 50_000])
@pytest.mark.parametrize(("from_wh", "to_wh"), [(0, 10_000), (4_000, 9_000), (6_000, 12_000)])
def test_time_to_charge_formula_agrees_with_numerical_integration(
    from_wh: int, to_wh: int, limit_w: int
) -> None:
    steps_wh = [from_wh + i * (min(to_wh, 10_000) - from_wh) / 2_000 for i in range(2_001)]
    summed_s = sum(
        3_600 * (after - before) / min(limit_w, FALLING.power_w((before + after) / 2))
        for before, after in pairwise(steps_wh)
    )
    calculated_s = FALLING.time_to_charge_s(from_wh=from_wh, to_wh=to_wh, power_w_limit=limit_w)
    assert calculated_s == pytest.approx(summed_s, rel=1e-4)


@pytest.mark.parametrize(
    "curve",
    [
        (CurvePoint(0, 1),),
        (CurvePoint(1, 1), CurvePoint(100, 1)),
        (CurvePoint(0, 1), CurvePoint(99, 1)),
    ],
)
def test_charging_curve_must_span_0_to_100_percent(curve: tuple[CurvePoint, ...]) -> None:
    with pytest.raises(
        ValueError, match="a charging curve must start with a point at 0 % and end at 100 %"
    ):
        BatteryModel(curve=curve)


def test_charging_curve_needs_rising_percentages_and_positive_power() -> None:
    with pytest.raises(
        ValueError, match="the points of a charging curve must have rising percentages"
    ):
        BatteryModel(
            curve=(CurvePoint(0, 1), CurvePoint(50, 1), CurvePoint(50, 2), CurvePoint(100, 1))
        )
    with pytest.raises(msgspec.ValidationError, match=">= 1"):
        msgspec.convert({"percent": 1, "power_w": 0}, CurvePoint)


def test_default_battery_charges_from_10_to_80_percent_in_20_to_30_minutes() -> None:
    model = BatteryModel()
    time_s = model.time_to_charge_s(from_wh=5_800, to_wh=46_400, power_w_limit=150_000)
    assert 1_200 < time_s < 1_800
    assert model.power_w_max == 125_000
