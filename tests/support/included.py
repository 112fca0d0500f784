"""The included scenarios that can be simulated, as parameters of a test."""

import pytest

import scenarios
from ledger_core import InputError
from tests.support.project import ROOT


def simulated_scenarios(checked):
    """Yield their names. Those that are not in `checked` are slow."""
    for path in sorted((ROOT / "scenarios/included").glob("*.toml")):
        try:
            scenarios.check_simulated(scenarios.load_scenario(path))
        except InputError:
            continue
        yield pytest.param(path.stem, marks=() if path.stem in checked else pytest.mark.slow)
