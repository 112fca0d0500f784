"""Street graphs become maps with their directions, speeds and distances."""

import math

import networkx as nx
import pytest

import tangleway as tw
from ledger_core import InputError


def street(
    kind=nx.MultiDiGraph, *, ends=({"x": 0, "y": 0}, {"x": 300, "y": 400}), crs=None, **edge
):
    graph = kind(crs=crs)
    graph.add_nodes_from(enumerate(ends))
    graph.add_edge(0, 1, **edge)
    return graph


@pytest.mark.parametrize(
    ("graph", "key", "expected"),
    [
        (street(), "one_way", True),
        (street(nx.Graph), "one_way", False),
        (street(length="620.5"), "length_m", 620.5),
        (street(length=450), "length_m", 450),
        (street(ends=[{"pos": (0, 0)}, {"pos": (30, 40)}]), "length_m", 50),
        (street(mm_len=2_400), "length_m", 2_400),
        (street(name=["Mill Lane", "High Street"]), "name", "High Street"),
        (street(name="['Mill Lane', \"King's Road\"]"), "name", "King's Road"),
        (street(name=math.nan), "name", ""),
        (street(geometry="LINESTRING (0 0, 0 400, 300 400)"), "length_m", 700),
        (street(geometry="LINESTRING (300 400, 9 9, 1 2, 0 0)"), "shape_m", [[1, 2], [9, 9]]),
        (street(maxspeed="25 mph"), "speed_limit_kmh", 40),
        (street(maxspeed=["30", "60"]), "speed_limit_kmh", 45),
        (street(maxspeed="DE:urban"), "speed_limit_kmh", 50),
        (street(maxspeed="DE:rural"), "speed_limit_kmh", 100),
        (street(maxspeed="none"), "speed_limit_kmh", 130),
        (street(maxspeed="GB:zone20"), "speed_limit_kmh", 32),
        (street(maxspeed="['RU:urban', '80', 'signals']"), "speed_limit_kmh", 70),
        (street(maxspeed=None), "speed_limit_kmh", 50),
        (street(maxspeed="30", speed_kph=70.2), "speed_limit_kmh", 70),
        (street(maxspeed="3", speed_kph=math.nan), "speed_limit_kmh", 5),
    ],
)
def test_graph_edge_becomes_a_road_with_its_direction_length_and_speed_limit(graph, key, expected):
    assert tw.streets(graph)["road"][0][key] == expected


def test_unknown_speed_limits_give_one_warning():
    graph = street(maxspeed="signals")
    graph.add_edges_from([(1, 0, {"maxspeed": "XX:rural"}), (1, 0, {"maxspeed": math.nan})])

    with pytest.warns(UserWarning, match="2 of 3 roads .'signals', 'XX:rural'") as caught:
        tw.streets(graph)

    assert [each.filename for each in caught] == [__file__]


@pytest.mark.parametrize(
    ("crs", "span", "length"),
    [("EPSG:3857", 2000, 1000), ("EPSG:3857", 2000, None), ("EPSG:2263", 3281, 1000)],
    ids=["Mercator at 60 degrees north", "Mercator without lengths", "feet"],
)
def test_map_projection_does_not_distort_road_lengths_or_positions(crs, span, length):
    ends = [{"x": 0, "y": 8_399_738}, {"x": span, "y": 8_399_738}]

    town = tw.streets(street(ends=ends, crs=crs, length=length))

    assert town["road"][0]["length_m"] == pytest.approx(1000, abs=2)
    assert town["place"][1]["position_m"] == pytest.approx([1000, 0], abs=2)


@pytest.mark.parametrize("crs", ["epsg:4326", None])
def test_coordinates_in_degrees_are_converted_to_metres(crs):
    graph = street(ends=[{"x": 10, "y": 60}, {"x": 10.02, "y": 60.01}], crs=crs)

    assert tw.streets(graph)["place"][1]["position_m"] == pytest.approx([1112, 1112], abs=1)


@pytest.mark.parametrize(
    ("graph", "words"),
    [("town.net.xml", "readNet"), (nx.Graph(), "no streets"), (nx.path_graph(2), "no position")],
)
def test_input_that_is_not_a_street_graph_is_refused(graph, words):
    with pytest.raises(InputError, match=words):
        tw.streets(graph)


def test_car_takes_the_long_road_instead_of_a_footpath():
    ends = [{"x": 8.0, "y": 50.0}, {"x": 8.005, "y": 50.0}]
    graph = street(ends=ends, crs="epsg:4326", highway="residential", length=2_400)
    graph.add_edge(0, 1, highway="footway", length=360)
    car = {"place": 0, "itinerary": [{"step": "drive", "to": 1}]}

    with pytest.warns(UserWarning, match=r"forbid cars \(1\); 1 of 1 roads have no maxspeed"):
        town = tw.streets(graph)

    assert tw.simulate(town | {"vehicle": [car]}).steps[0]["km"] == 2.4


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    ("tags", "is_kept"),
    [
        ({"highway": "steps"}, False),
        ({"highway": ["residential", "cycleway"]}, False),
        ({"highway": "['footway', 'service']"}, False),
        ({"railway": "rail"}, False),
        ({"highway": "service", "access": ["yes", "no"]}, False),
        ({"highway": "primary", "railway": "tram", "access": math.nan}, True),
        ({"highway": "track"}, True),
        ({}, True),
    ],
)
def test_graph_loses_only_the_edges_whose_tags_forbid_cars_and_keeps_all_junctions(tags, is_kept):
    graph = street()
    graph.add_node(2, x=0, y=100)
    graph.add_edge(1, 2, **tags)

    town = tw.streets(graph)

    assert (len(town["place"]), len(town["road"])) == (3, 2 if is_kept else 1)


def test_motorway_without_a_stated_speed_is_fast():
    with pytest.warns(UserWarning, match="their kind decides"):
        assert tw.streets(street(highway="motorway"))["road"][0]["speed_limit_kmh"] == 110


def test_undirected_graph_keeps_a_one_way_road_or_warns_that_its_direction_is_lost():
    [road] = tw.streets(street(nx.Graph, oneway=True, **{"from": 1, "to": 0}))["road"]
    assert (road["ends"], road["one_way"]) == (["1", "0"], True)

    with pytest.warns(UserWarning, match=r"one-way roads \(1\) are open in both directions"):
        assert not tw.streets(street(nx.Graph, oneway=True))["road"][0]["one_way"]
