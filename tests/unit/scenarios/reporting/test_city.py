"""Vehicles move along the roads of the map, and stand where they stood."""

from scenarios import find_scenario, load_scenario
from scenarios.reporting.city import Seen, city_of, way_along
from tangleway.dashboard import Streets

CROSS = Streets(
    places={"west": (0, 0), "centre": (100, 0), "north": (100, 100), "east": (300, 0)},
    roads=(("west", "centre"), ("centre", "north"), ("centre", "east")),
)


def test_vehicle_path_follows_the_road_around_a_corner():
    """Between two samples, the car has driven round the corner at constant speed."""
    way = way_along(CROSS, "anna", [Seen(0, 50, 0), Seen(100, 100, 50)])
    assert way.points == (Seen(0, 50, 0), Seen(50, 100, 0), Seen(100, 100, 50))


def test_path_along_one_road_gets_no_extra_corner():
    way = way_along(CROSS, "anna", [Seen(0, 10, 0), Seen(5, 90, 0), Seen(9, 100, 0)])
    assert way.points == (Seen(0, 10, 0), Seen(5, 90, 0), Seen(9, 100, 0))


def test_stationary_vehicle_keeps_only_its_first_and_last_point():
    way = way_along(CROSS, "anna", [Seen(at, 50, 0) for at in range(9)])
    assert way.points == (Seen(0, 50, 0), Seen(8, 50, 0))


def test_point_off_all_roads_is_joined_by_a_straight_line():
    way = way_along(CROSS, "anna", [Seen(0, 20, 0), Seen(4, 20, 70)])
    assert way.points == (Seen(0, 20, 0), Seen(4, 20, 70))


def test_scenario_map_contains_every_seller_and_its_roads():
    city = city_of(load_scenario(find_scenario("commute")))
    assert {shop.name: shop.kind for shop in city.shops} == {
        "mill-charger": "charger",
        "station-charger": "charger",
        "town-park": "car_park",
        "north-gate": "toll",
        "tunnel": "toll",
    }
    assert ("north", "centre") in city.roads
