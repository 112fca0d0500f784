"""A road map that exists can be driven on; anything else is refused with a reason."""

from typing import Any

import msgspec
import pytest

from vehicle_agent import RoadMap

PLACES = [{"name": "home", "position_m": [0, 0]}, {"name": "work", "position_m": [300, 400]}]
ROAD = {"ends": ["home", "work"]}
GATE = {"name": "toll", "ends": ["home", "work"], "at_m": 100}


def read(**changes: Any) -> RoadMap:
    """Return a small map as a file would say it, with some tables replaced."""
    table: dict[str, Any] = {"places": PLACES, "roads": [ROAD], "gates": [GATE]}
    return msgspec.convert(table | changes, RoadMap)


def test_places_roads_and_gates_are_read_from_a_map() -> None:
    road_map = read()
    assert [place.name for place in road_map.places] == ["home", "work"]
    assert road_map.roads[0].speed_limit_kmh == 50
    assert road_map.gates[0].at_m == 100


@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({"places": []}, "a road map needs 1 to"),
        (
            {"places": [*PLACES, PLACES[0]]},
            "the road map has place 'home' 2 times: give each its own name",
        ),
        ({"gates": [GATE, GATE]}, "the road map has gate 'toll' 2 times: give each its own name"),
        ({"roads": [{"ends": ["home", "moon"]}]}, "ends at 'moon', which is not on the map"),
        ({"roads": []}, "which is not a road of the map"),
        ({"gates": [GATE | {"ends": ["work", "home"]}]}, "which is not a road of the map"),
        ({"gates": [GATE | {"at_m": 501}]}, "is 501 m along a road of 500 m"),
        ({"roads": [ROAD | {"speed_limit_kmh": 0}]}, "`int` >= 5"),
        ({"roads": [ROAD | {"lanes": 2}]}, "unknown field `lanes`"),
    ],
)
def test_invalid_map_is_refused_with_the_reason(changes: dict[str, Any], sentence: str) -> None:
    with pytest.raises(msgspec.ValidationError, match=sentence):
        read(**changes)


def test_a_road_may_be_shorter_than_the_straight_line() -> None:
    assert read(roads=[ROAD | {"length_m": 400}]).roads[0].length_m == 400
