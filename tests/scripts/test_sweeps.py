"""A sweep returns the same rows wherever it runs, and keeps them when a case fails."""

import ast
import multiprocessing
import os
import subprocess
import sys
import threading
import warnings
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from types import SimpleNamespace

import numpy as np
import pytest

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from tangleway.cli.example import examples_folder

ON_DASK = """
import os, pathlib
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

alone = rows(processes=1)
assert len(alone) == 8 and alone[0]["kwh"] != alone[2]["kwh"]
assert rows(processes=2) == alone
with distributed.Client(
    n_workers=2, threads_per_worker=2, host="127.0.0.1", dashboard_address="127.0.0.1:0"
) as client:
    fuse.touch()
    assert rows(executor=client) == alone
assert not fuse.exists()
"""


def test_one_process_two_and_a_dask_cluster_that_loses_a_worker_agree(tmp_path):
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


def test_rows_name_their_case():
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


def test_a_case_does_not_see_what_another_has_changed():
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


def test_a_case_that_kills_every_process_loses_no_other():
    with (
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool,
        pytest.warns(UserWarning, match="executor broke|process died"),
    ):
        rows = tw.sweep(
            lambda x: x or os._exit(1), {"x": [1, 0, 2]}, rows=lambda _: {}, executor=pool
        )
    assert [row["x"] for row in rows] == [1, 2]
    assert [row["x"] for row in rows.failures] == [0]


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
def test_a_mistake_is_explained(mistake, error, words):
    sound = {"scenario": lambda x: SimpleNamespace(sales=[]), "parameters": {"x": 1}}
    with pytest.raises(error, match=words):
        tw.sweep(**sound | {"processes": 1} | mistake)
