"""`pytest --driver` runs the suite on a driver of one's own, or says what is missing."""

import shutil
import subprocess
import sys

import pytest

from tangleway.lab.driver_suite.own_driver import find_class
from tests.support.project import ROOT
from tests.support.shares import slow_after

EXAMPLE = "serial_charger:SerialCharger"
"""The driver of the guide."""


FOLDER = "examples/serial_charger"
"""Where it lies; a pilot's copy lies anywhere."""


def run_pytest(*arguments: str, folder: str = "") -> subprocess.CompletedProcess[str]:
    """Run pytest in a folder of the project."""
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *arguments]
    return subprocess.run(
        command,
        cwd=ROOT / folder,
        capture_output=True,
        text=True,
        check=False,
        stdin=subprocess.DEVNULL,
    )


def run_web_example(tmp_path, line, *arguments):
    """Run the suite on a copy of the web example, whose class has one more line."""
    folder = shutil.copytree(ROOT / "examples/web_charger", tmp_path / "mine")
    with (folder / "web_charger.py").open("a") as file:
        file.write(f"    {line}\n")
    driver = ("--driver", "web_charger:WebCharger", "--driver-rig", "rig:Rig")
    return run_pytest(*driver, *arguments, folder=str(folder))


def test_example_driver_passes_the_conformance_suite() -> None:
    """It uses its own rig, and only the suite's tests run."""
    done = run_pytest("--driver", EXAMPLE, "--driver-rig", "rig:Rig", folder=FOLDER)
    assert done.returncode == 0, done.stdout
    assert "29 passed, 1 skipped" in done.stdout
    summary = done.stdout.splitlines()[-1].partition(" in ")[0]
    assert f"\n{summary}\n" in (ROOT / "docs/charging/driver-contract.md").read_text("utf-8")
    assert (
        "- what happens when the device's messages come twice, or late: the rig has no"
        in done.stdout
    )


@pytest.mark.parametrize("step_wh", slow_after(1, [100, 1, 10]))
def test_example_driver_for_an_http_wallbox_passes_the_conformance_suite(tmp_path, step_wh) -> None:
    """Its wallbox cannot end a limit, so it is not tried without a connection."""
    done = run_web_example(tmp_path, f"meter_step_wh = {step_wh}")
    assert done.returncode == 0, done.stdout
    assert "28 passed, 2 skipped" in done.stdout


def test_driver_that_confuses_real_and_simulated_seconds_fails_the_suite(tmp_path) -> None:
    mistake = (
        "async def _expire_limit(self, s): await super()._expire_limit(s * self._setup.clock.speed)"
    )
    done = run_web_example(tmp_path, mistake, "-k", "simulated_time or without_a_command")
    assert "1 failed, 1 passed" in done.stdout
    assert "valid_for_s is simulated time" in done.stdout


def test_gate_driver_passes_the_gate_conformance_suite() -> None:
    """It is named like a third-party driver."""
    done = run_pytest(
        *("--driver", "parking_agent.drivers.tasmota:TasmotaGate"),
        *("--driver-rig", "tests.support.drivers.relay_rig:TasmotaBench"),
    )
    assert done.returncode == 0, done.stdout
    assert "12 passed" in done.stdout


def test_missing_driver_or_options_file_gives_a_one_line_error() -> None:
    done = run_pytest("--driver", EXAMPLE, "--driver-options", "/no/file.toml", folder=FOLDER)
    assert done.returncode != 0
    assert "ERROR: cannot read /no/file.toml" in done.stdout + done.stderr
    with pytest.raises(pytest.UsageError, match=r"cannot load no\.such:Driver"):
        find_class("no.such:Driver")
    with pytest.raises(pytest.UsageError, match=r"is not a class: write package\.module:Class"):
        find_class("tangleway.lab.driver_suite.own_driver:POWER_W_MAX")


def test_suite_test_that_needs_a_person_is_skipped_with_the_reason() -> None:
    """A real device needs a car to be plugged in."""
    done = run_pytest("--driver", "simulated", "-k", "unplugging", "-rs")
    assert done.returncode == 0
    assert "please plug a car in that takes 11000 W" in done.stdout
    assert "passed" not in done.stdout


def test_driver_name_without_a_class_gives_a_short_error_without_traceback() -> None:
    """There is no warning about a pytest setting that the user's folder lacks."""
    done = run_pytest("--driver", "serial_charger", folder=FOLDER)
    reported = done.stdout + done.stderr
    assert done.returncode == 4
    assert "ERROR: cannot load the driver 'serial_charger'" in reported
    assert "or your own as package.module:Class" in reported
    assert "INTERNALERROR" not in reported
    assert "Traceback" not in reported
    assert "asyncio_default_fixture_loop_scope" not in reported
