"""Routes: the shortest by time, with their gates; detours; nearest places."""

import pytest

from vehicle_agent import Gate, Place, Road, RoadMap
from vehicle_agent.errors import NoRouteError, UnknownPlaceError
from vehicle_agent.simulated.roads.road import RoadNetwork, RouteCrossing

TOWN = RoadMap(
    places=(
        Place("home", (0.0, 0.0)),
        Place("centre", (1_000.0, 0.0)),
        Place("work", (2_000.0, 0.0)),
        Place("mall", (1_000.0, 1_000.0)),
        Place("island", (9_000.0, 9_000.0)),
    ),
    roads=(
        Road(ends=("home", "centre"), speed_limit_kmh=36),
        Road(ends=("centre", "work"), speed_limit_kmh=36),
        Road(ends=("home", "mall"), length_m=1_500, speed_limit_kmh=72, one_way=True),
        Road(ends=("mall", "work"), length_m=1_500, speed_limit_kmh=72),
    ),
    gates=(
        Gate(name="tunnel", ends=("home", "mall"), at_m=750),
        Gate(name="late", ends=("mall", "work"), at_m=1_000),
        Gate(name="soon", ends=("mall", "work"), at_m=500),
    ),
)
"""Home to work is 2 km through the centre at 10 m/s, or 3 km by the mall at 20 m/s."""


@pytest.fixture
def network() -> RoadNetwork:
    """Return the roads of a small town."""
    return RoadNetwork(TOWN)


def test_route_is_the_fastest_not_the_shortest(network: RoadNetwork) -> None:
    route = network.route("home", "work")
    assert route.places == ("home", "mall", "work")
    assert (route.length_m, route.duration_s) == (3_000, 150)
    assert route.destination == "work"


def test_route_lists_its_toll_gates_in_order_with_distance_and_time(network: RoadNetwork) -> None:
    assert network.route("home", "work").passages == (
        RouteCrossing("tunnel", 750, 37.5),
        RouteCrossing("soon", 2_000, 100.0),
        RouteCrossing("late", 2_500, 125.0),
    )


def test_return_route_lists_the_gates_in_reverse_order(network: RoadNetwork) -> None:
    crossings = network.route("work", "mall").passages
    assert [(crossing.gate, crossing.at_m) for crossing in crossings] == [
        ("late", 500),
        ("soon", 1000),
    ]


def test_one_way_roads_are_respected(network: RoadNetwork) -> None:
    assert network.route("mall", "home").places == ("mall", "work", "centre", "home")


def test_route_can_avoid_a_toll_gate(network: RoadNetwork) -> None:
    route = network.route("home", "work", avoid=frozenset({"tunnel"}))
    assert (route.places, route.passages) == (("home", "centre", "work"), ())
    assert network.route("home", "work").length_m == 3_000


def test_unreachable_destination_raises_no_route_error(network: RoadNetwork) -> None:
    with pytest.raises(NoRouteError, match="from 'home' to 'island': add one"):
        network.route("home", "island")
    with pytest.raises(NoRouteError, match="around soon, tunnel"):
        network.route("mall", "work", avoid=frozenset({"tunnel", "soon"}))


def test_unknown_place_raises_an_error_that_lists_the_known_ones(network: RoadNetwork) -> None:
    for origin, destination in (("hmoe", "work"), ("work", "hmoe")):
        with pytest.raises(UnknownPlaceError, match="no place 'hmoe': choose one of home, centre"):
            network.route(origin, destination)


def test_route_from_a_place_to_itself_has_zero_length(network: RoadNetwork) -> None:
    route = network.route("home", "home")
    assert (route.length_m, route.duration_s, route.destination) == (0, 0, "home")


def test_detour_is_the_extra_distance_and_time_over_the_direct_route(network: RoadNetwork) -> None:
    assert network.detour("home", "mall", "work") == (0, 0)
    assert network.detour("home", "centre", "work") == (0, 50)
    assert network.detour("work", "mall", "work") == (3_000, 150)


def test_the_nearest_place_is_found(network: RoadNetwork) -> None:
    """Ties fall to the first name."""
    assert network.nearest((990, 100)) == "centre"
    assert network.nearest((1_500, 0)) == "centre"
    assert network.position_m("mall") == (1_000, 1_000)


def test_routing_is_deterministic(network: RoadNetwork) -> None:
    assert network.route("home", "work") == network.route("home", "work")
    assert RoadNetwork(TOWN).route("home", "work") == network.route("home", "work")
