"""The common part of all drivers for chargers with MQTT: limits and their expiry.

A subclass knows its device's topics. It reports the device's state (`_fault`, `_connection_state`,
`_update_values`, `_read`) and sends commands to the device (`_send_state`). The common class
decides which state is wanted. It expires the limit, handles one call at a time, and converts errors
of brokers and devices into those of the drivers' interface. After a lost connection or a restart of
the device, it restores all settings before it answers the next call.

Two rules apply to every device:

- If a car leaves, its purchase ends. The next car gets no energy from this purchase, even if it was
  plugged in while the device was offline.
- A device may report that it does not follow a command, for example because a person has paused it
  (`_external_override`). Then the command is repeated once. If this does not help, the driver
  switches off and reports a fault, because the car also pays for its time.
"""

import math
from abc import abstractmethod

import msgspec

from charger_agent.drivers.contract import (
    ChargerStatus,
    ConnectionState,
    DriverSetup,
    MeterValue,
    meant_w,
    problem_behind,
)
from charger_agent.drivers.controlled_charger import FOREVER_S
from charger_agent.drivers.mqtt_device import MqttDevice
from ledger_core.units import S_PER_HOUR
from tangleway.negotiation import StopReason
from tangleway.runtime import DriverFaultedError

LEAST_A = 6
"""The lowest current that can be offered to a car (IEC 61851). [A]"""

OVERRIDE_MAX_S = 20.0
"""How long a device may take to carry out a command. A car has some seconds to react (IEC 61851),
and contactors and phase changes take time, too. If it takes longer, the session ends, so that the
buyer does not pay for nothing. [real s]"""

BLOCKED_S = 300.0
"""How long an outlet sells nothing to the connected car after its device has not followed a
command. After that, the cause may have passed, for example an overloaded grid. [real s]"""


class ExternalOverride(msgspec.Struct, frozen=True, kw_only=True):
    """Reports that a device does not follow the driver, because something else controls it."""

    reason: str
    """The reason, and what a person can do about it."""
    by_hand: bool = False
    """Whether a person has caused the override. Then the driver ends the sale at once, instead of
    repeating its command."""


