"""`tw.compare`: its figures, its statistics, and what it says about failures and demand."""

import json
import random
import re
from statistics import fmean

import pytest
from tomlkit import dumps

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from tangleway.scripting.comparisons.differences import PairedRuns
from tangleway.scripting.comparisons.intervals import t_quantile
from tangleway.scripting.comparisons.summary import FigureKind, RunSummary
from tangleway.scripting.comparisons.wording import findings
from tests.support.compared_towns import CHARGE, river_town, two_cars
from tests.support.processes.running_command import run_here
from tests.support.project import ROOT


def compare(cases, **options):
    return tw.compare(cases, **{"seeds": 2, "processes": 1} | options)


def means(result, case):
    return {row["figure"]: row["mean"] for row in result.rows if row["case"] == case}


def row_of(result, case, figure):
    (row,) = (each for each in result.rows if (each["case"], each["figure"]) == (case, figure))
    return row


def sessions(*kwh):
    return [{"arrival": 8, "departure": 10, "kwh": each, "max_kw": 10} for each in kwh]


def test_equal_cases_differ_by_exactly_zero():
    town = two_cars(vary={"delay_s": [0, "30 min"]})
    result = compare({"a": town, "b": lambda: town}, processes=2)

    assert {(row["difference"], row["low"], row["high"]) for row in result.rows} == {(0, 0, 0)}
    assert means(result, "a") == means(result, "b")
    assert result.cautions == []


@pytest.mark.filterwarnings("ignore:.*gave up", "ignore:.*short")
def test_each_figure_has_the_value_that_is_calculated_by_hand():
    """See `river_town`. Its 6 km take six minutes, and 11 kWh take an hour."""
    result = compare({"today": river_town(), "free": river_town(toll="0.00")}, seeds=1)

    assert means(result, "today") == pytest.approx(
        {
            "energy": 22,
            "missing energy": 8,
            "highest load": 11,
            "time of highest load": 8.25,
            "bills": 22 * 0.40 + 2 * 1.00,
            "bill per car": 10.80 / 3,
            "wait per car": 60 / 3,
            "longest wait": 60,
            "distance": 12,
            "crossings": 2,
            "cars that gave up": 1,
            "revenue": 10.80,
            "revenue (bridge)": 2.00,
            "crossings (bridge)": 2,
            "revenue (mill)": 8.80,
            "energy (commuter)": 22,
            "missing energy (commuter)": 0,
            "bills (commuter)": 10.80,
            "bill per car (commuter)": 5.40,
            "wait per car (commuter)": 30,
            "longest wait (commuter)": 60,
            "distance (commuter)": 12,
            "crossings (commuter)": 2,
            "cars that gave up (commuter)": 0,
            **{f"{name} (van)": 0 for name in ("energy", "bills", "bill per car", "distance")},
            **{f"{name} (van)": 0 for name in ("wait per car", "longest wait", "crossings")},
            "missing energy (van)": 8,
            "cars that gave up (van)": 1,
        },
        rel=0.04,
    )
    assert row_of(result, "free", "bills")["difference"] == pytest.approx(-2)
    assert row_of(result, "free", "crossings")["mean"] == 2
    assert row_of(result, "free", "bills")["low"] is None
    assert "One seed cannot tell" in str(result)


def test_replays_count_the_building_and_differ_exactly():
    options = {"prices": 0.5, "building_kw": 4}
    limited = tw.replay(sessions(20, 10), limit_kw=14, **options)
    result = tw.compare({"free": tw.replay(sessions(20, 10), **options), "limited": limited})

    common = {"time of highest load": 8}
    free = {"energy": 30, "missing energy": 0, "highest load": 24, "energy cost": 15}
    assert means(result, "free") == pytest.approx(free | common)
    row = row_of(result, "limited", "highest load")
    assert (row["difference"], row["low"], row["high"]) == (-10, -10, -10)
    (caution,) = result.cautions
    assert "in 'limited', 10 kWh more are missing than in 'free'" in caution


