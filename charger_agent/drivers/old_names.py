"""Earlier names, which programs may still import from the package."""

from charger_agent.drivers.contract import LimitExpiry, counts_energy_per_car

tells_cars = counts_energy_per_car
DiesBy = LimitExpiry
