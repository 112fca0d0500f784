"""A journey tells where the car is and what it used, at any simulated time."""

import pytest

from vehicle_agent import BatteryModel, Gate, Place, Road, RoadMap
from vehicle_agent.battery import Battery
from vehicle_agent.errors import NotEnoughChargeError
from vehicle_agent.simulated.roads.consumption import Consumption
from vehicle_agent.simulated.roads.journey import Journey, Whereabouts, check_reach
from vehicle_agent.simulated.roads.road import RoadNetwork

ROADS = RoadNetwork(
    RoadMap(
        places=(Place("a", (0.0, 0.0)), Place("b", (1_000.0, 0.0)), Place("c", (1_000.0, 2_000.0))),
        roads=(
            Road(ends=("a", "b"), speed_limit_kmh=36),
            Road(ends=("b", "c"), speed_limit_kmh=72),
        ),
        gates=(Gate(name="gate", ends=("b", "c"), at_m=1_000),),
    )
)
"""100 s at 10 m/s, then 100 s at 20 m/s, with a gate in the middle of the second road."""

EVEN = Consumption(rolling_wh_per_km=100, drag_wh_per_km=0, auxiliary_w=0)
"""A vehicle that takes 100 Wh a kilometre at any speed."""


@pytest.fixture
def journey() -> Journey:
    """Return a drive from a to c that begins at 1,000 s."""
    return Journey(route=ROADS.route("a", "c"), departed_s=1_000, consumption=EVEN)


@pytest.mark.parametrize(
    ("at_s", "position_m", "driven_m", "place", "speed_kmh"),
    [
        (0, (0, 0), 0, "a", 0),
        (1_000, (0, 0), 0, "a", 36),
        (1_050, (500, 0), 500, "a", 36),
        (1_100, (1_000, 0), 1_000, "b", 72),
        (1_150, (1_000, 1_000), 2_000, "b", 72),
    ],
)
def test_position_distance_and_speed_follow_the_route_over_time(
    journey: Journey,
    *,
    at_s: float,
    position_m: tuple[float, float],
    driven_m: float,
    place: str,
    speed_kmh: int,
) -> None:
    expected = Whereabouts(position_m, driven_m, place, speed_kmh, arrived=False)
    assert journey.whereabouts(at_s) == expected


def test_car_stays_at_its_destination_from_the_arrival_time_on(journey: Journey) -> None:
    assert journey.arrival_s == 1_200
    for at_s in (1_200, 9_999):
        assert journey.whereabouts(at_s) == Whereabouts((1_000, 2_000), 3_000, "c", 0, arrived=True)


def test_energy_used_grows_with_the_distance_driven(journey: Journey) -> None:
    """It is rounded up."""
    used_wh = [journey.energy_wh(at_s) for at_s in (0, 1_000, 1_001, 1_100, 1_200, 9_999)]
    assert used_wh == [0, 0, 1, 100, 300, 300]
    assert journey.energy_wh_total == 300


def test_wait_at_a_gate_delays_the_arrival_and_uses_no_energy(journey: Journey) -> None:
    (gate,) = journey.route.passages
    assert journey.reaches_s(gate) == 1_150
    waiting = journey.with_wait(at_m=gate.at_m, duration_s=60)
    assert waiting.reaches_s(gate) == 1_150
    assert waiting.whereabouts(1_170) == Whereabouts((1_000, 1_000), 2_000, "b", 0, arrived=False)
    assert waiting.energy_wh(1_150) == waiting.energy_wh(1_210) == 200
    assert (waiting.arrival_s, waiting.energy_wh_total) == (1_260, 300)
    assert waiting.whereabouts(1_235) == journey.whereabouts(1_175)


def test_car_can_wait_at_the_start_on_the_route_and_just_before_arrival(journey: Journey) -> None:
    waiting = journey
    for at_m in (3_000, 0, 1_000):
        waiting = waiting.with_wait(at_m=at_m, duration_s=10)
    assert waiting.whereabouts(1_005).driven_m == 0
    assert waiting.whereabouts(1_115) == Whereabouts((1_000, 0), 1_000, "b", 0, arrived=False)
    assert waiting.whereabouts(1_225) == Whereabouts((1_000, 2_000), 3_000, "c", 0, arrived=False)
    assert waiting.whereabouts(1_230).arrived


def test_journey_to_the_current_place_takes_no_time_or_energy() -> None:
    journey = Journey(route=ROADS.route("b", "b"), departed_s=5, consumption=EVEN)
    assert journey.whereabouts(5) == Whereabouts((1_000, 0), 0, "b", 0, arrived=True)
    assert (journey.arrival_s, journey.energy_wh_total) == (5, 0)


def test_route_that_needs_more_energy_than_the_battery_has_is_refused(journey: Journey) -> None:
    model = BatteryModel()
    check_reach(journey, Battery(model, energy_wh=300))
    with pytest.raises(
        NotEnoughChargeError,
        match="the route needs 300 Wh, but the battery has 299 Wh: charge first",
    ):
        check_reach(journey, Battery(model, energy_wh=299))


def test_default_consumption_rises_with_speed_as_documented() -> None:
    car = Consumption()
    figures = [round(car.wh_per_km(speed_kmh)) for speed_kmh in (50, 100, 130)]
    assert figures == [120, 168, 216]
