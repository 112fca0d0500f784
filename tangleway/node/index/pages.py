"""Pages of look-up indexes: sorted keys with positions, created and searched as arrays.

A *run* covers a range of positions. Its entries are sorted by key and divided into buckets by the
key's leading bits. Each bucket is one *page*, so that a look-up reads one small page of each run.
Ids are hashes, and public keys look like them, so buckets fill evenly.

`FAN_OUT` runs of one level are merged into one of the next, whose buckets are smaller by the same
factor. So a page is merged only with pages of the same bucket. In an index of n records, each
record is written twice, and a look-up reads n / 262,144 + 16 pages.
"""

from collections.abc import Iterator
from enum import IntEnum

import numpy as np
import numpy.typing as npt

from ledger_core import Bytes

Keys = npt.NDArray[np.uint64]
"""The first eight bytes of ids or public keys, as numbers."""

Positions = npt.NDArray[np.int64]
"""Positions on the ledger."""

RUN_RECORDS = 16_384
"""Number of records whose entries are sorted and written to the index together, as a new run. Until
then, they take about 6 MB of memory."""

FAN_OUT = 16
"""Number of runs (sorted parts of the index) that are merged into one larger run of the next
level."""

LEVELS = 2
"""Number of levels in which runs are merged. A third level would make look-ups faster in ledgers of
more than a hundred million records. But it would also grow the page of an account that takes part
in most payments to 50 MB."""

_BUCKET_BITS = 7
"""Number of leading bits of the key that select a bucket on level 0; a page then has about 128 ids,
1.5 kB."""

_FAN_OUT_BITS = 4
"""Number of additional bits of the key that select a bucket on each higher level: level 1 uses the
first `_BUCKET_BITS` + 4 bits."""

assert FAN_OUT == 1 << _FAN_OUT_BITS

_ENTRY = np.dtype([("key", "<u8"), ("offset", "<u4")])
"""Format of an entry, 12 bytes: the key, and the position relative to the run's first position."""


class IndexKind(IntEnum):
    """The kinds of keys."""

    RUN = 0
    """A page without keys. It marks a run (a sorted part of the index) as completely written."""
    ID = 1
    """Ids of records."""
    ACCOUNT = 2
    """Finds records by an account: their issuer, their target, or the other party of the hold that
    they close."""
    PARENT = 3
    """Finds records by the ids of their parents."""


LOOKED_UP = (IndexKind.ID, IndexKind.ACCOUNT, IndexKind.PARENT)
"""The kinds of keys that can be looked up."""


def keys_of(rows: Bytes) -> Keys:
    """Return the first 8 bytes of ids or public keys as numbers. The index uses them as keys.

    Args:
        rows: Ids or public keys, shape (n, 32).

    Returns:
        Keys, shape (n,).
    """
    return np.ascontiguousarray(rows[:, :8]).view("<u8").reshape(len(rows))


def key_of(row: bytes) -> int:
    """Return the key of one id or public key."""
    return int.from_bytes(row[:8], "little")


def bucket_of(key: int, level: int) -> int:
    return key >> (64 - _bucket_bits(level))


def buckets(level: int) -> int:
    """Return how many buckets a level has."""
    return 1 << _bucket_bits(level)


def run_length(level: int) -> int:
    """Return the number of positions in each run of a given level."""
    return RUN_RECORDS << (_FAN_OUT_BITS * level)


def build_pages(keys: Keys, offsets: npt.NDArray[np.uint32]) -> Iterator[tuple[int, bytes]]:
    """Create the pages of a run of level 0.

    Args:
        keys: Keys in the order of their positions, shape (n,).
        offsets: Their positions relative to the run's first one, shape (n,).

    Yields:
        Bucket and entries of each page that is not empty.
    """
    entries = np.empty(len(keys), _ENTRY)
    entries["key"] = keys
    entries["offset"] = offsets
    return _divide_into_pages(entries, level=0)


def merge_pages(pages: list[tuple[int, bytes]], *, level: int) -> Iterator[tuple[int, bytes]]:
    """Merge the pages of one bucket from several neighbouring runs into pages of the next level.

    Args:
        pages: For each run, its first position and the entries of its page, in rising order.
        level: Level of the new pages.

    Yields:
        Bucket and entries of each new page that is not empty.
    """
    start = pages[0][0] // run_length(level) * run_length(level)
    parts = []
    for first, content in pages:
        part = np.frombuffer(content, _ENTRY).copy()
        part["offset"] += np.uint32(first - start)
        parts.append(part)
    return _divide_into_pages(np.concatenate(parts), level)


def page_positions(content: bytes, *, first: int, key: int) -> Positions:
    """Find a key on a page.

    Args:
        content: The page's entries.
        first: First position in its run.
        key: The key to find.

    Returns:
        The positions of this key, rising.
    """
    entries = np.frombuffer(content, _ENTRY)
    keys = entries["key"]
    wanted = np.uint64(key)
    low = np.searchsorted(keys, wanted, "left")
    high = np.searchsorted(keys, wanted, "right")
    return entries["offset"][low:high].astype(np.int64) + first


def trim_page(content: bytes, *, offset: int) -> bytes:
    """Remove the entries of a page's first positions.

    Args:
        content: The page's entries.
        offset: Entries for positions before this one are removed. It is counted from the first
            position of the run.
    """
    entries = np.frombuffer(content, _ENTRY)
    return entries[entries["offset"] >= offset].tobytes()


def _bucket_bits(level: int) -> int:
    return _BUCKET_BITS + _FAN_OUT_BITS * level


def _divide_into_pages(entries: npt.NDArray[np.void], level: int) -> Iterator[tuple[int, bytes]]:
    """Sort index entries by key, then by position, and divide them into pages."""
    # Unlike indexing, `take` lets the node's thread work meanwhile.
    entries = entries.take(np.argsort(entries["key"], kind="stable"))
    buckets = entries["key"] >> np.uint64(64 - _bucket_bits(level))

    start = 0
    while start < len(entries):
        stop = int(buckets.searchsorted(buckets[start], "right"))
        yield int(buckets[start]), entries[start:stop].tobytes()
        start = stop
