"""A sweep returns the same rows wherever it runs, and keeps them when a case fails."""

import ast
import multiprocessing
import os
import subprocess
import sys
import threading
import tracemalloc
import warnings
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from types import SimpleNamespace

import numpy as np
import pandas as pd
import polars as pl
import pytest

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from tangleway.cli.example import examples_folder
from tests.support.shares import slow_after

ON_DASK = """
import os, pathlib, random, time, types
import distributed
import tangleway as tw

town = tw.read_story("town.toml")
town["vehicle"][0]["count"] = 2
fuse = pathlib.Path(os.environ["FUSE"])

def build(kw):
    if kw == 22 and fuse.exists():
        fuse.unlink(missing_ok=True)
        os._exit(1)
    site = {"site_power_w": f"{kw} kW", "sharing": lambda car: car.missing_wh}
    return town | {"charger": [town["charger"][0] | site]}

def rows(**where):
    return tw.sweep(build, {"kw": [11, 22]}, seeds=2, **where)

def draws():  # Meanwhile, a worker's own thread receives the next cases.
    rows = [{"number": time.sleep(0.005) or random.random()} for _ in range(10)]
    return types.SimpleNamespace(sales=rows)

alone = rows(processes=1)
assert len(alone) == 8 and alone[0]["kwh"] != alone[2]["kwh"]
assert rows(processes=2) == alone
with distributed.Client(
    n_workers=2, threads_per_worker=2, host="127.0.0.1", dashboard_address="127.0.0.1:0"
) as client:
    fuse.touch()
    assert rows(executor=client) == alone
    assert tw.sweep(draws, seeds=12, executor=client) == tw.sweep(draws, seeds=12, processes=1)
assert not fuse.exists()
"""


@pytest.mark.slow
def test_sweep_gives_same_rows_on_one_or_two_processes_and_on_dask_with_a_lost_worker(tmp_path):
    environment = os.environ | {"FUSE": str(tmp_path / "fuse"), "TMPDIR": str(tmp_path)}
    folder = examples_folder() / "scenarios"
    subprocess.run([sys.executable, "-c", ON_DASK], cwd=folder, env=environment, check=True)


def test_the_example_needs_no_main_guard_and_is_silent_when_redirected():
    script = examples_folder() / "scenarios" / "parallel_sweep.py"
    done = subprocess.run([sys.executable, script], text=True, capture_output=True, check=True)
    rows = [ast.literal_eval(line) for line in done.stdout.splitlines()]
    assert [(row["outlets"], row["seed"]) for row in rows[:3]] == [(1, 1), (1, 2), (2, 1)]
    assert rows[0]["longest_wait_min"] > rows[-1]["longest_wait_min"]
    assert done.stderr == ""


def test_each_row_contains_the_parameters_and_seed_of_its_case():
    rows = tw.sweep(
        lambda rule, size, site, seed: SimpleNamespace(sales=[{"size": rule(size) + seed}]),
        {"rule": [lambda x: x, lambda x: -x], "size": {"large": 100}, "site": "mill"},
        seeds=np.array([7]),
        processes=1,
    )
    assert rows == [
        {"rule": "lambda 1", "size": "large", "site": "mill", "seed": 7, "size_result": 107},
        {"rule": "lambda 2", "size": "large", "site": "mill", "seed": 7, "size_result": -93},
    ]


def test_sweep_case_does_not_see_state_changed_by_another_case():
    seen = []
    rows = tw.sweep(
        lambda: seen.append(1) or len(seen), seeds=2, rows=lambda n: {"n": n}, processes=1
    )
    assert ([row["n"] for row in rows], seen) == ([1, 1], [])


def test_warnings_and_errors_reach_the_caller_with_their_case():
    def invert(x):
        warnings.warn("rough", RuntimeWarning, stacklevel=1)
        return 1 / x

    with ThreadPoolExecutor(2) as threads, pytest.warns((RuntimeWarning, UserWarning)) as caught:
        rows = tw.sweep(invert, {"x": [0, 2]}, rows=lambda y: {"y": y}, executor=threads)
    assert rows == [{"x": 2, "seed": 1, "y": 0.5}]
    assert "return 1 / x" in rows.failures[0]["traceback"]
    assert [str(each.message) for each in caught] == [
        "rough (case x=0, seed=1, and 1 more)",
        "a case failed and has no rows: ZeroDivisionError: division by zero (case x=0, seed=1)",
    ]
    assert (caught[0].category, caught[0].filename) == (RuntimeWarning, __file__)


