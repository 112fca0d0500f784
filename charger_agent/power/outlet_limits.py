"""Sends power limits to all outlets, so that the site's own limits are never exceeded.

Limits are sent to all devices at the same time, but to each device one after another, so a slow or
broken one only delays itself. A lower limit is sent at once; a higher one waits until other outlets
have confirmed that they no longer use this power. If an outlet does not follow its limit, or has
not answered yet, its highest possible power stays reserved until the old limit has expired. So the
sum of all limits never exceeds a limit of the grid connection or a circuit, whatever fails.

Some devices keep a limit until they get another one. If one of them cannot be reached, its highest
possible power stays reserved until it answers.

When the site may draw less, all outlets above their new share get a lower limit at once. An outlet
that does not follow keeps its power until its limit expires, and the others get less meanwhile.

A confirmed limit is no proof: another program may have changed it since, or somebody may charge
there without having bought anything. The meter shows what really flows (`LimitWatch`). Such an
outlet counts with its rated power, so the others get less. If a device ignores its limits for
longer, it is treated like one that accepts none: it is only on while its rated power is free.

Devices get few requests, as manufacturers expect: a limit is sent again when it decreases, when it
increases noticeably, and before it expires, as long as its session continues.

The shares themselves are calculated in `charger_agent.site`. Here, each outlet's power (`_Share`)
passes through these stages:

- *planned*: its share of the site's power, as given to `PowerSharing.plan`;
- *wanted*: the same, or less while other outlets are *stuck* above their planned power;
- *pending*: a limit on its way to the device, at most the wanted power;
- *confirmed* if the device accepts that limit, *unanswered* if it is unknown whether it did.

An outlet's *reserved* power is the most that it may draw, whichever of these limits its device
follows. It is subtracted from each limit that the outlet shares with others (`_GroupLimit`). What
remains there is *free*, and a limit only rises by power that is free in all of them.

A limit outlives a crash of the agent. So it is saved in the journal before it is sent, and counts
as unanswered after a restart (`PowerSharing.restore_limits`). The driver of a station that
`runs_alone` does both itself, because only it knows which limits were answered, and when a
transaction has ended. Such a limit may last a day, so it must be freed by those reports.
"""

import asyncio
import contextlib
import math
from collections import defaultdict
from collections.abc import Callable, Coroutine, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import msgspec
import structlog
from structlog.typing import FilteringBoundLogger

from charger_agent.drivers import (
    ChargerDriver,
    DriverNotes,
    GuestHost,
    LimitExpiry,
    MemoryNotes,
    MeterJudge,
    budget_of,
    fail_safe_of,
    keeps_limits,
    least_limit_w,
    metered_w_max,
    news_of,
    runs_alone,
    shortest_limit_s,
    unconfirmed_w,
)
from charger_agent.site import PHASES, SIXTHS_IN_WHOLE, WIRES, SharedLimit, SiteLimits
from ledger_core import RefusedError
from ledger_core.units import S_PER_HOUR, ceil_div
from tangleway.runtime import (
    DEVICE_ERRORS,
    Clock,
    DeviceCallQueue,
    DriverSilentError,
    JournalDamagedError,
    JournalUnavailableError,
    pass_turns,
)

RENEW_SHARE = 3
"""Divisor for the renewal of limits: each is renewed after its duration divided by this number, so
that two renewals may fail."""

RISE_SHARE = 20
"""Divisor for small increases: if a limit rises by less than the old limit divided by this number,
it is sent only with the next renewal, since nobody would notice the difference."""

SILENCE_MAX_S = 10.0
"""How long an outlet may leave limits unanswered before its session ends; its last limit then
expires by itself. [real s]"""

FOLLOW_TIMEOUT_S = 5.0
"""If the site must suddenly draw less, devices get lower limits. This is how long a device may take
to follow its lower limit. After this time, the other outlets get less power instead. A car has 5 s
to follow a new current (IEC 61851). [real s]"""

START_SHARE = 2
"""Charging starts as soon as a car's share of the power, divided by this number, is available. The
rest follows later."""

START_WAIT_S = 5.0
"""Longest time that a new car waits for other outlets to reduce their power. Then it starts with
the power that is available. Drivers wait some seconds at any charger. [real s]"""

UNCONFIRMED_S = 1.0
"""The interval between two checks whether an outlet may still use more than its limit. [real s]"""

LIMIT_DURATION_MIN_S = 10.0
"""Shortest time for which a device gets a power limit, even if the site's power decreases earlier.
[story s]"""

ANSWERED_AFTER_S = 20.0
"""If a device answers again this long after its limit has expired, it has certainly received the
fallback limit: no call of its driver takes longer than this. [real s]"""

LIMIT_NOTE = "limit/"
"""The prefix of the journal entries with limits that were sent to outlets."""

FALL_SHARE = 2
"""Divisor for saving limits: a lower limit is saved only if it is at most the saved one divided by
this number. A higher limit is always saved."""

IDLE_DRAW_W = 500
"""How much power above its limit an outlet may always draw, because charger and car need some power
even when idle. [W]"""

