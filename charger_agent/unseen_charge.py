"""Works out from the energy of an outage whether a falling limit has stopped a car.

A station's limit steps down or expires while the station is offline. A car that stops at that
moment may be asleep, and pays no idle fee. One that stops earlier or later is full.
"""

from typing import NamedTuple

from ledger_core.units import S_PER_HOUR

# How much the estimated end of a charge may be off: a time, and a share of its length.
TOLERANCE_S = 120.0
TOLERANCE_SHARE = 0.05


class UnseenCharge(NamedTuple):
    """A car's last meter value before an outage. Times are simulated seconds."""

    at_s: float
    energy_wh: int
    power_w: int
    limit_falls_at_s: float

    def has_ended_by_itself(self, energy_wh: int, *, now_s: float) -> bool:
        """Return whether the energy after the outage rules out a stop when the limit fell."""
        limited_after_s = min(self.limit_falls_at_s, now_s) - self.at_s
        charged_s = (energy_wh - self.energy_wh) * S_PER_HOUR / self.power_w
        return abs(charged_s - limited_after_s) > TOLERANCE_S + TOLERANCE_SHARE * limited_after_s