def test_own_figure_is_paired_by_seed():
    """The seeds differ by up to 8 kWh, but each pair by 1 or 2."""
    cases = {
        "a": lambda seed: tw.replay(sessions(4 * seed)),
        "b": lambda seed: tw.replay(sessions(4 * seed + 1 + seed % 2)),
    }
    result = compare(cases, seeds=3, figures={"first": lambda run: run.sessions[0]["kwh"]})

    row = row_of(result, "b", "first")
    margin = 4.303 * (1 / 3) ** 0.5 / 3**0.5
    expected = (29 / 3, 5 / 3, 5 / 3 - margin, 5 / 3 + margin)
    assert (row["mean"], row["difference"], row["low"], row["high"]) == pytest.approx(
        expected, 1e-3
    )
    assert "different demand: 9.67 kWh for one car in 'b'" in " ".join(result.cautions)
    assert list(result.to_pandas())[:6] == ["case", "figure", "mean", "difference", "low", "high"]


def test_difference_whose_interval_includes_zero_may_be_chance():
    cases = {
        "a": lambda: tw.replay(sessions(9)),
        "b": lambda seed: tw.replay(sessions(6 + 2 * seed)),
    }
    (line,) = (it for it in str(compare(cases, seeds=3)).splitlines() if it.startswith("energy "))
    assert line.endswith("-3.97 to +5.97  may be chance")


@pytest.mark.parametrize(
    ("more_min", "phrases"), [(0.0005, []), (0.5, ["wait per car up by 0.50 min (+1,250 %)"])]
)
def test_wait_that_differs_by_less_than_a_second_is_no_finding(more_min, phrases):
    kind = FigureKind("wait per car", "min")
    runs = {
        case: {1: RunSummary(figures={kind: wait_min}, load_kw={}, demand=(0, 0))}
        for case, wait_min in (("a", 0.04), ("b", 0.04 + more_min))
    }
    assert findings(PairedRuns(runs, [1]), "b") == (phrases, [])


def test_guides_day_ahead_prices_keep_each_sites_mean_price(tmp_path, monkeypatch):
    page = (ROOT / "docs/start/comparing.md").read_text("utf-8")
    code = re.findall(r"```python\n(.*?)```", page, re.DOTALL)[1]
    monkeypatch.chdir(tmp_path)
    assert run_here("example", "scenarios").returncode == 0
    names = {"tw": tw}
    exec(code.partition("print(")[0], names)
    fast = {"name": "hub", "place": "dock-high", "itinerary": [CHARGE | {"seller": "fast-hub"}]}

    run = tw.simulate(names["dynamic"] | {"vehicle": [fast]})

    prices = (tmp_path / "scenarios/day_ahead.csv").read_text("utf-8").splitlines()[1:]
    market = [float(line.split(",")[1]) / 1_000 for line in prices]
    assert fmean(market) == pytest.approx(0.08, abs=0.005)
    assert run.sales[0]["paid"] == pytest.approx(11 * (0.58 - 0.08 + market[6]), abs=0.01)


def test_failed_seed_is_left_out_of_all_cases_and_named():
    def fails(seed):
        assert seed != 3
        return tw.replay(sessions(seed))

    cases = {"a": lambda seed: tw.replay(sessions(seed)), "b": fails, "c": lambda: 1 / 0}
    with pytest.warns(UserWarning, match="a case failed") as caught:
        result = compare(cases, seeds=3)

    assert {each.filename for each in caught} == {__file__}
    assert means(result, "a")["energy"] == means(result, "b")["energy"] == 1.5
    assert [(it["case"], it["seed"]) for it in result.failures][:2] == [("b", 3), ("c", 1)]
    assert "'b' has failed with 1 of 3 seeds (3)" in result.cautions[0]
    assert "'c' has failed with every seed" in result.cautions[1]
    with (
        pytest.warns(UserWarning, match="failed"),
        pytest.raises(CheckFailedError, match="no seed"),
    ):
        compare({"c": cases["c"], "a": cases["a"]})


