"""The values that a client gets from a node."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Generic, TypeVar

from ledger_core import Hold, Verdict
from tangleway.node.protocol import MetricsHeader

if TYPE_CHECKING:  # only clients with arrays need NumPy
    from ledger_core import Bytes, Records

_ValueT_co = TypeVar("_ValueT_co", covariant=True)


@dataclass(frozen=True, slots=True)
class Found(Generic[_ValueT_co]):
    """The answer that the ledger has what was asked for."""

    value: _ValueT_co


@dataclass(frozen=True, slots=True)
class Absent:
    """The answer that something is not among the ledger's first `size` records."""

    size: int = 0
    """The number of records when the node answered; 0 if the node does not report it."""


@dataclass(frozen=True, slots=True)
class Forgotten:
    """The answer that the node has pruned the records that would show whether something exists."""

    first: int = 0
    """Position of the oldest record that the node still has; 0 if the node does not report it."""
    reason: str = field(default="", compare=False)
    """The node's own sentence for people, if it has sent one."""


@dataclass(frozen=True, slots=True)
class Answer:
    """The result of a submitted record."""

    verdict: Verdict
    position: int | None
    """The record's position on the ledger, if it was accepted by this submission or an earlier
    one."""
    retry_after_s: float | None = None
    """How long to wait before trying again; None unless the node was busy. [s]"""

    @property
    def is_accepted(self) -> bool:
        """Whether the record is on the ledger, no matter if it was accepted now or earlier."""
        return self.verdict in (Verdict.ACCEPTED, Verdict.ALREADY_ACCEPTED)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeInfo:
    """A node's ledger and its size."""

    network: str
    """Name of the network."""
    network_number: int
    """The network's number, which every record contains."""
    genesis_id: bytes
    """Id of the genesis record, 32 bytes."""
    size: int
    """The number of accepted records, including the genesis."""
    supply: int
    """The total number of tokens. [base units]"""
    balances: int
    """The sum of all balances. [base units]"""
    holds: int
    """The sum of all open holds. [base units]"""
    at_us: int
    """The node's time. [µs]"""
    publish: str
    """The node's address for events."""
    first: int = 0
    """Position of the oldest record that the node still has; earlier records were pruned."""
    is_unsure: bool = False
    """Whether the node runs on a copy of a ledger, and answers no other requests until its
    validators confirm that copy."""
    currency: str = ""
    """The code of the network's currency, such as `EUR`; empty if it has none."""
    is_private: bool = False
    """Whether the ledger is private."""
    is_restricted: bool = False
    """Whether this client reads only its own part. Then `balances` includes the holds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Account:
    """The state of an account."""

    balance: int
    """The balance. [base units]"""
    next_sequence: int
    """Sequence number of the account's next TRANSFER, DATA or HOLD."""
    exists: bool
    """Whether the account has ever received a payment."""
    oldest_sequence: int | None = None
    """For the payee of a payment on a private ledger: the number from which on the node has all of
    the account's records."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Transaction:
    """An accepted record with further information."""

    id: bytes
    """The transaction's id, 32 bytes; computed here, not sent by the node."""
    record: "Records"
    """The record, shape ()."""
    position: int
    """The transaction's position on the ledger."""
    at_us: int
    """The ledger's time at which the transaction was accepted. [µs]"""
    vouchers: int | None = None
    """The number of different issuers of later transactions that confirm it; None if not
    requested."""
    vouchers_exact: bool = True
    """Whether `vouchers` is exact; False if counting stopped at a limit."""
    payload: bytes | None = None
    """The payload, if there was one and it was not pruned."""
    payload_pruned: bool = False
    """Whether there may have been a payload that was pruned."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldStatus:
    """The state of a hold."""

    hold: Hold
    """The hold as it was opened."""
    open: bool
    """Whether the hold is still open."""
    closed_by: bytes | None
    """Id of the record that closed it, 32 bytes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AcceptedEvent:
    """Transactions were accepted and saved."""

    first: int
    """Position of the first of the records."""
    at_us: int
    """The ledger's time for the records. [µs]"""
    records: "Records"
    """The records, shape (n,)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedEvent:
    """Reports records that broke a rule. Records that a busy node refused are not included."""

    at_us: int
    """The ledger's time at which the records were refused. [µs]"""
    issuers: "Bytes"
    """The records' issuers, shape (n, 32)."""
    ids: "Bytes"
    """The records' ids, shape (n, 32)."""
    verdicts: tuple[Verdict, ...]
    """The records' verdicts."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckpointEvent:
    """Reports that the log has signed a checkpoint. The signature is not checked here."""

    size: int
    """How many records the checkpoint covers."""
    at_us: int
    """The node's time. [µs]"""
    note: bytes
    """The checkpoint as a signed note."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FinalEvent:
    """The event that a quorum has signed a checkpoint. The signatures are not checked here."""

    size: int
    """The number of final records: those at positions from 0 to `size` (exclusive)."""
    signatures: int
    """The number of validators that have signed."""
    at_us: int
    """The node's time. [µs]"""
    signed_at_us: int
    """When the node signed the checkpoint. [µs]"""
    note: bytes
    """The checkpoint with all signatures, a signed note."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AlarmEvent:
    """Validators signed a different tree than the node, or its signature engines disagree."""

    size: int
    """Number of records in the node's tree and in the validators' different tree. For an alarm
    about signature engines, the number of records in the log."""
    at_us: int
    """The node's time. [µs]"""
    names: str
    """Names of the validators that signed another tree; empty if the alarm is about the node's own
    signature engines."""
    reason: str
    """The reason why the signatures were refused, or a description of how the engines disagree, in
    one sentence."""
    note: bytes
    """The note that the validators have signed. It proves that either they or the node are
    dishonest."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Finality:
    """How many records the log has, and how many are final."""

    size: int
    """The number of records in the latest checkpoint."""
    final_size: int
    """The number of records in the latest final checkpoint, 0 if there is none yet."""
    signatures: int
    """The number of validators that have signed the latest final checkpoint."""
    quorum: int
    """How many signatures the node's policy requires."""
    note: bytes
    """The latest checkpoint, a signed note."""
    final_note: bytes
    """The latest final checkpoint with its signatures, empty if there is none yet."""
    start_id: bytes = b""
    """A random number that the node has drawn at its start."""
    silent: tuple[str, ...] = ()
    """The validators from which the node has had no signature for 20 s."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MetricsEvent:
    """The node's metrics, once a second."""

    metrics: MetricsHeader


@dataclass(frozen=True, slots=True, kw_only=True)
class LostEvents:
    """Events are missing here, because this subscriber was slow or the node was offline."""

    topic: str
    """The kind of events."""
    count: int | None
    """The number of missing events; None if it is unknown because the node has restarted."""


Event = (
    AcceptedEvent
    | RefusedEvent
    | CheckpointEvent
    | FinalEvent
    | AlarmEvent
    | MetricsEvent
    | LostEvents
)
"""All events for subscribers."""
