"""The format of a record: its sizes, kinds, id and field types. This module needs no NumPy."""

import operator
from enum import IntEnum
from hashlib import sha256
from typing import Any

from ledger_core.errors import InputError, MalformedRecordError

VERSION = 1
"""The only version of the format."""

RECORD_SIZE = 256
"""Length of a record. [bytes]"""

SIGNED_SIZE = 192
"""Length of a record's first part, which the signature covers. [bytes]"""

ID_SIZE = 32
"""Length of an id and of a public key. [bytes]"""

HASH_SIZE = ID_SIZE
"""Length of a hash in the tree, and of an id. [bytes]"""

EMPTY_ROOT = sha256(b"").digest()
"""The root of a tree without leaves, as RFC 6962 defines it."""

ZERO = bytes(ID_SIZE)
"""32 zero bytes: the value of parent, target or digest in a record that has none."""

_ADVICE = {"str": "convert it with bytes.fromhex", "KeyPair": "pass its public_key"}


class Kind(IntEnum):
    """The kinds of transactions."""

    GENESIS = 0
    """Create all tokens; only at position 0."""
    TRANSFER = 1
    """Move an amount to another account."""
    DATA = 2
    """Record the hash of a payload; no money moves."""
    HOLD = 3
    """Set an amount aside for a payee until it expires."""
    SETTLE = 4
    """Pay out of a hold, return the rest and close it; signed by the payer."""
    RELEASE = 5
    """Close a hold in favour of the payer; signed by the payee."""
    RECLAIM = 6
    """Close an expired hold in favour of the payer; signed by the payer."""


def id_of_record(record: bytes) -> bytes:
    """Return the id of one record; faster than `record_ids`.

    Returns:
        The id, 32 bytes.

    >>> id_of_record(bytes(256)).hex()[:16]
    '6c934d0cdf9dba94'
    """
    record = as_bytes(record, "record", MalformedRecordError)
    if len(record) != RECORD_SIZE:
        raise MalformedRecordError(
            f"A record has {RECORD_SIZE} bytes, not {len(record)}: use record_ids for a batch."
        )
    return sha256(b"\x00" + record).digest()


def as_bytes(value: Any, name: str, error: type[InputError] = InputError) -> bytes:  # noqa: ANN401 (checked here)
    """Return bytes for bytes, a row of `record_ids`, a record or one of its fields.

    Raises:
        InputError: When the value has another type; `error` is the exact class.
    """
    if isinstance(value, bytes):
        return value
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    if hasattr(value, "dtype") and (value.dtype == "uint8" or value.dtype.kind == "V"):
        return bytes(value.tobytes())
    kind = type(value).__name__
    advice = _ADVICE.get(kind, "pass bytes or an array of uint8")
    raise error(f"The {name} must be bytes, not {kind}: {advice}.")


def as_id(value: object, name: str, error: type[InputError] = InputError) -> bytes:
    """Return an id or a key like `as_bytes`, and refuse a whole record in its place."""
    if isinstance(value, bytes):
        return value
    if getattr(getattr(value, "dtype", None), "names", None):
        raise error(f"The {name} cannot be a whole transaction: get its id with id_of_record.")
    return as_bytes(value, name, error)


def as_integer(value: Any, name: str, error: type[InputError] = InputError) -> int:  # noqa: ANN401 (checked here)
    """Return a Python integer for any integer, including NumPy's.

    Raises:
        InputError: When the value has another type; `error` is the exact class.
    """
    try:
        return operator.index(value)
    except TypeError:
        advice = ': give base units, as from parse_amount("1.25")' if name == "amount" else ""
        raise error(f"{name} must be an integer, not {type(value).__name__}{advice}.") from None