EXCEEDS_S = 15.0
"""If an outlet exceeds its limit for longer than this, the site assumes that it uses its rated
power. Cars follow a new current within 5 s (IEC 61851), but some stations pass it on 10 s late.
[story s]"""

IGNORES_S = 30.0
"""If an outlet exceeds its limit for longer than this, its device is assumed to ignore limits. In
this time, some drivers first send the limit in a different way. [story s]"""

STEP_WH = 100
"""The smallest excess of energy that proves that a device ignores its limit. A smaller excess
proves nothing, because many meters count in steps of this size. [Wh]"""

TRIES_AGAIN_S = 3_600.0
"""If a device has ignored its power limits, it is only switched on and off for this long. After
that, it gets limits again. [story s]"""


class LimitDuration(NamedTuple):
    """How long the limits of an outlet last."""

    longest_s: float
    """The longest duration. [story s]"""
    energy_wh: float = math.inf
    """The most energy that a limit may allow. [Wh]"""
    shortest_s: float = 0.0
    """The shortest duration, even if that allows more energy. [story s]"""
    drawn_w: int = 0
    """The measured power, which exceeds the limit at a high voltage. [W]"""

    def at_s(self, limit_w: int) -> float:
        """Return the duration of a limit. [W, story s]"""
        power_w = max(1, limit_w, min(self.drawn_w, metered_w_max(limit_w)))
        return min(self.longest_s, max(self.shortest_s, self.energy_wh * S_PER_HOUR / power_w))


class _SavedLimit(msgspec.Struct, frozen=True, array_like=True):
    """The saved limit of an outlet, for a restart after a crash."""

    power_w: int = 0
    """The highest limit that may still be valid at the outlet. [W]"""
    life_s: float = 0.0
    """The longest duration of that limit. [story s]"""


@dataclass(slots=True, eq=False)
class _GroupLimit:
    """A power limit that several outlets share, and how much of it is not in use."""

    power_w: int
    """The limit for all outlets together. [W]"""
    free_w: int = 0
    """The power that no outlet uses. [W]"""


class _Load(NamedTuple):
    """An outlet's load on a shared limit."""

    group_limit: _GroupLimit
    """The shared limit: the limit of all phases together, or of one phase."""
    numerator: int = 1
    """The numerator of the outlet's share of the limit."""
    denominator: int = 1
    """The denominator of the outlet's share of the limit."""

    def subtract(self, limit_w: int) -> None:
        """Subtract the load of an outlet's limit from the free power. [W]"""
        self.group_limit.free_w -= ceil_div(limit_w * self.numerator, self.denominator)

    @property
    def available_w(self) -> int:
        """The highest limit that this outlet could get with the power that is free. [W]"""
        return self.group_limit.free_w * self.denominator // self.numerator


@dataclass(slots=True)
class _Share:
    """The share of one outlet, and the limits that were sent to its device."""

    calls: DeviceCallQueue
    """The queue for calls to the outlet's device."""
    loads: tuple[_Load, ...] = ()
    """The shared limits between the outlet and the grid connection."""
    fallback_w: int = 0
    """The power that the outlet may use after its limit has expired. This power is always reserved.
    [W]"""
    planned_w: int = 0
    """The outlet's share of the site's power. [W]"""
    wanted_w: int = 0
    """The outlet's share, or less while other outlets do not follow their limits. [W]"""
    confirmed_w: int | None = None
    """The last limit that the outlet has confirmed, None before the first one. [W]"""
    sent_at_s: float = 0.0
    """When the limit `confirmed_w` was sent. The time of its renewal is calculated from this.
    [story s]"""
    expires_at_s: float = 0.0
    """The latest time at which the limit `confirmed_w` expires. [story s]"""
    pending_w: int = 0
    """The limit that is being sent, 0 if there is none. [W]"""
    pending_since_s: float = 0.0
    """When the limit `pending_w` was sent. [story s]"""
    unanswered_w: int = 0
    """The highest limit that the outlet may have accepted without confirming it. [W]"""
    unanswered_until_s: float = 0.0
    """The latest time at which a limit expires that the device has not confirmed. [story s]"""
    never_expires: bool = False
    """Whether the outlet's device keeps a limit forever, unless it gets a new one."""
    unconfirmed_w: int = 0
    """The power that the outlet may use despite its limit, according to its driver or its meter.
    Unlike `unanswered_w`, this does not come from a failed call. [W]"""
    reserved_w: int = 0
    """The reserved power: the most that the outlet may use. [W]"""
    sending: asyncio.Task[None] | None = None
    """The task that is sending a limit to the outlet."""
    saved: _SavedLimit = field(default_factory=_SavedLimit)
    """The saved limit, which survives a crash."""

    def device_limit_w(self, now_s: float) -> int:
        """Return the highest limit that may be valid in the device. [W]"""
        confirmed_w = self.confirmed_w or 0
        return max(
            self.pending_w,
            confirmed_w if self.never_expires or now_s < self.expires_at_s else 0,
            self.unanswered_w if self.never_expires or now_s < self.unanswered_until_s else 0,
        )

    def add_unanswered(self, power_w: int, *, now_s: float, expires_at_s: float) -> None:
        """Store a limit that was sent but not confirmed. [W, story s]"""
        is_valid = self.never_expires or now_s < self.unanswered_until_s
        self.unanswered_w = max(power_w, self.unanswered_w if is_valid else 0)
        self.unanswered_until_s = max(expires_at_s, self.unanswered_until_s)

    def is_unreached(self, now_s: float) -> bool:
        """Return whether the outlet's limit should have expired, but its device is still silent."""
        return self.never_expires and now_s >= max(self.expires_at_s, self.unanswered_until_s)


