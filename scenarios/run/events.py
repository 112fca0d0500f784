"""Events of a run as values: the runner reports them, and observers decide how to show them.

The runner calls one function for each event and does not wait for its processing. So the same run
can be drawn on a terminal, printed as lines, or recorded by a test.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeAlias

from scenarios.schema.change_table import ChangeTable
from scenarios.schema.document import Scenario
from tangleway.supervision.events import ProcessEvent

DATABASE = "database"
"""Name of the database that two nodes share."""


@dataclass(frozen=True, slots=True)
class ScenarioBegan:
    """All files are written, and the first process is about to start."""

    title: str
    """The scenario's title."""
    agents: tuple[tuple[str, str], ...]
    """Role and name of each agent."""
    names: Mapping[str, str]
    """The agents' names by account key, for events that only have keys."""
    processes: int
    """Number of processes, the node included."""
    folder: Path
    """The run's folder."""


@dataclass(frozen=True, slots=True)
class ScenarioStepBegan:
    """The runner begins a step that may take some time."""

    text: str
    """A short description."""
    closes: bool = False
    """Whether the step ends all agents, so that their silence is expected."""


@dataclass(frozen=True, slots=True)
class ClockStarted:
    """All agents are ready, so the scenario's clock runs."""

    epoch_us: int
    """The real time of the scenario's first midnight. [µs since 1970]"""
    begins_s: float
    """The scenario's beginning, from that midnight. [simulated s]"""


@dataclass(frozen=True, slots=True)
class ChangeBegan:
    """A change of the running town has begun."""

    change: ChangeTable
    scenario: Scenario


@dataclass(frozen=True, slots=True)
class ChangeFailed:
    """A change could not be carried out. The run goes on without it."""

    change: ChangeTable
    reason: str


@dataclass(frozen=True, slots=True)
class DatabaseFaultInjected:
    """The scenario stops the database's primary, and its replica takes over."""

    away_s: float
    """How long the database will have no replica. [s]"""


@dataclass(frozen=True, slots=True)
class DatabaseFollowed:
    """The database has a synchronous replica again."""


@dataclass(frozen=True, slots=True)
class ProcessFaultInjected:
    """The scenario kills a process."""

    name: str
    away_s: float
    """How long the process stays offline. [s]"""


@dataclass(frozen=True, slots=True)
class LieBegan:
    """A validator of the scenario starts to sign false trees."""

    name: str
    """The validator."""


@dataclass(frozen=True, slots=True)
class FinalityMoved:
    """A quorum of validators has signed more of the ledger."""

    size: int
    """Number of final records."""
    names: tuple[str, ...]
    """The signers."""
    wait_ms: float | None
    """How long the latest final record waited for its quorum of signatures; None if its acceptance
    was not observed. [ms]"""
    root: bytes = b""
    """The root of the Merkle tree that they have signed."""


@dataclass(frozen=True, slots=True)
class AgentSaid:
    """An agent has published telemetry or a new state."""

    role: str
    """The agent's role, as in the topic."""
    agent: str
    """The agent's name."""
    kind: str
    """`state`, or the kind of telemetry."""
    fields: dict[str, object] = field(default_factory=dict)
    """The fields that the agent has published."""


@dataclass(frozen=True, slots=True)
class LedgerMoved:
    """The ledger has accepted or refused records."""

    accepted: int
    """Number of records on the ledger, including the genesis record and the wallets' funding."""
    refused: int
    """Number of records refused since the run began."""


@dataclass(frozen=True, slots=True)
class TimeIsUp:
    """The scenario has reached its time limit, and is being stopped."""

    limit_s: float


RunEvent: TypeAlias = (
    ScenarioBegan
    | ScenarioStepBegan
    | ClockStarted
    | ChangeBegan
    | ChangeFailed
    | ProcessEvent
    | ProcessFaultInjected
    | DatabaseFaultInjected
    | DatabaseFollowed
    | LieBegan
    | FinalityMoved
    | AgentSaid
    | LedgerMoved
    | TimeIsUp
)

Reporter: TypeAlias = Callable[[RunEvent], None]
"""Receives each event; must return at once."""