class MqttCharger(MqttDevice):
    """A charger's outlet that is connected through a broker."""

    def __init__(self, setup: DriverSetup, *, broker: str) -> None:
        super().__init__(setup, broker=broker)
        self._overridden_since_s: float | None = None
        self._blocked_by: ExternalOverride | None = None
        self._blocked_until_s = 0.0

    @property
    def unconfirmed_w(self) -> int:
        """The power that may flow although nothing was sold. [W]

        This happens if somebody has started charging with a card, for example.
        """
        is_unsold = self._blocked_by and self._connection_state() is ConnectionState.CHARGING
        return self._setup.power_w_max if is_unsold else 0

    async def open(self) -> None:
        """Connect to the device and set its fallback power.

        Raises:
            DriverSilentError: The broker or the device cannot be reached.
        """
        self._forget_sale()
        self._overridden_since_s = None
        self._blocked_by = None
        await self._connect()

    async def status(self) -> ChargerStatus:
        """Return what the device reports about itself.

        Raises:
            DriverSilentError: The device does not answer.
        """
        async with self._lock:
            with self._converting_errors():
                await self._resend_if_stale()
                await self._update_values()
                is_overridden = await self._is_still_overridden()
        fault = self._sale_obstacle()
        return ChargerStatus(
            connection=ConnectionState.FAULTED if fault else self._connection_state(),
            enabled=self._enabled and not fault and not is_overridden,
            limit_w=self.limit_now_w,
            fault=fault,
            stopped=self._stop_reason,
        )

    async def meter(self) -> MeterValue:
        """Return the current meter value.

        Raises:
            DriverSilentError: The device does not answer.
            DriverImplausibleError: The meter value is implausible.
        """
        async with self._lock:
            with self._converting_errors():
                await self._resend_if_stale()
                return await self._read_plausible_value()

    @property
    def limit_left_s(self) -> float:
        """The remaining duration of the current limit; infinite for the fallback. [simulated s]"""
        left_s = self._until_s - self._now_s()
        return left_s if left_s > 0 else FOREVER_S

    def switch_off_after_fault(self) -> None:
        """Switch the device off after a fault, so that it is still off after the repair."""
        if self._enabled:
            self._enabled = False
            self.resend_state_soon()

    def end_sale_of_car(self) -> None:
        """End the sale of the car that has left, because the next car has bought nothing yet."""
        self.expect_meter_restart()
        self._same_car.see_unplugging()
        self._blocked_by = None
        self._overridden_since_s = None
        self.record_delivery_end(StopReason.CABLE)
        if self._has_powered_car:  # also while its power was paused
            self._has_powered_car = False
            self._stop_reason = self._stop_reason or StopReason.CABLE

    def record_delivery_end(self, why: StopReason) -> None:
        """Record that the device has ended the delivery without a command.

        Calling this again changes nothing.
        """
        if self._enabled:
            self._enabled = False
            self._stop_reason = why
            self.resend_state_soon()

    def wanted_amps(self, ampere_w: int) -> int:
        """Return the wanted power as a current, or 0 if a car cannot use so little. [A]

        Args:
            ampere_w: The power that one ampere on each phase delivers. [W]
        """
        amps = meant_w(self.wanted_w) // ampere_w
        return amps if amps >= LEAST_A else 0

    @property
    def allowed_wh(self) -> float | None:
        """Energy that may flow until the current limit expires; None if it never expires. [Wh]"""
        if math.isinf(self.limit_left_s):
            return None
        return self.limit_now_w * self.limit_left_s / S_PER_HOUR

    def end_wh(self, counted_wh: float) -> int | None:
        """Return the counter value at which the device must stop, so that it keeps its limit.

        Return None if the fallback power applies, because this power has no end.

        Args:
            counted_wh: The energy that the device has counted for this car. [Wh]
        """
        allowed_wh = self.allowed_wh
        return None if allowed_wh is None else math.ceil(counted_wh + allowed_wh)

    @abstractmethod
    async def _update_values(self) -> None:
        """Update the device's values if they may be old."""

    @abstractmethod
    def _connection_state(self) -> ConnectionState:
        """Return the state of the outlet, without faults."""

    @abstractmethod
    def _fault(self) -> str:
        """Return the reason for the device's fault, or an empty text."""

    def _external_override(self) -> ExternalOverride | None:
        """Return why the device does not follow its commands, or None if it does."""
        return None

    async def _restore_for_owner(self) -> None:
        """Leave the device, which is now off, in a state that its owner can use."""

    async def _release_device(self) -> None:
        with self._converting_errors():
            await self._send_state()  # without another attempt, since closing does not wait
            await self._restore_for_owner()

    async def _apply_state_or_fail(self) -> None:
        with self._converting_errors():
            self._check_online()
            await self._resend_state()

    def _sale_obstacle(self) -> str:
        """Return why this charger cannot sell power now; an empty text if it can."""
        return self._fault() or (self._blocked_by.reason if self._blocked_by else "")

    async def _check_works(self) -> None:
        if problem_behind(self, fault := self._fault()):  # It has a remedy of its own.
            raise DriverFaultedError(fault)
        if fault:
            raise DriverFaultedError(
                f"outlet {self._setup.outlet!r} is faulted ({fault}): have it repaired"
            )
        if obstacle := self._sale_obstacle():
            raise DriverFaultedError(
                f"outlet {self._setup.outlet!r} is not for sale now: {obstacle}"
            )

    async def _is_still_overridden(self) -> bool:
        """Repeat the command to a device that does not follow it, and end the sale after some time.

        Returns:
            Whether the device still does not follow its command.
        """
        now_s = self._now_s()
        override = None if self._fault() else self._external_override()
        if override and not override.by_hand and self._overridden_since_s is None:
            self._overridden_since_s = now_s
            await self._resend_state()
            await self._update_values()
            override = self._external_override()

        if override is None:
            self._overridden_since_s = None
            if now_s >= self._blocked_until_s:
                self._blocked_by = None
            return False

        since_s = now_s if self._overridden_since_s is None else self._overridden_since_s
        if override.by_hand or now_s - since_s >= OVERRIDE_MAX_S * self._setup.clock.speed:
            await self._stop_selling(override)
        return True

    async def _stop_selling(self, override: ExternalOverride) -> None:
        """End sales at this outlet for now, and ensure that no unpaid power flows later."""
        if override != self._blocked_by:
            self._setup.log.warning("a charger ignores its command", reason=override.reason)
        self._blocked_by = override
        wait_s = 0.0 if override.by_hand else BLOCKED_S * self._setup.clock.speed
        self._blocked_until_s = self._now_s() + wait_s
        if self._enabled:
            self._enabled = False
            self._stop_reason = StopReason.LOCAL if override.by_hand else StopReason.FAULT
            await self._resend_state()
