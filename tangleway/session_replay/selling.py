"""Cars that sell energy in a replay: their batteries, and the terms on which they sell."""

from dataclasses import dataclass

from ledger_core.units import S_PER_HOUR
from tangleway.session_replay.playing import ENOUGH_WH, PluggedCar


@dataclass(frozen=True, slots=True, kw_only=True)
class SellingTerms:
    """What a sold kilowatt-hour earns, and what it costs the battery."""

    per_kwh: tuple[float, ...]
    """The price in each quarter hour of the site's past."""
    round_trip: float
    """The share of bought energy that a battery gives back, up to 1."""


@dataclass(slots=True)
class SellingCar(PluggedCar):
    """A car whose session has spare energy. Selling raises the energy that it still needs."""

    round_trip: float = 1.0
    """As in `SellingTerms`."""
    drained_wh: float = 0.0
    """Energy that the battery had lost by selling when its power last changed. [Wh]"""

    def wants_wh(self, now_s: float) -> float:
        if self.share_w >= 0:
            return PluggedCar.wants_wh(self, now_s)
        sold_wh = -self.share_w * (now_s - self.since_s) / S_PER_HOUR
        return min(self._range_wh, self.left_wh + sold_wh / self.round_trip)

    def spare_wh(self, now_s: float) -> float:
        return (self._range_wh - self.wants_wh(now_s)) * self.round_trip

    def possible_w(self, asked_w: int, now_s: float) -> int:
        """Return the part of a power that the battery can take or give now. [W]"""
        if asked_w >= 0:
            return asked_w if self.wants_wh(now_s) >= ENOUGH_WH else 0
        return max(asked_w, -self.power_w) if self.spare_wh(now_s) >= ENOUGH_WH else 0

    @property
    def _range_wh(self) -> float:
        """The energy between the battery's lowest and highest level. [Wh]"""
        return self.session.energy_wh + (self.session.spare_wh or 0.0)