@dataclass(slots=True)
class _Draw:
    """The power of an outlet, compared with its limit."""

    at_s: float
    """When the power was measured. [story s]"""
    within_at_s: float
    """When the power was last within the limit, or the limit was last lowered. [story s]"""
    limit_w: int = 0
    """The highest power that is allowed. [W]"""
    is_on: bool = False
    """Whether the outlet is switched on."""
    exceeds: bool = False
    """Whether the outlet counts with its rated power, because it exceeds its limit."""
    within_wh: int = 0
    """The energy register at `within_at_s`. [Wh]"""

    @property
    def excess_s(self) -> float:
        """How long the limit has been exceeded. [story s]"""
        return self.at_s - self.within_at_s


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
        now_s = clock.story_s()
        self._draws = {name: _Draw(at_s=now_s, within_at_s=now_s) for name in drivers}
        self._ignore_until_s: dict[str, float] = {}

    def check_power(
        self, name: str, power_w: int, *, limit_w: int | None, energy_wh: int = 0, at_s: float
    ) -> bool:
        """Compare an outlet's measured power with its limit.

        Args:
            limit_w: The power that the outlet may use; None if it is switched off. [W]
            energy_wh: The energy register. [Wh]
            at_s: When the power was measured. [story s]

        Returns:
            Whether the outlet has just started or stopped exceeding its limit.
        """
        draw = self._draws[name]
        did_exceed = draw.exceeds
        draw.is_on = limit_w is not None
        limit_w = limit_w or 0

        # An excess is counted from the last moment within the limit, or since a lower limit.
        if limit_w < draw.limit_w:
            draw.within_at_s, draw.within_wh = self._clock.story_s(), energy_wh
        if power_w <= metered_w_max(limit_w) + IDLE_DRAW_W:
            draw.within_at_s, draw.within_wh = max(draw.within_at_s, at_s), energy_wh
        draw.limit_w, draw.at_s = limit_w, at_s

        # An outlet that is off counts no energy, so its register cannot confirm the excess.
        draw.exceeds = draw.excess_s > EXCEEDS_S and (
            not draw.is_on or self._confirms_excess(name, energy_wh)
        )
        exceeds_for_long = draw.is_on and draw.excess_s > IGNORES_S
        if exceeds_for_long and self._confirms_excess(name, energy_wh, STEP_WH):
            self._record_ignored_limit(name, power_w)
        return draw.exceeds != did_exceed

    def unconfirmed_w(self, name: str) -> int:
        """Return the power that may flow at an outlet despite its newest limit. [W]"""
        draw = self._draws[name]
        is_unlimited = draw.exceeds or (draw.is_on and self._ignores_limits(name))
        rated_w = self._ratings_w.get(name, 0) if is_unlimited else 0
        return max(unconfirmed_w(self._drivers[name]), rated_w)

    def may_be_on(self, name: str, power_w: int) -> bool:
        """Return whether an outlet may be switched on with a given power limit. [W]

        It may not if its device cannot keep this limit.
        """
        if self._ignores_limits(name) or not keeps_limits(self._drivers[name]):
            return power_w >= self._ratings_w[name]
        return power_w >= least_limit_w(self._drivers[name])

    @property
    def switched(self) -> dict[str, bool]:
        """For each outlet whose device cannot limit power, whether it is switched on."""
        states = {name: self.is_switched_on(name) for name in self._drivers}
        return {name: is_on for name, is_on in states.items() if is_on is not None}

    def is_switched_on(self, name: str) -> bool | None:
        """Return whether an outlet that cannot limit power is on; None if it can limit power."""
        if keeps_limits(self._drivers[name]) and not self._ignores_limits(name):
            return None
        return self.unconfirmed_w(name) > 0

    def _ignores_limits(self, name: str) -> bool:
        until_s = self._ignore_until_s.get(name)
        return until_s is not None and self._clock.story_s() < until_s

    def _confirms_excess(self, name: str, energy_wh: int, step_wh: int = 1) -> bool:
        """Return whether the energy register also shows that a limit was exceeded.

        The reported power is not enough: some meters report it in a wrong unit. Others report none,
        so it is calculated from the last steps of the energy register.

        Args:
            energy_wh: The energy register. [Wh]
            step_wh: The smallest excess that counts; at least a step of the register. [Wh]
        """
        draw = self._draws[name]
        step_wh = max(step_wh, budget_of(self._drivers[name]).meter_step_wh)
        judge = MeterJudge(metered_w_max(draw.limit_w) + IDLE_DRAW_W, coarse_wh=step_wh)
        return bool(judge.objection(draw.within_wh, energy_wh, within_s=draw.excess_s))

    def _record_ignored_limit(self, name: str, power_w: int) -> None:
        """Treat a device as one that can only be switched, for `TRIES_AGAIN_S` from now."""
        if not self._ignores_limits(name) and keeps_limits(self._drivers[name]):
            self._log.warning(
                "a charger ignores its power limit, so for an hour it is only switched on and off:"
                " check which other program controls it",
                outlet=name,
                power_w=power_w,
                limit_w=self._draws[name].limit_w,
            )
        self._ignore_until_s[name] = self._clock.story_s() + TRIES_AGAIN_S


