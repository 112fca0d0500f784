"""Whoever follows one flow enters few files."""

import subprocess
import sys

import pytest

from tests.support.project import ROOT


@pytest.mark.parametrize("flow", ["payment", "bargain", "metering"])
def test_a_flow_stays_short(flow: str) -> None:
    """It is played in a process of its own, where nothing else has run."""
    command = [sys.executable, "-m", "tests.architecture.walks", "--files", flow]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
