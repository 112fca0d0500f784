"""Earlier names, which programs may still import from the package."""

from parking_agent.drivers.contract import GateDriverSetup

DriverSetup = GateDriverSetup