class PowerSharing:
    """Sends the power limits to the outlets of one site.

    Args:
        clock: The clock for real time and story time (simulated time).
        site_power_w: The power for all outlets together. [W]
        valid_for_s: The longest duration of a limit in a device. [story s]
        fallbacks_w: The power that outlets may use after their limit has expired; 0 if it is not
            given. [W]
        ratings_w: The power that outlets may use before their first limit; 0 if it is not given.
            [W]
        limits: All limits that the outlets share, if there are more than one.
        log: The log for errors in drivers.
        notes: The journal for the sent limits, which is read after a crash.
        lasts_s: Returns how long a given power stays available to all outlets together; None if it
            always does. [W, story s]
    """

    def __init__(
        self,
        drivers: Mapping[str, ChargerDriver],
        *,
        clock: Clock,
        site_power_w: int,
        valid_for_s: float,
        fallbacks_w: Mapping[str, int] | None = None,
        ratings_w: Mapping[str, int] | None = None,
        limits: SiteLimits | None = None,
        log: FilteringBoundLogger | None = None,
        notes: DriverNotes | None = None,
        lasts_s: Callable[[int], float] | None = None,
    ) -> None:
        self._drivers = drivers
        self._clock = clock
        self._lasts_s = lasts_s
        self._notes = notes or MemoryNotes()

        # The free power is counted for the site as a whole, and for each phase.
        self._limits = limits or SiteLimits(
            power=SharedLimit(power_w=site_power_w, outlets=tuple(drivers))
        )
        self._site_limit = _GroupLimit(site_power_w)
        self._total_limits = dict(_group_limits_of(self._limits.power, (self._site_limit,)))
        wires = self._limits.wires or self._limits.power
        self._grid_limits_by_wire = {wire: _GroupLimit(wires.power_w) for wire in WIRES}
        self._wire_limits = {
            wire: dict(_group_limits_of(wires, (root,)))
            for wire, root in self._grid_limits_by_wire.items()
        }

        self._valid_for_s = valid_for_s
        self._durations: dict[str, LimitDuration] = {}
        self._ratings_w = ratings_w or {}
        self.limit_watch = LimitWatch(drivers, self._ratings_w, clock=clock, log=log)
        """Whether the outlets keep their limits."""
        self._shares = {
            name: _Share(DeviceCallQueue(clock, log), fallback_w=(fallbacks_w or {}).get(name, 0))
            for name in drivers
        }
        self._groups: dict[tuple[_Load, ...], list[tuple[str, _Share]]] = {}
        self._group_limits: set[_GroupLimit] = set()
        self._assign_loads()

        self._sending: set[asyncio.Task[None]] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._reservations_updated = asyncio.Event()
        self._next_update_s = math.inf  # when reserved power may next become free
        self._is_update_due = False  # whether an answer still awaits `_send_changed_limits`
        self._rising: list[str] = []  # the outlets that wait for power of others
        self._is_reducing = False  # whether outlets get less than planned, because others are stuck

        self._silent_since_s: dict[str, float] = {}
        self.faults: dict[str, str] = {}
        """The outlets that did not follow their last limit, with the reason."""
        self.unreached_w: dict[str, int] = {}
        """The power reserved for outlets that cannot be reached and whose limits do not expire.
        [W]"""

    def _assign_loads(self) -> None:
        """Store each outlet's loads on the shared limits, and group outlets with equal loads."""
        groups = defaultdict(list)
        uneven_wires = self._limits.uneven_wires
        for name, share in self._shares.items():
            wiring = self._limits.wiring(name)
            used_phases = min(wiring.used, wiring.phases)
            total_loads = [
                _Load(limit, used_phases, wiring.phases) for limit in self._total_limits[name]
            ]
            wire_loads = [
                _Load(limit, PHASES * wiring.sixths(wire), wiring.phases * SIXTHS_IN_WHOLE)
                for wire in uneven_wires
                if wire in wiring.wires
                for limit in self._wire_limits[wire][name]
            ]
            share.loads = (*total_loads, *wire_loads)
            groups[share.loads].append((name, share))
        self._groups = dict(groups)
        self._group_limits = {load.group_limit for loads in groups for load in loads}

    async def restore_limits(self) -> list[str]:
        """Reserve the power that outlets may still use after a restart.

        Limits that were sent before the restart may still be valid. Some devices keep a limit
        forever. If no limit was saved for such a device, it may use its full power until it can be
        reached.

        Returns:
            The names of the outlets for which power was reserved.
        """
        now_s = self._clock.story_s()
        restored = []
        for key, value in (await self._notes.notes(LIMIT_NOTE)).items():
            name = key.removeprefix(LIMIT_NOTE)
            if share := self._shares.get(name):
                share.saved = saved = msgspec.msgpack.decode(value, type=_SavedLimit)
                share.never_expires = _never_expires(self._drivers[name])
                share.add_unanswered(saved.power_w, now_s=now_s, expires_at_s=now_s + saved.life_s)
                restored.append(name)

        for name, share in self._shares.items():
            if name not in restored and _never_expires(self._drivers[name]):
                share.never_expires = True
                share.add_unanswered(self._ratings_w.get(name, 0), now_s=now_s, expires_at_s=now_s)
                restored.append(name)
        self._update_reservations()
        return restored

    def forget_old_limits(self, name: str) -> None:
        """Record that an outlet's device was reached and now has its fallback power.

        So no earlier limit can still be valid in the device.
        """
        self._shares[name].unanswered_w, self._shares[name].unanswered_until_s = 0, 0.0
        self._update_reservations()

    def record_answer(self, name: str) -> bool:
        """Record that a device answers, and return whether this changes the power for others.

        Power stays reserved for a silent device, which may still use its old limit. When the device
        answers again, its driver replaces that limit at once, so the power is free.
        """
        share = self._shares[name]
        if runs_alone(self._drivers[name]) and not share.unanswered_w:
            return share.unconfirmed_w != self.limit_watch.unconfirmed_w(name)
        if not share.never_expires or share.sending is not None:
            return False
        # Only an answer well after the expiry proves that the device has its fallback limit.
        if not share.is_unreached(self._clock.story_s() - ANSWERED_AFTER_S * self._clock.speed):
            return False

        before_w = share.reserved_w
        share.unanswered_w = 0
        if share.confirmed_w:  # None stays: it means that no limit was ever confirmed.
            share.confirmed_w = 0
        self._update_reservations()
        return share.reserved_w < before_w

    def set_duration_max(self, name: str, valid_for_s: float) -> None:
        """Set the maximum duration of all limits that an outlet will get from now on. [story s]"""
        self.set_duration(name, LimitDuration(valid_for_s))

    def set_duration(self, name: str, duration: LimitDuration) -> None:
        """Set how long the limits last that an outlet will get from now on."""
        self._durations[name] = duration

    def _duration_s(self, name: str, power_w: int) -> float:
        """Return how long a limit would last if it were sent now. [W, story s]"""
        duration = self._durations.get(name)
        own_s = math.inf if duration is None else duration.at_s(power_w)
        return min(own_s, self._valid_for_s, self._booked_duration_s(self._drivers[name]))

    def limit_w(self, name: str) -> int:
        """Return the limit that an outlet has confirmed, 0 after it has expired. [W]"""
        share = self._shares[name]
        return (share.confirmed_w or 0) if self._clock.story_s() < share.expires_at_s else 0

    def compare(
        self, name: str, power_w: int, *, is_on: bool, energy_wh: int = 0, at_s: float
    ) -> bool:
        """Compare an outlet's measured power with its limit.

        Args:
            is_on: Whether the outlet is switched on.
            energy_wh: The energy register. [Wh]
            at_s: When the power was measured. [story s]

        Returns:
            Whether the power must be shared again.
        """
        limit_w = max(self.limit_w(name), self._shares[name].fallback_w) if is_on else None
        return self.limit_watch.check_power(
            name, power_w, limit_w=limit_w, energy_wh=energy_wh, at_s=at_s
        )

    def planned_w(self, name: str) -> int:
        """Return an outlet's share of the site's power in the latest plan. [W]"""
        return self._shares[name].planned_w

    def room_w(self, name: str, hosts: Mapping[str, GuestHost]) -> int:
        """Return what the others leave for an outlet's guest; guests count as limited. [W]"""
        self._update_reservations()
        for other, host in hosts.items():
            if (guest_w := host.guest_w) is not None:
                share = self._shares[other]
                for load in share.loads:
                    load.subtract((0 if other == name else guest_w) - share.reserved_w)
        room_w = min(load.available_w for load in self._shares[name].loads)
        self._update_reservations()
        return room_w

    def steady_s(self, name: str) -> float:
        """Return how long an outlet's limit lasts; 0 if that is not its share yet. [story s]"""
        share = self._shares[name]
        if share.confirmed_w is None or name in self.faults or share.wanted_w != share.planned_w:
            return 0.0
        has_share = 0 <= (share.planned_w - share.confirmed_w) * RISE_SHARE <= share.planned_w
        if not has_share or share.reserved_w > max(share.planned_w, share.fallback_w):
            return 0.0
        return max(0.0, share.expires_at_s - self._clock.story_s()) if share.planned_w else math.inf

    def is_silent(self, name: str) -> bool:
        """Return whether an outlet has not answered its latest limit."""
        return name in self.faults and name in self._silent_since_s

    def may_be_back_soon(self, name: str) -> bool:
        """Return whether an outlet has only just stopped answering, perhaps for a restart."""
        since_s = self._silent_since_s.get(name)
        lost_s = SILENCE_MAX_S * self._clock.speed
        return since_s is not None and self._clock.story_s() - since_s < lost_s

    def plan(
        self,
        allotments_w: Mapping[str, int],
        *,
        site_power_w: int | None = None,
        limits: SiteLimits | None = None,
    ) -> None:
        """Store the new share of each outlet; the devices get their limits in the background.

        Args:
            allotments_w: The share of each outlet. [W]
            site_power_w: The new power for all outlets together, if it has changed. [W]
            limits: The new limits that outlets share, if the wiring's limits or the cars' phases
                have changed.
        """
        if limits is not None:
            is_rewired = limits.wirings != self._limits.wirings
            self._limits = limits
            for root in self._grid_limits_by_wire.values():
                root.power_w = (limits.wires or limits.power).power_w
            if is_rewired:
                self._assign_loads()

        for name, power_w in allotments_w.items():
            share = self._shares[name]
            if power_w != share.planned_w:
                news_of(self._drivers[name]).set()  # Its sale may have to switch or renew.
            share.planned_w = share.wanted_w = power_w
        if site_power_w is not None and site_power_w != self._site_limit.power_w:
            self._site_limit.power_w = site_power_w
            self._start_task(self._send_changed_limits_later())
        self._send_changed_limits()

    async def begin(self, name: str) -> None:
        """Send an outlet its limit before its power is switched on.

        If other outlets still use this power, wait for them, unless their devices do not answer.
        """
        share = self._shares[name]
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(START_WAIT_S):
                while self._sendable_w(share) * START_SHARE < share.wanted_w and self._sending:
                    self._reservations_updated.clear()
                    await self._reservations_updated.wait()
        if share.confirmed_w is None and share.sending is None:
            self._start_sending(name, self._sendable_w(share))  # A limit of 0 is also sent once.
        await self.renew(name)

    async def renew(self, name: str) -> None:
        """Renew the limit of an outlet whose session continues, and raise it if possible.

        This does not wait for other devices. If a session no longer reports, its limit is not
        renewed.
        """
        share = self._shares[name]
        if share.sending is not None:
            await asyncio.wait({share.sending})
        if self._sending and share.wanted_w > share.reserved_w:
            await pass_turns()  # Devices that answer at once have given up their share by then.
        if self._is_update_due or self._clock.story_s() >= self._next_update_s:
            self._send_changed_limits()
        if share.sending is None:
            self._send_if_due(name, is_renewal=True)
        if share.sending is not None:
            await asyncio.wait({share.sending})

    async def close(self) -> None:
        """Stop sending limits."""
        tasks = self._sending | self._tasks
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _start_task(self, work: Coroutine[None, None, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _send_changed_limits_later(self) -> None:
        """Wait some seconds, then reduce the others if an outlet does not follow its new limit."""
        await self._clock.sleep(FOLLOW_TIMEOUT_S)
        self._send_changed_limits()

    def _reshare_around_stuck_outlets(self) -> None:
        """Set each outlet's wanted power to its share of what the stuck outlets leave.

        An outlet that does not answer keeps its power until its limit expires; an unused outlet may
        use its fallback power. When none is stuck, the others return to their planned power.
        """
        overdue_s = self._clock.story_s() - FOLLOW_TIMEOUT_S * self._clock.speed
        stuck_w = {
            name: share.reserved_w
            for name, share in self._shares.items()
            if share.reserved_w > share.planned_w and self._is_stuck(name, overdue_s=overdue_s)
        }
        demands_w = {name: share.planned_w for name, share in self._shares.items()} | stuck_w

        power = replace(self._limits.power, power_w=self._site_limit.power_w)
        shares_w = replace(self._limits, power=power).shares_w(demands_w, booked_w=stuck_w)
        for name, share in self._shares.items():
            if name not in stuck_w:
                share.wanted_w = shares_w.get(name, 0)
        shares = self._shares.values()
        self._is_reducing = any(share.wanted_w != share.planned_w for share in shares)

    def _is_stuck(self, name: str, *, overdue_s: float) -> bool:
        """Return whether it is useless to wait for an outlet to give up its reserved power.

        Args:
            overdue_s: A limit that was sent until then should be confirmed by now. [story s]
        """
        share = self._shares[name]
        if name in self.faults or name in self.unreached_w:
            return True
        # No lower limit can free the fallback power, or power that flows despite a limit.
        if share.reserved_w == share.fallback_w:
            return True
        if share.sending is None:
            return share.reserved_w == share.unconfirmed_w
        return share.pending_since_s <= overdue_s

    def _send_changed_limits(self) -> None:
        """Send changed limits to all devices, first lower ones, then higher ones."""
        self._is_update_due = False
        self._update_reservations()
        if self._is_reducing or any(group_limit.free_w < 0 for group_limit in self._group_limits):
            self._reshare_around_stuck_outlets()
        changed = [
            (share.wanted_w > share.reserved_w, name)
            for name, share in self._shares.items()
            if share.sending is None and share.wanted_w != share.reserved_w
        ]
        for _, name in sorted(changed):  # False sorts first: the limits that fall.
            self._send_if_due(name)
        self._rising = [
            name for name, share in self._shares.items() if share.wanted_w > share.reserved_w
        ]
        self._reservations_updated.set()

    def _update_reservations(self) -> None:
        """Update the reserved and the free power, and the time at which more may become free.

        This also updates `unreached_w`, and clears the faults of outlets that need no limit.
        """
        now_s = self._clock.story_s()
        self._next_update_s = math.inf
        self.unreached_w = {}
        for group_limit in self._group_limits:
            group_limit.free_w = group_limit.power_w

        for loads, group in self._groups.items():
            reserved_w = 0
            for name, share in group:
                share.unconfirmed_w = self.limit_watch.unconfirmed_w(name)
                device_limit_w = max(share.device_limit_w(now_s), share.unconfirmed_w)
                share.reserved_w = max(device_limit_w, share.fallback_w)
                reserved_w += share.reserved_w

                if device_limit_w > share.wanted_w:
                    self._watch_blocked_power(name, now_s)
                elif not share.wanted_w and share.sending is None:
                    self.faults.pop(name, None)  # It no longer has a limit, and needs none.
            for load in loads:
                load.subtract(reserved_w)

    def _watch_blocked_power(self, name: str, now_s: float) -> None:
        """Plan the next update for an outlet that may still use more than its wanted power.

        If its limit does not expire and its device cannot be reached, add it to `unreached_w`.
        """
        share = self._shares[name]
        if share.never_expires and (name in self.faults or share.is_unreached(now_s)):
            self.unreached_w[name] = share.reserved_w

        updates_s = (share.expires_at_s, share.unanswered_until_s, self._next_update_s)
        self._next_update_s = min((at_s for at_s in updates_s if at_s > now_s), default=math.inf)
        if share.unconfirmed_w > share.wanted_w:  # This has no expiry, so it is polled.
            check_at_s = now_s + UNCONFIRMED_S * self._clock.speed
            self._next_update_s = min(self._next_update_s, check_at_s)

    def _sendable_w(self, share: _Share) -> int:
        """Return the power that an outlet may have without taking it from others. [W]

        If the site's power has decreased, each outlet is reduced to its new share, but not further.
        """
        more_w = share.wanted_w - share.reserved_w
        for load in share.loads if more_w > 0 else ():
            if load.available_w < more_w:
                more_w = max(0, load.available_w)
        return share.reserved_w + more_w

    def _send_if_due(self, name: str, *, is_renewal: bool = False) -> None:
        """Send a device its limit if the limit has changed noticeably.

        Args:
            is_renewal: Whether the outlet's session has just sent a message. Then an unchanged
                limit is also sent if the device did not follow it before, or if it has expired or
                will expire soon.
        """
        share = self._shares[name]
        now_s = self._clock.story_s()
        power_w = self._sendable_w(share)
        if name in self.faults:
            is_due = is_renewal  # Each failure causes an update, which must not retry at once.
        elif share.confirmed_w is None:
            is_due = power_w > 0
        elif power_w < share.confirmed_w:
            # After the old limit has expired, a lower one is only needed if the session continues.
            is_due = (is_renewal and power_w > 0) or share.device_limit_w(now_s) > 0
        else:
            is_rise = (power_w - share.confirmed_w) * RISE_SHARE > power_w
            is_due = is_rise and (is_renewal or share.device_limit_w(now_s) > 0)

        if is_renewal and power_w and not is_due and runs_alone(self._drivers[name]):
            # Stations write each limit to their flash, so a new one must double the time left.
            is_due = 2 * (share.expires_at_s - now_s) <= self._duration_s(name, power_w)
        elif is_renewal and power_w and not is_due:
            life_s = share.expires_at_s - share.sent_at_s
            is_due = now_s >= share.sent_at_s + life_s / RENEW_SHARE
        if is_due:
            self._start_sending(name, power_w)

    def _start_sending(self, name: str, power_w: int) -> None:
        """Send a device its limit, and reserve the power that it may now use. [W]"""
        share = self._shares[name]
        if power_w > share.reserved_w:
            for load in share.loads:
                load.subtract(power_w - share.reserved_w)
            share.reserved_w = power_w
        share.pending_w, share.pending_since_s = power_w, self._clock.story_s()
        share.sending = asyncio.create_task(self._send_limit(name, power_w))
        self._sending.add(share.sending)
        share.sending.add_done_callback(self._sending.discard)

    async def _send_limit(self, name: str, power_w: int) -> None:
        """Send a device its limit and store the result; then update the other limits."""
        share, driver = self._shares[name], self._drivers[name]
        share.never_expires = _never_expires(driver)
        valid_for_s, is_counted = self._duration_s(name, power_w), runs_alone(driver)
        if not is_counted:  # Saved first: the device may follow it although this process crashes.
            await self._save_limit(name, power_w, valid_for_s)

        sent_at_s = self._clock.story_s()
        try:
            await share.calls.call(lambda: driver.set_limit(power_w, valid_for_s=valid_for_s))
        except DEVICE_ERRORS as error:
            self._record_fault(name, error, sent_at_s=sent_at_s)
            if is_counted:
                share.expires_at_s = min(share.expires_at_s, sent_at_s)
            # A device that refuses keeps its old limit; any other may have accepted the new one.
            elif not isinstance(error.__cause__, RefusedError):
                now_s = self._clock.story_s()
                share.add_unanswered(power_w, now_s=now_s, expires_at_s=now_s + valid_for_s)
        else:
            self.faults.pop(name, None)
            self._silent_since_s.pop(name, None)
            share.confirmed_w, share.sent_at_s = power_w, sent_at_s
            share.expires_at_s = self._clock.story_s() + valid_for_s
            share.unanswered_w, share.unanswered_until_s = 0, 0.0
            if is_counted:  # An earlier release may have saved one.
                await self._save_limit(name, 0, 0.0, is_confirmed=True)
            elif power_w * FALL_SHARE <= share.saved.power_w:
                await self._save_limit(name, power_w, valid_for_s, is_confirmed=True)

        share.sending = None
        share.pending_w = 0
        if self._is_usual_answer(name):
            self._pass_on_freed_power(name)
        elif not self._is_update_due:  # Several answers at the same time are processed together.
            self._is_update_due = True
            asyncio.get_running_loop().call_soon(self._send_changed_limits_if_due)

    def _is_usual_answer(self, name: str) -> bool:
        """Return whether an outlet has confirmed its share, and no other one is in its way."""
        share = self._shares[name]
        # Parts of phases are rounded for all outlets together.
        is_whole = all(load.numerator == load.denominator for load in share.loads)
        has_room = all(load.group_limit.free_w >= 0 for load in share.loads)
        is_troubled = self.faults or self.unreached_w or self._is_reducing or self._is_update_due
        has_share = share.confirmed_w == share.wanted_w
        follows = self.limit_watch.unconfirmed_w(name) <= share.wanted_w
        return is_whole and has_room and has_share and follows and not is_troubled

    def _pass_on_freed_power(self, name: str) -> None:
        """Offer what an outlet no longer uses to those that wait, without a look at the others."""
        share = self._shares[name]
        share.unconfirmed_w = self.limit_watch.unconfirmed_w(name)
        reserved_w = max(share.wanted_w, share.fallback_w)
        for load in share.loads:
            load.subtract(reserved_w - share.reserved_w)
        share.reserved_w = reserved_w
        for rising in self._rising:
            if self._shares[rising].sending is None:
                self._send_if_due(rising)
        self._reservations_updated.set()

    def _record_fault(self, name: str, error: Exception, *, sent_at_s: float) -> None:
        """Record why a limit has failed, and since when the device is silent, if it is."""
        self.faults[name] = str(error)
        if isinstance(error.__cause__, DriverSilentError):
            self._silent_since_s.setdefault(name, sent_at_s)
        else:
            self._silent_since_s.pop(name, None)

    def _booked_duration_s(self, driver: ChargerDriver) -> float:
        """Return how long a limit may last because of the booked capacity. [story s]

        It must end with that capacity even if this process fails before, because another buyer may
        have booked the time after it.
        """
        if self._lasts_s is None:
            return math.inf
        reserved_w = sum(share.reserved_w for share in self._shares.values())
        shortest_s = shortest_limit_s(driver, speed=self._clock.speed)
        return max(LIMIT_DURATION_MIN_S, shortest_s, self._lasts_s(reserved_w))

    async def _save_limit(
        self, name: str, power_w: int, life_s: float, *, is_confirmed: bool = False
    ) -> None:
        """Save a limit that is sent, if it matters after a crash.

        Until the device confirms the new limit, it may follow the old one, so the higher is saved.
        """
        share = self._shares[name]
        limit = _SavedLimit(power_w, life_s)
        if not is_confirmed:
            limit = _SavedLimit(max(power_w, share.saved.power_w), max(life_s, share.saved.life_s))
        if limit != share.saved:
            share.saved = limit
            value = msgspec.msgpack.encode(limit) if limit.power_w else None
            # The limit is sent even if the journal fails; the seller notices that failure, too.
            with contextlib.suppress(JournalDamagedError, JournalUnavailableError):
                await self._notes.note(LIMIT_NOTE + name, value)

    def _send_changed_limits_if_due(self) -> None:
        if self._is_update_due:
            self._send_changed_limits()


def _never_expires(driver: ChargerDriver) -> bool:
    """Return whether a device keeps a limit forever, unless it gets a new one."""
    fail_safe = fail_safe_of(driver)
    is_ended_by_agent = fail_safe is not None and fail_safe.dies_by is LimitExpiry.AGENT
    return is_ended_by_agent and keeps_limits(driver)


def _group_limits_of(
    limit: SharedLimit, above: tuple[_GroupLimit, ...]
) -> Iterator[tuple[str, tuple[_GroupLimit, ...]]]:
    """Yield each outlet with all limits that apply to it, starting at the grid connection."""
    for name in limit.outlets:
        yield name, above
    for lower in limit.below:
        yield from _group_limits_of(lower, (*above, _GroupLimit(lower.power_w)))
