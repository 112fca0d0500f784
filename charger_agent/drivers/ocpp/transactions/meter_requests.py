"""Decides when to ask a station for a meter value.

Firmware is built to run a transaction alone, to queue its messages and to report the total. So it
gets few requests. A meter value is requested only at the start, if one is overdue, after the limit
has changed, and shortly before the agreed energy is reached.
"""

import asyncio
import contextlib
import math
from typing import Protocol

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.limits.limit_effects import LimitEffects
from charger_agent.drivers.ocpp.station import Station
from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.devices.delays import CAR_FOLLOWS_S
from tangleway.runtime import DriverRefusedError, DriverSilentError

TRIGGER_S = 2.0
"""The time limit for a requested meter value. [real s]"""


FRESH_S = 3.0
"""How old a meter value may be when it is needed exactly: outside of sales, as in a checkup, and
when the agreed energy is almost reached. [simulated s]"""

FOLLOW_S = CAR_FOLLOWS_S
"""How long after a new limit a meter value is requested: a car has this long to follow it (IEC
61851). [real s]"""

UNSOLD_VALUE_S = 30.0
"""The interval at which a value is requested of a guest's meter, if none comes. [real s]"""

IMPLAUSIBLE_RETRY_US = 500_000
"""How long to wait after an implausible value before the meter is read again. [µs]"""


class _Control(Protocol):
    """What this module needs of a `TransactionControl`."""

    effects: LimitEffects

    @property
    def is_in_sale(self) -> bool: ...

    def missing_wh(self, *, ahead_s: float = 0.0) -> float: ...


class MeterRequests:
    """The requests for the meter values of one connector."""

    def __init__(
        self, station: Station, connector: Connector, control: _Control, *, clock: DriverClock
    ) -> None:
        self._station = station
        self._connector = connector
        self._meter = connector.meter
        self._control = control
        self._clock = clock

        self._value_requested_at_us = 0
        self._meter_request: asyncio.Task[None] | None = None
        self._ignores_meter_requests = False  # whether the station sends no value on request
        self.is_wanted = False
        """Whether the sale needs a meter value, because its price changes."""

    async def refresh(self) -> None:
        """Request a meter value if one is due; outside of a sale, also wait a moment for it."""
        connector = self._connector
        before_us = self._meter.value_at_us
        if self.request_if_due() and not self._control.is_in_sale:
            await connector.wait_until(
                lambda: (
                    self._meter.value_at_us != before_us
                    or connector.transaction is None
                    or self._ignores_meter_requests
                ),
                within_s=TRIGGER_S,
            )

    def refresh_for_guest(self) -> None:
        """Request a charging guest's meter value if one is due: its back end sets the interval."""
        connector = self._connector
        load = self._meter.load
        now_us = self._clock.now_us()
        age_s = (now_us - self._value_requested_at_us) / US_PER_S
        if load is not None:
            age_s = min(age_s, (self._clock.story_s() - load.at_s) / self._clock.speed)
        followed_s = (now_us - connector.power_changed_at_us) / US_PER_S - FOLLOW_S
        if not connector.state.draws_no_power and (
            age_s > UNSOLD_VALUE_S or 0 <= followed_s < age_s
        ):
            self._value_requested_at_us = now_us
            self._station.connection.start_task(self._send_meter_request)

    def request_if_due(self) -> bool:
        """Ask the station for a meter value in the background; return whether one was due."""
        # A request might split a reported interval in two.
        if self._meter.reports_intervals or not (self.is_wanted or self._is_value_due):
            return False
        self.is_wanted = False
        self._value_requested_at_us = self._clock.now_us()
        if self._meter_request is None or self._meter_request.done():
            self._meter_request = self._station.connection.start_task(self._send_meter_request)
        return True

    @property
    def _is_value_due(self) -> bool:
        now_us = self._clock.now_us()
        latest_us = max(self._meter.current_value_at_us, self._value_requested_at_us)
        age_s = (now_us - latest_us) / US_PER_S
        began_at_us = self._meter.transaction.began_at_us
        if latest_us < max(began_at_us, self._station.connection.connected_at_us):
            return True
        if self._meter.counter.needs_value:
            return now_us - latest_us >= IMPLAUSIBLE_RETRY_US

        is_in_doubt = self._control.effects.needs_values
        is_ending = (
            self._meter.transaction.measured_w and self._control.missing_wh(ahead_s=FRESH_S) <= 0
        )
        if not self._control.is_in_sale or is_in_doubt or is_ending or self._may_end_unseen:
            return age_s * self._clock.speed >= FRESH_S
        if latest_us < self._changed_at_us + FOLLOW_S * US_PER_S <= now_us:
            return True
        return self._meter.times.is_overdue(self._station.sample_s, asked_ago_s=age_s)

    @property
    def _changed_at_us(self) -> int:
        """When the limit last changed, or power began to flow under one that matters.

        Power that returns after a rest matters under any limit: only a value ends the idle time.
        """
        connector = self._connector
        matters = connector.allowed_w < connector.power_w_max or self._meter.counter.energy_wh > 0
        return max(connector.power_changed_at_us, connector.state.resumed_at_us if matters else 0)

    @property
    def _may_end_unseen(self) -> bool:
        """Whether the agreed energy may be reached while the car still follows a new limit.

        Its power is unknown then, so `missing_wh` cannot foresee the end.
        """
        connector = self._connector
        if self._clock.now_us() >= connector.power_changed_at_us + FOLLOW_S * US_PER_S:
            return False
        unseen_s = self._clock.story_s() + FRESH_S - self._meter.times.measured_s
        return self._control.missing_wh() <= connector.allowed_w * unseen_s / S_PER_HOUR

    async def _send_meter_request(self) -> None:
        """Ask the station for a meter value, and remember whether it supports this request."""
        with contextlib.suppress(DriverSilentError, DriverRefusedError):
            self._ignores_meter_requests = not await self._station.ask_meter(self._connector)
        self._connector.notify_waiters()

    async def fetch(self) -> bool:
        """Ask for a meter value, and return whether one has arrived."""
        connector = self._connector
        before_us = self._meter.value_at_us
        with contextlib.suppress(DriverSilentError, DriverRefusedError):
            if await self._station.ask_meter(connector):
                return await connector.wait_until(
                    lambda: self._meter.value_at_us != before_us, within_s=TRIGGER_S
                )
        return False

    @property
    def is_steady(self) -> bool:
        """Whether the values are up to date, and show the effect of the latest change."""
        times = self._meter.times
        latest_us = max(self._meter.current_value_at_us, self._value_requested_at_us)
        changed_us = max(self._changed_at_us, self._station.connection.connected_at_us)
        is_in_doubt = (
            self._meter.counter.needs_value
            or times.is_catching_up
            or times.is_overdue(self._station.sample_s, asked_ago_s=math.inf)
        )
        return latest_us >= changed_us + FOLLOW_S * US_PER_S and not is_in_doubt
