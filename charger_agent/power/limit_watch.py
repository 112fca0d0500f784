"""Compares what outlets draw with their limits: a confirmed limit is no proof.

An outlet counts as the larger of its limit and its *load*, with or without a sale. The load is the
lowest limit that allows what the meter shows on the busiest phase. So a lower limit frees power
only when a meter value agrees.

An outlet *exceeds* its limit if its load stays above it although its car has had time to follow. If
that lasts, it is an *offender*, which `SitePower` stops when it does harm. For an hour, its device
is then treated like one that accepts no limits: it is only on while its rated power is free.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field

import structlog
from structlog.typing import FilteringBoundLogger

from charger_agent.drivers import (
    ChargerDriver,
    MeterJudge,
    budget_of,
    cable_of,
    keeps_limits,
    least_limit_w,
    metered_w_max,
    phases_of,
    unconfirmed_w,
)
from charger_agent.drivers.amperes import VOLTAGE_V, meant_w, whole_ampere_w
from charger_agent.power.wiring import PHASES
from tangleway.runtime import Clock

IDLE_DRAW_W = 500
"""How much power above its limit an outlet may always draw, because charger and car need some power
even when idle. [W]"""

CURRENT_ERROR, CURRENT_ERROR_A = 0.02, 0.6
"""How far a measured current may be above a limit in amperes: a part of it, and some more. [A]"""

HOLD_S = 5.0
"""How long a limit still counts after a lower one: a car has this long to follow (IEC 61851), and
may have started since its last meter value. [story s]"""

EXCEEDS_S = 15.0
"""How long after a lower limit a meter may still show the earlier one: some stations pass a limit
on 10 s late. [story s]"""

IGNORES_S = 45.0
"""How long an outlet exceeds its limit until it is an offender. [story s]"""

VALUE_AGE_MAX_S = 180.0
"""How long a meter value counts if no other one follows. [story s]"""

TRIES_AGAIN_S = 3_600.0
"""If a device has ignored its power limits, it is only switched on and off for this long. After
that, it gets limits again. [story s]"""


@dataclass(slots=True)
class _Draw:
    """The latest meter value of an outlet, and its recent limits. [W, Wh, story s]"""

    at_s: float = -math.inf
    power_w: int = 0
    load_w: int = 0
    is_current: bool = False
    """Whether the load is a measured current, and the limit is one in amperes."""
    is_on: bool = False
    limit_w: int = 0
    earlier: list[tuple[int, float]] = field(default_factory=list)
    """Higher limits from before, each with its end."""
    within_at_s: float = 0.0
    """When the load was last within the limit."""
    within_wh: int = 0
    """The energy register at that time."""
    above_since_s: float = math.inf
    exceeds: bool = False

    def limit_since_w(self, since_s: float) -> int:
        """Return the highest limit that has applied since a time."""
        return max([self.limit_w, *(w for w, ended_s in self.earlier if ended_s > since_s)])


class LimitWatch:
    """Compares the power of a site's outlets with their limits.

    Args:
        ratings_w: The rated power of the outlets. [W]
        clock: The clock for story time (simulated time).
    """

    def __init__(
        self,
        drivers: Mapping[str, ChargerDriver],
        ratings_w: Mapping[str, int],
        *,
        clock: Clock,
        log: FilteringBoundLogger | None = None,
    ) -> None:
        self._drivers = drivers
        self._ratings_w = ratings_w
        self._clock = clock
        self._log = log or structlog.get_logger()
        self._draws: dict[str, _Draw] = {}
        self._ignore_until_s: dict[str, float] = {}

    def check_power(
        self,
        name: str,
        power_w: int,
        *,
        limit_w: int | None,
        energy_wh: int = 0,
        at_s: float,
        current_a: float | None = None,
    ) -> bool:
        """Compare a meter value with its limit; return whether an excess has begun or ended.

        Args:
            limit_w: The power that the outlet may use; None if it is switched off. [W]
            energy_wh: The energy register. [Wh]
            at_s: When the power was measured. [story s]
            current_a: The current of the busiest phase, if it is measured. [A]
        """
        if (draw := self._draws.get(name)) is None:
            draw = self._draws[name] = _Draw(within_at_s=at_s, within_wh=energy_wh)
        self.record_limit(name, limit_w or 0)
        allowed_w, driver = draw.limit_since_w(at_s - EXCEEDS_S), self._drivers[name]
        draw.at_s, draw.power_w, draw.is_on = at_s, power_w, limit_w is not None
        draw.is_current = current_a is not None and whole_ampere_w(driver) > 0

        phases = phases_of(driver)
        if current_a is not None and phases:
            draw.load_w = round(current_a * VOLTAGE_V * phases)
        else:
            # The car is assumed to use the fewest phases that its limit allows.
            limit_then_w = draw.limit_since_w(at_s - HOLD_S)
            guesses_w = (power_w * phases // used for used in range(1, phases))
            load_w = next((w for w in guesses_w if w <= metered_w_max(limit_then_w)), power_w)
            draw.load_w = min(load_w, meant_w(self._ratings_w.get(name, load_w)))

        did_exceed, draw.exceeds = draw.exceeds, False
        if self._is_above(name, allowed_w):
            draw.above_since_s = min(draw.above_since_s, self._clock.story_s())
            # An outlet that is off counts no energy, so its register cannot confirm the excess.
            is_certain = current_a is not None or not draw.is_on
            draw.exceeds = is_certain or self._confirms_excess(name, energy_wh)
        else:
            draw.within_at_s, draw.within_wh, draw.above_since_s = at_s, energy_wh, math.inf
        return draw.exceeds != did_exceed

    def record_limit(self, name: str, limit_w: int) -> None:
        """Record the limit that applies to an outlet from now on. [W]"""
        if (draw := self._draws.get(name)) is None:
            return
        if limit_w < draw.limit_w:
            now_s = self._clock.story_s()
            recent = (each for each in draw.earlier if each[1] > now_s - VALUE_AGE_MAX_S)
            draw.earlier = [*recent, (draw.limit_w, now_s)]
        draw.limit_w = limit_w

    def forget(self, name: str) -> None:
        """Forget an outlet's meter value, because its car has left or its device is offline."""
        self._draws.pop(name, None)

    def load_w(self, name: str) -> int:
        """Return an outlet's load. Unless it exceeds its limit, it is about to follow that. [W]"""
        if (draw := self._draws.get(name)) is None:
            return 0
        return draw.load_w if self._exceeds(draw) else min(draw.load_w, draw.limit_w)

    def unconfirmed_w(self, name: str) -> int:
        """Return the power that may flow at an outlet despite its newest limit. [W]"""
        power_w = unconfirmed_w(self._drivers[name])
        if (draw := self._draws.get(name)) is None:
            return power_w
        if draw.is_on and self.ignores_limits(name):
            power_w = max(power_w, self._ratings_w.get(name, 0))
        if self._exceeds(draw):  # Whole amperes, so that the others do not follow each ripple.
            ampere_w = self._ampere_w(name)
            power_w = max(power_w, math.ceil(draw.load_w / ampere_w) * ampere_w)
        return power_w

    def fading_w(self, name: str) -> int:
        """Return what a car may still draw while it follows a lower limit; otherwise 0. [W]"""
        draw = self._draws.get(name)
        if draw is None or not draw.earlier or cable_of(self._drivers[name]) is not None:
            return 0  # A simulated car follows at once.
        now_s = self._clock.story_s()
        is_believed = now_s < min(draw.at_s + VALUE_AGE_MAX_S, draw.above_since_s + EXCEEDS_S)
        load_w = draw.load_w if is_believed and self._is_above(name, draw.limit_w) else 0
        fading_w = max(load_w, draw.limit_since_w(now_s - HOLD_S))
        return fading_w if fading_w > draw.limit_w else 0

    @property
    def offenders(self) -> list[str]:
        """The outlets that have exceeded their limits for long, the worst first."""
        since_s, draws = self._clock.story_s() - IGNORES_S, self._draws
        names = (n for n, d in draws.items() if d.above_since_s <= since_s and self._exceeds(d))
        return sorted(names, key=lambda name: draws[name].limit_w - draws[name].load_w)

    def _exceeds(self, draw: _Draw) -> bool:
        return draw.exceeds and self._clock.story_s() < draw.at_s + VALUE_AGE_MAX_S

    def _ampere_w(self, name: str) -> int:
        return VOLTAGE_V * (phases_of(self._drivers[name]) or PHASES)

    def _is_above(self, name: str, limit_w: int) -> bool:
        draw = self._draws[name]
        if draw.load_w <= limit_w or draw.power_w <= IDLE_DRAW_W:
            return False
        if draw.is_current:
            error_w = CURRENT_ERROR * limit_w + CURRENT_ERROR_A * self._ampere_w(name)
            return draw.load_w > limit_w + error_w
        return draw.load_w > metered_w_max(limit_w) + IDLE_DRAW_W

    def _confirms_excess(self, name: str, energy_wh: int) -> bool:
        """Return whether the energy register also shows that a limit was exceeded. [Wh]

        The reported power is not enough: some meters report it in a wrong unit. Others report none,
        so it is calculated from the last steps of the energy register.
        """
        draw, step_wh = self._draws[name], budget_of(self._drivers[name]).meter_step_wh
        judge = MeterJudge(metered_w_max(draw.limit_w) + IDLE_DRAW_W, coarse_wh=step_wh)
        excess_s = draw.at_s - draw.within_at_s
        return excess_s >= HOLD_S and bool(
            judge.objection(draw.within_wh, energy_wh, within_s=excess_s)
        )

    # Outlets that are only switched on and off.

    def may_be_on(self, name: str, power_w: int) -> bool:
        """Return whether an outlet's device can keep a limit while it is on. [W]"""
        if self.ignores_limits(name) or not keeps_limits(self._drivers[name]):
            return power_w >= self._ratings_w[name]
        return power_w >= least_limit_w(self._drivers[name])

    @property
    def switched(self) -> dict[str, bool]:
        """For each outlet whose device cannot limit power, whether it is switched on."""
        states = {name: self.is_switched_on(name) for name in self._drivers}
        return {name: is_on for name, is_on in states.items() if is_on is not None}

    def is_switched_on(self, name: str) -> bool | None:
        """Return whether an outlet that cannot limit power is on; None if it can limit power."""
        if keeps_limits(self._drivers[name]) and not self.ignores_limits(name):
            return None
        return self.unconfirmed_w(name) > 0

    def ignores_limits(self, name: str) -> bool:
        """Return whether an outlet was stopped as an offender within `TRIES_AGAIN_S`."""
        until_s = self._ignore_until_s.get(name)
        return until_s is not None and self._clock.story_s() < until_s

    def distrust(self, name: str) -> None:
        """Treat an offender's device as one that can only be switched, for `TRIES_AGAIN_S`."""
        self._log.warning(
            "a charger ignores its power limit, so for an hour it is only switched on and off:"
            " check which other program controls it",
            outlet=name,
            power_w=self._draws[name].power_w,
            limit_w=self._draws[name].limit_w,
        )
        self._ignore_until_s[name] = self._clock.story_s() + TRIES_AGAIN_S
