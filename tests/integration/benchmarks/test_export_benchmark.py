"""The benchmark of the export, made small."""

import json
import subprocess

import pytest

from tangleway.lab.benchmarks.charging_site import TANGLEWAY


@pytest.mark.slow
def test_export_benchmark_finds_all_copied_sales() -> None:
    """Its buyer runs in the command's own process, whose output must still be plain JSON."""
    command = (*TANGLEWAY, "bench", "export", "--quick", "--runs", "1", "--json")
    done = subprocess.run(command, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    [result] = json.loads(done.stdout)["results"]
    assert (result["name"], result["median"] > 0) == ("export.year_s", True)
