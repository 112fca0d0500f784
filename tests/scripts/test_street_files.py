"""Files of OpenStreetMap become maps of the roads that cars may use."""

import random
import sys
import warnings

import networkx as nx
import osmium
import pytest

import tangleway as tw
from ledger_core import InputError
from tests.support.osm_files import degrees, way, write_osm

MAIN = way(11, 12, 13, name="Main Street")


@pytest.fixture
def read(tmp_path):
    def read(*ways, **keys):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", UserWarning)
            return tw.streets(write_osm(tmp_path / "town.osm", *ways, **keys))

    return read


def directions(town):
    both = ([road["ends"]] + [road["ends"][::-1]] * (not road["one_way"]) for road in town["road"])
    return {(int(source), int(target)) for ends in both for source, target in ends}


def test_road_keeps_its_length_shape_name_and_speed(tmp_path):
    town = tw.streets(write_osm(tmp_path / "town.osm", way(11, 21, 22, name="Töölö <Road>")))

    [road] = town["road"]
    assert [place["name"] for place in town["place"]] == road["ends"] == ["11", "22"]
    assert road["length_m"] == pytest.approx(111.2 + 55.6, abs=0.2)
    assert road["shape_m"] == [pytest.approx([0, 111.2], abs=0.2)]
    assert (road["name"], road["speed_limit_kmh"], road["one_way"]) == ("Töölö <Road>", 40, False)


def test_binary_file_gives_the_same_map(tmp_path):
    text = write_osm(tmp_path / "town.osm", MAIN, way(12, 22, 23, 13, oneway="yes"))
    with osmium.SimpleWriter(str(tmp_path / "town.osm.pbf")) as writer:
        for each in osmium.FileProcessor(str(text)):
            writer.add(each)

    assert tw.streets(str(tmp_path / "town.osm.pbf")) == tw.streets(text)


@pytest.mark.parametrize(
    ("tags", "expected"),
    [
        ({}, {(11, 12), (12, 11)}),
        ({"oneway": "yes"}, {(11, 12)}),
        ({"oneway": "-1"}, {(12, 11)}),
        ({"junction": "roundabout"}, {(11, 12)}),
        ({"highway": "motorway"}, {(11, 12)}),
        ({"highway": "motorway", "oneway": "no"}, {(11, 12), (12, 11)}),
        ({"highway": "footway"}, set()),
        ({"highway": "footway", "access": "yes"}, set()),
        ({"highway": "track"}, set()),
        ({"highway": "construction", "motorcar": "yes"}, set()),
        ({"highway": "service", "area": "yes"}, set()),
        ({"access": "private"}, set()),
        ({"motor_vehicle": "no", "bus": "yes"}, set()),
        ({"access": "no", "motorcar": "yes"}, {(11, 12), (12, 11)}),
        ({"motor_vehicle": "delivery;destination"}, {(11, 12), (12, 11)}),
        ({"highway": "pedestrian", "motor_vehicle": "destination"}, {(11, 12), (12, 11)}),
    ],
)
def test_tags_decide_in_which_directions_cars_may_drive(read, tags, expected):
    around = (way(11, 21), way(21, 12))
    assert directions(read(way(11, 12, **tags), *around)) - directions(read(*around)) == expected


@pytest.mark.parametrize(
    ("tags", "speeds"),
    [
        ({"maxspeed": "", "highway": "trunk"}, [80]),
        ({"maxspeed": ""}, [30]),
        ({"maxspeed": "signals", "highway": "living_street"}, [10]),
        ({"maxspeed__backward": "60"}, [40, 60]),
    ],
)
def test_kind_of_road_decides_unless_a_speed_is_stated(read, tags, speeds):
    assert [road["speed_limit_kmh"] for road in read(way(11, 12, **tags))["road"]] == speeds


@pytest.mark.parametrize(
    ("tags", "is_open"),
    [
        ({"barrier": "bollard"}, False),
        ({"barrier": "bollard", "motorcar": "yes"}, True),
        ({"barrier": "toll_booth"}, True),
        ({"barrier": "gate", "access": "private"}, False),
    ],
)
def test_barrier_cuts_a_road_unless_cars_may_pass(read, tags, is_open):
    town = read(MAIN, way(11, 21), way(21, 13), node_tags={12: tags})
    assert ((11, 13) in directions(town)) == is_open


def test_road_that_was_drawn_in_an_editor_is_read(read):
    assert (13, -24) in directions(read(MAIN, way(13, -24)))


def test_one_warning_counts_all_that_was_left_out_or_assumed(tmp_path):
    others = [
        way(11, 21, highway="steps"),
        way(13, 23, oneway="yes"),
        way(51, 52),
        way(13, 14, 15, maxspeed=""),
    ]
    with pytest.warns(UserWarning, match="leaves out") as caught:
        town = tw.streets(write_osm(tmp_path / "town.osm", MAIN, *others, missing=[15]))

    assert [each.filename for each in caught] == [__file__]
    assert str(caught[0].message) == (
        "the map leaves out ways that are not for cars (1), parts of ways beyond its edge (1),"
        " roads that cars cannot both reach and leave (2); 1 of 2 roads have no maxspeed, so"
        " their kind decides: check the roads that matter to your study"
    )
    assert [place["name"] for place in town["place"]] == ["11", "13", "14"]


