"""Vehicles move along the roads of the map, and stand where they stood."""

from scenarios import find_scenario, load_scenario
from scenarios.reporting.city import Seen, city_of, way_along
from tangleway.dashboard import Streets

CROSS = Streets(
    places={"west": (0, 0), "centre": (100, 0), "north": (100, 100), "east": (300, 0)},
    roads=(("west", "centre"), ("centre", "north"), ("centre", "east")),
)


def test_a_way_turns_where_the_road_does():
    """Between two looks a car has driven round the corner, at one speed."""
    way = way_along(CROSS, "anna", [Seen(0, 50, 0), Seen(100, 100, 50)])
    assert way.points == (Seen(0, 50, 0), Seen(50, 100, 0), Seen(100, 100, 50))


def test_on_one_road_it_goes_straight_on():
    """No corner is put in where there is none."""
    way = way_along(CROSS, "anna", [Seen(0, 10, 0), Seen(5, 90, 0), Seen(9, 100, 0)])
    assert way.points == (Seen(0, 10, 0), Seen(5, 90, 0), Seen(9, 100, 0))


def test_who_stands_needs_two_points():
    """However often a standing car was seen, its first and its last moment remain."""
    way = way_along(CROSS, "anna", [Seen(at, 50, 0) for at in range(9)])
    assert way.points == (Seen(0, 50, 0), Seen(8, 50, 0))


def test_beside_all_roads_it_flies():
    """A point that no road has is joined straight: better a short cut than no way."""
    way = way_along(CROSS, "anna", [Seen(0, 20, 0), Seen(4, 20, 70)])
    assert way.points == (Seen(0, 20, 0), Seen(4, 20, 70))


def test_the_map_of_a_scenario():
    """Everybody who sells stands on it."""
    city = city_of(load_scenario(find_scenario("commute")))
    assert {shop.name: shop.kind for shop in city.shops} == {
        "mill-charger": "charger",
        "station-charger": "charger",
        "town-park": "car_park",
        "north-gate": "toll",
        "tunnel": "toll",
    }
    assert ("north", "centre") in city.roads
