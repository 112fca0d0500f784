"""An outlet's cable with an inexact car, and a meter that is slow."""

import asyncio
import math

from tangleway.lab.fakes.outlet_physics import OutletPhysics
from tests.ordinary.sites.plan import VOLTS, WELDED
from tests.ordinary.sites.record import Trace
from tests.visits.virtual_time import now

OPENS_S = 30
"""The time between the start of the site and that of the scenario."""


def story_s():
    return now() - OPENS_S


class Cable(OutletPhysics):
    """An outlet whose limits act late, with a car that starts late and draws a little more or less.

    `on_change` is called when the power changes by itself.
    """

    def __init__(self, clock, rated_a, delay_s, *, phases=3):
        self.stay, self.trace, self.on_change = None, Trace(), lambda: None
        self.has_supply, self.is_late, self._welded_w = True, False, 0
        self._delay_s, self._wanted_w, self._pending, self._start = delay_s, None, [], None
        self.ampere_w = phases * VOLTS
        super().__init__(clock, rated_w=rated_a * self.ampere_w, phases=phases)

    def receive(self, stay):
        """Prepare for a stay's car, which is about to be plugged in."""
        self.pass_time()
        if self._start:
            self._start.cancel()
        self.stay, self.is_late, self._start = stay, bool(stay.late_s), None

    def supply(self, *, on):
        self.pass_time()
        self.has_supply = on

    def weld(self, *, on):
        self._welded_w = self.power_w * on

    def limit(self, power_w):
        if not (self._delay_s and self.is_closed):
            while self._pending:
                self._pending.pop().cancel()
            self._obey(power_w)
        elif power_w != self._wanted_w:
            self._pending.append(self._later(self._delay_s, lambda: self._obey(power_w)))
        self._wanted_w = power_w

    def switch(self, *, on):
        super().switch(on=on)
        self._wake_car()

    def _obey(self, power_w):
        super().limit(power_w)
        self._wake_car()

    def _wake_car(self):
        if self.is_late and not self._start and self.is_plugged and self.offers_power:
            self._start = self._later(self.stay.late_s, lambda: setattr(self, "is_late", False))

    def _later(self, seconds, change):
        asyncio.get_running_loop().call_later(seconds + 0.01, self.on_change)
        return self.after(seconds, change)

    def _power_w(self):
        if self._welded_w and self._demand_w:
            return self._welded_w
        if not super()._power_w() or self.is_late or not self.has_supply:
            return 0
        more_w = self.stay.more_a * self.ampere_w
        bent_w = self._limit_w * (1 + self.stay.more_percent / 100) + more_w
        return min(self._demand_w, round(bent_w))

    def _count_energy(self, until_us):
        if until_us > self._at_us:
            self.trace.add(self._at_us / 1e6 - OPENS_S, self._power_w())
        super()._count_energy(until_us)


class Meter:
    """A cable as its device's meter shows it."""

    first_wh = 0

    def __init__(self, cable, device):
        self._cable, self._device = cable, device
        self._frozen_s, self._forced_s, self._plugged_wh = math.inf, -math.inf, 0

    def __getattr__(self, name):
        return getattr(self._cable, name)

    def freeze(self, *, on):
        self._frozen_s = self._read_s() if on else math.inf

    def read_now(self):
        """Take a true reading, as at both ends of a transaction."""
        self._forced_s = story_s()

    def begin_car(self):
        self.read_now()
        self._plugged_wh = self.energy_wh

    def _read_s(self):
        self._cable.pass_time()
        at_s, every_s = story_s(), self._device.reads_s
        return max(self._forced_s, min(self._frozen_s, at_s - at_s % every_s if every_s else at_s))

    @property
    def energy_wh(self):
        return self._cable.trace.energy_wh(self._read_s()) + self.first_wh + 1e-6

    @property
    def session_wh(self):
        return self.energy_wh - self._plugged_wh

    @property
    def power_w(self):
        at_s = self._read_s() - self._device.lag_s
        if at_s != story_s():
            return self._cable.trace.power_w(at_s)
        self._cable.trace.measured_w.setdefault(at_s, set()).add(power_w := self._cable.power_w)
        return power_w


class Bay:
    """An outlet of any kind of device. `troubles` has the kinds that last now."""

    def __init__(self, site, plan, number):
        self.device, self.troubles = plan.devices[number], set()
        self.cable = Cable(site.clock, plan.outlet_a, self.device.delay_s, phases=plan.phases)
        self.meter = Meter(self.cable, self.device)

    def begin(self, trouble):
        self.troubles.add(trouble.kind)
        if trouble.kind == "frozen meter":
            self.meter.freeze(on=True)
        elif trouble.kind == WELDED:
            self.cable.weld(on=True)

    def end(self, trouble):
        self.troubles.discard(trouble.kind)
        if trouble.kind == "frozen meter":
            self.meter.freeze(on=False)
        elif trouble.kind == WELDED:
            self.cable.weld(on=False)

    @property
    def is_cut_off(self):
        return bool(self.troubles & {"link down", "messages lost", "reboot"})
