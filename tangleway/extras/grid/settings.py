"""The settings of a feeder, which the core defines and this package offers."""

from tangleway.extra_settings.grid import FeederSettings as FeederSettings, FeederSite as FeederSite
