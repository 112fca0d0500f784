"""One whole sale of each service: a cold start of real processes, real sockets, a real ledger."""

import json
import subprocess
from pathlib import Path

from tangleway.negotiation import Service
from tests.support.processes.running_command import COMMAND

SCENARIO = Path(__file__).with_name("every_service.toml")


def test_each_service_is_sold_and_paid(tmp_path):
    """A new service fails here until the scenario sells it."""
    report = tmp_path / "result.html"
    words = ("--headless", "--report", str(report), "--data", str(tmp_path / "run"))
    done = subprocess.run([COMMAND, "run", SCENARIO, *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr

    result = json.loads(report.with_suffix(".json").read_text("utf-8"))
    assert {row["service"] for row in result["sessions"] if row["paid"]} == set(Service)
