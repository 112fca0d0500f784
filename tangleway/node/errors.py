"""The errors of this package; the base classes are in `ledger_core.errors`.

::

    InputError
    ├── EndpointError          an address that is invalid, or not on this machine
    ├── ExportError            an export or import that is impossible in this way
    ├── GenesisFileError       a genesis file is missing, incomplete, or of another ledger
    ├── NoLedgerError          there is no such ledger in the directory
    ├── PolicyFileError        a policy is invalid, or belongs to another log
    ├── StoreError             a store cannot be used in the requested way
    └── RequestError           a request that every node would refuse
    UnavailableError
    ├── NotFinalError          no quorum has signed a checkpoint with the record (yet)
    ├── NodeSilentError        no answer in time; the message describes the connection
    │   └── NodeOverloadedError   the node answers only that it is busy
    ├── OldCopyError           the node has lost accepted records: it runs on an old copy
    ├── NodeClosedError        this client was closed before the answer arrived
    ├── PortInUseError         another program uses the port
    ├── DataInUseError         another node uses the same data
    ├── StoreUnavailableError  the database server cannot be reached
    ├── WrongClockError        the machine's clock is wrong: set it
    └── LogWriteError          the log cannot be written: no client got a verdict
    RefusedError
    ├── BeginningPrunedError   a node has pruned the next records to judge
    └── RequestRefusedError    the node refuses a request, and gives the reason
        ├── OtherTreeError     validators have signed a different ledger
        ├── PrivateError       the ledger is private, and this is somebody else's
        └── PrunedError        the node no longer has the requested data
    DamagedError
    ├── LogDamagedError        the log is damaged
    ├── CheckpointDamagedError  the stored checkpoints are damaged
    ├── CheckpointMismatchError  the log does not match a signed checkpoint
    ├── ExportDamagedError     exported files are damaged
    ├── LedgerMismatchError    the log is undamaged, but breaks the ledger's rules
    ├── SnapshotDamagedError   a stored snapshot is damaged, or of another log
    └── IndexDamagedError      a look-up index is damaged, and can be rebuilt
    CheckFailedError
    ├── DivergedError          a node's log differs from its validator's
    └── ForgedRecordError      the node sent a record with a wrong id or signature

A refused record is not an error: it gets a verdict.
"""

from ledger_core import (
    CheckFailedError,
    DamagedError,
    InputError,
    RefusedError,
    UnavailableError,
)
from tangleway.settings import EndpointError, PortInUseError

__all__ = [
    "BeginningPrunedError",
    "CheckpointDamagedError",
    "CheckpointMismatchError",
    "DataInUseError",
    "DivergedError",
    "EndpointError",
    "ExportDamagedError",
    "ExportError",
    "ForgedRecordError",
    "GenesisFileError",
    "IndexDamagedError",
    "LedgerMismatchError",
    "LogDamagedError",
    "LogWriteError",
    "NoLedgerError",
    "NodeClosedError",
    "NodeOverloadedError",
    "NodeSilentError",
    "NotFinalError",
    "OldCopyError",
    "OtherTreeError",
    "PolicyFileError",
    "PortInUseError",
    "PrivateError",
    "PrunedError",
    "RequestError",
    "RequestRefusedError",
    "SnapshotDamagedError",
    "StoreError",
    "StoreUnavailableError",
    "WrongClockError",
]


class ExportError(InputError):
    """An export or an import is impossible in the requested way."""


class GenesisFileError(InputError):
    """A genesis file is missing, incomplete, forged, or belongs to another ledger."""


class NoLedgerError(InputError):
    """A directory contains no ledger, or not the requested transaction."""


class PolicyFileError(InputError):
    """A policy is invalid, or belongs to another log."""


class StoreError(InputError):
    """A store cannot be used: wrong URL, missing permissions, or a ledger that is elsewhere."""


class RequestError(InputError):
    """Every node would refuse a request, so it was not sent."""


class NodeSilentError(UnavailableError):
    """The node did not answer in time; the message describes the connection's state."""


