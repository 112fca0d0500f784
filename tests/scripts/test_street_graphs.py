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
        (street(length=450), "length_m", 500),
        (street(ends=[{"pos": (0, 0)}, {"pos": (30, 40)}]), "length_m", 50),
        (street(maxspeed="25 mph"), "speed_limit_kmh", 40),
        (street(maxspeed=["30", "60"]), "speed_limit_kmh", 45),
        (street(maxspeed="DE:urban"), "speed_limit_kmh", 50),
        (street(maxspeed="30", speed_kph=70.2), "speed_limit_kmh", 70),
        (street(maxspeed="3", speed_kph=math.nan), "speed_limit_kmh", 5),
    ],
)
def test_an_edge_becomes_a_road(graph, key, expected):
    assert tw.streets(graph)["road"][0][key] == expected


@pytest.mark.parametrize("crs", ["epsg:4326", None])
def test_degrees_become_metres(crs):
    graph = street(ends=[{"x": 10, "y": 60}, {"x": 10.02, "y": 60.01}], crs=crs)

    assert tw.streets(graph)["place"][1]["position_m"] == pytest.approx([1112, 1112], abs=1)


@pytest.mark.parametrize(
    ("graph", "words"),
    [("town.net.xml", "readNet"), (nx.Graph(), "no streets"), (nx.path_graph(2), "no position")],
)
def test_what_is_no_street_graph_is_refused(graph, words):
    with pytest.raises(InputError, match=words):
        tw.streets(graph)
