"""The benchmarks of a district and of short commands, made small."""

import sys
from xml.etree import ElementTree as ET

import pytest

from ledger_core import CheckFailedError
from tangleway.lab.benchmarks import commands, district, presenting, sumo_day
from tangleway.lab.benchmarks.bars import MEANINGS
from tangleway.lab.benchmarks.district_day import district as district_scenario
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.timed_programs import timed_program


@pytest.mark.slow
@pytest.mark.parametrize(
    ("prefix", "benchmark"),
    [("district.", district), ("commands.", commands), ("presenting.", presenting)],
)
def test_district_and_commands_benchmarks_give_every_figure_of_the_page(prefix, benchmark):
    results = benchmark.run(Options(runs=1, is_quick=True))
    assert {each.name for each in results} == {name for name in MEANINGS if name.startswith(prefix)}
    assert all(each.median > 0 for each in results)


def test_sumo_gets_a_stop_for_each_step_of_each_car(tmp_path, monkeypatch):
    monkeypatch.setattr(sumo_day, "timed_program", lambda *_: None)  # SUMO is optional.
    scenario = district_scenario(tmp_path, cars=15, junctions=60)

    sumo_day.SumoDay(scenario, tmp_path)

    trips = ET.parse(tmp_path / "routes.xml").findall("trip")
    stops = {trip.get("id"): len(trip.findall("stop")) for trip in trips}
    assert stops == {car["name"]: len(car["itinerary"]) for car in scenario["vehicle"]}


def test_measured_program_that_fails_is_reported_with_its_last_line(tmp_path):
    with pytest.raises(CheckFailedError, match="has failed: ZeroDivisionError"):
        timed_program([sys.executable, "-c", "1 / 0"], tmp_path)
