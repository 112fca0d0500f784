"""Vehicle sensors: they detect vehicles at a gate, and are separate from the device that opens it.

A sensor works with any driver: `SensedGate` combines the two. Each kind of sensor is a class in its
own file, like a driver. The settings name it, or contain `package.module:Class`.

Some sensors only send changes, and may be silent for hours. Others report every minute, and are
faulty if they do not. So the settings define how long a message is valid (`VehiclePresence`).
"""

import asyncio
import math
import random
from collections.abc import Iterable, Mapping
from typing import Any, Protocol

import msgspec
import structlog
from structlog.typing import FilteringBoundLogger

from ledger_core.units import US_PER_S
from parking_agent.drivers.contract import GateDriver, Position, may_be_closed, trouble_of
from tangleway.basics.python_versions import runtime_checkable
from tangleway.devices.device_address import addresses_of
from tangleway.runtime import Capability, Clock, DriverError, DriverSilentError

Scalar = str | int | float | bool
"""A sensor's value."""

PRESENT: tuple[Scalar, ...] = (True, 1, "true", "on", "1", "occupied", "present", "detected")
"""Values for "a vehicle is present" that need not be listed in the options."""

ABSENT: tuple[Scalar, ...] = (False, 0, "false", "off", "0", "free", "vacant", "clear")
"""Values for "no vehicle is present"."""


class SensorSetup(msgspec.Struct, frozen=True, kw_only=True):
    """The arguments with which a sensor is created."""

    gate: str
    """Name of the sensor's barrier."""
    options: Mapping[str, Any]
    """The sensor's options from the settings file. The sensor checks them."""
    clock: Clock
    """Real time, for the age of the sensor's messages."""
    random: random.Random
    """The random number generator, seeded by the scenario."""
    log: FilteringBoundLogger = structlog.get_logger()
    """The agent's log."""


AHEAD_S_MAX = 120
"""How far a sensor's clock may be ahead of the agent's clock. If the difference is larger, the
sensor's times are not used. [s]"""


class VehiclePresence:
    """The latest message of a sensor.

    Args:
        gate: Name of the barrier, for errors.
        valid_for_s: How long a message is valid; 0 means until the next one arrives. [s]
    """

    def __init__(self, gate: str, *, valid_for_s: float) -> None:
        assert valid_for_s >= 0
        self._gate = gate
        self._valid_for_s = valid_for_s
        self._is_present: bool | None = None
        self._has_message = False
        self._sent_us = 0

    def note(self, is_present: bool | None, *, said_us: int, now_us: int) -> bool:
        """Store a message, and return whether it is newer than the one before.

        Args:
            is_present: Whether a vehicle is present; None if the value cannot be read.
            said_us: The time of the message, by the sensor's own clock if known. [µs since 1970]
            now_us: The current time. [µs since 1970]
        """
        is_from_future = said_us > now_us + AHEAD_S_MAX * US_PER_S
        is_outdated = said_us < self._sent_us
        if is_from_future or is_outdated:
            return False
        self._is_present = is_present
        self._has_message = True
        self._sent_us = said_us
        return True

    def forget(self) -> None:
        """Accept the next message, whatever its time."""
        self._sent_us = 0

    def tell(self, now_us: int) -> bool:
        """Return whether a vehicle is present.

        Args:
            now_us: The current time. [µs since 1970]

        Raises:
            DriverSilentError: There was no message, or it is too old or cannot be read.
        """
        if self._is_present is None and self._has_message:
            raise DriverSilentError(
                f"gate {self._gate!r}: its vehicle sensor has sent an unknown value: check `path`,"
                " `present` and `absent`"
            )
        if self._is_present is None:
            raise DriverSilentError(
                f"gate {self._gate!r}: its vehicle sensor has sent nothing yet: check its power,"
                " and its options"
            )
        age_s = (now_us - self._sent_us) / US_PER_S
        if self._valid_for_s and age_s > self._valid_for_s:
            raise DriverSilentError(
                f"gate {self._gate!r}: its vehicle sensor has sent nothing for {age_s:.0f} s:"
                " check its power and connection"
            )
        return self._is_present


class VehicleSensor(Protocol):
    """The interface that each vehicle sensor must have.

    Raises:
        InputError: The sensor's options are invalid.
    """

    def __init__(self, setup: SensorSetup) -> None: ...

    async def open(self) -> None:
        """Start to listen.

        Raises:
            DriverError: The sensor's connection is unavailable.
        """
        ...

    async def close(self) -> None:
        """Stop listening; calling it again changes nothing."""
        ...

    async def vehicle_present(self) -> bool:
        """Return whether a vehicle is present.

        Raises:
            DriverError: The sensor has sent no data, or its data is too old.
        """
        ...


@runtime_checkable
class WatchfulSensor(Protocol):
    """A sensor that detects and logs its own problems."""

    @property
    def trouble(self) -> str:
        """A problem that needs attention, as a sentence; empty if there is none."""
        ...

    def let_through(self, seconds: float) -> None:
        """Record that the gate was opened for a car, which the sensor should have detected.

        Args:
            seconds: The opening time. `PULSE_S_MAX` means that an operator holds the gate open, so
                there may be no car. [simulated s]
        """
        ...


