"""The events that a `Keeper` reports about its process."""

import signal
from dataclasses import dataclass
from typing import TypeAlias


@dataclass(frozen=True, slots=True)
class ProcessReady:
    name: str
    process_id: int
    took_s: float
    """How long the process took to start. [s]"""
    stands_by: bool = False
    """Whether the process is on standby."""


@dataclass(frozen=True, slots=True)
class NodeTookOver:
    """A standby node has become active."""

    name: str
    """Name of the node's process."""


@dataclass(frozen=True, slots=True)
class ProcessEnded:
    """A process has ended normally."""

    name: str


@dataclass(frozen=True, slots=True)
class ProcessDied:
    """A process has ended unexpectedly."""

    name: str
    how: str
    """For people: `exit code 1` or `signal SIGKILL`."""
    last_line: str
    """The last line of the process's log."""
    code: int = 0
    """The exit code, or the negative number of the signal."""

    @property
    def was_killed(self) -> bool:
        """Whether `SIGKILL` has ended it, which leaves no time to write a reason."""
        return self.code == -signal.SIGKILL

    @property
    def explanation(self) -> str:
        """How it has ended, with its last line unless a signal has ended it."""
        return self.how if self.code < 0 else f"{self.how}: {self.last_line}"


@dataclass(frozen=True, slots=True)
class ProcessRestarts:
    """A failed process will be restarted with the same data."""

    name: str
    wait_s: float
    """Delay before the restart. [s]"""


@dataclass(frozen=True, slots=True)
class LieFound:
    """A false signature or answer was detected."""

    by: str
    """Source of the alarm: the node, or a validator."""
    about: str
    """Name of the liar: a validator, or the node."""
    position: int
    """Position of a record, or size of a checkpoint, at which two versions of the ledger differ."""
    reason: str
    """The problem, in a sentence."""


ProcessEvent: TypeAlias = (
    ProcessReady | NodeTookOver | ProcessEnded | ProcessDied | ProcessRestarts | LieFound
)
