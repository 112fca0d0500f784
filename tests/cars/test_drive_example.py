"""The example `drive` works from a wheel."""

import os
import runpy
import shlex
import shutil
import subprocess
import sys
import zipfile

import pytest

from tests.support.processes.running_command import run_here
from tests.support.project import ROOT


@pytest.mark.heavy
def test_startup_timeout_exits_with_a_message_that_points_to_the_logs(tmp_path, monkeypatch):
    monkeypatch.setattr("tangleway.lab.street.START_TIMEOUT_S", 0.1)
    monkeypatch.setattr("tangleway.lab.street.log_quietly", lambda: None)
    folder = shutil.copytree(ROOT / "examples/drive", tmp_path / "drive")
    with pytest.raises(SystemExit, match=r"did not start within 0\.1 s: read their logs in .*run-"):
        runpy.run_path(str(folder / "drive.py"))


@pytest.mark.slow
@pytest.mark.heavy
@pytest.mark.timeout(400)
def test_example_installed_from_the_wheel_produces_four_valid_receipts(tmp_path):
    """Only the project's own packages come from the wheel; their dependencies are this Python's."""
    environment = os.environ | {"UV_SYSTEM_CERTS": "true"}

    def run(*words, folder=tmp_path):
        done = subprocess.run(words, cwd=folder, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.splitlines()

    uv = shutil.which("uv") or ROOT / ".uv/bin/uv"  # as in the Makefile
    run(uv, "build", "--wheel", "--out-dir", tmp_path, ROOT)
    with zipfile.ZipFile(next(tmp_path.glob("*.whl"))) as wheel:
        wheel.extractall(tmp_path / "installed")
    environment["PYTHONPATH"] = str(tmp_path / "installed")
    assert "installed" in run(sys.executable, "-c", "import tangleway; print(tangleway)")[0]

    command, folder = (
        run(sys.executable, "-m", "tangleway", "example", "drive")[-1],
        tmp_path / "drive",
    )
    lines = run(*shlex.split(command), folder=folder)

    (policy,) = folder.glob("run-*/policy.toml")
    receipts = [folder / each.removeprefix("Receipt: ") for each in lines[-4:]]
    proofs = [run_here("receipt", "verify", each, "--policy", policy).stdout for each in receipts]
    assert all(each.startswith("valid: ") for each in proofs)
    for service, count in (("toll", 2), ("park", 1), ("charge", 1)):
        assert sum(f"a session of {service}" in each for each in proofs) == count
    (proof,) = [each for each in proofs if "a session of charge" in each]
    (reported,) = [each for each in lines if "from outlet 2 at mill" in each]
    assert f"{reported.split()[1]} € for" in proof

    assert "Paid 1.20 € for the toll at ring (receipt 1)." in lines
    shown = [run_here("receipt", "show", each).stdout for each in receipts]
    (of_gantry,) = [each for each in shown if "Ring Road Ltd" in each]
    assert ", no. 1\n" in of_gantry
    assert "includes 19 % VAT 0.19 €" in " ".join(of_gantry.split())
    unpaid = run_here("gate", "unpaid", "--config", policy.with_name("ring.toml"))
    assert unpaid.stdout == "there are no unpaid crossings\n"
