"""The wheel adds the project's six packages to an environment, and nothing else."""

import os
import shutil
import subprocess
import zipfile

from tests.support.project import ROOT

PACKAGES = {
    "charger_agent",
    "ledger_core",
    "parking_agent",
    "scenarios",
    "tangleway",
    "vehicle_agent",
}


def test_wheel_has_only_the_six_packages_and_no_pth_file(tmp_path):
    uv = shutil.which("uv") or ROOT / ".uv/bin/uv"  # as in the Makefile
    command = [uv, "build", "--quiet", "--wheel", "--out-dir", tmp_path, ROOT]
    subprocess.run(command, env=os.environ | {"UV_SYSTEM_CERTS": "true"}, check=True)

    (file,) = tmp_path.glob("*.whl")
    with zipfile.ZipFile(file) as wheel:
        paths = wheel.namelist()

    metadata = "-".join(file.name.split("-")[:2]) + ".dist-info"
    assert {path.partition("/")[0] for path in paths} == {*PACKAGES, metadata}
    assert [path for path in paths if path.endswith(".pth")] == []
