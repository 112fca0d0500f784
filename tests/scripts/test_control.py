"""A `control` function in simulations. `tests/ordinary/nights` has it at stations."""

import re
import runpy

import pytest

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from tests.support.manual_pages import ROOT


def yard(control, *, leaves="17:00", **more):
    pricing = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": "0.40"}]}}
    site = {"name": "site", "place": "yard", "site_power_w": "11 kW", "outlets": 1}
    charge = {"step": "charge", "budget": "30", "energy_wh": "12 kWh"}
    charge |= {"leaves_s": leaves} if leaves else {}
    return {
        "begins_at": "08:00",
        "place": [{"name": "yard", "position_m": [0, 0]}],
        "charger": [site | {"pricing": pricing, "control": control} | more],
        "vehicle": [{"name": "car", "place": "yard", "funds": "50", "itinerary": [charge]}],
    }


def test_cheap_hours_example_gives_the_same_costs_in_replay_and_simulation(
    tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MPLBACKEND", "agg")
    runpy.run_path(str(ROOT / "examples/scenarios/cheap_hours.py"), run_name="__main__")
    costs = [float(line.split()[-1]) for line in capsys.readouterr().out.splitlines()]
    assert costs == pytest.approx([24, 24, 12, 12], abs=0.02)
    assert (tmp_path / "cheap_hours.png").exists()


def test_no_charging_strategy_in_the_example_beats_the_optimum(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MPLBACKEND", "agg")
    table = runpy.run_path(str(ROOT / "examples/scenarios/compare_strategies.py"))["table"].round(2)
    met, peak_kw, cost = (table[column] for column in table)
    assert met["equal shares"] < met["least laxity"] <= met["optimum"] == 100
    assert (peak_kw.max(), cost.idxmin()) == (35, "optimum")
    assert capsys.readouterr().out in (ROOT / "docs/start/strategies.md").read_text()
    assert (tmp_path / "compare_strategies.png").exists()


def test_manuals_control_function_flattens_the_load_in_replay_and_simulation(tmp_path, capsys):
    page = (ROOT / "docs/start/strategies.md").read_text()
    (tmp_path / "first.py").write_text(re.search("```python\n(.*?)```", page, re.DOTALL)[1])
    function = runpy.run_path(str(tmp_path / "first.py"))["just_in_time"]
    assert capsys.readouterr().out == "16\n"
    run = tw.simulate(yard(function))
    assert max(row["kw"] for row in run.power) == pytest.approx(12 / 8.75, abs=0.05)
    assert run.steps[0]["kwh"] == pytest.approx(12, abs=0.01)


def test_control_function_is_called_at_its_interval_with_the_current_missing_energy():
    seen = []
    tw.simulate(yard(lambda site: seen.append(site) or {"1": 5_000}, control_every_s="1 h"))
    assert [int(site.hour) for site in seen] == [8, 9, 10]
    assert seen[0].time_s == pytest.approx(8 * 3_600, abs=4)
    assert [site.cars[0].missing_wh for site in seen] == pytest.approx([12e3, 7e3, 2e3], abs=60)
    assert (seen[1].limit_w, seen[1].prices) == (11_000, (0.4,) * 192)


@pytest.mark.parametrize(
    ("control", "error"), [(lambda _: None, TypeError), (lambda _: next(iter(())), StopIteration)]
)
def test_control_function_that_raises_or_returns_none_stops_the_simulation(control, error):
    with pytest.raises(error):
        tw.simulate(yard(control))


def test_control_function_that_returns_kilowatts_gives_a_warning():
    with pytest.warns(UserWarning, match="control"):
        run = tw.simulate(yard(lambda _: {"1": 7.4}, leaves="09:00"))
    assert any("return watts, not kilowatts" in each for each in run.warnings)


def test_warning_names_the_control_function_if_its_pause_leaves_a_car_undercharged():
    with pytest.warns(UserWarning, match="control function of site had paused it"):
        tw.simulate(yard(lambda _: {"1": 0}, leaves="10:00"))


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_error_names_the_control_function_if_it_pauses_a_car_forever():
    with pytest.raises(CheckFailedError, match="control function of site"):
        tw.simulate(yard(lambda _: {"1": 0}, leaves=None))


def test_control_function_combined_with_capacity_booking_is_refused():
    scenario = tw.read_story("short_feeder")
    next(each for each in scenario["charger"] if "booking" in each)["control"] = lambda _: {}
    with pytest.raises(InputError, match="control and booking both decide"):
        tw.simulate(scenario)


def test_control_function_sees_the_same_solar_surplus_in_replay_and_simulation():
    seen_w = set()

    def look(site):
        seen_w.add(site.surplus_w)
        return {}

    tw.replay([{"arrival": 8, "departure": 17, "kwh": 12}], building_kw=-7, control=look)
    tw.simulate(yard(look, meter={"driver": "simulated", "options": {"building_w": [-7_000]}}))
    assert seen_w - {None} == {7_000}
