"""The guide leads from a map file to an answer, and the included district is a plausible day."""

import json
import re
from collections import Counter

import osmium
import pytest

import tangleway as tw
from tests.support.osm_files import way, write_osm
from tests.support.project import ROOT

pytestmark = pytest.mark.heavy


def test_guide_leads_from_a_map_file_to_traffic_and_load(tmp_path, monkeypatch, capsys):
    page = (ROOT / "docs/start/district.md").read_text("utf-8")
    script, *further = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    rows = (way(*(10 * row + it for it in range(1, 5)), name=f"Row {row}") for row in range(1, 5))
    columns = (way(*(10 * it + column for it in range(1, 5))) for column in range(1, 5))
    text = write_osm(tmp_path / "district.osm", *rows, *columns)
    with osmium.SimpleWriter(str(tmp_path / "district.osm.pbf")) as writer:
        for each in osmium.FileProcessor(str(text)):
            writer.add(each)
    monkeypatch.chdir(tmp_path)

    exec("".join([script.replace("range(150)", "range(3)"), *further]), {})

    assert len(script.splitlines()) <= 25
    printed = capsys.readouterr().out
    assert printed.startswith("0 kWh are missing\n{'from': ")
    assert "Row " in printed
    assert json.loads((tmp_path / "district.geojson").read_text("utf-8"))["features"]
    assert "OpenStreetMap" in (tmp_path / "district.html").read_text("utf-8")


@pytest.fixture(scope="module")
def run():
    return tw.simulate("district")


def test_every_car_keeps_its_day_and_gets_its_energy(run):
    assert (run.warnings, run.skipped) == ((), [])
    assert all(step["wanted_kwh"] - step["kwh"] < 0.1 for step in run.steps)
    commutes = [it for it in run.steps if "commuter" in it["vehicle"] and it["kind"] == "drive"]
    assert Counter(step["step"] for step in commutes) == {0: 48, 2: 48}
    assert all(7 < it["end_h"] < 9.25 or 15.5 < it["end_h"] < 18 for it in commutes)


def test_only_taxis_use_the_fast_outlets(run):
    buyers = {sale["buyer"].partition("-")[0] for sale in run.sales if sale["seller"] == "fast-hub"}
    assert buyers == {"taxi"}


def test_peak_toll_sends_some_drivers_over_the_free_bridge(run):
    cars = Counter()
    for row in run.roads:
        cars[row["name"], row["hour"] in {8, 16, 17}] += row["cars"]

    assert cars["North Bridge", True] > cars["Old Bridge", True] > 5
    assert cars["North Bridge", False] < cars["Old Bridge", False]
    driven_km = sum(step["km"] for step in run.steps)
    assert sum(row["km"] for row in run.roads) == pytest.approx(driven_km, abs=0.05)


def test_evening_load_fills_the_shared_limit(run):
    loads_kw = Counter()
    for row in (each for each in run.power if each["seller"].endswith("kerb")):
        loads_kw[row["hour"]] += row["kw"]

    assert [loads_kw[hour] for hour in (18, 20.5, 21.5)] == pytest.approx([50, 50, 120], abs=0.1)
