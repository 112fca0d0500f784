"""A car charges in the cheapest quarter hours that have room."""

import pytest

from vehicle_agent.simulated.market.charging_plan import Quarter, plan_charging

STAY = [
    Quarter(3, 0.25, 4_000),
    Quarter(1, 0.25, 4_000),
    Quarter(1, 0.125, 2_000),
    Quarter(0, 0, 4_000),
]


@pytest.mark.parametrize(
    ("energy_wh", "plan_w"),
    [
        (0, [0, 0, 0, 0]),
        (500.1, [0, 2_001, 0, 0]),
        (1_500, [1_000, 4_000, 2_000, 0]),
        (9_000, [4_000, 4_000, 2_000, 0]),
    ],
)
def test_charging_is_planned_in_the_cheapest_quarter_hours_and_in_the_earlier_on_a_tie(
    energy_wh, plan_w
):
    assert plan_charging(energy_wh, STAY) == plan_w
