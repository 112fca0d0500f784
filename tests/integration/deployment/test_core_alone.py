"""The core works if no process can import the extras, the kiosk or the lab."""

import json
import os
import subprocess
import sys

import pytest

from tests.support.processes.running_command import RUN_S

BLOCK = """import sys
sys.modules.update(dict.fromkeys(["tangleway.extras", "tangleway.kiosk", "tangleway.lab"]))
"""

SITE_TOOLS = {"site", "kiosk", "doctor", "fake", "bench"}
OF_EXTRAS = {"data", "community", "wallet till"}

LOAD_VERBS = """
from typer.main import get_command
from tangleway.cli.command import app

def load(group, path):
    for name, verb in getattr(group, "commands", {}).items():
        try:
            load(verb, [*path, name])
        except ModuleNotFoundError:
            print(*path, name)

load(get_command(app), [])
"""


@pytest.fixture
def python(tmp_path):
    """Return a function that runs Python; its children inherit the block."""
    (tmp_path / "sitecustomize.py").write_text(BLOCK)

    def run(*arguments):
        done = subprocess.run(
            [sys.executable, *arguments],
            cwd=tmp_path,
            env=os.environ | {"PYTHONPATH": str(tmp_path)},
            capture_output=True,
            text=True,
            timeout=RUN_S,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return run


@pytest.mark.slow
def test_demo_sells_charging_parking_and_tolls_without_the_add_on_packages(python, tmp_path):
    python("-m", "tangleway", "demo", "--headless", "--json", "result.json", "--data", "run")
    result = json.loads((tmp_path / "result.json").read_text())
    assert {row["service"] for row in result["sessions"]} == {"charge", "park", "toll"}
    assert all(finding["ok"] for finding in result["invariants"])


def test_simulated_demo_passes_without_the_add_on_packages(python, tmp_path):
    python("-m", "tangleway", "simulate", "demo", "--json", "result.json")
    assert json.loads((tmp_path / "result.json").read_text())["ok"]


def test_without_the_add_on_packages_only_their_own_commands_are_missing(python):
    missing = python("-c", LOAD_VERBS).splitlines()
    assert {verb for verb in missing if verb.split()[0] not in SITE_TOOLS} == OF_EXTRAS
