"""The common part of drivers for chargers, gates and sensors: their setup and capabilities."""

import importlib
import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, TypeVar

import msgspec
import structlog
from structlog.typing import FilteringBoundLogger

from tangleway.basics.own_code import check_may_load
from tangleway.runtime.clock import Clock
from tangleway.runtime.disk_reserve import DiskReserve
from tangleway.runtime.errors import UnknownDriverError
from tangleway.runtime.journal.journal import Journal
from tangleway.runtime.journal.restore_mark import RestoreMark
from tangleway.runtime.traces.recorder import TraceRecorder

OptionsT = TypeVar("OptionsT", bound=msgspec.Struct)

OWN_PACKAGES: set[str] = set()
"""The packages of the own drivers that were loaded. Their `logging` reaches the agent's log even if
they are installed like libraries."""


class Capability(StrEnum):
    """An optional ability of a driver. Drivers declare their abilities; agents never guess them."""

    SESSION = "session"
    """The charger manages its own sessions. So the agent must tell it when a session begins and
    ends, and why it ends."""
    STATE_OF_CHARGE = "state_of_charge"
    """The charger knows the car's state of charge."""
    RESERVATION = "reservation"
    """The charger can reserve its outlet by itself."""
    SIGNED_METER = "signed_meter"
    """The charger's meter values are signed."""
    COST = "cost"
    """The charger shows the price of the session."""
    LOCK = "lock"
    """The charger locks and unlocks the cable."""
    CABLE = "cable"
    """The charger is simulated, so the agent must tell the driver when a car is connected."""
    POSITION = "position"
    """A gate reports its barrier's position; without this capability, the position is always
    unknown."""
    PRESENCE = "presence"
    """The gate has a loop detector or sensor; without this, `vehicle_present` is always False."""
    LANE = "lane"
    """The gate is simulated, so the agent must tell it about vehicles."""


@dataclass(frozen=True, kw_only=True)
class DevicePorts:
    """Everything that an agent gives its drivers."""

    clock: Clock
    """The clock for real time and simulated time."""
    random: random.Random
    """The random number generator, seeded by the scenario."""
    log: FilteringBoundLogger = field(default_factory=structlog.get_logger)
    """The agent's log."""
    journal: Journal | None = None
    """The agent's journal, for state that must survive a restart; None to save nothing."""
    secret: bytes = field(default=b"", repr=False)
    """A key for hashes of personal data, which is not in the journal; empty if there is none."""
    traces: TraceRecorder | None = None
    """Records what the devices say and do; None in a simulation."""
    restored: RestoreMark | None = None
    """The journal's latest restore from a backup; None if it was never restored."""
    disk: DiskReserve | None = None
    """The space that is kept for a full disk; None for a car, and in a simulation."""


def find_driver(name: str, *, known: Mapping[str, str], calls: Sequence[str]) -> type | str:
    """Return a driver's class. If it is not found, return the reason as a short text.

    Args:
        name: One of `known`, or `package.module:Class`.
        known: The built-in drivers; each is imported only when it is used.
        calls: The methods that a driver's class must have.

    Raises:
        InputError: A custom driver would get root's rights to other users' files.
    """
    module, colon, attribute = known.get(name, name).partition(":")
    if not colon:
        return "there is no driver with this name"
    if name not in known:
        check_may_load(name)
        OWN_PACKAGES.add(module.partition(".")[0])
    try:
        found = getattr(importlib.import_module(module), attribute)
    except (ImportError, NameError, SyntaxError, ValueError) as error:
        return str(error)
    except AttributeError:
        return f"{module} has no {attribute!r}"
    if not isinstance(found, type):
        return f"{attribute} is not a class"
    missing = [call for call in calls if not hasattr(found, call)]
    missing += sorted(getattr(found, "__abstractmethods__", ()))
    return f"{attribute} lacks {', '.join(missing)}" if missing else found


def driver_class(name: str, *, known: Mapping[str, str], calls: Sequence[str]) -> type[Any]:
    """Return a driver's class, see `find_driver`.

    Raises:
        UnknownDriverError: There is no such name, module or class, the module cannot be imported,
            or the class lacks a method.
    """
    found = find_driver(name, known=known, calls=calls)
    if isinstance(found, str):
        raise UnknownDriverError(name, reason=found, known=tuple(known))
    return found


def driver_options(
    options: Mapping[str, Any], kind: type[OptionsT], *, driver: str, place: str = ""
) -> OptionsT:
    """Return a driver's own table from the settings, after checking it.

    Args:
        options: The table.
        kind: The class of the options.
        driver: The driver's name, for errors.
        place: The device's place, such as `outlet 'left'`, if a site has several.

    Raises:
        UnknownDriverError: A key is unknown, missing or invalid.
    """
    try:
        return msgspec.convert(dict(options), kind)
    except msgspec.ValidationError as error:
        whose = f"the options of {place}" if place else "its options"
        reason = f"{whose} are wrong: {error}"
        raise UnknownDriverError(driver, reason=reason, known=()) from error
