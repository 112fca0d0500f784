"""Derives a building's solar surplus from its meter: what it would export if no car charged."""

import math
from collections.abc import Callable

from tangleway.capacity import BuildingMeter, MeterSettings
from tangleway.runtime import Clock

SMOOTHING_S = 90.0
"""The time constant with which the surplus follows the meter. It evens out short clouds, and that
the meter and the outlets are read at different times. [simulated s]"""


class SolarSurplus:
    """The export of all phases together, as a utility's meter nets them, plus the cars' power.

    Args:
        outlets_w: Returns the current power of all outlets. [W]
    """

    def __init__(
        self,
        meter: BuildingMeter,
        settings: MeterSettings,
        *,
        clock: Clock,
        outlets_w: Callable[[], int],
    ) -> None:
        self._meter = meter
        self._settings = settings
        self._clock = clock
        self._outlets_w = outlets_w
        self._is_exact = settings.driver == "simulated"
        self.raised_by_w: int = settings.options.get("raised_by_w", 0) if self._is_exact else 0
        """What a scenario has added to both the connection and the building's load. [W]"""
        self._latest_w = 0.0
        self._earlier_mean_w = 0.0
        self._sent_at_s = -math.inf
        meter.on_value = self._add

    @property
    def latest_w(self) -> int | None:
        """The surplus at the meter's latest value; None without a working meter. [W]"""
        return self._if_known(self._latest_w)

    @property
    def smoothed_w(self) -> int | None:
        """Its moving average; None without a working meter. [W]"""
        return self._if_known(self._latest_w if self._is_exact else self._mean_w())

    def _if_known(self, power_w: float) -> int | None:
        meter = self._meter
        is_working = meter.building_w is not None and not (meter.fault or meter.may_be_frozen)
        return max(0, round(power_w)) if is_working else None

    def _add(self, phases_w: tuple[float, ...]) -> None:
        now_s = self._clock.story_s()
        cars_w = self._outlets_w() * self._settings.counts_outlets
        surplus_w = self.raised_by_w + cars_w - sum(phases_w)
        was_silent = now_s > self._sent_at_s + self._settings.valid_for_s
        self._earlier_mean_w = surplus_w if was_silent else self._mean_w()
        self._latest_w = surplus_w
        self._sent_at_s = now_s

    def _mean_w(self) -> float:
        weight = math.exp((self._sent_at_s - self._clock.story_s()) / SMOOTHING_S)
        return self._latest_w + (self._earlier_mean_w - self._latest_w) * weight
