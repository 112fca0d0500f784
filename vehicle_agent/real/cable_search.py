"""A car's search for its cable, of which it knows only when it was plugged in.

The car names a time span, and the site offers its newest unsold cable of that span. The first span
is narrow, so that a neighbour who plugs in seconds later is not in it. But reports and chargers may
be late, so the span grows while nothing is found.
"""

import math
from typing import Self

import msgspec

from ledger_core.units import US_PER_S
from tangleway.negotiation import CarDetails
from vehicle_agent.drivers import CarSignals

SITE_DELAY_S = 2.0
"""How long a site usually needs to see a cable. Before that, it would offer a neighbour's. [s]"""

SPANS_S = ((8.0, 3.0), (30.0, 3.0), (120.0, 3.0), (300.0, 30.0))
"""How long before and after the car's report its cable may have come, in each further try. [s]"""

SLOW_SOURCE_S = 900.0
"""How late a slow source may report a cable. [s]"""

CABLES_MAX = 2
"""How many cables a car tries. One that cannot notice a wrong cable tries only one."""


class CableSearch(msgspec.Struct, kw_only=True):
    """The search for one cable. Its times are in µs since the Unix epoch."""

    plugged_us: int = 0
    """When the car has reported the cable; 0 if never."""
    without_cable_us: int = 0
    """When the car was last seen without it; 0 if never, as after a restart."""
    failures: int = 0
    """How often no cable was found."""
    found: int = 0
    wrong: tuple[str, ...] = ()
    """The outlets at which the car has not charged."""

    @classmethod
    def of(cls, signals: CarSignals) -> Self:
        """Return the search for the latest cable that a car has reported."""
        return cls(plugged_us=signals.plugged_us, without_cable_us=signals.without_cable_us)

    @property
    def is_widest(self) -> bool:
        """Whether all spans were tried."""
        return self.failures >= len(SPANS_S)

    def is_used_up(self, signals: CarSignals) -> bool:
        """Return whether the car may try no further cable."""
        return self.found >= (CABLES_MAX if signals.reports_charging else 1)

    def details(self, signals: CarSignals, *, now_us: int) -> CarDetails:
        """Return what to add to the next request."""
        before_s, after_s = SPANS_S[min(self.failures, len(SPANS_S) - 1)]
        unseen_s = (self.plugged_us - self.without_cable_us) / US_PER_S
        if signals.is_slow:
            before_s = SLOW_SOURCE_S
        elif self.is_widest and not self.without_cable_us and signals.reports_charging:
            before_s = unseen_s  # The cable may be of any age.
        else:
            before_s = min(before_s, unseen_s + after_s)

        age_s = (now_us - self.plugged_us) / US_PER_S
        return CarDetails(
            plugged_s=(max(0, math.floor(age_s - after_s)), math.ceil(age_s + before_s)),
            tried=self.wrong,
            proves_cable=signals.reports_charging,
        )
