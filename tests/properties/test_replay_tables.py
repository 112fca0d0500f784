"""One generated table gives one result, whether it is a file, rows or a DataFrame."""

import gzip
from datetime import datetime, timedelta
from random import Random
from zoneinfo import ZoneInfo

import pandas as pd
import polars as pl
import pytest

import tangleway as tw
from tests.support.shares import slow_after

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

LAYOUTS = [
    ("arrival", "departure", "kwh", "max_kw", "outlet", "announced_departure", "announced_kwh"),
    ("Start", "End", "Energy (kWh)", "Max power", "Station", "Planned departure", "kWh requested"),
]
BEGIN = datetime.fromisoformat("2027-03-26")  # Summer time begins two days later.
HOURS = [BEGIN + timedelta(hours=hour) for hour in range(7 * 24) if hour != 50]
FAULTS = [{0: None}, {1: None}, {2: None}, {2: 0.0}, {2: -1.5}, {3: None}, {4: None}, {5: None}]


def generated_sessions(dice, *, times):
    def time_of(seconds):
        if times == "hours":
            return seconds / 3_600
        if times == "local":
            return BEGIN + timedelta(seconds=seconds)
        return datetime.fromtimestamp(1_806_030_000 + seconds, ZoneInfo("Europe/Oslo"))

    names, rows = LAYOUTS[0] if times == "hours" else dice.choice(LAYOUTS), []
    for number in range(dice.randrange(12, 40)):
        start_s, stay_s = dice.randrange(80_000, 400_000), dice.randrange(-900, 40_000)
        cells = [time_of(start_s), time_of(start_s + stay_s), dice.randrange(500, 40_000) / 1_000]
        cells += [dice.choice([3.68, 7.4, 11.0]), dice.choice(["A", "B 2", "7"])]
        cells += [time_of(start_s + dice.randrange(40_000)), dice.randrange(50, 400) / 10]
        fault = dice.choice(FAULTS) if number and dice.random() < 0.3 else {}
        rows.append({name: fault.get(at, cells[at]) for at, name in enumerate(names)})
    return [*rows, rows[0]]


def forms_of(rows, file, *, with_workbook):
    frame = pd.DataFrame(rows)
    frame.to_csv(csv := file.with_suffix(".csv"), index=False)
    file.with_suffix(".gz").write_bytes(gzip.compress(csv.read_bytes()))
    pl.DataFrame(rows).write_parquet(file.with_suffix(".parquet"))
    forms = {"rows": rows, "pandas": frame, "Polars": pl.DataFrame(rows), "CSV": csv}
    forms |= {"gzip": file.with_suffix(".gz"), "Parquet": file.with_suffix(".parquet")}
    if with_workbook:
        frame.to_excel(file.with_suffix(".xlsx"), index=False)
        forms["workbook"] = file.with_suffix(".xlsx")
    return forms


def least_laxity(car):
    return car.leaves_in_s - car.missing_wh * 3_600 / car.power_w_max


@pytest.mark.parametrize("times", ["hours", "local", "zoned"])
@pytest.mark.parametrize("seed", slow_after(1, range(130_000, 130_003)))
def test_sessions_as_file_rows_or_dataframe_give_the_same_replay(seed, times, tmp_path):
    rows = generated_sessions(Random(seed), times=times)
    # Workbooks cannot store time zones.
    forms = forms_of(rows, tmp_path / "sessions", with_workbook=times != "zoned")
    more = {"limit_kw": 11, "prices": [0.2, 0.4, 0.3], "sharing": least_laxity}
    runs = {name: tw.replay(form, **more) for name, form in forms.items()}

    run = runs["rows"]
    for name, other in runs.items():
        assert (other.sessions, other.left_out) == (run.sessions, run.left_out), name
        assert (other.power, other.warnings) == (run.power, run.warnings), name
    energies = [[*row.values()][2] or 0 for row in rows]
    stated = {row["session"]: row["wanted_kwh"] for row in run.sessions}
    stated |= {row["session"]: row["kwh"] for row in run.left_out}
    assert stated == dict(enumerate(energies))
    assert (run.rows_read, run.kwh_read) == (len(rows), pytest.approx(sum(energies)))


@pytest.mark.parametrize(
    ("argument", "heading", "factor"),
    [("prices", "Price (ct/kWh)", 100), ("building_kw", "Load (W)", 1_000)],
)
def test_prices_and_loads_in_any_table_format_give_the_same_replay(
    argument, heading, factor, tmp_path
):
    dice = Random(130_000)
    sessions = generated_sessions(dice, times="local")
    values = {hour: dice.randrange(1, 9) / 2 for hour in HOURS}
    rows = [{"Time": hour, heading: factor * value} for hour, value in values.items()]
    forms = forms_of(rows, tmp_path / "values", with_workbook=True)
    forms |= {"Series": pd.Series(values), "indexed": forms["pandas"].set_index("Time")}

    run = tw.replay(sessions, limit_kw=11, **{argument: values})
    assert not any(argument in warning for warning in run.warnings)
    for name, form in forms.items():
        other = tw.replay(sessions, limit_kw=11, **{argument: form})
        assert (other.sessions, other.warnings) == (run.sessions, run.warnings), name
