"""Checks a cable by the state of charge alone, for a car that does not report `charging`.

Such a car cannot deny a charge, and it may heat its battery first. So only more energy than
heating needs, and a later report of the same state of charge, show that the cable is another car's.
"""

import msgspec

from ledger_core.units import US_PER_S
from vehicle_agent.drivers import CarSignals, CarValue
from vehicle_agent.real.cable_check import DISAGREEMENT_US, RISE_PERCENT, VISIBLE_SHARE
from vehicle_agent.real.requested_energy import PREHEAT_WH


class BatteryCheck(msgspec.Struct, kw_only=True):
    """The check of one cable. It is saved, so that a restart allows no further energy."""

    percent: float | None = None
    """The lowest state of charge at this cable; None until the car has reported one. [%]"""
    from_wh: int = 0
    """The cable's energy when the first one was known. [Wh]"""
    rise_due_us: int = 0
    """When more than the energy for heating had flowed since then; 0 before. [µs since 1970]"""
    is_confirmed: bool = False

    def record(self, car: CarSignals, *, cable_wh: int, capacity_wh: int, now_us: int) -> None:
        """Compare the energy of all agreements at the cable with the car's latest report."""
        percent = car.last(CarValue.CHARGE)
        if percent is None or self.is_confirmed:
            return
        if self.percent is None:
            self.percent = percent
            self.from_wh = cable_wh
        self.percent = min(self.percent, percent)
        has_risen = percent >= self.percent + RISE_PERCENT
        self.is_confirmed = has_risen or bool(car.last(CarValue.CHARGING))
        if cable_wh - self.from_wh > max(PREHEAT_WH, capacity_wh * VISIBLE_SHARE):
            self.rise_due_us = self.rise_due_us or now_us

    def has_failed(self, car: CarSignals, *, now_us: int) -> bool:
        """Return whether the source has seen the battery unchanged, although it should be fuller.

        A program may report the state of charge only once, so its silence proves nothing.
        """
        if self.is_confirmed or not self.rise_due_us or car.is_unknown(CarValue.CHARGE):
            return False
        since_us = self.rise_due_us + DISAGREEMENT_US
        if car.sends_only_changes:
            return car.known_us > since_us
        return car.read(CarValue.CHARGE, within_s=(now_us - since_us) / US_PER_S) is not None
