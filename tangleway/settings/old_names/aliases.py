"""Earlier names, which programs may still import from the package."""

from tangleway.settings.quantities import settings_warnings

doubts = settings_warnings
