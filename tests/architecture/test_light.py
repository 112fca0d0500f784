"""Agents run without terminal libraries, and commands load only what they use."""

import subprocess
import sys

import pytest

from tests.support.processes.running_command import run_here


@pytest.mark.parametrize(
    "program", ["charger_agent", "parking_agent", "parking_agent.toll", "vehicle_agent"]
)
def test_agents_load_no_terminal_library(program: str) -> None:
    """Structlog would load rich and pygments into every agent, where no one sees the colours."""
    name = program if "." in program else f"{program}.__main__"
    code = f"import sys, {name}; sys.exit(bool({{'rich', 'pygments'}} & set(sys.modules)))"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


LIST_MODULES = """
import atexit, runpy, sys
atexit.register(lambda: print("\\n", *sys.modules))
runpy.run_module("tangleway", run_name="__main__")
"""

DATABASES = {"sqlalchemy", "pydantic"}

UNUSED = {
    "scenarios": {*DATABASES, "numpy", "zmq", "nacl", "charger_agent", "vehicle_agent"},
    "sessions replay sessions.csv --prices prices.csv --limit 22kW --tariff 0.50": {
        *DATABASES,
        *("aiomqtt", "parking_agent"),
    },
    "site show mill": {*DATABASES, "numpy", "zmq", "scenarios", "vehicle_agent"},
    "receipt verify receipt.json": {*DATABASES, "charger_agent", "parking_agent", "scenarios"},
}
"""Costly packages that a command does not need."""


@pytest.mark.parametrize("command", UNUSED)
def test_command_loads_no_costly_package_that_it_does_not_use(command, tmp_path):
    (tmp_path / "sessions.csv").write_text("start,end,kwh\n2027-01-04 08:00,2027-01-04 09:30,12\n")
    (tmp_path / "prices.csv").write_text(
        "time,EUR/kWh\n2027-01-04 08:00,0.3\n2027-01-04 09:00,0.2\n"
    )
    (tmp_path / "receipt.json").write_text("{}")
    assert run_here("site", "new", tmp_path / "mill", "--emulated", "--yes").returncode == 0

    words = [sys.executable, "-c", LIST_MODULES, *command.split()]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)

    loaded = set(done.stdout.splitlines()[-1].split())
    assert "tangleway.cli.command" in loaded
    assert (tmp_path / "replay.html").exists() == ("replay" in command), done.stderr
    assert loaded & {*UNUSED[command], "textual", "aiohttp"} == set()
