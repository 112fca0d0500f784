"""`run.roads`, GeoJSON and the page show which roads the cars have used."""

import json
import re

import pytest

import tangleway as tw

PLACES = {"west": [0, 0], "mill": [5_000, 0], "east": [10_000, 0], "north": [5_000, 4_000]}
ROADS = [
    {"ends": ["west", "mill"], "name": "West <Road>"},
    {"ends": ["east", "mill"], "name": "Bridge", "shape_m": [[10_000, -1_000], [5_000, -1_000]]},
    {"ends": ["mill", "north"]},
    {"ends": ["north", "east"], "length_m": 20_000},
]
GATE = {"name": "gate", "road": ["east", "mill"], "at_m": 3_000, "price": "0.10"}


def town(*cars, **keys):
    places = [{"name": name, "position_m": at_m} for name, at_m in PLACES.items()]
    return {"begins_at": "07:00", "place": places, "road": ROADS, "vehicle": list(cars)} | keys


def car(*steps, **keys):
    there = {"step": "drive", "to": "east", "depart_s": "07:57"}
    return {"place": "west", "itinerary": [there, *steps]} | keys


@pytest.fixture(scope="module")
def run():
    site = {"name": "site", "place": "mill", "outlets": 1, "price": "0.50"}
    charging = car({"step": "charge", "energy_wh": "2 kWh"})
    return tw.simulate(town(car(count=2), charging, toll_gate=[GATE], charger=[site]))


def test_car_counts_in_the_hour_and_direction_in_which_it_enters_a_road(run):
    assert [tuple(row.values()) for row in run.roads] == [
        ("west", "mill", "West <Road>", 7, 3, 15),
        ("east", "mill", "Bridge", 8, 1, 7),
        ("mill", "east", "Bridge", 8, 3, 21),
    ]
    assert sum(step["km"] for step in run.steps) == 43


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    ("keys", "km"),
    [
        ({"lasts_s": "1 h"}, 2.5),
        ({"toll_gate": [GATE | {"service_s": "2 h"}], "lasts_s": "2 h"}, None),
        ({"toll_gate": [GATE], "fault": [{"kill": "gate", "at_s": "08:04", "away_s": "9 h"}]}, 37),
    ],
    ids=["the scenario ends on a road", "it ends in a queue", "the car turns back at a gate"],
)
def test_kilometres_of_roads_equal_those_of_steps_if_a_drive_breaks_off(keys, km):
    run = tw.simulate(town(car(policy="cheapest" if km is None else "fastest"), **keys))

    driven_km = sum(step["km"] for step in run.steps)
    mapped = [each["properties"].get("km", 0) for each in run.to_geojson()["features"]]
    assert driven_km == pytest.approx(km or driven_km, abs=0.1)
    assert sum(row["km"] for row in run.roads) == pytest.approx(driven_km, abs=0.001)
    assert sum(mapped) == pytest.approx(driven_km, abs=0.001)


def test_geojson_has_all_roads_and_sellers_with_their_results(run, tmp_path):
    collection = run.to_geojson(tmp_path / "run.geojson")

    assert json.loads((tmp_path / "run.geojson").read_text("utf-8")) == collection
    *roads, site, gate = (each["properties"] for each in collection["features"])
    assert [(road["cars"], road["km"]) for road in roads] == [(3, 15), (4, 28), (0, 0), (0, 0)]
    assert site == {"kind": "charger", "name": "site", "sales": 1, "kwh": 2, "paid": 1}
    assert (gate["sales"], gate["paid"]) == (4, 0.4)
    on_the_bend = pytest.approx([8_000 / 111_195, -1_000 / 111_195], rel=0.002)
    assert collection["features"][-1]["geometry"] == {"type": "Point", "coordinates": on_the_bend}


def test_page_colours_the_used_roads_by_their_traffic(run, tmp_path):
    run.save_page(tmp_path / "run.html")
    page = (tmp_path / "run.html").read_text("utf-8")

    assert re.findall(r'<path class="traffic-(\d)" d="([^"]*)"><title>([^<]*)', page) == [
        ("3", "M0 0 5000 0", "West &lt;Road&gt;: 3"),
        ("4", "M10000 0 10000 1000 5000 1000 5000 0", "Bridge: 4"),
    ]
