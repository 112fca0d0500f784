"""Modules and names that released manuals mentioned still work, even if they were not public."""

import subprocess
import sys

import pytest

from tests.released.offered import find
from tests.support.project import ROOT


@pytest.mark.parametrize(
    ("package", "names"),
    [
        ("fake_devices.outlet_physics", "StoryTime"),
        ("tangleway.lab.driver_suite", "FakeRig WireClock"),
        ("tangleway.lab.fakes", "Control OutletPhysics Timer charger_controls obey"),
        ("tangleway.lab.fakes.outlet_physics", "StoryTime"),
    ],
)
def test_copies_of_the_serial_charger_example_still_import(package, names):
    """A driver that was copied from the example can still import its emulated device's helpers."""
    assert all(callable(find(package, name)) for name in names.split())


@pytest.mark.parametrize(
    "module",
    [
        "ledger_node",
        "ledger_node.validator",
        "scenarios.lying_validator",
    ],
)
def test_processes_start_by_their_old_names(module, tmp_path):
    """`python -m` runs them, wherever their modules are now."""
    done = subprocess.run(
        [sys.executable, "-m", module, "--help"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=True,
    )
    assert "--config" in done.stdout


def test_pth_file_for_old_names_only_adds_a_folder_and_runs_no_code():
    """The .pth file only adds the folder of old names, and contains no code."""
    (folder,) = (ROOT / "tangleway/old_names/tangleway_old_names.pth").read_text("utf-8").split()
    assert (ROOT / folder / "wallet.py").is_file()
