"""What released manuals named is found, beyond the names that packages offer."""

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
def test_the_serial_charger_is_still_a_start(package, names):
    """A driver that began as a copy of the example finds what its emulated device imports."""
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


def test_a_start_of_python_runs_nothing():
    """The file that Python reads at each start holds the folder of old names, and no code."""
    (folder,) = (ROOT / "tangleway/old_names/tangleway_old_names.pth").read_text("utf-8").split()
    assert (ROOT / folder / "wallet.py").is_file()
