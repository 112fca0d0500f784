"""The record: 256 bytes, little-endian, in the same format in messages, in the log and in NumPy.

A batch of n records is one buffer of n * 256 bytes and needs no parsing. The id of a record is the
leaf hash of RFC 6962, so that the id *is* the leaf of the Merkle tree. Ids and tree nodes are
computed by hashlib or, if chosen (`ledger_core.use_judging`), by compiled kernels, with the same
result.
"""

from collections.abc import Callable, Sequence
from hashlib import sha256

import numpy as np
import numpy.typing as npt

from ledger_core.errors import BatchError, MalformedRecordError
from ledger_core.record_form import (
    ID_SIZE,
    RECORD_SIZE,
    SIGNED_SIZE,
    VERSION,
    ZERO,
    Kind,
    as_bytes,
    as_id,
    id_of_record,
)

__all__ = [
    "HASHING",
    "ID_SIZE",
    "LEAF_PREFIX",
    "NODE_PREFIX",
    "RECORD",
    "RECORD_SIZE",
    "SIGNED_SIZE",
    "VERSION",
    "ZERO",
    "Bytes",
    "HashRows",
    "Hashing",
    "Kind",
    "Records",
    "hash_by_hashlib",
    "hash_pairs_by_hashlib",
    "id_of_record",
    "id_rows",
    "parse_records",
    "record_ids",
    "record_rows",
    "row_bytes",
    "signed_parts",
]

LEAF_PREFIX = 0
"""RFC 6962 hashes leaves with a zero byte in front."""

NODE_PREFIX = 1
"""RFC 6962 hashes inner nodes with a one in front, so that a leaf can never replace a node."""

HashRows = Callable[[npt.NDArray[np.uint8]], npt.NDArray[np.uint8]]
"""Computes hashes, shape (n, 32), of rows of bytes, shape (n, width)."""

_HASH_SIZE = 32


def hash_by_hashlib(
    rows: npt.NDArray[np.uint8], prefix: int = LEAF_PREFIX
) -> npt.NDArray[np.uint8]:
    """Compute the SHA-256 hash of each row, with a prefix byte in front of the row.

    Args:
        rows: Bytes, shape (n, width).
        prefix: The prefix byte.

    Returns:
        Hashes, shape (n, 32).
    """
    step = rows.shape[1] + 1
    leaves = np.empty((len(rows), step), dtype=np.uint8)
    leaves[:, 0] = prefix
    leaves[:, 1:] = rows
    data = leaves.data.cast("B") if len(rows) else b""
    digests = [sha256(data[i : i + step]).digest() for i in range(0, len(data), step)]
    return np.frombuffer(b"".join(digests), dtype=np.uint8).reshape(-1, _HASH_SIZE)


def hash_pairs_by_hashlib(pairs: npt.NDArray[np.uint8]) -> npt.NDArray[np.uint8]:
    """Compute the parent of each pair of Merkle nodes, shape (n, 64), one after the other."""
    return hash_by_hashlib(pairs, NODE_PREFIX)


class Hashing:
    """The functions that compute ids and tree nodes."""

    def __init__(self) -> None:
        self.rows: HashRows = hash_by_hashlib
        """Computes the leaf hashes of records, given as rows of shape (n, 256)."""
        self.pairs: HashRows = hash_pairs_by_hashlib
        """A function that hashes pairs of tree nodes, shape (n, 64). The results are the nodes
        above them."""


HASHING = Hashing()
"""The functions with which this process computes ids and tree nodes."""


Records = npt.NDArray[np.void]
"""Records: a structured array with dtype `RECORD`, usually of shape (n,)."""

Bytes = npt.NDArray[np.uint8]
"""Rows of bytes: an array with dtype uint8, for example ids of shape (n, 32)."""

RECORD = np.dtype(
    [
        ("version", "u1"),
        ("kind", "u1"),
        ("network", "<u2"),
        ("valid_for", "<u4"),
        ("parent_a", "u1", (ID_SIZE,)),
        ("parent_b", "u1", (ID_SIZE,)),
        ("issuer", "u1", (ID_SIZE,)),
        ("target", "u1", (ID_SIZE,)),
        ("amount", "<u8"),
        ("sequence", "<u8"),
        ("issued_at", "<u8"),
        ("digest", "u1", (ID_SIZE,)),
        ("signature", "u1", (64,)),
    ]
)
"""The layout of one record.

Beware: NumPy converts a mix of uint64 and int64 to float64. So check the range of `amount`,
`sequence` and `issued_at` first, then convert them to int64."""

