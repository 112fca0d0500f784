"""Drivers are found by name or by module and class; anything else is named in one sentence."""

import sys
from types import ModuleType
from typing import Any

import pytest

import charger_agent.drivers.simulated
import parking_agent.drivers.simulated
from tangleway.runtime import UnknownDriverError


@pytest.fixture(
    params=[
        (charger_agent, charger_agent.drivers.simulated.SimulatedCharger),
        (parking_agent, parking_agent.drivers.simulated.SimulatedGate),
    ],
    ids=["charger", "gate"],
)
def agent(request: pytest.FixtureRequest) -> Any:
    """Return a package with drivers, and its simulated one."""
    return request.param


def test_driver_is_loaded_by_short_name_or_by_module_and_class(agent: Any) -> None:
    package, simulated = agent
    assert package.load_driver("simulated") is simulated
    assert package.load_driver(f"{simulated.__module__}:{simulated.__name__}") is simulated


def test_third_party_driver_class_is_loaded_from_its_module(
    agent: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Any class with the required methods will do."""
    package, simulated = agent
    module = ModuleType("pilot")
    mine = type("Mine", (simulated,), {})
    monkeypatch.setattr(module, "Mine", mine, raising=False)
    monkeypatch.setitem(sys.modules, "pilot", module)
    assert package.load_driver("pilot:Mine") is mine


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("other99", "there is no driver with this name"),
        ("no.such.module:Driver", "No module named 'no'"),
        (":Driver", "Empty module name"),
        ("math:Driver", "math has no 'Driver'"),
        ("math:pi", "pi is not a class"),
        ("fractions:Fraction", "Fraction lacks open, close, (status|vehicle_present)"),
    ],
)
def test_invalid_driver_name_raises_an_error_with_the_reason_and_the_choices(
    agent: Any, name: str, reason: str
) -> None:
    package, _ = agent
    with pytest.raises(UnknownDriverError, match=f"{reason}.*choose one of .*simulated"):
        package.load_driver(name)
