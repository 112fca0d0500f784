"""An emulated station whose car sleeps, pauses and preheats, with a meter in its cable."""

import asyncio
import math
from typing import NamedTuple

AMPERE_W = 690
SLEEPS_AFTER_S, STARTS_S = 600, 4
HEAT_KW, HEAT_H = 3, 1 / 3


class CableValue(NamedTuple):
    """What a cable has carried until an hour, and what it carries from then on."""

    hour: float
    kwh: float
    offered_a: float
    drawn_a: float
    is_own_pause: bool = False

    @property
    def state(self):
        return self.offered_a, self.drawn_a > 0


class Bay:
    """One outlet. `values` has each change of the present stay's cable."""

    def __init__(self, station, hour):
        self.station, self.outlet, self._hour = station, station.connectors[1].outlet, hour
        self.stay, self.values = None, []
        self._first_wh, self._offered_h, self._is_offered = 0, 0, False
        self._holds = {}  # Why the car takes nothing, with the timers that end it.
        self._has_rested = False

        power_w, refresh = self.outlet._power_w, station.refresh
        self.outlet._power_w = lambda: power_w() if self._is_offered and not self._holds else 0
        station.refresh = lambda *some: (self._rest_if_due(), refresh(*some), self.measure())
        self.outlet.limit = self._followed(self.outlet.limit)
        self.outlet.switch = self._followed(self.outlet.switch)

    @property
    def kwh(self):
        return (self.outlet.energy_wh - self._first_wh) / 1000

    @property
    def offered_a(self):
        return self.outlet._limit_w / AMPERE_W if self.outlet.offers_power else 0

    def plug_in(self, stay, values):
        self.stay, self.values, self._first_wh = stay, values, self.outlet.energy_wh
        self._offered_h, self._is_offered, self._has_rested = self._hour(), False, False
        self.station.plug_in(
            1,
            stay.amperes * stay.phases * 230,
            needs_wh=round(stay.kwh * 1000),
            taper_wh=500 if stay.tapers else 0,
            phases=stay.phases,
            timer_s=max(0, stay.timer - stay.comes) * 3600,
        )

    def preheat(self):
        self.station.plug_in(1, HEAT_KW * 1000, phases=self.stay.phases)

    def unplug(self):
        self.station.unplug(1)
        self.measure(is_due=True)
        self.stay = None

    def measure(self, *, is_due=False):
        if self.stay is None:
            return
        now = round(self.offered_a, 1), round(self.outlet.currents_a[0], 1), "rest" in self._holds
        if is_due or not self.values or self.values[-1][2:] != now:
            self.values.append(CableValue(self._hour(), self.kwh, *now))

    def _followed(self, change):
        """Return a command of the station, after which the car looks at its offer."""

        def follow(*words, **more):
            change(*words, **more)
            was_offered = self._is_offered
            self._is_offered = self.stay is not None and self.offered_a >= self.stay.least_a - 0.01
            if was_offered and "start" not in self._holds:
                self._offered_h = self._hour()
            elif self._is_offered and not was_offered:
                sleeps = (self._hour() - self._offered_h) * 3600 > SLEEPS_AFTER_S
                self._hold("start", self.stay.wakes_s if sleeps else STARTS_S)

        return follow

    def _rest_if_due(self):
        if self.stay and self.stay.rests and not self._has_rested and self.kwh > self.stay.rests[0]:
            self._has_rested = True
            self._hold("rest", self.stay.rests[1] * 60)

    def _hold(self, why, seconds):
        def release():
            self.outlet.pass_time()
            del self._holds[why]
            self.station.refresh()

        if earlier := self._holds.get(why):
            earlier.cancel()
        loop = asyncio.get_running_loop()
        self._holds[why] = loop.call_later(seconds, release) if seconds < math.inf else None