def test_case_that_kills_its_worker_process_does_not_lose_the_other_cases():
    with (
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool,
        pytest.warns(UserWarning, match="executor broke|process died"),
    ):
        rows = tw.sweep(
            lambda x: x or os._exit(1), {"x": [1, 0, 2]}, rows=lambda _: {}, executor=pool
        )
    assert [row["x"] for row in rows] == [1, 2]
    assert [row["x"] for row in rows.failures] == [0]


ON_CLOSING_CLUSTER = """
import os, threading, time, warnings
import distributed
import tangleway as tw

cluster = distributed.LocalCluster(
    n_workers=1, threads_per_worker=1, processes=False, protocol="tcp", host="127.0.0.1",
    dashboard_address=None,
)
client = distributed.Client(cluster, timeout=3)

def slow(x):
    open(f"case{x}", "w").close()
    time.sleep(0.1)
    return x

def close_at_third_case():
    while not os.path.exists("case2"):
        time.sleep(0.01)
    cluster.close()

threading.Thread(target=close_at_third_case).start()
for _ in range(2):  # The second sweep finds the client closed.
    with warnings.catch_warnings(record=True) as caught:
        rows = tw.sweep(slow, {"x": range(12)}, rows=lambda y: {"y": y}, executor=client)
    assert [row["y"] for row in rows] == list(range(12)) and not rows.failures
    assert any("continuing in local processes" in str(each.message) for each in caught)
    client.close()
"""


def test_cases_continue_locally_when_a_cluster_ends(tmp_path):
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    command = [sys.executable, "-c", ON_CLOSING_CLUSTER]
    subprocess.run(command, cwd=tmp_path, env=environment, check=True)


def test_cases_continue_locally_when_an_executor_is_shut_down_before_or_during_the_sweep():
    class Closing(ThreadPoolExecutor):
        def submit(self, *call):
            future = super().submit(*call)
            if len(futures := vars(self).setdefault("futures", [])) == 3:
                self.shutdown(wait=False, cancel_futures=True)
            futures.append(future)
            return future

    executor = Closing(1)
    for _ in range(2):
        with pytest.warns(UserWarning, match="executor broke .*: continuing in local processes"):
            rows = tw.sweep(
                lambda x: x,
                {"x": range(8)},
                rows=lambda y: {"y": y},
                executor=executor,
            )
        assert [row["y"] for row in rows] == list(range(8))


@pytest.mark.parametrize("on_threads", slow_after(1, [False, True]))
def test_sweep_memory_does_not_grow_with_the_number_of_cases_that_share_a_table(on_threads):
    table = np.zeros(500_000)

    class Model:  # A copied class is garbage that only the collector frees.
        prices = table

    tracemalloc.start()
    try:
        with ThreadPoolExecutor(1) as threads:
            where = {"executor": threads} if on_threads else {"processes": 1}
            parameters = {"year": {"2026": table}, "kw": range(40)}
            tw.sweep(lambda year, kw: Model, parameters, rows=lambda _: {}, **where)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < 15 * table.nbytes


@pytest.mark.parametrize(
    "rows", ["sale", lambda run: run.sale, lambda run: {"kwh": run.sales[0]["kWh"]}, len]
)
def test_sweep_aborts_early_if_extracting_result_rows_fails_for_all_the_first_cases(rows, tmp_path):
    def study(x):
        (tmp_path / str(x)).touch()
        return SimpleNamespace(sales=[{"kwh": x}])

    with pytest.raises(CheckFailedError, match=r"every case so far failed, the first \(x=0,"):
        tw.sweep(study, {"x": range(50)}, rows=rows, processes=1)
    assert len(list(tmp_path.iterdir())) == 4


