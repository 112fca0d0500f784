"""Checks at a connector's meter that its limits have an effect."""

import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import NamedTuple

from charger_agent.drivers.ocpp.connector import CHARGING_W_MIN, Connector
from charger_agent.drivers.ocpp.limits.limit_ways import LimitWay
from charger_agent.drivers.ocpp.limits.power_limits import StationLimits
from charger_agent.drivers.ocpp.limits.station_profiles import LimitedStation
from charger_agent.station_outlet import OutletLoad
from ledger_core.units import US_PER_S
from tangleway.alerts.kinds.outcomes import EXCEEDS_LIMITS, WITHHOLDS_POWER
from tangleway.devices.delays import (
    EFFECT_SHOWN_MAX_S,
    LIMIT_DELAY_MAX_S,
    USUAL_EFFECT_S,
    USUAL_LIMIT_DELAY_S,
    VALUE_LAG_MAX_S,
)
from tangleway.runtime import DriverFaultedError

DISAGREEMENT_MAX_S = USUAL_LIMIT_DELAY_S
"""How long a meter must disagree with a limit until the limit is sent in the next way. [real s]"""

PAUSE_IGNORED_S = EFFECT_SHOWN_MAX_S
"""A station whose register still rises this long after a pause counts as faulty: a limit may act
45 s late, and be reported later still. [real s]"""

DELAY_MAX_S = LIMIT_DELAY_MAX_S + USUAL_EFFECT_S
"""The longest delay of a limit's effect to wait for before another way is tried. [real s]"""

RETEST_S = VALUE_LAG_MAX_S
"""How long the usual way must work, beyond the delay that was seen, to pass its test. [real s]"""

SEND_AGAIN_S = 240.0
"""The interval at which a limit is repeated after no way has had an effect. [real s]"""

RESUMED_S = VALUE_LAG_MAX_S
"""An excess that begins this soon after the power shows a limit that was lost then. [real s]"""

START_DELAY_S = 660.0
"""How long a station may withhold the first power of a transaction. Britain's stations must wait
for a random time of up to ten minutes; one more is for the car and its first value. [real s]"""

FLOWS_W = 100
"""The lowest power that counts as charging, even for an almost full car; less only supplies its
electronics. [W]"""

FOLLOWS_A = 2
"""How far a car's current may be from a limit that it uses in full."""

STARTS_A = 10
"""The current with which all cars start. One that rests below it may only lack a higher limit."""

VOLTAGE_SHARE = 30
"""A limit in amperes of direct current is sent again when the voltage has changed by one part in
this number."""


class _UsualWayRetest(NamedTuple):
    """A second test of the usual way, after another one has seemed to work."""

    other: LimitWay
    began_at_us: int
    delay_s: float
    """How long the meter had disagreed; the station or its car may only be that late. [real s]"""


@dataclass
class _WaySearch:
    """The search for a way that makes the meter agree with the limit; it ends when they agree."""

    disagreed_since_us: int = 0
    """The start of the disagreement; 0 until another way has been tried."""
    exceeded_w: int | None = None
    """The limit that was exceeded when it was last sent; None if power was withheld instead."""
    is_lost_at_resume: bool = False
    """Whether the excess began with the power, so that the station may have dropped the limit."""
    may_be_start_delay: bool = False
    """Whether the way was changed while the station may only have delayed its first power."""
    has_tried_all: bool = False


