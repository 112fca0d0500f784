"""The things that a driver gets from its agent: a clock, small storage and shared parts."""

from collections.abc import Callable, Hashable
from contextlib import AbstractAsyncContextManager
from typing import Any, Protocol, TypeVar

from tangleway.basics.python_versions import runtime_checkable
from tangleway.runtime.journal.note_kinds import NoteName

_PartT = TypeVar("_PartT")


class StoryClock(Protocol):
    """The part of a clock that a simulation needs."""

    def story_s(self) -> float:
        """Return the simulated time. [s]"""
        ...


class DriverClock(StoryClock, Protocol):
    """The part of a clock that a real device's driver also needs: waiting in real time."""

    @property
    def speed(self) -> float:
        """The simulated seconds per real second."""
        ...

    def now_us(self) -> int:
        """Return the real time. [µs since 1970]"""
        ...

    async def sleep(self, real_s: float) -> None:
        """Wait for the given time. [real s]"""
        ...

    def timeout(self, real_s: float) -> AbstractAsyncContextManager[object]:
        """Return a context manager that raises `TimeoutError` after a given time. [real s]"""
        ...


class DriverNotes(Protocol):
    """Storage for small values; each is saved when the call returns."""

    async def note(self, name: NoteName, value: bytes | None) -> None:
        """Save a value under a name, or delete it if the value is None."""
        ...

    async def notes(self, beginning: str) -> dict[str, bytes]:
        """Return all entries whose names start with `beginning`, by name."""
        ...


class MemoryNotes:
    """Storage in memory, for tests and simulated devices."""

    def __init__(self) -> None:
        self._notes: dict[str, bytes] = {}

    async def note(self, name: NoteName, value: bytes | None) -> None:
        """Save a value under a name; None deletes the saved value."""
        if value is None:
            self._notes.pop(name, None)
        else:
            self._notes[name] = value

    async def notes(self, beginning: str) -> dict[str, bytes]:
        """Return all entries whose names start with `beginning`, by name."""
        return {name: value for name, value in self._notes.items() if name.startswith(beginning)}


@runtime_checkable
class DeviceListener(Protocol):
    """A server to which devices connect."""

    @property
    def url(self) -> str:
        """The server's address. Each device adds its own name to it."""
        ...

    @property
    def identities(self) -> tuple[str, ...]:
        """The names of the devices that may connect."""
        ...


class SharedParts:
    """Objects that the drivers of one agent share, such as servers and serial connections.

    The first driver that needs one creates it.
    """

    def __init__(self) -> None:
        self._parts: dict[Hashable, Any] = {}

    @property
    def doors(self) -> tuple[DeviceListener, ...]:
        """The servers to which devices connect."""
        return tuple(part for part in self._parts.values() if isinstance(part, DeviceListener))

    def part(self, key: Hashable, make: Callable[[], _PartT]) -> _PartT:
        """Return the shared object with this key, and create it if necessary.

        Args:
            key: The key that identifies the object, for example a kind and an address.
            make: Creates the object.
        """
        if key not in self._parts:
            self._parts[key] = make()
        found: _PartT = self._parts[key]
        return found
