"""The tables of a scenario about trust: validators, their policy, and planned faults.

Each validator is a process of another operator, with its own key and store. A validator that lies
is a special program for scenarios (`lying_validator`), not a part of the node.
"""

from typing import Annotated, Literal

import msgspec

from ledger_core import SUPPLY_MAX, EngineName
from tangleway.runtime import Name
from tangleway.settings import MONEY

VALIDATORS_MAX = 16
"""Maximum number of validators in a scenario. A checkpoint has at most as many signatures."""

FINAL_WITHIN_S = 5.0
"""Default for the longest time until a record is final: fifty times the interval between two
checkpoints, so that a busy machine with a dozen processes achieves it. [s]"""

FAULT_KINDS = ("kill", "cut", "link", "clock", "broker", "node", "database", "operator")
"""The kinds of planned faults."""

WRONG_MAX_S = 1e10
"""Largest error of a clock, enough for 1970 or the year 2300. [s]"""

SimulatedTime = Annotated[float, msgspec.Meta(ge=0)]
"""A time since the scenario's beginning. [simulated s]"""


class ValidatorTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The table of a validator.

    Raises:
        ValueError: An honest validator has a time at which it starts to lie.
    """

    name: Name
    """The validator's name in the policy and in its signatures; unique in the scenario."""
    operator: str = ""
    """The validator's operator, as text: a city, a charge point operator, a toll operator, an
    auditor."""
    behaviour: Literal["honest", "lies"] = "honest"
    """Whether the validator signs the true tree, or a false one of the same size."""
    lies_from_s: SimulatedTime = 0.0
    """When a lying validator starts to lie. [simulated s]"""
    engine: EngineName = "sodium"
    """The engine that checks signatures, as in a validator's settings. The default is fast enough
    for a scenario's few payments, and saves the 90 MB of the vector engine."""

    def __post_init__(self) -> None:
        if self.lies_from_s and not self.lies:
            raise ValueError("lies_from_s needs a validator with behaviour = 'lies'")

    @property
    def lies(self) -> bool:
        """Whether the validator lies at some time."""
        return self.behaviour == "lies"


class PolicyTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The trust policy of a scenario."""

    quorum: Annotated[int, msgspec.Meta(gt=0, le=VALIDATORS_MAX)] | None = None
    """Number of validators that must agree; by default, the number that tolerates the most liars.
    With three of four, a kill and a lie at the same time stop finality."""
    final_within_s: Annotated[float, msgspec.Meta(gt=0)] = FINAL_WITHIN_S
    """The longest time that a transaction may wait for the validators' signatures. [real s]"""
    final_from: Annotated[int, MONEY, msgspec.Meta(ge=0, le=SUPPLY_MAX)] | None = None
    """Amount from which a settlement only counts when it is final. Smaller ones count as soon as
    they are durable. None: every settlement counts as soon as it is durable. [base units]"""


class FaultTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A planned fault that ends after some time, such as a process that is killed and restarted.

    Live runs only support killed processes, a failed database and a lost operator. Simulations
    support killed processes and all others.

    Raises:
        ValueError: The table names no fault, or more than one.
    """

    kill: Name | None = None
    """The process to kill (SIGKILL): a validator, a seller, or `node`, which means the active one
    of two."""
    cut: Name | None = None
    """The agent, or `node`, that loses all its connections."""
    link: Name | None = None
    """The agent that loses its connection to the node, but no other connection."""
    clock: Name | None = None
    """The agent whose clock is set wrong."""
    broker: bool = False
    """Whether the broker fails."""
    node: (
        Literal["silent", "late", "disordered", "drops", "withholds", "denies", "forks"] | None
    ) = None
    """How the node cheats. It answers nobody (`silent`), seconds later (`late`) or in the wrong
    order (`disordered`). It ignores submitted transactions (`drops`), publishes no events
    (`withholds`), denies holds and payments (`denies`), or signs another history for the validator
    `to` (`forks`)."""
    database: bool = False
    """Whether the primary server of the nodes' database fails, so that its replica takes over."""
    operator: bool = False
    """Whether the node's operator vanishes for good, with its broker. After `away_s`, the validator
    with the most transactions takes over."""
    to: Name | None = None
    """The validator to which a cheating node sends a different history."""
    by_s: Annotated[float, msgspec.Meta(ge=-WRONG_MAX_S, le=WRONG_MAX_S)] = 0.0
    """Error of the clock: positive if it is set ahead, negative if behind. [real s]"""
    at_s: SimulatedTime
    """Start of the fault. [simulated s]"""
    vary_s: Annotated[float, msgspec.Meta(ge=0)] = 0.0
    """Longest random delay of the fault's start; the seed decides. [simulated s]"""
    away_s: Annotated[float, msgspec.Meta(gt=0)]
    """Duration of the fault; a killed process is restarted after this time, with the same data.
    [simulated s]"""

    def __post_init__(self) -> None:
        if sum(bool(getattr(self, kind)) for kind in FAULT_KINDS) != 1:
            raise ValueError(f"a fault needs exactly one of {', '.join(FAULT_KINDS)}")
        if bool(self.by_s) != bool(self.clock):
            raise ValueError(
                "a wrong clock needs two keys: 'clock' for the process, and 'by_s' for the seconds"
            )
        if bool(self.to) != (self.node == "forks"):
            raise ValueError(
                "the key 'to' names the validator that a node with node = 'forks' deceives: set"
                " both, or neither"
            )

    @property
    def whom(self) -> str:
        """Name of the affected process; empty if it is the broker, the node or the database."""
        return self.kill or self.cut or self.link or self.clock or self.to or ""

    @property
    def kind(self) -> str:
        """The kind of fault, one of FAULT_KINDS."""
        return next(kind for kind in FAULT_KINDS if getattr(self, kind))

    @property
    def is_live(self) -> bool:
        """Whether live runs support this fault; simulations support more kinds."""
        return self.kill is not None or self.database or self.operator
