"""Earlier names, which programs may still import from the package."""

from vehicle_agent.road import RouteCrossing

Passage = RouteCrossing
