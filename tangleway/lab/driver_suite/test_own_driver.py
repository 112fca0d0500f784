"""Runs the suite on your own driver; see `tangleway.lab.pytest_driver` for its options."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from charger_agent import load_driver
from parking_agent import load_driver as load_gate_driver
from tangleway.lab.driver_suite.charger_suite import ChargerDriverSuite, ChargerRig
from tangleway.lab.driver_suite.gate_suite import GateDriverSuite, GateRig
from tangleway.lab.driver_suite.own_driver import HandRig, find_class, read_options


class TestOwnCharger(ChargerDriverSuite):
    """Tests for a charger driver."""

    @pytest.fixture
    async def rig(self, request: pytest.FixtureRequest) -> AsyncIterator[ChargerRig]:
        """Return the test bench from `--driver-rig`, or one that a person operates."""
        name = request.config.getoption("--driver")
        options = read_options(request.config)
        driver = load_driver(name)
        rig_name = request.config.getoption("--driver-rig")
        if rig_name is None:
            async with HandRig(driver, options, request) as hands:
                yield hands
            return
        made: Any = find_class(rig_name)(driver, options)
        async with made as rig:
            yield rig


class TestOwnGate(GateDriverSuite):
    """Tests for a gate driver."""

    @pytest.fixture
    async def rig(self, request: pytest.FixtureRequest) -> AsyncIterator[GateRig]:
        """Return the user's test rig; it is necessary, since it simulates the cars at the gate."""
        driver = load_gate_driver(request.config.getoption("--driver"))
        rig_name = request.config.getoption("--driver-rig")
        if rig_name is None:
            pytest.skip("a gate needs a rig that controls the cars: add --driver-rig")
        made: Any = find_class(rig_name)(driver, read_options(request.config))
        async with made as rig:
            yield rig