class NodeOverloadedError(NodeSilentError):
    """The node has answered only that it is busy, although the request was repeated."""


class OldCopyError(UnavailableError):
    """A node has lost a record that it had accepted. Make no payments through this node."""


class NodeClosedError(UnavailableError):
    """The client was closed before the answer arrived."""


class NotFinalError(UnavailableError):
    """No quorum has signed a checkpoint with the record yet."""


class DataInUseError(UnavailableError):
    """Another node uses the same data directory or schema."""


class StoreUnavailableError(UnavailableError):
    """The database server that stores the ledger cannot be reached."""


class WrongClockError(UnavailableError):
    """The machine's clock jumped or is behind the ledger, so the node serves nobody."""


class LogWriteError(UnavailableError):
    """The log could not be written; no result of the batch was sent."""


class RequestRefusedError(RefusedError):
    """The node refused a request, and named a reason.

    Args:
        name: The refusal's name, one of `tangleway.node.protocol.RequestRefusal`.
        message: The problem and the remedy, one sentence.
    """

    def __init__(self, name: str, message: str) -> None:
        super().__init__(message)
        self.name = name


class BeginningPrunedError(RefusedError):
    """A node has pruned records that this validator must check."""


class OtherTreeError(RequestRefusedError):
    """Validators have signed a ledger that differs from this node's ledger.

    Either the validators or the node are dishonest.

    Args:
        names: The names of the validators.
        size: The number of records in both trees.
    """

    def __init__(self, names: str, *, size: int) -> None:
        super().__init__(
            "OTHER_TREE",
            f"{names} signed another ledger of {size} transactions than this node has: ask the"
            " operator to compare the two.",
        )
        self.names = names
        self.size = size


class PrivateError(RequestRefusedError):
    """A ledger is private, and the client has proved no key that may read the requested data."""

    def __init__(self, message: str) -> None:
        super().__init__("PRIVATE", message)


class PrunedError(RequestRefusedError):
    """A node has pruned the requested data, or cannot tell whether it ever existed.

    Args:
        first: Position of the oldest record that the node still has.
        message: The message, if the usual one does not fit.
    """

    def __init__(self, message: str = "", *, first: int) -> None:
        super().__init__(
            "PRUNED",
            message
            or f"Transactions before position {first} were deleted here: ask a node that has them,"
            " or use an existing receipt.",
        )
        self.first = first


class CheckpointDamagedError(DamagedError):
    """The stored checkpoints cannot be read."""


class CheckpointMismatchError(DamagedError):
    """The log differs from the log that a signed checkpoint describes.

    Args:
        message: The problem and the remedy, one sentence.
        position: The first missing position; 0 if unknown.
    """

    def __init__(self, message: str, *, position: int = 0) -> None:
        super().__init__(message)
        self.position = position


class ExportDamagedError(DamagedError):
    """Exported files are damaged or incomplete."""


class LogDamagedError(DamagedError):
    """The log is damaged from a given position on.

    Args:
        message: The problem and the remedy, one sentence.
        position: The first damaged position, as far as known.
    """

    def __init__(self, message: str, *, position: int = 0) -> None:
        super().__init__(message)
        self.position = position


class SnapshotDamagedError(DamagedError):
    """A stored snapshot is damaged, or belongs to another log."""


class LedgerMismatchError(DamagedError):
    """The log is undamaged, but does not result in a valid ledger."""


class IndexDamagedError(DamagedError):
    """A look-up index is damaged; if it is deleted, the node builds it again."""


class DivergedError(CheckFailedError):
    """A node's log differs from the result that was computed from its records.

    Args:
        message: One sentence that describes the difference.
        position: The position in the log, or the log's size, at which the difference was found.
    """

    def __init__(self, message: str, *, position: int) -> None:
        super().__init__(message)
        self.position = position


class ForgedRecordError(CheckFailedError):
    """The node sent a record with a wrong id or signature; do not trust it."""