class LimitEffects:
    """Watches the effect of the limits at one connector, during one transaction.

    A *way* is a form in which a limit can be sent, such as a type of charging profile.

    An accepted limit counts once its effect is seen. It is sent in the next of the `WAYS` if a
    fresh value stays above it, or if no power flows while the station reports that it withholds it.
    When the meter agrees, the usual way is tested again, and the other one is saved only if that
    fails again. So a late station, meter or car changes nothing. If no other way is confirmed, the
    next search waits as long as this one has lasted.

    A station that drops limits while its car rests reports nothing wrong. So a higher limit that
    does not wake a car from a low one is sent once in the next way, too. A higher limit is also
    repeated while the car still draws exactly the earlier one.

    Args:
        send_again: Sends the limit once more, in the present way.
    """

    def __init__(
        self,
        station: LimitedStation,
        limits: StationLimits,
        connector: Connector,
        *,
        send_again: Callable[[], Awaitable[None]],
    ) -> None:
        self._station = station
        self._connector = connector
        self._send_again = send_again
        self._meter = connector.meter
        self._limits = limits
        self._quirks = station.learned_quirks
        self._clock = station.clock
        self._name = f"connector {connector.number} of station {station.identity!r}"

        self._seen_resume_us = 0  # the latest start of the power that was dealt with
        self._allowed_since_us = 0  # since when power has been allowed but has not flowed
        self._delayed_since_us = 0  # since when the station has withheld the first power
        self._sent_at_us = 0  # when the limit was last sent because of the meter
        self._repeated_excess_us = 0  # the start of the excess for which the limit was repeated
        self._search = _WaySearch()
        self._retest: _UsualWayRetest | None = None
        self._has_failed_retest = False  # whether the usual way has failed its second test
        self._has_ended_trial = False  # whether a resting car has ended one without a result
        self._reached_w = 0  # the latest limit that the car has used in full
        self._load: OutletLoad | None = None
        self._load_changed_us = 0  # when a value last differed from the one before
        self._load_fell_us = 0  # when a value last was clearly below the one before
        self._flowing_w = 0  # the limit with which the car has last taken power
        self._resting_w: int | None = None  # the limit that a resting car has surely been offered

    @property
    def needs_values(self) -> bool:
        """Whether the meter disagrees with the limit, so that it must be read often."""
        return bool(self._meter.transaction.excess_since_us or self._allowed_since_us)

    @property
    def is_settled(self) -> bool:
        """Whether `check` has nothing to do until the station's next message."""
        has_seen_resume = self._seen_resume_us == self._connector.state.resumed_at_us
        has_work = self.needs_values or self._may_lack_higher_limit or self._is_trial_open
        return has_seen_resume and not has_work

    @property
    def is_start_delayed(self) -> bool:
        """Whether the station withholds the first power, and may still just be waiting."""
        waited_s = (self._clock.now_us() - self._delayed_since_us) / US_PER_S
        is_waiting = self._delayed_since_us > 0 and not self._connector.is_car_resting
        return is_waiting and not self._meter.counter.energy_wh and waited_s < START_DELAY_S

    @property
    def is_left_to_expire(self) -> bool:
        """Whether a refused pause can wait for the end of the last limit, as in an outage."""
        connector = self._connector
        accepted = self._connector.session.accepted_limit
        if connector.fallback_w or not self._limits.can_pause(connector):
            return False
        ends_s = accepted.station_until_s if accepted else self._start_limit_ends_s
        ends_s += DELAY_MAX_S * self._clock.speed
        is_off = connector.state.draws_no_power and not self._meter.transaction.excess_since_us
        return is_off or self._clock.story_s() < ends_s < math.inf

    async def check(self) -> None:
        """Check that the station follows its limit; if not, send it again or in another way.

        The site stops a station that goes on taking too much: see `power.backstop`.

        Raises:
            DriverFaultedError: The station goes on delivering while its sale is paused.
        """
        connector = self._connector
        seen_us, self._seen_resume_us = self._seen_resume_us, connector.state.resumed_at_us
        if connector.state.withheld_since_us and connector.allowed_w:
            self._delayed_since_us = self._delayed_since_us or self._clock.now_us()
        if not self._station.takes_limits:
            return
        if not connector.is_car_resting:
            self._resting_w = None
        elif self._resting_w is None:
            self._resting_w = min(connector.allowed_w, self._flowing_w or connector.allowed_w)
        if not connector.state.draws_no_power:
            self._flowing_w = connector.allowed_w
        self._record_load()

        has_resumed = seen_us != connector.state.resumed_at_us
        if self._has_voltage_drifted or (has_resumed and self._may_have_lost_limit):
            await self._send_again()
        elif self._meter.transaction.excess_since_us:
            await self._correct_excess()
        elif self._detect_withheld_power():
            await self._send_in_next_way(is_excess=False)
        elif self._is_trial_open:
            await self._end_open_trial()
        elif self._may_lack_higher_limit:
            await self._repeat_unanswered_rise()
        elif self._is_repeat_due:
            self._sent_at_us = self._clock.now_us()
            await self._send_again()
        elif self._meter.current_value_at_us > self._sent_at_us:
            await self._learn_from_agreement()

    def _record_load(self) -> None:
        before = self._load
        load = self._meter.load
        self._load = load
        if load is not None and (before is None or load[1:] != before[1:]):  # apart from the time
            self._load_changed_us = self._meter.current_value_at_us
        step_w = FOLLOWS_A * self._connector.ampere_w
        if load is not None and before is not None and load.power_w < before.power_w - step_w:
            self._load_fell_us = self._meter.current_value_at_us
        if self._draws(self._connector.allowed_w):
            self._reached_w = self._connector.allowed_w

    def _draws(self, limit_w: int) -> bool:
        """Return whether the car takes all of a limit, and no more."""
        load = self._meter.load
        ampere_w = self._connector.ampere_w
        if load is None or load.power_w < FLOWS_W:
            return False
        load_w = load.current_a * ampere_w if load.current_a else load.power_w
        return abs(load_w - limit_w) <= FOLLOWS_A * ampere_w

    def record_forced_stop(self) -> None:
        """Raise the alert if the site ends a transaction that still exceeds its limit."""
        if self._meter.transaction.excess_since_us:
            self._connector.session.limit_fault = EXCEEDS_LIMITS

    @property
    def _is_repeat_due(self) -> bool:
        """Whether to send a limit again that has had no effect: the trouble may be over."""
        connector = self._connector
        latest_us = max(self._sent_at_us, connector.power_changed_at_us)
        is_due = self._clock.now_us() - latest_us > SEND_AGAIN_S * US_PER_S
        is_withheld = connector.state.withheld_since_us and connector.allowed_w >= CHARGING_W_MIN
        is_stuck = self._reached_w < connector.allowed_w and self._draws(self._reached_w)
        return is_due and bool(
            self._meter.transaction.excess_since_us
            or is_stuck
            or (is_withheld and not self._does_power_flow)
        )

    @property
    def _disagreement_max_s(self) -> float:
        """How long the meter may disagree until the limit is sent in another way. [real s]"""
        retest = self._retest
        if retest is None:
            return DISAGREEMENT_MAX_S + (
                0.0 if self._search.disagreed_since_us else self._limits.delay_s
            )
        # A limit from just before the retest may not have had its effect either.
        searched_from_us = retest.began_at_us - retest.delay_s * US_PER_S
        has_changed = self._connector.power_changed_at_us > searched_from_us
        return DISAGREEMENT_MAX_S + (retest.delay_s if has_changed else 0.0)

    @property
    def _has_voltage_drifted(self) -> bool:
        accepted = self._connector.session.accepted_limit
        voltage_v = self._meter.transaction.voltage_v
        is_current = accepted is not None and accepted.is_in_amperes
        drift_v = abs(voltage_v - accepted.voltage_v) if accepted and is_current else 0
        return drift_v * VOLTAGE_SHARE > voltage_v

    @property
    def _may_have_lost_limit(self) -> bool:
        """Whether the power that has just begun may flow without the latest limit.

        Some stations drop a limit that arrives while no power flows. Until the limit in the request
        to start has expired, their meter does not show that.
        """
        is_hidden = self._clock.story_s() < self._start_limit_ends_s
        has_limit = self._connector.session.accepted_limit is not None
        return has_limit and (is_hidden or self._quirks.known.loses_limit_at_resume)

    @property
    def _start_limit_ends_s(self) -> float:
        return self._meter.transaction.began_s + self._connector.session.start_limit_s

    async def _correct_excess(self) -> None:
        """Repeat a limit that may only have been lost; then send it in the other ways."""
        connector = self._connector
        meter = self._meter
        # If values are rare, a single one does not show that this continues.
        began_us = meter.transaction.excess_since_us
        value_us = meter.current_value_at_us
        is_rising = meter.transaction.measured_w > CHARGING_W_MIN
        is_ignored = is_rising and value_us - began_us > PAUSE_IGNORED_S * US_PER_S
        if is_ignored and not (connector.session.is_enabled or self.is_left_to_expire):
            raise DriverFaultedError(
                f"{self._name} delivers {meter.register.power_w} W, but only"
                f" {connector.allowed_w} W are allowed: have its limits checked"
            )

        since_us = max(began_us, self._sent_at_us)
        if self._retest:
            # A slow meter repeats a reading from before the latest limit.
            value_us = min(value_us, self._load_changed_us)
            # A late station that follows one lower limit after another stays above the latest.
            since_us = max(since_us, self._load_fell_us)
        is_new = self._repeated_excess_us != began_us
        has_resumed = 0 <= began_us - connector.state.resumed_at_us < RESUMED_S * US_PER_S
        has_lasted = value_us - since_us > self._disagreement_max_s * US_PER_S
        may_be_lost = has_resumed or (has_lasted and self._quirks.known.is_way_proven)
        if is_new and may_be_lost and not self._retest:
            self._repeated_excess_us = began_us
            self._search.is_lost_at_resume = has_resumed
            self._sent_at_us = self._clock.now_us()
            self._search.exceeded_w = connector.allowed_w
            await self._send_again()
        elif has_lasted:
            self._repeated_excess_us = began_us
            self._search.is_lost_at_resume = False
            await self._send_in_next_way(is_excess=True)

    def _detect_withheld_power(self) -> bool:
        """Return whether the station has withheld allowed power for too long.

        This also records since when power has been allowed but has not flowed.
        """
        connector = self._connector
        known = self._quirks.known
        if connector.state.withheld_since_us:
            is_delay_likely = known.delays_start or self._search.has_tried_all
            is_suspect = not (self.is_start_delayed and is_delay_likely)
        else:  # Some stations report charging whatever their limit is.
            is_suspect = not (
                known.is_way_proven or connector.state.draws_no_power or self._search.has_tried_all
            )
        is_suspect |= bool(self._retest) and not connector.is_car_resting
        is_open = is_suspect and not connector.session.limit_fault
        if not is_open or connector.allowed_w < CHARGING_W_MIN or self._does_power_flow:
            self._allowed_since_us = 0
            return False

        now_us = self._clock.now_us()
        self._allowed_since_us = self._allowed_since_us or now_us
        since_us = max(connector.state.withheld_since_us, self._allowed_since_us, self._sent_at_us)
        # Unless the station says so itself, only a meter value shows that there is still no power.
        seen_us = now_us if connector.state.withheld_since_us else self._meter.current_value_at_us
        # A station that takes seconds to accept a limit needs as long to follow it.
        withheld_s = self._disagreement_max_s + 2 * self._limits.answer_s
        if known.is_way_proven and not (self._retest or self._search.disagreed_since_us):
            withheld_s = max(withheld_s, DELAY_MAX_S)  # Its way has worked, so it may be late.
        return seen_us - since_us > withheld_s * US_PER_S

    @property
    def _is_trial_open(self) -> bool:
        """Whether another way is being tried for a car that rests, and so shows no result."""
        connector = self._connector
        is_tried = connector.session.trial_way is not None and not self._has_ended_trial
        return is_tried and connector.is_car_resting

    async def _end_open_trial(self) -> None:
        """Return to the station's own way, once: if that fails again, the other one stays."""
        self._has_ended_trial = True
        self._search.exceeded_w = None
        self._search.disagreed_since_us = 0
        self._connector.session.tried_ways.clear()
        await self._limits.send_in_way(self._connector, self._limits.profiles.way)

    @property
    def _may_lack_higher_limit(self) -> bool:
        """Whether a car rests at a low limit, and the station may have dropped a higher one."""
        connector = self._connector
        resting_w = self._resting_w
        if resting_w is None or resting_w >= STARTS_A * connector.ampere_w:
            return False
        has_next_way = self._limits.profiles.sets_default
        return has_next_way and connector.is_car_resting and connector.allowed_w > resting_w

    async def _repeat_unanswered_rise(self) -> None:
        """Send a higher limit in the next way and then as before: a full car changes no form."""
        connector = self._connector
        if self._clock.now_us() - connector.power_changed_at_us > DISAGREEMENT_MAX_S * US_PER_S:
            self._resting_w = connector.allowed_w
            await self._limits.test_way(connector, self._limits.profiles.way_of(connector))

    @property
    def _does_power_flow(self) -> bool:
        meter = self._meter
        if meter.counter.has_power_values:
            return meter.register.power_w >= FLOWS_W and not meter.times.is_resting
        # A coarse register moves rarely; once it has moved, its steps are known.
        unseen_w = meter.counter.unseen_w_max(meter.times.measured_s)
        return meter.counter.energy_wh > 0 and unseen_w >= CHARGING_W_MIN

    async def _send_in_next_way(self, *, is_excess: bool) -> None:
        """Send the limit in a way that this session has not tried; without one, raise an alert."""
        connector = self._connector
        if self._search.has_tried_all:
            if is_excess or connector.state.withheld_since_us:
                connector.session.limit_fault = EXCEEDS_LIMITS if is_excess else WITHHOLDS_POWER
            if not self._is_repeat_due:
                return

        self._sent_at_us = self._clock.now_us()
        self._search.exceeded_w = connector.allowed_w if is_excess else None
        self._search.may_be_start_delay = self.is_start_delayed
        since_us = self._meter.transaction.excess_since_us or self._allowed_since_us
        self._search.disagreed_since_us = self._search.disagreed_since_us or since_us
        retest, self._retest = self._retest, None
        self._has_failed_retest = retest is not None
        if retest is not None:
            await self._limits.send_in_way(connector, retest.other)
        elif self._search.has_tried_all:
            await self._send_again()
        else:
            self._station.log.warning(
                "the station ignores its limit; sending it in another way", connector=self._name
            )
            self._search.has_tried_all = not await self._limits.send_in_next_way(
                connector, is_excess=is_excess
            )

    async def _learn_from_agreement(self) -> None:
        """Find out what has made the meter agree with the limit, and save that."""
        connector = self._connector
        flows = self._does_power_flow
        if flows:
            connector.session.limit_fault = None
        if self._search.exceeded_w is None:
            is_tried = connector.session.trial_way is not None  # The start's limit had no effect.
            agrees = flows and (is_tried or self._meter.times.measured_s > self._start_limit_ends_s)
        else:  # A car that has stopped would end an excess, too.
            agrees = flows or not connector.allowed_w
        if not agrees or connector.session.accepted_limit is None:
            return

        is_same_limit = self._search.exceeded_w in {None, connector.allowed_w}
        if self._search.is_lost_at_resume and is_same_limit:
            await self._quirks.learn(loses_limit_at_resume=True)
        if self._search.may_be_start_delay and self._search.has_tried_all:
            await self._quirks.learn(delays_start=True)
        now_us = self._clock.now_us()
        disagreed_us = now_us - (self._search.disagreed_since_us or now_us)
        delay_s = min(DELAY_MAX_S, disagreed_us / US_PER_S)
        self._search = _WaySearch()
        connector.session.limit_fault = None
        connector.session.tried_ways.clear()

        if not (is_same_limit and connector.session.trial_way):  # The station may only be late.
            self._limits.delay_s = max(self._limits.delay_s, delay_s)
        if is_same_limit:
            await self._retest_usual_way(delay_s)
        else:  # The new limit may have ended the excess, so this way is not confirmed.
            self._limits.end_trial(connector)
            self._has_failed_retest = False

    async def _retest_usual_way(self, delay_s: float) -> None:
        """While the meter agrees, begin or end the second test of the usual way. [real s]"""
        connector = self._connector
        limits = self._limits
        retest = self._retest
        if retest is not None:
            lasted_s = (self._meter.current_value_at_us - retest.began_at_us) / US_PER_S
            if lasted_s > RETEST_S + retest.delay_s:
                self._retest = None
                limits.delay_s = max(limits.delay_s, retest.delay_s)
                await limits.confirm_way(connector, is_tested=True)
            return

        present = limits.profiles.way_of(connector)
        usual = None
        if connector.session.trial_way is not None:
            usual = limits.profiles.way
        elif limits.has_room or connector.allowed_w >= connector.power_w_max:
            usual = limits.way_to_recheck  # A failure cannot overload the site now.

        is_tested, self._has_failed_retest = self._has_failed_retest, False
        if usual is not None and not is_tested:
            self._sent_at_us = self._clock.now_us()
            if await limits.test_way(connector, usual):
                self._retest = _UsualWayRetest(present, self._sent_at_us, delay_s)
                return
            is_tested = await limits.send_in_way(connector, present)
        await limits.confirm_way(connector, is_tested=is_tested)