def test_sweep_continues_if_the_rows_function_fails_only_for_the_first_cases():
    with pytest.warns(UserWarning, match="a case failed"):
        rows = tw.sweep(
            lambda x: SimpleNamespace(y=x) if x > 9 else 0,
            {"x": range(12)},
            rows=lambda run: {"y": run.y},
            processes=1,
        )
    assert [row["y"] for row in rows] == [10, 11]


def test_a_sweep_works_inside_a_pool():
    script = """
import multiprocessing, tangleway as tw
def inner(x):
    return tw.sweep(lambda: x, rows=lambda y: {"y": y})
with multiprocessing.get_context("fork").Pool(1) as pool:
    assert pool.map(inner, [3]) == [[{"seed": 1, "y": 3}]]
"""
    subprocess.run([sys.executable, "-c", script], check=True)


SESSIONS = [{"outlet": "a", "kwh": 1}, {"outlet": "a", "kwh": 2}, {"outlet": "b", "kwh": 4}]


@pytest.mark.parametrize(
    ("frame", "first"),
    [
        (lambda table: table.groupby("outlet")[["kwh"]].sum(), {"outlet": "a", "kwh": 3}),
        (lambda table: table[["kwh"]].agg(["sum"]), {"index": "sum", "kwh": 7}),
        (lambda table: table.set_index("outlet", drop=False), {"outlet": "a", "kwh": 1}),
        (lambda table: table[table.kwh > 2], {"outlet": "b", "kwh": 4}),
    ],
)
def test_meaningful_dataframe_index_becomes_a_column_of_the_rows(frame, first):
    rows = tw.sweep(lambda: pd.DataFrame(SESSIONS), rows=frame, processes=1)
    assert rows[0] == {"seed": 1, **first}


def test_rows_may_come_from_polars():
    rows = tw.sweep(lambda: SESSIONS, rows=pl.DataFrame, processes=1)
    assert rows == [{"seed": 1, **row} for row in SESSIONS]


def test_a_notebook_shows_a_few_rows_and_the_failures_but_print_shows_all():
    with pytest.warns(UserWarning, match="a case failed"):
        rows = tw.sweep(lambda x: 1 / x, {"x": range(73)}, rows=lambda y: {"<y>": y}, processes=1)
    assert repr(rows).splitlines() == [
        "<Sweep: 72 rows from 73 cases, 1 failed>",
        "  x  seed        <y>",
        "  1     1          1",
        "  2     1        0.5",
        "  3     1   0.333333",
        "...   ...        ...",
        " 70     1  0.0142857",
        " 71     1  0.0140845",
        " 72     1  0.0138889",
    ]
    page = rows._repr_html_()
    assert (page.count("<tr>"), "&lt;y&gt;" in page, "1 failed" in page) == (8, True, True)
    assert ast.literal_eval(str(rows)) == rows


@pytest.mark.parametrize(
    ("mistake", "error", "words"),
    [
        ({"parameters": {"x": []}}, InputError, "'x' has no values"),
        ({"parameters": {"y": [1]}}, InputError, "does not match the parameters"),
        ({"parameters": [1]}, InputError, "must map names to values"),
        ({"parameters": {"seed": [1]}}, InputError, "pass seeds="),
        ({"parameters": {"x": threading.Lock()}}, InputError, "cannot be copied"),
        ({"parameters": {"x": range(2000)}, "seeds": 2000}, InputError, "more than 1,000,000"),
        ({"seeds": 0}, InputError, "seeds must be"),
        ({"processes": 0}, InputError, "give 1 or more"),
        ({"processes": None, "executor": ThreadPoolExecutor}, InputError, "not an executor"),
        ({"scenario": "commute"}, InputError, "must be a function"),
        ({"scenario": lambda x: None}, CheckFailedError, "return the scenario"),
        ({"rows": "sale"}, CheckFailedError, "set rows to 'sales' or a function"),
        ({"rows": lambda run: 3}, CheckFailedError, "return a dict"),
    ],
)
def test_invalid_sweep_arguments_raise_an_error_that_explains_the_mistake(mistake, error, words):
    sound = {"scenario": lambda x: SimpleNamespace(sales=[]), "parameters": {"x": 1}}
    with pytest.raises(error, match=words):
        tw.sweep(**sound | {"processes": 1} | mistake)
