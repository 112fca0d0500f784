"""Agents run without terminal libraries."""

import subprocess
import sys

import pytest


@pytest.mark.parametrize(
    "program", ["charger_agent", "parking_agent", "parking_agent.toll", "vehicle_agent"]
)
def test_agents_load_no_terminal_library(program: str) -> None:
    """Structlog would load rich and pygments into every agent, where no one sees the colours."""
    name = program if "." in program else f"{program}.__main__"
    code = f"import sys, {name}; sys.exit(bool({{'rich', 'pygments'}} & set(sys.modules)))"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0
