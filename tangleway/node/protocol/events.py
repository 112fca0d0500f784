"""Events: what the node publishes to every subscriber; a private ledger admits only its auditors.

An event is a ZeroMQ message of three frames: its topic, a MessagePack header, and a buffer. The
events of each topic are numbered without gaps since the node's start (`boot`), and once a second
``metrics`` contain the latest numbers, so that a subscriber detects missing events: publishing
never waits, and slow subscribers lose events.

==============  =================================================================================
topic           buffer
==============  =================================================================================
``accepted``    the records (n * 256 bytes) at positions `first` to `first` + n - 1
``refused``     n issuers (32 bytes each), then n ids (32 bytes each), then n verdict bytes
``checkpoint``  the signed note
``final``       the signed note with the validators' signatures
``alarm``       the note, if validators have signed a different tree; empty if the
                node's own signature engines disagree
``metrics``     empty
==============  =================================================================================
"""

from enum import StrEnum

import msgspec

from tangleway.node.protocol.codec import UNREADABLE


class Topic(StrEnum):
    """The kinds of events; the name is the ZeroMQ topic."""

    ACCEPTED = "accepted"
    """Records that were accepted and saved."""
    REFUSED = "refused"
    """Records that the ledger's rules do not allow."""
    CHECKPOINT = "checkpoint"
    """A signed checkpoint of the log, repeated while nothing happens."""
    FINAL = "final"
    """A checkpoint with signatures of a quorum of validators."""
    ALARM = "alarm"
    """A validator has signed a different tree, or the node's signature engines disagree."""
    METRICS = "metrics"
    """The node's metrics, once a second."""


class _EventHeader(msgspec.Struct, frozen=True, kw_only=True):
    """The common fields of all events."""

    boot: int
    """When the node started, which identifies its run. [µs]"""
    number: int
    """The event's number, counted from 0 for each topic and each run of the node."""


class AcceptedHeader(_EventHeader, frozen=True, kw_only=True):
    """Transactions were accepted."""

    first: int
    """Position of the first accepted record."""
    at_us: int
    """The ledger's time at which the records were checked. [µs]"""


class RefusedHeader(_EventHeader, frozen=True, kw_only=True):
    """Transactions were refused."""

    at_us: int
    """The ledger's time at which the records were checked. [µs]"""


class CheckpointHeader(_EventHeader, frozen=True, kw_only=True):
    """The node has signed a checkpoint of the log."""

    size: int
    """The number of records in the checkpoint."""
    at_us: int
    """The node's time. [µs]"""


class FinalHeader(_EventHeader, frozen=True, kw_only=True):
    """All records in a checkpoint are final."""

    size: int
    """The number of records in the checkpoint: those at positions from 0 to `size` (exclusive)."""
    signatures: int
    """The number of validators that have signed it."""
    at_us: int
    """The node's time. [µs]"""
    signed_at_us: int
    """When the node signed the checkpoint. [µs]"""


class AlarmHeader(_EventHeader, frozen=True, kw_only=True):
    """An alarm: validators have signed another tree, or the node's signature engines disagree."""

    size: int
    """The number of records in the tree that the validators have signed; if the engines disagree,
    the number in the log."""
    at_us: int
    """The node's time. [µs]"""
    names: str
    """Names of the validators that signed a different tree; empty if the alarm is about the node's
    own signature engines."""
    reason: str = ""
    """The reason for the alarm in one sentence: what the validators have signed, or what the
    signature engines disagree about."""


class MetricsHeader(_EventHeader, frozen=True, kw_only=True):
    """The node's metrics."""

    at_us: int
    """The node's time. [µs]"""
    size: int
    """The number of accepted records, including the genesis."""
    supply: int
    """The total number of tokens. [base units]"""
    balances: int
    """The sum of all balances. [base units]"""
    holds: int
    """The sum of all open holds. [base units]"""
    accepted_per_s: float
    """Rate of accepted records since the previous message with metrics. [1/s]"""
    refused_per_s: float
    """Rate of refused records since the previous metrics event, including those refused because the
    node was busy. [1/s]"""
    batches_per_s: float
    """Rate of batches since the last metrics. [1/s]"""
    batch_records: float
    """Mean number of records in a batch since the previous metrics event."""
    write_ms: float
    """Mean duration of writing one batch to the log, for the batches since the previous metrics
    event. [ms]"""
    queue_records: int
    """The number of waiting records."""
    queue_lanes: int
    """The number of queues with waiting records."""
    verdicts: dict[str, int]
    """How often each verdict was given since the node's start."""
    published: dict[str, int]
    """The number of events published before this one since the node's start, for each topic."""
    outdated_clients: int | msgspec.UnsetType = msgspec.UNSET
    """The number of accounts whose programs a private ledger has lately refused as too old."""


EventHeader = (
    AcceptedHeader | RefusedHeader | CheckpointHeader | FinalHeader | AlarmHeader | MetricsHeader
)

_HEADERS: dict[str, type[EventHeader]] = {
    Topic.ACCEPTED: AcceptedHeader,
    Topic.REFUSED: RefusedHeader,
    Topic.CHECKPOINT: CheckpointHeader,
    Topic.FINAL: FinalHeader,
    Topic.ALARM: AlarmHeader,
    Topic.METRICS: MetricsHeader,
}

_encoder = msgspec.msgpack.Encoder()
_decoders = {topic: msgspec.msgpack.Decoder(header) for topic, header in _HEADERS.items()}


def encode_event(topic: Topic, header: EventHeader, body: bytes = b"") -> list[bytes]:
    """Return an event's frames."""
    return [topic.encode(), _encoder.encode(header), body]


def decode_header(topic: bytes, frame: bytes) -> EventHeader | None:
    """Read the header of an event, or return None if this client does not understand it."""
    decoder = _decoders.get(topic.decode(errors="replace"))
    if decoder is None:
        return None
    try:
        return decoder.decode(frame)
    except UNREADABLE:
        return None
