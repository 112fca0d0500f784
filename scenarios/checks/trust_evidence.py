"""The data that the validators of a run leave behind, as plain values.

`trust_invariants` only checks these, so tests with false data use the same checks as a live run.
Roots are hexadecimal.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from scenarios.checks.finality import FinalityDelay
from scenarios.run.event_log import Alarm, Outage


@dataclass(frozen=True, slots=True, kw_only=True)
class JudgedStore:
    """The store of the node or a validator, audited after its process has ended."""

    name: str
    """The store's owner: the node, or a validator."""
    lies: bool = False
    """Whether the store belongs to a validator that lies in this scenario."""
    is_right: bool
    """Whether the audit found no fault, as in `tangleway ledger verify`."""
    reason: str
    """The result of the audit, as a sentence."""
    root: str
    """Root of the store's Merkle tree over the final records; empty if the store lacks some of
    them."""
    signed_size: int = 0
    """Size of the latest checkpoint that the store's owner has cosigned; 0 if there is none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceiptTrial:
    """The result of verifying a receipt in another folder, with only the policy file."""

    transaction: str
    """Id of the transaction that the receipt proves."""
    proved: bool
    """Whether the receipt was valid."""
    reason: str
    """The receipt's fault. If the receipt is valid, the position of its record."""
    altered_refused: bool
    """Whether the receipt was refused after one of its bits was altered."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TrustEvidence:
    """Everything that the validators of a run leave behind."""

    quorum: int
    """How many validators must agree."""
    within_s: float
    """Maximum time until enough validators have signed a record. [s]"""
    size: int
    """Number of records in the node's log at the end."""
    final_size: int
    """Number of records in the last checkpoint that a quorum has signed."""
    root: str
    """Root of the last final checkpoint."""
    signers: tuple[str, ...]
    """Validators that have signed the last final checkpoint."""
    signed_last: Mapping[str, int]
    """Size of the largest final checkpoint that each validator has signed."""
    waits: tuple[FinalityDelay, ...]
    """For each record, the time from its acceptance until it was final."""
    faults: tuple[str, ...] = ()
    """The faults of checkpoints that the node called final."""
    books: tuple[JudgedStore, ...]
    """The audited stores of the node and of all validators, the node's first."""
    outages: tuple[Outage, ...] = ()
    """Outages of processes."""
    lies_from_us: Mapping[str, int] = field(default_factory=dict)
    """Validators that lied, with the start of their lies. [µs since the Unix epoch]"""
    alarms: tuple[Alarm, ...] = ()
    """Alarms about lies, each with its source and the process that it accuses."""
    receipt: ReceiptTrial | None = None
    """Result of testing one of the run's receipts; None if nothing was paid."""
