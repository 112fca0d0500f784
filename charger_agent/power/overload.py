"""Finds a lasting overload in the meters' values, whatever its cause. It switches nothing.

The site ends the overloads that it understands within two minutes (see `backstop`). This watch
trusts neither the outlets' ratings nor their limits, so it also finds those from wrong settings.
"""

import math
from dataclasses import replace
from typing import NamedTuple

from charger_agent.outlet_meter import FLOWS_W
from charger_agent.power.binding_limit import KINDS_BY_SOURCE, LimitKind
from charger_agent.power.site_power import SitePower
from charger_agent.power.tolerance import TOLERANCE
from charger_agent.power.wiring import Headroom
from tangleway.capacity import CapacitySource

OVERLOAD_S = 300.0
"""How long a load may be above its limit. [simulated s]"""

CALM_S = 60.0
"""How long the load must keep its limit to end an overload. [simulated s]"""


class Overload(NamedTuple):
    """A limit that is exceeded."""

    kind: LimitKind
    outlets: tuple[str, ...]
    """The outlets that draw power under this limit."""
    load_w: int
    limit_w: int
    """The load and the limit; both are 0 if only one phase is overloaded. [W]"""
    circuit: str = ""


class OverloadWatch:
    """Knows how long the measured load has been above a limit."""

    def __init__(self, power: SitePower) -> None:
        self._power = power
        self._site = power.site
        self._checked_s = math.inf
        self._over_s = 0.0
        self._calm_s = math.inf
        self._latest: Overload | None = None

    @property
    def lasting(self) -> Overload | None:
        """The overload that has lasted too long, if there is one."""
        return self._latest if self._over_s >= OVERLOAD_S else None

    def check(self, now_s: float) -> None:
        """Count the time since the last check. [simulated s]"""
        passed_s = max(0.0, now_s - self._checked_s)
        self._checked_s = now_s
        powers_w = self._measured_w()
        if overload := self._of_connection(powers_w) or self._of_wiring(powers_w):
            self._over_s += passed_s if self._latest else 0.0
            self._calm_s = 0.0
            self._latest = overload
            return

        self._calm_s += passed_s
        if self._calm_s >= CALM_S:
            self._over_s = 0.0
            self._latest = None

    def _measured_w(self) -> dict[str, int]:
        """Return the power of the outlets whose values are current. [W]"""
        stale = {each.outlet.name for each in self._power.visits() if each.meter.is_dead}
        stale |= self._site.silent
        powers_w = self._power.powers_w.items()
        return {name: w for name, w in powers_w if w >= FLOWS_W and name not in stale}

    def _of_connection(self, powers_w: dict[str, int]) -> Overload | None:
        """Compare the total power with the grid connection, and with what others allow now."""
        capacity = self._power.capacity
        cars_w = sum(powers_w.values())
        total_w = cars_w if self._power.building_w is None else max(cars_w, self._power.grid_w)
        if total_w > TOLERANCE * capacity.connection_w:
            return Overload(LimitKind.SITE, tuple(powers_w), total_w, capacity.connection_w)

        source = capacity.decided_by()
        if source is not CapacitySource.METER and cars_w > TOLERANCE * capacity.power_w():
            return Overload(KINDS_BY_SOURCE[source], tuple(powers_w), cars_w, capacity.power_w())
        return None

    def _of_wiring(self, powers_w: dict[str, int]) -> Overload | None:
        """Compare the outlets' currents with the circuits, and with each phase."""
        site = self._site
        if not site.draws:  # All outlets keep their ratings, and those fit.
            return None
        loads_w = {name: round(self._load_w(name, w) / TOLERANCE) for name, w in powers_w.items()}
        room = Headroom(replace(site.limits, power=site.limit, wires=site.wires), loads_w)
        name = min(loads_w, key=room.free_w, default=None)
        if name is None or room.free_w(name) >= 0:
            return None

        limit, _, shared_by = room.bottleneck(name, 0)
        outlets = tuple(each for each in shared_by if each in powers_w)
        kind = LimitKind.CIRCUIT if limit.name else LimitKind.PHASE
        return Overload(kind, outlets, 0, 0, limit.name)

    def _load_w(self, name: str, power_w: int) -> float:
        """Return the lowest limit that allows what an outlet's meter shows. [W]"""
        outlet = self._site.outlets[name]
        draw = self._site.draws.get(name)
        if draw is None or draw.value.current_a is None or not outlet.phases:
            return power_w
        return draw.value.current_a * outlet.voltage_v * outlet.phases
