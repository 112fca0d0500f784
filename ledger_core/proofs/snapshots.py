"""Snapshots: a ledger's complete state at the end of a batch, in one exact format.

A ledger that is restored from a snapshot continues like the original: with the same verdicts and
the same balances. Everybody who applied the same records gets the same bytes, whatever the batches
were and whichever implementation was used. So one SHA-256 is enough to compare states, and
validators sign it in a note (`ledger_core.proofs.snapshot_notes`).

A snapshot does not contain the records themselves. The latest ids can be given separately when a
snapshot is restored; without them, parents are looked up in the archive.

=========  ==================================================================================
bytes      content, numbers little-endian
=========  ==================================================================================
8          ``TWSNAP`` and the version of the layout, 2 bytes
8          network
32         id of the genesis record
8 each     supply, size, ledger time in µs; numbers of accounts, open holds, closed holds
32 each    hashes of the Merkle tree's frontier, from left to right
48 each    accounts, sorted by key: key, balance, next sequence number
144 each   open holds, sorted by id: id, payer, payee, digest, amount, end in µs
96 each    remembered closed holds, in the order of closing: id, payer, payee
=========  ==================================================================================
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from hashlib import sha256
from typing import Any, Self

import numpy as np
import numpy.typing as npt

from ledger_core.amounts import SUPPLY_MAX
from ledger_core.errors import SnapshotFormatError
from ledger_core.holds import Hold
from ledger_core.limits import SIZE_MAX, TIME_MAX_US
from ledger_core.proofs.merkle import HASH_SIZE, Frontier
from ledger_core.records import ID_SIZE, Bytes

Rows = npt.NDArray[Any]
"""Accounts or holds as rows of a structured array, shape (n,)."""

SNAPSHOT_VERSION = 1
"""The only version of the format."""

_MAGIC = b"TWSNAP"

_HEADER = np.dtype(
    [
        ("magic", "S6"),
        ("version", "<u2"),
        ("network", "<u8"),
        ("genesis_id", np.uint8, ID_SIZE),
        ("supply", "<i8"),
        ("size", "<i8"),
        ("at_us", "<i8"),
        ("accounts", "<i8"),
        ("holds", "<i8"),
        ("closed", "<i8"),
    ]
)

ACCOUNT_ROW = np.dtype([("key", np.uint8, ID_SIZE), ("balance", "<i8"), ("next_sequence", "<i8")])
"""An account: 48 bytes."""

HOLD_ROW = np.dtype(
    [
        ("id", np.uint8, ID_SIZE),
        ("payer", np.uint8, ID_SIZE),
        ("payee", np.uint8, ID_SIZE),
        ("digest", np.uint8, ID_SIZE),
        ("amount", "<i8"),
        ("ends_at", "<i8"),
    ]
)
"""An open hold: 144 bytes."""

CLOSED_ROW = np.dtype(
    [("id", np.uint8, ID_SIZE), ("payer", np.uint8, ID_SIZE), ("payee", np.uint8, ID_SIZE)]
)
"""A closed hold that is remembered: 96 bytes."""

_BYTES_PER_RECORD_MAX = ACCOUNT_ROW.itemsize + HOLD_ROW.itemsize + CLOSED_ROW.itemsize
"""Maximum number of bytes that one record can add to a snapshot: an account, and a hold that is
open or closed. [bytes]"""

_SIZE_BYTES = 8
"""Length of the tree's size, before its hashes."""

_HALF_BITS = np.int64(32)
"""Number of bits in half a number. To add many numbers without overflow, their upper and lower
halves are added separately. [bits]"""