@pytest.mark.parametrize("seed", range(20))
def test_map_is_the_largest_part_in_which_all_places_can_be_reached(read, seed):
    chance = random.Random(seed)
    pairs = [(11, 12), (12, 11), *(chance.sample(range(11, 31), 2) for _ in range(30))]
    parts = list(nx.strongly_connected_components(nx.DiGraph(pairs)))

    town = read(*(way(*pair, oneway="yes") for pair in pairs))

    places = {int(place["name"]) for place in town["place"]}
    assert places in parts
    assert len(places) == max(map(len, parts))
    assert directions(town) == {tuple(pair) for pair in pairs if places.issuperset(pair)}


@pytest.mark.parametrize(
    ("name", "content", "words"),
    [
        ("town.osm.pbf", None, "does not exist"),
        ("town.osm.pbf", b"<html>Not found</html>", "no intact map"),
        ("town.osm", b'<osm version="0.6"><way id="1">', "no intact map"),
        ("town.osm", b'<osm version="0.6"><node id="1" lat="x" lon="1"/></osm>', "no intact map"),
        ("town.osm", b'<osm version="0.6"></osm>', "no streets for cars"),
        ("town.shp", b"", "only reads files that end in"),
    ],
)
def test_file_that_is_no_map_is_refused(tmp_path, name, content, words):
    if content is not None:
        (tmp_path / name).write_bytes(content)
    with pytest.raises(InputError, match=words):
        tw.streets(tmp_path / name)


def test_missing_library_is_named_with_its_extra(read, monkeypatch):
    monkeypatch.setitem(sys.modules, "osmium", None)
    with pytest.raises(InputError, match=r"needs the library osmium: .*maps"):
        read(MAIN)


@pytest.fixture
def town(read):
    return read(MAIN, way(12, 22, 32), way(13, 14, 24, name="Mill Lane"))


@pytest.mark.parametrize(
    ("written", "place"),
    [
        ("Main Street", "12"),
        (tuple(degrees(32)), "32"),
        ({"lat": 60.0021, "lon": 25.0045}, "24"),
        ([60, 25.0001], "11"),
        (13, "13"),
    ],
)
def test_street_or_coordinates_stand_for_a_place_wherever_one_is_named(town, written, place):
    drive = {"step": "drive", "to": written}
    charge = {"step": "charge", "energy_wh": "1 kWh"}
    cars = [
        {"place": written, "itinerary": [charge]},
        {"place": 11, "vary": {"place": [written]}, "itinerary": [charge]},
        {"place": 11, "itinerary": [drive]},
        {"place": 11, "itinerary": lambda car: None if car.step else drive},
    ]
    site = {"place": written, "outlets": 2, "price": "0.30"}

    steps = tw.simulate(town | {"charger": [site], "vehicle": cars}).steps

    assert [step["place"] for step in steps] == [place] * 4
    assert [step["km"] for step in steps if step["kind"] == "charge"] == [0, 0]


def test_car_that_joins_a_running_town_may_name_streets_and_the_town_can_be_saved(town, tmp_path):
    waits = {"place": 11, "itinerary": [{"step": "drive", "to": 12, "depart_s": "09:00"}]}
    site = {"place": "Mill Lane", "outlets": 1, "price": "0.30"}
    running = tw.start(town | {"vehicle": [waits], "charger": [site], "grid": {"limit_w": "5 kW"}})
    running.add({"place": "Main Street", "itinerary": [{"step": "drive", "to": degrees(32)}]})
    running.save(tmp_path / "town.toml")
    run = running.finish()

    assert [(row["from"], row["to"]) for row in run.roads] == [("12", "32"), ("11", "12")]
    assert tw.simulate(tmp_path / "town.toml").to_geojson() == run.to_geojson()


def test_added_road_and_its_gate_may_end_at_coordinates(town):
    ends = [degrees(32), degrees(24)]
    town["road"].append({"ends": ends, "name": "New Bridge"})
    gate = {"road": ends, "at_m": 10, "price": "0.01"}
    car = {"place": 32, "itinerary": [{"step": "drive", "to": 24}]}

    run = tw.simulate(town | {"toll_gate": [gate], "vehicle": [car]})

    assert ([row["name"] for row in run.roads], run.steps[0]["paid"]) == (["New Bridge"], 0.01)


@pytest.mark.parametrize(
    ("written", "without", "words"),
    [
        ([25.001, 60.001], "", r"vehicle\[0\].place: .* km from the map, .* latitude first"),
        ("Main Stret", "", "did you mean Main Street"),
        ([60.001, 25.001], "map", "the map has no latitudes and longitudes"),
        ([60.001, float("nan")], "", r"vehicle\[0\].place"),
    ],
)
def test_place_that_is_not_on_the_map_is_refused(town, written, without, words):
    town.pop(without, None)
    with pytest.raises(InputError, match=words):
        tw.simulate(town | {"vehicle": [{"place": written, "itinerary": []}]})


def test_results_lie_where_the_map_does_and_carry_its_credit(town, tmp_path):
    car = {"place": 13, "itinerary": [{"step": "drive", "to": 24}]}
    run = tw.simulate(town | {"vehicle": [car]})
    run.save_page(tmp_path / "run.html")

    collection = run.to_geojson()
    [lane] = (each for each in collection["features"] if each["properties"]["cars"])
    expected = [pytest.approx(degrees(node)[::-1], abs=2e-6) for node in (13, 14, 24)]
    assert lane["geometry"]["coordinates"] == expected
    assert collection["attribution"] == "© OpenStreetMap contributors, ODbL"
    assert collection["attribution"] in (tmp_path / "run.html").read_text("utf-8")
