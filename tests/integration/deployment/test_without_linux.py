"""The demo and a site work without /proc and Linux's own calls, as they must on a Mac."""

import json
import os
import stat
import subprocess
import sys

import pytest

from tests.integration.support.whole_site import owner_in
from tests.support.processes.running_command import RUN_S
from tests.support.project import ROOT
from tests.support.shares import slow_after

LONG_PATH = 150
"""Longer than any system allows for the address of a socket. [characters]"""

ENDED_CHILD = """
import asyncio, os, pathlib
from tangleway.supervision.child import Child, Part

class Ended:
    pid, returncode, stdout = os.posix_spawn("/bin/true", ["true"], {}, setpgroup=0), None, None

async def main():
    Ended.stdout = asyncio.StreamReader()
    part = Part(name="anna", role="vehicle", agents=(), module="", configurations=())
    child = Child(part, Ended, log_path=pathlib.Path("log"), receive=print)
    os.waitid(os.P_PID, Ended.pid, os.WEXITED | os.WNOWAIT)
    child.stop(), child.kill(), child.strike()

asyncio.run(main())
"""


@pytest.fixture
def long_folder(tmp_path):
    folder = tmp_path / ("x" * (LONG_PATH - len(str(tmp_path)) - 1))
    folder.mkdir()
    return folder


@pytest.fixture
def variables(long_folder):
    """Return the environment of a Mac, on which even the user's own folders have long paths."""
    folders = dict.fromkeys(("HOME", "XDG_STATE_HOME", "TMPDIR"), str(long_folder))
    return os.environ | folders | {"PYTHONPATH": str(ROOT / "tests/support/machines/like_macos")}


@pytest.fixture
def python(long_folder, variables):
    def run(*words):
        options = {"cwd": long_folder, "env": variables, "timeout": RUN_S, "text": True}
        done = subprocess.run([sys.executable, *words], capture_output=True, check=False, **options)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return run


@pytest.mark.slow
def test_site_in_a_long_folder_sells_a_charge_and_answers_staff(long_folder, variables, python):
    with owner_in(long_folder) as owner:
        owner.create()
        owner.start(env=variables)
        python("-m", "tangleway", "site", "plug", "1", "--site", "mill")
        owner.pay("mill/1")
        owner.until_charged("1")

        assert "charging" in python("-m", "tangleway", "site", "show", "mill")
        python("-m", "tangleway", "site", "unplug", "1", "--site", "mill")

        [sale] = owner.until_sales(1)
        assert float(sale["EUR"]) > 0
        sockets = [each for each in long_folder.rglob("*") if each.is_socket()]
        assert {stat.S_IMODE(each.stat().st_mode) for each in sockets} == {0o600}
        assert owner.stop() == 0


@pytest.mark.parametrize(
    ("command", "services"),
    slow_after(1, [("run one_charge", {"charge"}), ("demo", {"charge", "park", "toll"})]),
)
def test_scenario_passes_its_checks_and_each_seller_has_a_staff_socket(
    long_folder, python, command, services
):
    options = ("--headless", "--json", "result.json", "--data", "run")
    python("-m", "tangleway", *command.split(), *options)

    result = json.loads((long_folder / "result.json").read_text())
    assert {row["service"] for row in result["sessions"]} == services
    assert all(finding["ok"] for finding in result["invariants"])
    logs = [each.read_text() for each in (long_folder / "run/logs").iterdir()]
    assert logs
    assert not [each for each in logs if "cannot create a socket" in each]


def test_signalling_a_child_that_has_just_ended_is_harmless(python):
    python("-c", ENDED_CHILD)
