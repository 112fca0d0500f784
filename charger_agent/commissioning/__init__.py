"""The checks of a charger before it is used for sales; each reports what was measured.

The checks use only the drivers' common interface, so they work with every driver. Results of
optional calls (`inspect`, `reconnect`, `fail_safe`) are shown if a driver has them. What a driver
has changed in its device is undone afterwards, even if the checkup is interrupted.

`site_checkup` runs an `outlet_checkup` for each outlet, side by side. `powered_tests` has the tests
that need a car, and `results` has what they all report.
"""

from charger_agent.commissioning.outlet_checkup import Checkup
from charger_agent.commissioning.results import Check, CheckVerdict, OutletCheckup
from charger_agent.commissioning.site_checkup import check_up

__all__ = ["Check", "CheckVerdict", "Checkup", "OutletCheckup", "check_up"]
