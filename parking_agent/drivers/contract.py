"""The interface of a gate's driver: three necessary calls, and optional capabilities.

A driver is one class in one file, and controls one barrier. It has its own connection, from `open`
to `close`. Every driver must follow these rules, which the conformance suite checks:

- the device itself limits the opening time, so that a barrier closes by itself even if the agent or
  the connection fails;
- it never closes onto a vehicle: the barrier's own loop detector prevents that, whatever the relay
  does;
- it only opens when asked (or after a fault, if the settings say so);
- every call ends: with a result, or with a subclass of `DriverError` or `DriverRefusedError`.
"""

import contextlib
import random
from collections.abc import Mapping
from enum import StrEnum
from typing import Any, Protocol, cast

import msgspec
import structlog
from structlog.typing import FilteringBoundLogger

from ledger_core import TanglewayError
from tangleway.alerts.free_text import cause_and_remedy
from tangleway.basics.python_versions import runtime_checkable
from tangleway.runtime import Capability as Capability, Clock

PULSE_S_MAX = 60.0
"""The longest opening time: after a minute, the next car would get through. [simulated s]"""


class Position(StrEnum):
    """The position of a barrier."""

    CLOSED = "closed"
    MOVING = "moving"
    """Between open and closed."""
    OPEN = "open"
    UNKNOWN = "unknown"
    """The device cannot tell the position, for example because it is a relay without an end
    switch."""


class GateDriverSetup(msgspec.Struct, frozen=True, kw_only=True):
    """The arguments with which a driver is created."""

    gate: str
    """Name of the barrier."""
    opens_on_fault: bool
    """Whether the barrier opens if it has a fault: right for an exit, wrong for an entry."""
    is_wiring_unstated: bool = False
    """Whether this is an exit whose settings omit `opens_on_fault`, so that it may be wrong."""
    pulse_s: float = 5.0
    """The usual opening time. [simulated s]"""
    options: Mapping[str, Any]
    """The driver's options from the settings file. The driver checks them."""
    clock: Clock
    """The clock: the barrier moves in simulated time, the device's protocol uses real time."""
    random: random.Random
    """The random number generator, seeded by the scenario."""
    log: FilteringBoundLogger = structlog.get_logger()
    """The agent's log; never log secrets."""


class GateDriver(Protocol):
    """The interface that each driver of a barrier must have.

    Raises:
        InputError: The driver's options are invalid.
    """

    @property
    def capabilities(self) -> frozenset[Capability]:
        """The optional capabilities."""
        ...

    def __init__(self, setup: GateDriverSetup) -> None: ...

    async def open(self) -> None:
        """Connect to the device; the barrier does not move.

        Raises:
            DriverError: The device is offline.
        """
        ...

    async def close(self) -> None:
        """Disconnect from the device; calling it again changes nothing."""
        ...

    async def vehicle_present(self) -> bool:
        """Return whether there is a vehicle under the barrier.

        Raises:
            DriverError: The device does not answer, or is faulty.
        """
        ...

    async def pulse_open(self, seconds: float) -> None:
        """Open the barrier for a given time.

        A second call can extend that time, but never shorten it.

        Args:
            seconds: The time, above 0, at most `PULSE_S_MAX`. [simulated s]

        Raises:
            DriverRefusedError: The time is out of range; the barrier does not move.
            DriverError: The device does not answer, or is faulted.
        """
        ...

    async def position(self) -> Position:
        """Return the position of the barrier.

        Raises:
            DriverError: The device does not answer.
        """
        ...


@runtime_checkable
class SimulatedLane(Protocol):
    """Tells a simulated device about vehicles, because it has no loop detector."""

    def vehicle_comes(self) -> None:
        """Simulate that a vehicle drives onto the induction loop."""
        ...

    def vehicle_leaves(self) -> None:
        """Simulate that the vehicle leaves the induction loop."""
        ...


def trouble_of(driver: GateDriver) -> str:
    """Return a problem that needs attention although the gate works; empty if there is none.

    Drivers can report such problems in a property `trouble`. This does not contact the device.
    """
    trouble = getattr(driver, "trouble", "")
    return trouble if isinstance(trouble, str) else ""


def outage_of(driver: GateDriver) -> str:
    """Return why a gate cannot open now, without the remedy; empty if no reason is known.

    Drivers that monitor their device have a property `outage`.
    """
    outage = getattr(driver, "outage", "")
    if not isinstance(outage, str) or not outage:
        return ""
    return cause_and_remedy(outage)[0]


async def reports_open(gate: GateDriver) -> bool | None:
    """Return whether a barrier is open or moving; None if it cannot tell."""
    with contextlib.suppress(OSError, TanglewayError):
        if (position := await gate.position()) is not Position.UNKNOWN:
            return position is not Position.CLOSED
    return None


def may_be_closed(driver: GateDriver) -> bool:
    """Return whether a gate may have closed since its last pulse, for example after a reboot.

    Drivers that can tell have a property `may_be_closed`. This does not contact the device.
    """
    return getattr(driver, "may_be_closed", False) is True


def lane_of(driver: GateDriver) -> SimulatedLane | None:
    """Return the simulated lane of a driver; None if its device is real."""
    # `isinstance` with a protocol is slow, and each car asks several times.
    has_calls = hasattr(driver, "vehicle_comes") and hasattr(driver, "vehicle_leaves")
    is_lane = has_calls and Capability.LANE in driver.capabilities
    return cast("SimulatedLane", driver) if is_lane else None