@pytest.mark.parametrize(
    ("cases", "options", "words"),
    [
        ({"a": two_cars()}, {}, "two or more cases"),
        ([two_cars(), two_cars()], {}, "two or more cases"),
        ({"a": two_cars(), "b": "missing.toml"}, {}, "case 'b': .*missing.toml"),
        ({"a": two_cars(), "b": two_cars(colour="red")}, {}, "case 'b': .*colour"),
        ({"a": two_cars(), "b": 7}, {}, "case 'b': it is a int"),
        ({"a": two_cars(), "b": lambda price: price}, {}, "may only need the argument seed"),
        ({"a": two_cars(), "b": two_cars()}, {"figures": ["kwh"]}, "figures must map"),
        ({"a": two_cars(), "b": two_cars()}, {"seeds": 0}, "seeds must be"),
    ],
)
def test_mistake_is_refused_before_any_run(cases, options, words):
    with pytest.raises(InputError, match=words):
        compare(cases, **options)


@pytest.mark.parametrize(
    ("degrees", "quantile"), [(1, 12.706), (2, 4.303), (5, 2.571), (30, 2.042), (1_000, 1.962)]
)
def test_quantile_is_that_of_the_published_tables(degrees, quantile):
    assert t_quantile(degrees) == pytest.approx(quantile, abs=0.0005)


def test_interval_covers_the_true_difference_in_95_of_100_draws():
    chance, kind, covered = random.Random(1), FigureKind("x"), 0

    def runs(values):
        return {
            n: RunSummary(figures={kind: it}, load_kw={}, demand=(0, 0))
            for n, it in enumerate(values)
        }

    for _ in range(10_000):
        days = [chance.gauss(100, 30) for _ in range(chance.randint(2, 8))]
        cases = {"a": runs(days), "b": runs(day + chance.gauss(3, 2) for day in days)}
        low, high = PairedRuns(cases, range(len(days))).differences["b"][0].interval
        covered += low <= 3 <= high

    assert 9_400 <= covered <= 9_600


def test_sweep_plots_a_figure_against_its_first_parameter():
    def day(kwh, cars):
        return tw.replay(sessions(*[kwh] * cars))

    figure = pytest.importorskip("matplotlib.figure").Figure()
    rows = tw.sweep(day, {"kwh": [9, 3], "cars": [1, 2]}, rows="sessions", processes=1)

    ax = rows.plot(figure.subplots())

    assert [each.get_xydata().tolist() for each in ax.lines if each.get_marker() == "o"] == [
        [[3, 3], [9, 9]],
        [[3, 6], [9, 18]],
    ]
    assert [each.get_text() for each in ax.get_legend().texts] == ["cars=1", "cars=2"]
    assert len(rows.compared().plot(figure.subplots()).lines) == 4
    with pytest.raises(InputError, match="there is no figure 'kw': the main ones are 'energy'"):
        rows.plot(figure="kw")
    with pytest.raises(InputError, match="one or two parameters"):
        tw.sweep(lambda: day(1, 1), rows="sessions", processes=1).plot()


def test_command_prints_the_table_and_writes_page_and_rows(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, price in (("today", "0.40"), ("dear", "0.50")):
        (tmp_path / f"{name}.toml").write_text(dumps(two_cars(price)), "utf-8")
    options = ("--seeds", "2", "--jobs", "1", "--report", "a.html", "--json", "a.json")

    done = run_here("compare", "today.toml", "dear.toml", *options)

    assert done.returncode == 0, done.stderr
    (line,) = (each for each in done.stdout.splitlines() if each.startswith("bills"))
    assert line.split()[2:] == ["8.80", "11.00", "+2.20"]
    assert "<h1>dear against today</h1>" in (tmp_path / "a.html").read_text("utf-8")
    assert {it["case"] for it in json.loads((tmp_path / "a.json").read_bytes())["rows"]} == {
        "today",
        "dear",
    }
    assert run_here("compare", "today.toml", "none.toml").returncode == 2
    assert run_here("compare", "today.toml").returncode == 2
