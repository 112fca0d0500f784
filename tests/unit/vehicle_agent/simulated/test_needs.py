"""Itineraries as settings write them, and what follows from them."""

from typing import Any

import msgspec
import pytest

from vehicle_agent import (
    BatteryModel,
    Charge,
    Drive,
    Itinerary,
    Park,
    SpendingLimits,
)
from vehicle_agent.battery import Battery
from vehicle_agent.simulated.needs import Pass
from vehicle_agent.simulated.roads.road import RouteCrossing

STEPS: list[dict[str, Any]] = [
    {"step": "drive", "to": "mall", "depart_s": 60},
    {"step": "charge", "to_percent": 80, "budget": 9_000_000, "by_s": 7_200},
    {"step": "park", "duration_s": 3_600, "budget": 4_000_000, "near": "mall"},
    {"step": "drive", "to": "home"},
]


def test_itinerary_steps_are_parsed_into_their_types() -> None:
    itinerary = msgspec.convert(STEPS, Itinerary)
    assert itinerary == (
        Drive(to="mall", depart_s=60),
        Charge(budget=9_000_000, to_percent=80, by_s=7_200),
        Park(budget=4_000_000, duration_s=3_600, near="mall"),
        Drive(to="home"),
    )


@pytest.mark.parametrize(
    ("step", "sentence"),
    [
        ({"step": "fly"}, "Invalid value 'fly'"),
        ({"step": "drive"}, "missing required field `to`"),
        ({"step": "charge", "budget": 1}, "either to_percent or energy_wh"),
        ({"step": "charge", "budget": 1, "to_percent": 1, "energy_wh": 1}, "either to_percent"),
        ({"step": "charge", "budget": 0, "to_percent": 80}, ">= 1|> 0"),
        ({"step": "park", "budget": 1, "duration_s": 0}, "> 0"),
        ({"step": "park", "budget": 1, "duration_s": 1, "bay": 7}, "unknown field `bay`"),
    ],
)
def test_invalid_itinerary_step_is_refused_with_the_reason(
    step: dict[str, Any], sentence: str
) -> None:
    with pytest.raises(msgspec.ValidationError, match=sentence):
        msgspec.convert([step], Itinerary)


@pytest.mark.parametrize(
    ("charge", "wanted_wh"),
    [
        (Charge(budget=1, to_percent=80), 3_000),
        (Charge(budget=1, to_percent=20), 0),
        (Charge(budget=1, energy_wh=1_234), 1_234),
        (Charge(budget=1, energy_wh=9_999), 5_000),
    ],
)
def test_requested_energy_never_exceeds_the_batterys_free_capacity(
    charge: Charge, wanted_wh: int
) -> None:
    battery = Battery(BatteryModel(capacity_wh=10_000), energy_wh=5_000)
    assert charge.wanted_wh(battery) == wanted_wh


def test_itinerary_step_for_a_toll_takes_its_gate_from_the_route() -> None:
    need = Pass.through(RouteCrossing("west", 10.0, 1.0), budget=7, vehicle_class="van")
    assert need == Pass(gate="west", budget=7, vehicle_class="van")


@pytest.mark.parametrize(
    ("spent", "held", "room"), [(0, 0, 60), (50, 0, 50), (50, 30, 20), (90, 20, 0), (0, 60, 0)]
)
def test_available_amount_respects_both_the_spending_and_the_hold_limit(
    spent: int, held: int, room: int
) -> None:
    """Open holds count against what may be spent and against what may be held."""
    assert SpendingLimits(spend_max=100, hold_max=60).room(spent=spent, held=held) == room
