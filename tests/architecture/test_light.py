"""Programs run without Numba, and agents without terminal libraries."""

import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.support.project import ROOT

WHOLE, LIGHT = (
    tomllib.loads((ROOT / folder / "pyproject.toml").read_text()) for folder in (".", "light")
)


def test_tangleway_light_distribution_ships_all_packages_of_the_main_distribution() -> None:
    targets = [each["tool"]["hatch"]["build"]["targets"]["wheel"] for each in (WHOLE, LIGHT)]
    whole, light = (target["force-include"] for target in targets)
    wanted = {name: name for name in targets[0]["packages"]}
    wanted |= {
        here: there
        for here, there in whole.items()
        if here != there or here.split("/")[0] not in wanted  # Else its package brings it along.
    }
    assert {f"../{here}": there for here, there in wanted.items()}.items() <= light.items()


@pytest.mark.slow
def test_scenario_runs_without_numba_installed(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "venv"], check=True)
    programs = tmp_path / "venv" / "bin"
    subprocess.run([programs / "pip", "install", "--quiet", ROOT / "light"], check=True)
    missing = subprocess.run([programs / "python", "-c", "import numba"], check=False)
    scenario = [
        programs / "tangleway",
        "run",
        "one_charge",
        "--headless",
        "--data",
        tmp_path / "run",
    ]
    assert missing.returncode
    assert subprocess.run(scenario, check=False).returncode == 0


@pytest.mark.parametrize(
    "program", ["charger_agent", "parking_agent", "parking_agent.toll", "vehicle_agent"]
)
def test_agents_load_no_terminal_library(program: str) -> None:
    """Structlog would load rich and pygments into every agent, where no one sees the colours."""
    name = program if "." in program else f"{program}.__main__"
    code = f"import sys, {name}; sys.exit(bool({{'rich', 'pygments'}} & set(sys.modules)))"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0
