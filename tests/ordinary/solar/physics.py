"""The office's cars, home battery and meter, and the record of what has flowed."""

import math
from random import Random

import numpy as np

from tests.ordinary.solar.plan import STEP_S, STEPS, VOLTS

BATTERY_W, BATTERY_WH = 5_000, 15_000

ASLEEP_AFTER_S, REACTS_S = 600, 4


class Cable:
    """A car at its outlet."""

    def __init__(self, car):
        self.car, self.offer_a, self.amperes, self.wh = car, 0, 0, 0.0
        self._flowed_at_s, self._draws_at_s = car.comes * 3_600, math.inf

    def is_in(self, now_s):
        return self.car.comes * 3_600 <= now_s < self.car.leaves * 3_600

    @property
    def is_full(self):
        return self.wh >= self.car.kwh * 1_000

    @property
    def power_w(self):
        return self.amperes * VOLTS * self.car.phases

    def step(self, now_s):
        """Let the car follow its offer, and return its power. It wakes slowly after a rest."""
        car, self.amperes = self.car, 0
        if not self.is_in(now_s) or self.offer_a < car.least_a or self.is_full:
            self._draws_at_s = math.inf
        elif math.isinf(self._draws_at_s):
            is_asleep = now_s > self._flowed_at_s + ASLEEP_AFTER_S
            self._draws_at_s = now_s + (car.wakes_s if is_asleep else REACTS_S)
        elif now_s >= self._draws_at_s:
            self.amperes, self._flowed_at_s = self.offer_a, now_s
        self.wh += self.power_w * STEP_S / 3_600
        return self.power_w


class Connection:
    """The grid connection. It records each car's power, and that of each phase."""

    def __init__(self, day):
        self.day, self._noise = day, Random(day.seed)
        self._own_w = (day.building_w - day.roof_w / 3).T.tolist()
        self.cars_w, self.grid_w = np.zeros((len(day.cars), STEPS)), {}
        self.battery_w = np.zeros(STEPS)
        """Positive while the battery is discharged."""
        self._stored_wh, self._shown_w = BATTERY_WH * 0.3, None

    def step(self, at, powers_w):
        """Record the cars' powers; return the phases that the meter sends now, or None."""
        day, grid_w, battery_w = self.day, list(self._own_w[at]), 0
        for number, (car, power_w) in enumerate(zip(day.cars, powers_w, strict=True)):
            self.cars_w[number, at] = power_w
            for wire in range(car.phases):
                grid_w[wire] += power_w / car.phases
        if day.trouble == "battery":
            most_w = BATTERY_W * (self._stored_wh > 0)
            least_w = -BATTERY_W * (self._stored_wh < BATTERY_WH)
            self.battery_w[at] = battery_w = max(least_w, min(most_w, sum(grid_w)))
            self._stored_wh -= battery_w * STEP_S / 3_600
        self.grid_w[at] = [each - battery_w / 3 for each in grid_w]
        return self._meter_value(at)

    def _meter_value(self, at):
        day = self.day
        fault = day.trouble if at * STEP_S >= day.fault_h * 3_600 else ""
        if at * STEP_S % day.every_s or fault == "dead":
            return None
        if fault != "frozen":
            late_w = self.grid_w.get(at - day.lag_s // STEP_S, self.grid_w[at])
            shown_w = [each + self._noise.uniform(-5, 5) for each in late_w]
            if day.trouble == "reversed":
                shown_w = [-each for each in shown_w]
            elif day.trouble == "only import":
                shown_w = [max(0, each) for each in shown_w]
            self._shown_w = [round(each / day.step_w) * day.step_w for each in shown_w]
        return self._shown_w
