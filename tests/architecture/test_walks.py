"""Each main flow passes through few files, so that a reader can follow it."""

import subprocess
import sys

import pytest

from tests.support.project import ROOT


@pytest.mark.parametrize("flow", ["payment", "bargain", "metering"])
def test_a_flow_passes_through_few_files(flow: str) -> None:
    """The flow runs in a new process, so that earlier tests do not affect it."""
    command = [sys.executable, "-m", "tests.architecture.walks", "--files", flow]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
