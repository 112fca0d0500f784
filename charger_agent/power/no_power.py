"""Finds paid cars that get no power, whatever the cause. It only reports, and switches nothing.

A car's wait counts unless the site can explain it:

- The car wants no power: it is full, has a timer, or its buyer has paused it.
- The wait is planned, for lower prices, the sun, or a later departure time.
- It waits for a fair turn: other cars have the power, and must hand it over.
"""

import math
from collections.abc import Collection
from dataclasses import dataclass

from charger_agent.drivers import LEAST_A, meant_w
from charger_agent.outlet_meter import FLOWS_W
from charger_agent.power.allocation import TURN_S
from charger_agent.power.site_power import SitePower
from charger_agent.power.wiring import Headroom
from charger_agent.site import Outlet
from charger_agent.visit import CarIdentity, ChargingVisit
from ledger_core.units import S_PER_HOUR

NO_POWER_S = 900.0
"""How long a paid car may be without power: starts, outages of a few minutes and a building's
peaks are shorter. [simulated s]"""

CHARGED_WH = FLOWS_W * NO_POWER_S / S_PER_HOUR
"""A reading that adds this much shows that a car has charged unseen, such as while its station was
offline. A car on standby takes less. [Wh]"""

ROUNDED_SHARE = 0.95
"""A limit that is this part of the least current is meant as that current, such as 4.1 kW."""


@dataclass
class _Wait:
    """How long a car has been without power. [simulated s]"""

    total_s: float = 0.0
    unexplained_s: float = 0.0
    delivered_wh: int = 0
    """The energy of its sale at the last check. [Wh]"""


class NoPowerWatch:
    """Knows how long each paid car has waited for power."""

    def __init__(self, power: SitePower) -> None:
        self._power = power
        self._site = power.site
        self._waits: dict[str, _Wait] = {}
        self._checked_s = math.inf
        self._unexplained_s: dict[str, float] = {}
        """For each car that should have power now, how long it has had none. [simulated s]"""

    def overdue(self, after_s: float = NO_POWER_S) -> list[str]:
        """Return the outlets whose cars have waited too long. [simulated s]"""
        return [name for name, for_s in self._unexplained_s.items() if for_s >= after_s]

    def waiting_for(self, least_s: float) -> list[str]:
        """Return the outlets whose cars have waited this long, also for a turn. [simulated s]"""
        return [name for name, wait in self._waits.items() if wait.total_s >= least_s]

    def check(self, now_s: float, *, others: Collection[str] = ()) -> None:
        """Count the time since the last check. [simulated s]

        Args:
            others: The outlets without a sale whose cars have paid, and get no power.
        """
        passed_s = max(0.0, now_s - self._checked_s)
        self._checked_s = now_s
        cars: dict[str, ChargingVisit | None] = dict.fromkeys(others)
        cars |= {each.outlet.name: each for each in self._power.visits() if self._is_waiting(each)}

        waits = {name: self._wait_of(name, visit) for name, visit in cars.items()}
        self._unexplained_s = {}
        for name, visit in cars.items():
            wait = waits[name]
            step_s = passed_s if wait is self._waits.get(name) else 0.0
            wait.total_s += step_s
            if visit is not None and self._is_offered(visit):
                continue  # The car may be starting; one that does not will count as idle.
            has_time = visit is not None and now_s < visit.agreed.leaves_at_s < math.inf
            has_missed_round = wait.total_s >= TURN_S * len(cars)
            is_turn_late = has_missed_round and not (has_time or self._is_idle(name))
            if is_turn_late or not self._waits_for_fair_turn(name, has_time=has_time):
                wait.unexplained_s += step_s
                self._unexplained_s[name] = wait.unexplained_s
        self._waits = waits

    def _wait_of(self, name: str, visit: ChargingVisit | None) -> _Wait:
        """Return a car's wait so far, or a new one if its meter shows that it has charged."""
        delivered_wh = visit.meter.delivered_wh if visit else 0
        wait = self._waits.get(name)
        if wait is None or delivered_wh - wait.delivered_wh >= CHARGED_WH:
            wait = _Wait()
        wait.delivered_wh = delivered_wh
        return wait

    def _is_waiting(self, visit: ChargingVisit) -> bool:
        """Return whether a sale's car is plugged in, gets no power, and may want some."""
        name = visit.outlet.name
        if visit.car is CarIdentity.AWAITED or visit.has_left or visit.has_all:
            return False
        if (visit.is_on and visit.power_w >= FLOWS_W) or name in self._site.waiting:
            return False
        if self._power.is_full(visit) or (self._is_idle(name) and self._is_offered(visit)):
            return False
        if visit.agreed.is_for_visitor:  # The driver has paid the kiosk, whatever that does now.
            return True
        return visit.demand_w > 0 and not visit.awaits_voucher

    def _is_idle(self, name: str) -> bool:
        """Return whether a car took nothing when it was last offered power."""
        return self._site.claims[name].is_resting and not is_underrated(self._site.outlets[name])

    def _is_offered(self, visit: ChargingVisit) -> bool:
        """Return whether a car could start now."""
        name = visit.outlet.name
        station = self._power.stations.get(name)
        is_withheld = station is not None and station.withholds_power
        if is_withheld and not self._site.claims[name].has_tapered:
            return False
        limit_w = self._power.limit_w(name)
        if name in self._site.switched:
            limit_w = visit.outlet.power_w_max
        return visit.is_on and limit_w > 0 and not _is_too_low(visit.outlet, limit_w)

    def _waits_for_fair_turn(self, name: str, *, has_time: bool) -> bool:
        """Return whether a car would get power if those cars paused that take turns with it.

        Args:
            has_time: Whether it has named a later departure, so that higher ranks may go first.
        """
        site = self._site
        claim = site.claims[name]
        shares_w = {
            each: max(it.limit_w, it.unguarded_w) for each, it in site.claims.items() if it.limit_w
        }
        if claim.limit_w or not shares_w or not site.demands_w.get(name):
            return False
        if is_underrated(site.outlets[name]):  # No turn would let it charge.
            return False

        kept_w = dict(site.fallbacks_w)
        if not self._is_idle(name):  # An idle car has no claim to a turn.
            kept_w |= site.unreached_w
            kept_w |= {
                each: share_w
                for each, share_w in shares_w.items()
                if name in site.switched
                or each in site.switched
                or (site.claims[each].rank < claim.rank and not has_time)
            }
        whole_w = min(claim.unguarded_w, Headroom(site.limits, site.fallbacks_w).highest_w(name))
        least_w = max(1, min(claim.least_w, claim.most_w), whole_w)
        return Headroom(site.limits, kept_w).highest_w(name) >= least_w


def is_underrated(outlet: Outlet) -> bool:
    """Return whether an outlet's rating is below the least current with which cars charge."""
    return _is_too_low(outlet, outlet.power_w_max)


def _is_too_low(outlet: Outlet, limit_w: int) -> bool:
    return meant_w(limit_w) < ROUNDED_SHARE * LEAST_A * outlet.voltage_v * outlet.phases
