"""Earlier names, which programs may still import from the package."""

from charger_agent.drivers.simulated import EnergyRegister
from tangleway.runtime import PlaceState

Meter = EnergyRegister
OutletState = PlaceState
