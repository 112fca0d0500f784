"""The share of the cars' energy that a solar surplus has covered, counted by quarter hours."""

from collections.abc import Iterable


def solar_percent(quarters_kw: Iterable[tuple[float, float]]) -> float:
    """Return the share; 0 if no car has charged.

    Args:
        quarters_kw: The cars' power and the building's load, which is negative for a surplus.
    """
    charging = [(cars_kw, building_kw) for cars_kw, building_kw in quarters_kw if cars_kw > 0]
    solar_kw = sum(min(cars_kw, max(0, -building_kw)) for cars_kw, building_kw in charging)
    return round(100 * solar_kw / sum(kw for kw, _ in charging), 1) if charging else 0.0