_ROWS_AT_ONCE = 65_536
"""Number of rows that are converted to bytes at a time. Python's other threads must wait during
each conversion, which takes about a millisecond."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Snapshot:
    """The state of a ledger at the end of a batch.

    Creating a snapshot checks it, and raises an error if no ledger can have this state.
    """

    network: int
    """Number of the network."""
    genesis_id: bytes
    """Id of the genesis record, 32 bytes."""
    supply: int
    """The total number of tokens. [base units]"""
    at_us: int
    """The ledger's time at the end of the batch. [µs]"""
    tree: bytes
    """The Merkle tree's frontier, as `Frontier.encode` returns it; it contains the ledger's
    size."""
    accounts: Rows
    """All accounts, sorted by key, dtype `ACCOUNT_ROW`."""
    holds: Rows
    """Open holds, sorted by id, dtype `HOLD_ROW`."""
    closed: Rows
    """Closed holds that are remembered, in the order of closing, dtype `CLOSED_ROW`."""

    def __post_init__(self) -> None:
        for objection in self._objections():  # The first one is enough.
            raise _snapshot_error(objection)

    @property
    def size(self) -> int:
        """The number of accepted records, including the genesis."""
        return int.from_bytes(self.tree[:_SIZE_BYTES], "little")

    @property
    def root(self) -> bytes:
        """Root of the Merkle tree over all accepted records, 32 bytes."""
        return self.frontier().root()

    def frontier(self) -> Frontier:
        """Return the tree, so that leaves can be added."""
        return Frontier.decode(self.tree)

    def open_holds(self) -> Iterable[Hold]:
        """Yield the open holds, sorted by id."""
        for row in self.holds:
            yield Hold(
                id=row["id"].tobytes(),
                payer=row["payer"].tobytes(),
                payee=row["payee"].tobytes(),
                amount=int(row["amount"]),
                ends_at=int(row["ends_at"]),
                digest=row["digest"].tobytes(),
            )

    def encode(self) -> bytes:
        """Return the snapshot as bytes; equal states always give equal bytes."""
        return b"".join(self.parts())

    def parts(self) -> Iterator[bytes]:
        """Yield the result of `encode` in parts of a few megabytes, which are soon freed again.

        Freeing hundreds of megabytes at once would block all other threads.
        """
        header = np.zeros((), _HEADER)
        header["magic"] = _MAGIC
        header["version"] = SNAPSHOT_VERSION
        header["network"] = self.network
        header["genesis_id"] = np.frombuffer(self.genesis_id, np.uint8)
        header["supply"] = self.supply
        header["size"] = self.size
        header["at_us"] = self.at_us
        for name in ("accounts", "holds", "closed"):
            header[name] = len(getattr(self, name))
        yield header.tobytes() + self.tree[_SIZE_BYTES:]
        for rows in (self.accounts, self.holds, self.closed):
            for start in range(0, len(rows), _ROWS_AT_ONCE):
                yield rows[start : start + _ROWS_AT_ONCE].tobytes()

    def digest(self) -> bytes:
        """Return the SHA-256 of the snapshot's bytes, which identifies this state."""
        digest = sha256()
        for part in self.parts():
            digest.update(part)
        return digest.digest()

    @property
    def length(self) -> int:
        """The length of the snapshot's bytes."""
        rows = self.accounts.nbytes + self.holds.nbytes + self.closed.nbytes
        return _HEADER.itemsize + len(self.tree) - _SIZE_BYTES + rows

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read the result of `encode`, and check that a ledger can have this state.

        Only signatures show whether it is the state of *this* ledger.

        Raises:
            SnapshotFormatError: When the format is wrong, it exceeds the limits, or no ledger can
                have this state; the message says why.
        """
        header = np.frombuffer(data[: _HEADER.itemsize].ljust(_HEADER.itemsize, b"\0"), _HEADER)[0]
        if len(data) < _HEADER.itemsize or header["magic"] != _MAGIC:
            raise _snapshot_error("it has the wrong beginning")
        if header["version"] != SNAPSHOT_VERSION:
            raise SnapshotFormatError(
                f"The snapshot has the layout {header['version']}, but only {SNAPSHOT_VERSION} is "
                "known: update this program."
            )

        size = int(header["size"])
        tree_length = HASH_SIZE * size.bit_count() if 0 < size <= SIZE_MAX else 0
        counts = [int(header[name]) for name in ("accounts", "holds", "closed")]
        rows = (ACCOUNT_ROW, HOLD_ROW, CLOSED_ROW)
        lengths = [count * row.itemsize for count, row in zip(counts, rows, strict=True)]
        if min(counts) < 0 or len(data) != _HEADER.itemsize + tree_length + sum(lengths):
            raise _snapshot_error("its length differs from its header")

        start = _HEADER.itemsize + tree_length
        parts = []
        for row, count in zip(rows, counts, strict=True):
            parts.append(np.frombuffer(data, row, count=count, offset=start))
            start += count * row.itemsize
        return cls(
            network=int(header["network"]),
            genesis_id=header["genesis_id"].tobytes(),
            supply=int(header["supply"]),
            at_us=int(header["at_us"]),
            tree=max(size, 0).to_bytes(_SIZE_BYTES, "little")
            + data[_HEADER.itemsize :][:tree_length],
            accounts=parts[0],
            holds=parts[1],
            closed=parts[2],
        )

    def _objections(self) -> Iterable[str]:
        """Yield the reasons why no ledger can have this state."""
        if not 0 <= self.network < 1 << 16 or len(self.genesis_id) != ID_SIZE:
            yield "its network or genesis is invalid"
        if not 0 < self.supply <= SUPPLY_MAX or not 0 <= self.at_us < TIME_MAX_US:
            yield "its supply or time is out of range"
        if self.size < 1:
            yield "it is of a ledger without a genesis"
        if not _is_rising(self.accounts["key"]) or not _is_rising(self.holds["id"]):
            yield "accounts or holds are duplicated or not in order"
        balances = self.accounts["balance"]
        amounts = self.holds["amount"]
        if balances.min(initial=0) < 0 or self.accounts["next_sequence"].min(initial=0) < 0:
            yield "an account has a negative balance or number"
        if amounts.min(initial=1) < 1 or self.holds["ends_at"].min(initial=1) < 1:
            yield "an open hold has no money or no end"
        if _exact_sum(balances) + _exact_sum(amounts) != self.supply:
            yield "balances and holds do not add up to the supply"
        yield from self._hold_objections()

    def _hold_objections(self) -> Iterable[str]:
        """Yield the errors in the list of holds."""
        if not len(self.holds) + len(self.closed):
            return
        ids = np.concatenate([self.holds["id"], self.closed["id"]])
        if not _is_rising(ids[rising_order(ids)]):
            yield "a hold is in it twice"
        parties = [part[name] for part in (self.holds, self.closed) for name in ("payer", "payee")]
        if not _are_in_sorted(np.concatenate(parties), self.accounts["key"]):
            yield "a hold belongs to a missing account"


def snapshot_size_max(records: int) -> int:
    """Return the largest possible size of a snapshot after a given number of records. [bytes]

    Args:
        records: The number of records, as signed by a quorum.

    >>> snapshot_size_max(1_000)
    288416
    """
    return _HEADER.itemsize + HASH_SIZE * records.bit_length() + records * _BYTES_PER_RECORD_MAX


def rising_order(keys: Bytes) -> npt.NDArray[np.int64]:
    """Return the indexes that sort keys, compared as bytes.

    Args:
        keys: Keys or ids, shape (n, 32).

    >>> rising_order(np.array([[2] * 32, [1] * 32], np.uint8)).tolist()
    [1, 0]
    """
    columns = _sortable_columns(keys)
    order: npt.NDArray[np.int64] = np.argsort(columns[0], kind="stable")
    first = columns[0].take(order)  # unlike indexing, it lets other threads work meanwhile
    if (first[1:] == first[:-1]).any():  # keys that somebody has chosen to begin alike
        order = np.lexsort(columns[::-1])
    return order


def _sortable_columns(keys: Bytes) -> list[npt.NDArray[np.uint64]]:
    """Return keys as four columns of numbers, which have the same sort order as the bytes."""
    table = np.ascontiguousarray(keys).view(">u8").astype(np.uint64).reshape(-1, ID_SIZE // 8)
    return [np.ascontiguousarray(column) for column in table.T]


def _is_rising(keys: Bytes) -> bool:
    """Return whether each key is greater than the one before."""
    columns = _sortable_columns(keys)
    earlier, later = ([column[part] for column in columns] for part in (np.s_[:-1], np.s_[1:]))
    return bool(_are_smaller(earlier, later).all())


def _are_in_sorted(keys: Bytes, rising: Bytes) -> bool:
    """Return whether all keys are in a sorted table, by a binary search for each.

    An index of millions of accounts would take longer, and block other threads meanwhile.
    """
    if not len(rising):
        return not len(keys)
    columns = _sortable_columns(keys)
    low = np.zeros(len(keys), np.int64)
    high = np.full(len(keys), len(rising))
    for _ in range(len(rising).bit_length()):
        middle = (low + high) // 2
        middle_columns = _sortable_columns(rising[np.minimum(middle, len(rising) - 1)])
        is_before = (low < high) & _are_smaller(middle_columns, columns)
        low = np.where(is_before, middle + 1, low)
        high = np.where(is_before, high, middle)
    return bool((rising[np.minimum(low, len(rising) - 1)] == keys).all())


def _are_smaller(
    left: list[npt.NDArray[np.uint64]], right: list[npt.NDArray[np.uint64]]
) -> npt.NDArray[np.bool_]:
    """Compare two lists of keys, given as columns.

    Return whether each key in `left` is the smaller one.
    """
    below = np.zeros(len(left[0]), np.bool_)
    same = ~below
    for one, other in zip(left, right, strict=True):
        below |= same & (one < other)
        same &= one == other
    return below


def _exact_sum(amounts: npt.NDArray[np.int64]) -> int:
    """Return the sum of amounts as a Python integer, which cannot overflow."""
    high = int((amounts >> _HALF_BITS).sum())
    return (high << int(_HALF_BITS)) + int((amounts & np.int64((1 << 32) - 1)).sum())


def _snapshot_error(reason: str) -> SnapshotFormatError:
    return SnapshotFormatError(
        f"This is not a valid snapshot of a ledger ({reason}): fetch it again."
    )
