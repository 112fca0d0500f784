"""Earlier names, which programs may still import from the package."""

from tangleway.extras.grid.capacity_seller import CapacitySeller

CapacityTrade = CapacitySeller
