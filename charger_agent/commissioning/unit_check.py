"""Finds a driver that confuses W with kW, or Wh with kWh, by its power and its register."""

import contextlib
from typing import NamedTuple

from charger_agent.drivers import ChargerDriver, budget_of
from ledger_core import TanglewayError
from ledger_core.units import S_PER_HOUR
from tangleway.runtime import Clock

FACTOR_MIN = 100
"""A wrong unit is off by 1,000; a late meter or a starting car explains far less than this."""

SPAN_MIN_S = 3.0
"""The shortest time over which the register's rise is compared. [real s]"""


class _Sample(NamedTuple):
    at_s: float
    power_w: float
    energy_wh: float


class UnitCheck:
    """Compares two readings of a charging car.

    Args:
        power_w_max: The outlet's rating, which shows which of two figures is the wrong one. [W]
    """

    def __init__(self, driver: ChargerDriver, clock: Clock, *, power_w_max: int) -> None:
        self._driver = driver
        self._clock = clock
        self._power_w_max = power_w_max
        self._first: _Sample | None = None

    async def start(self) -> None:
        """Take the first reading."""
        self._first = await self._sample()

    async def mistake(self) -> str:
        """Return which unit is wrong, with the remedy; empty if the readings do not show one."""
        if (first := self._first) is None:
            return ""
        passed_s = (self._clock.story_s() - first.at_s) / self._clock.speed
        await self._clock.sleep(max(0.0, SPAN_MIN_S - passed_s))
        if (last := await self._sample()) is None:
            return ""

        hours = (last.at_s - first.at_s) / S_PER_HOUR
        rise_wh = last.energy_wh - first.energy_wh
        least_counted_w = (rise_wh - budget_of(self._driver).meter_step_wh) / hours
        low_w, high_w = sorted((first.power_w, last.power_w))
        found = f"its register rises as with {rise_wh / hours:,.0f} W, but it shows {high_w:,.0f} W"
        if 0 < high_w * FACTOR_MIN < least_counted_w:
            if high_w * FACTOR_MIN < self._power_w_max:
                return f"{found}, so the power seems to be in kW: let the driver return W"
            return f"{found}, so the energy seems 1,000 times too high: let the driver return Wh"
        if 0 < rise_wh / hours * FACTOR_MIN < low_w:
            if low_w > self._power_w_max * FACTOR_MIN:
                return f"{found}, so the power seems 1,000 times too high: let the driver return W"
            if rise_wh < 1:  # A register in Wh that is only late rises by whole ones.
                return f"{found}, so the energy seems to be in kWh: let the driver return Wh"
        return ""

    async def _sample(self) -> _Sample | None:
        """Read the meter. A `SimpleCharger` also shows the values that it rounds or refuses."""
        value = None
        with contextlib.suppress(TanglewayError):
            value = await self._driver.meter()
        if (raw := getattr(self._driver, "last_reading", None) or value) is None:
            return None
        return _Sample(self._clock.story_s(), raw.power_w, raw.energy_wh)
