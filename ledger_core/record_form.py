"""The format of a record: its sizes, its kinds and its id; this module works without NumPy."""

from enum import IntEnum
from hashlib import sha256

from ledger_core.arguments import as_bytes
from ledger_core.errors import MalformedRecordError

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


class Kind(IntEnum):
    """The kinds of records."""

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
