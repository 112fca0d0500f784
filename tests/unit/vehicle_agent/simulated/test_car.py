"""A car on its map: what it reaches, and how it stands, goes on and turns back at a gate."""

import pytest

from tests.support.town.cars import car
from vehicle_agent.simulated.car import Car

pytestmark = pytest.mark.heavy

SPEED_M_S = 50 / 3.6
"""What all roads are driven at."""


def test_driving_deducts_the_journeys_energy_exactly_once() -> None:
    anna = Car(car())
    journey = anna.journey_on(anna.roads.route(anna.place, "square"), at_s=100)
    anna.depart(journey)
    for at_s in (100, 150, 150, 200):
        anna.use_energy(at_s)
    anna.arrive(journey.arrival_s)
    assert (anna.place, anna.journey, anna.doing) == ("square", None, "at square")
    assert 25_000 - anna.battery.energy_wh == journey.energy_wh_total


@pytest.mark.parametrize(("percent", "reaches"), [(50, True), (0, False)])
def test_destination_is_reachable_only_with_enough_charge(percent: float, reaches: bool) -> None:
    anna = Car(car(charge_percent=percent))
    assert anna.has_energy_for(anna.roads.route("home", "far")) is reaches


def planned_journey():
    anna = Car(car())
    return anna.journey_on(anna.roads.route(anna.place, "far"), at_s=0)


def standing() -> tuple[Car, float]:
    """Return a car that stands at the gate, and since when."""
    anna = Car(car())
    journey = anna.journey_on(anna.roads.route(anna.place, "far"), at_s=0)
    anna.depart(journey)
    (crossing,) = journey.route.passages
    reaches_s = journey.reaches_s(crossing)
    anna.stand(at_m=crossing.at_m, since_s=reaches_s)
    return anna, reaches_s


def test_status_shows_the_car_stopped_at_the_gate_while_it_waits() -> None:
    anna, since_s = standing()
    for at_s in (since_s, since_s + 1, since_s + 3_600):
        status = anna.status(at_s)
        assert (status["position_m"], status["speed_kmh"]) == ([3_000.0, 0.0], 0)
    assert anna.position_m(since_s - 10)[0] == pytest.approx(3_000 - 10 * SPEED_M_S)


def test_car_arrives_later_by_its_wait_and_uses_no_extra_energy() -> None:
    anna, since_s = standing()
    anna.use_energy(since_s + 60)
    anna.go_on(since_s + 60)
    assert anna.journey is not None
    assert anna.journey.arrival_s == pytest.approx(since_s + 60 + 1_000 / SPEED_M_S)
    anna.arrive(anna.journey.arrival_s)
    assert anna.place == "far"
    journey = planned_journey()
    assert 25_000 - anna.battery.energy_wh == journey.energy_wh_total


def test_turning_back_to_the_last_place_costs_time_and_energy() -> None:
    anna, since_s = standing()
    there_wh = planned_journey().energy_wh(since_s)
    assert anna.turn_back(since_s) == pytest.approx(1_000 / SPEED_M_S)
    assert (anna.place, anna.journey, anna.doing) == ("square", None, "turning back to square")
    assert 25_000 - anna.battery.energy_wh == pytest.approx(there_wh * 4 / 3, abs=2)
