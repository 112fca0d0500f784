"""The base classes of all errors of the project; they tell the caller what kind of problem it is.

::

    TanglewayError                  exit code 1   the base class
    ├── InputError                              2   the input is wrong: change it
    │   ├── AmountError                             not an amount of tokens, or out of range
    │   ├── BatchError                              arrays of the wrong shape or type
    │   ├── CheckpointFormatError                   not a checkpoint, or one of another log
    │   ├── EngineError                             a signature engine cannot run here
    │   │   └── EngineMissingError                  an engine is not installed
    │   ├── GenesisError                            not a valid genesis record
    │   ├── KeyFormatError                          not an Ed25519 key
    │   ├── MalformedRecordError                    an incomplete record
    │   ├── NoteFormatError                         not a signed note, or too large
    │   ├── PolicyError                             an impossible policy
    │   ├── ReceiptFormatError                      not a receipt, or too large
    │   ├── RecordFieldError                        a value does not fit into its field
    │   ├── SnapshotFormatError                     not a snapshot, or not a snapshot note
    │   └── TreeSizeError                           a tree has no such leaf or subtree
    ├── UnavailableError                        3   something is unavailable: start it, or try again
    ├── RefusedError                            4   the other side refused, and named a reason
    ├── DamagedError                            5   stored data is damaged
    │   └── DamagedFrontierError                    bytes are not the frontier of a tree
    └── CheckFailedError                        6   a check failed
        ├── ConsistencyError                        a tree does not continue an earlier one
        ├── InclusionError                          a record is not in a tree
        ├── NoteSignatureError                      a signature is missing or forged
        │   └── UntrustedLogError                   the log's trusted key has not signed
        ├── QuorumError                             too few validators have signed
        └── ReceiptError                            a receipt does not prove what it claims

Other packages define their errors in their own ``errors.py``. ``str(error)`` is always one sentence
with the problem and a remedy. A refused record is not an error: it gets a `Verdict`.
"""

from typing import ClassVar


class TanglewayError(Exception):
    """The base class of all errors that the project raises deliberately."""

    exit_code: ClassVar[int] = 1
    """The exit code of a command that fails with this error."""


class InputError(TanglewayError):
    """The input is wrong; the same input will fail again."""

    exit_code: ClassVar[int] = 2
    """The exit code of a command that fails with this error."""


class UnavailableError(TanglewayError):
    """Something needed is unavailable; the same request may succeed later.

    Args:
        message: One sentence that says what is unavailable and what to do, or a record whose
            `str` is that sentence.
        retry_after_s: When to try again, if that is known. [s]
    """

    exit_code: ClassVar[int] = 3
    """The exit code of a command that fails with this error."""

    def __init__(self, message: object, *, retry_after_s: float | None = None) -> None:
        super().__init__(message)
        self.retry_after_s = retry_after_s


class RefusedError(TanglewayError):
    """The other side refused the request, and named a reason."""

    exit_code: ClassVar[int] = 4
    """The exit code of a command that fails with this error."""


class DamagedError(TanglewayError):
    """Stored data is damaged: restore it or fetch it again."""

    exit_code: ClassVar[int] = 5
    """The exit code of a command that fails with this error."""


class CheckFailedError(TanglewayError):
    """A check failed, for example of an invariant or a receipt."""

    exit_code: ClassVar[int] = 6
    """The exit code of a command that fails with this error."""


class AmountError(InputError):
    """A text or number is not a valid amount of tokens."""


class BatchError(InputError):
    """The arrays for a batch have a wrong shape, type or time."""


class CheckpointFormatError(InputError):
    """A text is not a checkpoint, or it is a checkpoint of a different log."""


class EngineError(InputError):
    """A signature engine cannot run on this machine, or gave wrong results."""


class EngineMissingError(EngineError):
    """A compiled engine is not installed; NumPy and libsodium do the same work.

    Args:
        cause: Why Numba cannot be imported.
        advice: How to install it.
    """

    def __init__(self, cause: ImportError | str, advice: str = "install the extra [fast]") -> None:
        super().__init__(f"Compiled engines cannot be loaded ({cause}): {advice}")
        self.cause = cause


class GenesisError(InputError):
    """A record is not a valid genesis."""


class KeyFormatError(InputError):
    """Bytes given as a key are not a valid key."""


class MalformedRecordError(InputError):
    """The length of the data is not a whole number of records."""


class NoteFormatError(InputError):
    """Bytes are not a signed note, or it exceeds the limits."""


class PolicyError(InputError):
    """A policy is impossible: a key occurs twice, or no quorum can be reached."""


class ReceiptFormatError(InputError):
    """Bytes are not a receipt, or it exceeds the limits."""


class RecordFieldError(InputError):
    """A value does not fit into its field of the record."""


class SnapshotFormatError(InputError):
    """Bytes are not a snapshot of a ledger, or a text is not a snapshot note."""


class TreeSizeError(InputError):
    """The requested leaf, subtree or earlier tree does not exist in a tree of the given size."""


class DamagedFrontierError(DamagedError):
    """Bytes are not the frontier of a tree."""


class ConsistencyError(CheckFailedError):
    """A tree does not continue an earlier one: the log's history was changed."""


class InclusionError(CheckFailedError):
    """A proof does not show that a transaction is in a tree."""


class NoteSignatureError(CheckFailedError):
    """The signature of a known key is missing or forged."""


class UntrustedLogError(NoteSignatureError):
    """A checkpoint has no signature of the log's trusted key; the node may have been replaced."""


class QuorumError(CheckFailedError):
    """Too few validators have signed a checkpoint: wait for more.

    Args:
        signed: Names of the validators that have signed.
        missing: Names of the validators that have not signed.
        quorum: How many validators must sign.
    """

    def __init__(self, *, signed: tuple[str, ...], missing: tuple[str, ...], quorum: int) -> None:
        super().__init__(
            f"Only {len(signed)} of the needed {quorum} validators have signed"
            f" ({', '.join(signed) or 'nobody'}); missing: {', '.join(missing)}."
        )
        self.signed = signed
        self.missing = missing
        self.quorum = quorum


class ReceiptError(CheckFailedError):
    """A receipt does not prove what it claims."""
