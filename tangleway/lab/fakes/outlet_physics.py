"""The physics of an outlet with a car: power, energy and time, independent of any protocol.

Nothing runs between two calls. Each call first simulates the time since the last one, in steps,
because a timer may have expired or a car may be full in between. So the result does not depend on
how often it is called.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from ledger_core.units import US_PER_S, ceil_div

W_US_PER_WH = 3600 * US_PER_S
"""Watt-microseconds in a watt-hour."""

# The voltage of a phase, and the lowest offer with which a car charges (IEC 61851). [V, A]
VOLTAGE_V = 230
LEAST_A = 6

TAPER_STEPS = 8
"""A car that is almost full lowers its power in steps of one part in this number."""

Change = Callable[[], None]
"""A function that is called at a certain time or energy."""


class StoryTime(Protocol):
    """The part of a clock that the physics needs."""

    def story_s(self) -> float:
        """Return the simulated time. [s]"""
        ...


@dataclass(slots=True, eq=False)
class Timer:
    """A scheduled change, which can be cancelled."""

    change: Change
    """Makes the change."""
    at_us: int | None = None
    """Time of the change, if it depends on time. [simulated µs]"""
    energy_w_us: int | None = None
    """Value of the energy register at which the change happens, if it depends on energy. [W·µs]"""
    _is_cancelled: bool = field(default=False)

    def cancel(self) -> None:
        """Cancel the change; repeated calls are harmless."""
        self._is_cancelled = True

    @property
    def is_cancelled(self) -> bool:
        """Whether the change was cancelled."""
        return self._is_cancelled


class OutletPhysics:
    """An outlet: its power is the lowest of car, limit and rating, while the contactor is closed.

    Args:
        clock: Gives the simulated time.
        rated_w: Rating of cable and contactor. [W]
        energy_wh: Start value of the energy register. [Wh]
        phases: The phases among which a limit is divided; a car takes nothing while they offer less
            than 6 A. With 0, as for direct current, it follows any limit.
    """

    def __init__(
        self,
        clock: StoryTime,
        *,
        rated_w: int,
        energy_wh: int = 0,
        phases: int = 0,
        voltage_v: int = VOLTAGE_V,
    ) -> None:
        assert rated_w > 0
        assert energy_wh >= 0
        self.rated_w = rated_w
        """Rating of cable and contactor. [W]"""
        self._clock = clock
        self._at_us = _microseconds(clock.story_s())
        self._energy_w_us = energy_wh * W_US_PER_WH
        self._plugged_at_w_us = self._energy_w_us
        self._demand_w: int | None = None
        self._limit_w = rated_w
        self._is_closed = False
        self._fault = ""
        self._timers: list[Timer] = []
        self._car_timers: list[Timer] = []
        self._voltage_v = voltage_v
        self._phases = phases
        self._car_phases = phases
        self.car_starts_s = math.inf
        """When the car's timer lets it start; infinite if it waits for none. [simulated s]"""
        self._is_passing = False

    def plug_in(
        self,
        demand_w: int,
        *,
        needs_wh: int | None = None,
        taper_wh: int = 0,
        timer_s: float = 0,
        phases: int = 3,
    ) -> None:
        """Plug in a car. If there is one already, change its power.

        Args:
            demand_w: The power that the car draws if it is allowed. [W]
            needs_wh: The energy after which the car is full and draws nothing. None means never.
                [Wh]
            taper_wh: The last part of `needs_wh`, during which the car's power falls. [Wh]
            timer_s: How long the car waits before it draws anything. [simulated s]
            phases: The phases that the car can use.
        """
        assert demand_w >= 0
        self.pass_time()
        if self._demand_w is None:
            self._plugged_at_w_us = self._energy_w_us
        self._demand_w = demand_w
        self._car_phases = min(phases, self._phases)
        self._cancel_car_timers()
        if timer_s:
            self.car_starts_s = self._at_us / US_PER_S + timer_s
            self._car_timers.append(self.after(timer_s, self._start_car))
        if needs_wh is not None:
            for step in reversed(range(TAPER_STEPS if taper_wh else 1)):
                lower = partial(self._set_demand, demand_w * step // TAPER_STEPS)
                after_wh = needs_wh - taper_wh * step / (TAPER_STEPS - 1)
                self._car_timers.append(self.when_counted(after_wh, lower))

    def unplug(self) -> None:
        """Unplug the car: power stops at once."""
        self.pass_time()
        self._demand_w = None
        self._cancel_car_timers()

    def break_down(self, reason: str = "ground failure") -> None:
        """Cause a fault, which opens the contactor."""
        self.pass_time()
        self._fault = reason
        self._is_closed = False

    def repair(self) -> None:
        """Clear the fault; the contactor stays open."""
        self.pass_time()
        self._fault = ""

    def switch(self, *, on: bool) -> None:
        """Close or open the contactor; a faulted device keeps it open."""
        self.pass_time()
        self._is_closed = on and not self._fault

    def limit(self, power_w: int) -> None:
        """Limit the power offered to the car. [W]"""
        assert power_w >= 0
        self.pass_time()
        self._limit_w = min(power_w, self.rated_w)

    def reset_register(self, energy_wh: int = 0) -> None:
        """Change the register, as when a meter breaks or is replaced. [Wh]"""
        self.pass_time()
        self._energy_w_us = energy_wh * W_US_PER_WH
        self._plugged_at_w_us = min(self._plugged_at_w_us, self._energy_w_us)

    def reset_session(self) -> None:
        """Let `session_wh` start again at 0, as in a device that keeps it only in memory."""
        self.pass_time()
        self._plugged_at_w_us = self._energy_w_us

    def after(self, story_s: float, change: Change) -> Timer:
        """Schedule a change that happens exactly this long after now. [simulated s]"""
        self.pass_time()
        timer = Timer(change, at_us=self._at_us + _microseconds(max(0.0, story_s)))
        self._timers.append(timer)
        return timer

    def when_counted(self, energy_wh: float, change: Change) -> Timer:
        """Schedule a change after some more energy has been delivered. [Wh]"""
        self.pass_time()
        timer = Timer(change, energy_w_us=self._energy_w_us + round(energy_wh * W_US_PER_WH))
        self._timers.append(timer)
        return timer

    @property
    def is_plugged(self) -> bool:
        """Whether a car is plugged in."""
        self.pass_time()
        return self._demand_w is not None

    @property
    def is_closed(self) -> bool:
        """Whether the contactor is closed."""
        self.pass_time()
        return self._is_closed

    @property
    def fault(self) -> str:
        """The current fault; empty if there is none."""
        self.pass_time()
        return self._fault

    @property
    def limit_w(self) -> int:
        """The power offered to the car. [W]"""
        self.pass_time()
        return self._limit_w

    @property
    def power_w(self) -> int:
        """The power that flows. [W]"""
        self.pass_time()
        return self._power_w()

    @property
    def currents_a(self) -> tuple[float, ...]:
        """The current on each of the outlet's phases. [A]"""
        used = self._car_phases
        power_w = self.power_w
        return tuple(
            power_w / self._voltage_v / used * (each < used) for each in range(self._phases)
        )

    @property
    def offers_power(self) -> bool:
        """Whether a car could charge, as of the latest call."""
        least_w = min(self._phases * LEAST_A * self._voltage_v, self.rated_w)
        return self._is_closed and self._limit_w >= max(1, least_w)

    @property
    def energy_wh(self) -> float:
        """The exact energy register. [Wh]"""
        self.pass_time()
        return self._energy_w_us / W_US_PER_WH

    @property
    def session_wh(self) -> float:
        """The exact energy delivered since the car was plugged in. [Wh]"""
        self.pass_time()
        return (self._energy_w_us - self._plugged_at_w_us) / W_US_PER_WH

    def pass_time(self) -> None:
        """Simulate the time since the last call; do nothing if the clock was set back."""
        if self._is_passing:
            return  # called by a timer's change, at its own time
        self._is_passing = True
        try:
            self._apply_due_changes(_microseconds(self._clock.story_s()))
        finally:
            self._is_passing = False

    def _apply_due_changes(self, now_us: int) -> None:
        """Apply the changes of all timers that are due, in order of their times. [simulated µs]"""
        while True:
            self._timers = [timer for timer in self._timers if not timer.is_cancelled]
            due = [(self._due_us(timer), rank) for rank, timer in enumerate(self._timers)]
            first_us, rank = min(due, default=(math.inf, 0))
            if first_us > now_us:
                break
            timer = self._timers.pop(rank)
            self._count_energy(int(first_us))
            timer.change()
        self._count_energy(now_us)

    def _due_us(self, timer: Timer) -> float:
        """Return when a timer is due, if nothing else happens before. [simulated µs]"""
        if timer.at_us is not None:
            return timer.at_us
        assert timer.energy_w_us is not None
        missing_w_us = timer.energy_w_us - self._energy_w_us
        if missing_w_us <= 0:
            return self._at_us
        power_w = self._power_w()
        return self._at_us + ceil_div(missing_w_us, power_w) if power_w else math.inf

    def _count_energy(self, until_us: int) -> None:
        """Count the energy at the current power until a given time. [simulated µs]"""
        if until_us > self._at_us:
            self._energy_w_us += self._power_w() * (until_us - self._at_us)
            self._at_us = until_us

    def _power_w(self) -> int:
        if self._demand_w is None or self.car_starts_s < math.inf or not self.offers_power:
            return 0
        offered_w = min(self._limit_w, self.rated_w)
        if self._phases:
            offered_w = offered_w * self._car_phases // self._phases
        return min(self._demand_w, offered_w)

    def _set_demand(self, demand_w: int) -> None:
        self._demand_w = demand_w

    def _start_car(self) -> None:
        self.car_starts_s = math.inf

    def _cancel_car_timers(self) -> None:
        self._start_car()
        while self._car_timers:
            self._car_timers.pop().cancel()


def _microseconds(time_s: float) -> int:
    return round(time_s * US_PER_S)