class SensedGate:
    """A gate and its sensor, used like one driver.

    The sensor only provides information. If it is silent or offline, cars that pay can still pass.

    Args:
        driver: Opens the gate.
        sensor: Detects vehicles.
        log: Used to report a problem of the sensor once, if the sensor does not log its problems.
    """

    def __init__(
        self, driver: GateDriver, sensor: VehicleSensor, *, log: FilteringBoundLogger | None = None
    ) -> None:
        self._driver = driver
        self.device_addresses = addresses_of(driver)
        self._sensor = sensor
        self._log = log or structlog.get_logger()
        self._is_listening = False
        self._connecting = asyncio.Lock()
        """Held while the sensor connects: it may be asked before its gate is online."""
        self._error = ""
        self.is_blind = False
        """Whether the sensor had no data when it was last asked. Then there may be a vehicle that
        it did not detect."""

    @property
    def capabilities(self) -> frozenset[Capability]:
        """The driver's capabilities, plus the detection of vehicles."""
        return (self._driver.capabilities - {Capability.LANE}) | {Capability.PRESENCE}

    @property
    def trouble(self) -> str:
        """A problem that needs attention, as a sentence; empty if there is none."""
        sensor = self._sensor.trouble if isinstance(self._sensor, WatchfulSensor) else self._error
        return trouble_of(self._driver) or sensor

    @property
    def last_value(self) -> str:
        """The sensor's latest value and its meaning; empty if the sensor does not keep it."""
        return last_value_of(self._sensor)

    @property
    def outage(self) -> str:
        """The reason why the gate cannot open now. It can open without its sensor."""
        return str(getattr(self._driver, "outage", ""))

    @property
    def may_be_closed(self) -> bool:
        """Whether the gate may have closed since its last pulse."""
        return may_be_closed(self._driver)

    async def open(self) -> None:
        """Connect to the gate and its sensor.

        If the sensor is offline, try again when the next car comes.

        Raises:
            DriverError: The gate is offline.
        """
        await self._driver.open()
        try:
            await self._connect_sensor()
        except BaseException:
            await self.close()
            raise

    async def close(self) -> None:
        """Disconnect from gate and sensor."""
        try:
            await self._driver.close()
        finally:
            self._is_listening = False
            await self._sensor.close()

    async def vehicle_present(self) -> bool:
        """Check that the gate works, then return whether a vehicle is detected.

        Raises:
            DriverError: The gate does not answer, or would not open.
        """
        await self._driver.vehicle_present()
        return bool(await self.vehicle_seen())

    async def vehicle_seen(self) -> bool | None:
        """Return whether the sensor detects a vehicle; None if the sensor has no data."""
        self.is_blind = True
        if not self._is_listening and not await self._connect_sensor():
            return None
        try:
            is_present = await self._sensor.vehicle_present()
        except DriverError as error:
            self._log_error(str(error))
            return None
        self._error = ""
        self.is_blind = False
        return is_present

    async def pulse_open(self, seconds: float) -> None:
        """Open the gate for a limited time.

        Raises:
            DriverRefusedError: The time is out of range.
            DriverError: The device does not answer, or is faulted.
        """
        await self._driver.pulse_open(seconds)
        if isinstance(self._sensor, WatchfulSensor):
            self._sensor.let_through(seconds)

    async def position(self) -> Position:
        """Return the position of the barrier, if the driver knows it."""
        return await self._driver.position()

    async def _connect_sensor(self) -> bool:
        """Connect to the sensor; return whether that worked."""
        async with self._connecting:
            try:
                if not self._is_listening:
                    await self._sensor.open()
            except DriverError as error:
                self._log_error(str(error))
                return False
            self._is_listening = True
            return True

    def _log_error(self, error: str) -> None:
        """Log the first error of a sensor, unless the sensor logs its errors itself."""
        if not self._error and not isinstance(self._sensor, WatchfulSensor):
            self._log.warning("a vehicle sensor has failed; cars can pass", reason=error)
        self._error = error


def last_value_of(device: object) -> str:
    """Return the `last_value` of a sensor or of a gate with one; empty if it has none."""
    return str(getattr(device, "last_value", ""))


def meaning_of(
    value: object, *, present: Iterable[Scalar] = PRESENT, absent: Iterable[Scalar] = ABSENT
) -> bool | None:
    """Return whether a sensor's value means that a vehicle is present; None if it means neither.

    Numbers are compared by value. If 0 means that no vehicle is present, any other number above 0
    is a count of vehicles, and so is the length of a list.

    Args:
        present: Values that mean that a vehicle is present, in upper or lower case.
        absent: Values that mean that no vehicle is present.
    """
    if isinstance(value, list):
        value = len(value)
    if not isinstance(value, str | int | float | bool):
        return None

    comparable = _comparable(value)
    absent_values = {_comparable(word) for word in absent}
    if comparable in {_comparable(word) for word in present}:
        return True
    if comparable in absent_values:
        return False
    _, number = comparable
    is_count = isinstance(number, float) and 0 < number < math.inf
    if is_count and _comparable(0) in absent_values:
        return True
    return None


def _comparable(value: Scalar) -> tuple[str, object]:
    """Return a value for comparison: 1 differs from True, but equals 1.0 and `"1"`."""
    if isinstance(value, bool):
        return "bool", value
    try:
        return "number", float(value)
    except (ValueError, OverflowError):
        return "text", str(value).strip().lower()
