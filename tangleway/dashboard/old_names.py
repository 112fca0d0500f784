"""Earlier names, which programs may still import from the package."""

from tangleway.dashboard.observed import MapPoint

Place = MapPoint
