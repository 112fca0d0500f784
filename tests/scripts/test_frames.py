"""A simulation's tables are DataFrames with fixed columns, and its power can be plotted."""

import sys

import pytest
from matplotlib.figure import Figure

import tangleway as tw
from ledger_core import InputError
from tangleway.scripting.simulation_columns import SIMULATION_COLUMNS

PRICING = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": 0.35}]}}


def town(*cars):
    site = {"place": "yard", "site_power_w": "22 kW", "outlets": 1, "pricing": PRICING}
    return {
        "begins_at": "08:00",
        "place": [{"name": "yard", "position_m": [0, 0]}],
        "charger": [site | {"name": name} for name in ("early", "late", "unused")],
        "vehicle": list(cars),
    }


def car(name, seller, *, starts="08:00", budget="30"):
    charge = {"step": "charge", "energy_wh": "2 kWh", "budget": budget, "seller": seller}
    return {"name": name, "place": "yard", "funds": "50", "starts_s": starts, "itinerary": [charge]}


@pytest.fixture(scope="module")
def run():
    poor = car("poor", "unused", budget="0.001") | {"patience_s": "1 min"}
    late = car("b", "late", starts="09:00")
    late["itinerary"].append({"step": "drive", "to": "gate"})
    scenario = town(car("a", "early"), late, poor)
    scenario["place"].append({"name": "gate", "position_m": [100, 0]})
    scenario["change"] = [{"at_s": "09:05", "set": "unused", "price": "0.50"}]
    return tw.simulate(scenario | {"road": [{"ends": ["yard", "gate"]}]})


@pytest.fixture(scope="module")
def empty():
    drive = {"step": "drive", "to": "yard"}
    return tw.simulate(town({"name": "a", "place": "yard", "funds": "1", "itinerary": [drive]}))


@pytest.mark.parametrize("table", SIMULATION_COLUMNS)
def test_a_table_has_the_same_columns_and_types_with_and_without_rows(run, empty, table):
    assert list(SIMULATION_COLUMNS[table]) == list(getattr(run, table)[0])
    assert empty.to_pandas(table).dtypes.to_dict() == run.to_pandas(table).dtypes.to_dict()
    assert empty.to_pandas(table).empty or table in ("steps", "ledger")


def test_power_dataframe_fills_idle_quarter_hours_with_zeros_while_the_row_list_omits_them(run):
    power = run.to_pandas("power").pivot(index="hour", columns="seller", values="kw")
    assert list(power.index) == [8, 8.25, 8.5, 8.75, 9]
    assert not power.isna().to_numpy().any()
    assert (power.sum() / 4).to_dict() == pytest.approx(
        {"early": 2, "late": 2, "unused": 0}, abs=0.01
    )
    assert [(row["seller"], row["hour"]) for row in run.power] == [("early", 8), ("late", 9)]


def test_power_plot_shows_each_site_until_the_end_of_the_last_quarter_hour(run, empty):
    ax = run.plot(Figure().subplots())
    assert [line.get_label() for line in ax.lines] == ["early", "late", "unused"]
    assert list(ax.lines[1].get_xdata()) == [8, 8.25, 8.5, 8.75, 9, 9.25]
    assert list(ax.lines[1].get_ydata()) == pytest.approx([0, 0, 0, 0, 8, 8], abs=0.05)
    assert not empty.plot(Figure().subplots()).lines


def test_sweep_dataframe_has_columns_when_empty_and_pads_all_cases_to_one_period():
    def study(kw):  # The name of a column, too.
        return town(car("a", "early", starts={11: "08:00", 22: "08:30"}[kw]))

    skipped = tw.sweep(study, {"kw": [11]}, rows="skipped", processes=1)
    assert list(skipped.to_pandas()) == ["kw", "seed", *SIMULATION_COLUMNS["skipped"]]
    assert skipped.to_pandas().groupby("reason").size().empty
    assert list(skipped.to_pandas("failures")) == ["kw", "seed", "error", "traceback"]

    rows = tw.sweep(study, {"kw": [11, 22]}, rows="power", processes=1)
    power = rows.to_pandas().pivot(index="hour", columns=["seller", "kw"], values="kw_result")
    assert power.shape == (3, 6)
    assert power["early"].round().to_numpy().tolist() == [[8, 0], [0, 0], [0, 8]]
    assert len(rows) == 2


def test_site_state_has_an_abbreviated_repr():
    seen = []
    sessions = [{"arrival": 8, "departure": 17, "kwh": 12}] * 20
    tw.replay(sessions, prices=0.3, control=lambda site: seen.append(site) or {})
    first, *cars = repr(seen[0]).splitlines()
    assert first.startswith("SiteState(hour=8, time_s=28800,")
    assert first.endswith("prices=(0.3, 0.3, 0.3, 0.3, ... 188 more), cars=(")
    assert [line.split("(")[0].strip() for line in cars] == [*["ChargingCar"] * 3, "... 17 more))"]


def test_unknown_table_name_and_missing_optional_package_raise_helpful_errors(run, monkeypatch):
    with pytest.raises(InputError, match="no table 'sale': choose 'sales' or 'power'"):
        run.to_pandas("sale")
    monkeypatch.setitem(sys.modules, "pandas", None)
    monkeypatch.setitem(sys.modules, "matplotlib.pyplot", None)
    with pytest.raises(InputError, match="pip install pandas"):
        run.to_pandas()
    with pytest.raises(InputError, match="pip install matplotlib"):
        run.plot()