assert RECORD.itemsize == RECORD_SIZE


def parse_records(data: bytes | bytearray | memoryview) -> Records:
    """Return a buffer as records, without copying or checking them.

    Args:
        data: Any whole number of records, one after the other.

    Returns:
        Records, shape (n,), writable if the buffer is.

    Raises:
        MalformedRecordError: When the last record is incomplete.

    >>> parse_records(bytes(512)).shape
    (2,)
    """
    try:
        size = memoryview(data).nbytes
    except TypeError:
        return parse_records(as_bytes(data, "data", MalformedRecordError))
    if size % RECORD_SIZE:
        raise MalformedRecordError(
            f"{size} bytes are not a whole number of records: "
            f"send all {RECORD_SIZE} bytes of each record."
        )
    return np.frombuffer(data, dtype=RECORD)


def record_rows(records: Records | Sequence[Records]) -> Bytes:
    """Return records as rows of bytes.

    Args:
        records: Records, in an array of any shape with n items.

    Returns:
        Bytes, shape (n, 256), C-contiguous; without copying if possible.

    Raises:
        BatchError: When the array does not have the dtype `RECORD`.

    >>> record_rows(np.zeros(3, RECORD)).shape
    (3, 256)
    """
    flat = flat_records(records)
    return flat.view(np.uint8).reshape(len(flat), RECORD_SIZE)


def flat_records(records: Records | Sequence[Records]) -> Records:
    """Return records of any shape with the shape (n,), C-contiguous; without copying if possible.

    Raises:
        BatchError: When the array does not have the dtype `RECORD`.
    """
    array = _joined(records) if isinstance(records, list | tuple) else np.asarray(records)
    if array.dtype != RECORD:
        kind = array.dtype if isinstance(records, np.ndarray) else type(records).__name__
        raise BatchError(
            f"Expected a list of records or an array with dtype RECORD, not {kind}: if you have"
            " bytes, parse them first with parse_records."
        )
    return np.ascontiguousarray(array).reshape(-1)


def _joined(parts: Sequence[Records]) -> Records:
    """Join single records and batches; NumPy would compare their fields for each of them."""
    joined = bytearray().join(
        (part if getattr(part, "dtype", None) is RECORD else flat_records(part)).tobytes()
        for part in parts
    )
    return np.frombuffer(joined, dtype=RECORD)


def id_rows(ids: Bytes | Sequence[bytes]) -> Bytes:
    """Return a list of ids or keys as an array of shape (n, 32); an array stays as it is.

    Raises:
        BatchError: When the value is neither.
    """
    if isinstance(ids, np.ndarray):
        return ids
    if isinstance(ids, list | tuple):
        rows = [as_id(each, "id", BatchError) for each in ids]
        if all(len(row) == ID_SIZE for row in rows):
            return np.frombuffer(b"".join(rows), np.uint8).reshape(-1, ID_SIZE)
    raise BatchError(f"Expected ids of {ID_SIZE} bytes: pass a list, or the result of record_ids.")


def signed_parts(records: Records) -> Bytes:
    """Return the part of each record that its signature covers.

    Returns:
        Bytes, shape (n, 192).

    Raises:
        BatchError: When the array does not have the dtype `RECORD`.

    >>> signed_parts(np.zeros(3, RECORD)).shape
    (3, 192)
    """
    return record_rows(records)[:, :SIGNED_SIZE]


def row_bytes(rows: Bytes) -> list[bytes]:
    """Return each row as a bytes object, for look-ups or for C functions.

    Args:
        rows: Bytes, shape (n, width).

    >>> row_bytes(np.full((2, 3), 65, np.uint8))
    [b'AAA', b'AAA']
    """
    width = rows.shape[1]
    if not width:
        return [b""] * len(rows)
    data = rows.tobytes()
    return [data[i : i + width] for i in range(0, len(data), width)]


def record_ids(records: Records | Sequence[Records]) -> Bytes:
    """Return the id of each record: SHA-256 of a zero byte and the record.

    Args:
        records: Records, shape (n,); a single one returns one row.

    Returns:
        Ids, shape (n, 32).

    Raises:
        BatchError: When the array does not have the dtype `RECORD`.

    >>> record_ids(np.zeros((), RECORD)).tobytes().hex()[:16]
    '6c934d0cdf9dba94'
    """
    return HASHING.rows(record_rows(records))
