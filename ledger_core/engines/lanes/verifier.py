"""Verifies batches of signatures in two threads. `engine` adds the checks by libsodium.

A batch is split into *parts*, which the threads take from one queue. A *known* key has a *slot*:
the place of its precomputed tables (combs) in `KeyTables`. A *new* key has the slot -1; a few of
its multiples are computed for each signature, in the thread's own `_Workspace`.
"""

from collections import deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from ledger_core.engines.lanes.combs import NewKeys, build_combs
from ledger_core.engines.lanes.key_tables import KeyTables
from ledger_core.engines.lanes.layout import (
    CHUNK,
    HALF_CHUNK,
    HALF_ENTRIES,
    Bools,
    Int64s,
    Tables,
    Words,
    aligned_words,
    new_scratch,
)
from ledger_core.engines.lanes.subgroup import check_subgroup
from ledger_core.engines.lanes.support import usable_cores
from ledger_core.engines.lanes.verification import BLOCK_WORDS, SignatureChunk, verify_chunk
from ledger_core.records import Bytes

KEYS_THREADED_FROM = 64
"""Minimum number of keys that are checked in two threads. Starting the second thread takes as long
as checking five keys."""

THREADED_FROM = 2 * CHUNK
"""Minimum number of signatures that are verified in two threads. Starting the second thread takes
0.05 ms, a tenth of the time for its work."""

_PART_ROWS_MAX = 4 * CHUNK
"""Number of signatures that a thread takes at a time. These are several chunks, because preparing a
part takes time."""

_OWN_SLOTS = np.arange(HALF_CHUNK)
"""Slots for keys that are not in the cache. Each signature of a call gets its own slot."""

_BLOCK_BYTES = 128
"""Size of a SHA-512 block. [bytes]"""

_PADDING_BYTES = 17
"""Minimum padding of SHA-512: a 1 bit, and the message's length in 128 bits. [bytes]"""


class Verifier:
    """Verifies batches of signatures; several threads may share one verifier.

    Args:
        table_bytes: Memory limit for the precomputed tables (combs) of keys. [bytes]
        threads: Number of threads for a large batch, 1 or 2. None means 2 if there are two
            processor cores. On a single core, two threads would compete for its cache and take a
            tenth longer.
    """

    def __init__(self, *, table_bytes: int, threads: int | None = None) -> None:
        self.key_tables = KeyTables(table_bytes)
        """The precomputed tables (combs) of repeated keys."""
        self._threads = threads or min(usable_cores(), 2)
        self._idle_workspaces: list[_Workspace] = []

    def verify(
        self, public_keys: Bytes, messages: Bytes, signatures: Bytes
    ) -> npt.NDArray[np.bool_]:
        """Verify signatures over messages of equal length.

        Returns:
            Whether each signature is valid, bool, shape (n,). libsodium has not confirmed this.
        """
        good = np.zeros(len(public_keys), np.uint8)
        # Always a copy: kernels are compiled for writable, aligned, contiguous arrays; for others,
        # they would be compiled again.
        keys = np.empty((len(good), 4), np.uint64)
        keys.view(np.uint8)[:] = public_keys
        with self.key_tables.borrowed(keys) as slots:
            work = _Work(public_keys, messages, signatures, slots, good)
            parts = _split_into_parts(slots)
            if len(good) < THREADED_FROM or self._threads == 1:
                self._verify_parts(work, parts)
            else:
                with ThreadPoolExecutor(1) as pool:
                    other = pool.submit(self._verify_parts, work, parts)
                    self._verify_parts(work, parts)
                    other.result()
        return good.view(np.bool_)

    def check_keys(self, public_keys: Bytes) -> npt.NDArray[np.bool_]:
        """Return whether each key can belong to an account, shape (n,).

        libsodium has not confirmed the results.
        """
        good = np.zeros(len(public_keys), np.uint8)
        keys = np.empty((len(good), 4), np.uint64)
        keys.view(np.uint8)[:] = public_keys
        half = len(good) // 2 if len(good) >= KEYS_THREADED_FROM and self._threads > 1 else 0
        with ThreadPoolExecutor(1) if half else nullcontext() as pool:
            other = (
                pool.submit(self._write_key_verdicts, keys[:half], good[:half]) if pool else None
            )
            self._write_key_verdicts(keys[half:], good[half:])
            if other is not None:
                other.result()
        return good.view(np.bool_)

    def _write_key_verdicts(self, keys: Words, good: Bools) -> None:
        """Check keys, and store the results."""
        workspace = self._take_workspace()
        check_subgroup(keys, good, workspace.scratch)
        self._idle_workspaces.append(workspace)

    def _take_workspace(self) -> "_Workspace":
        """Return working memory that no other thread uses."""
        try:
            return self._idle_workspaces.pop()
        except IndexError:
            return _Workspace(self.key_tables.tables)

    def _verify_parts(self, work: "_Work", parts: deque["_Part"]) -> None:
        """Verify parts of a batch until none are left; all threads share one queue of parts."""
        workspace = self._take_workspace()
        while (part := _take_part(parts)) is not None:
            workspace.verify(work, part)
        self._idle_workspaces.append(workspace)


@dataclass(frozen=True, slots=True)
class _Work:
    """A batch and its verdicts."""

    public_keys: Bytes
    messages: Bytes
    signatures: Bytes
    slots: Int64s
    good: Bools


@dataclass(frozen=True, slots=True)
class _Part:
    """Some rows of a batch, at most _PART_ROWS_MAX.

    Either all their keys have combs (precomputed tables), or none of them.
    """

    rows: slice | Int64s
    are_known: bool


def _split_into_parts(slots: Int64s) -> deque[_Part]:
    """Split a batch into parts for the threads; no part contains both known and new keys.

    Known keys have combs (precomputed tables). If all keys are known, or all are new, each part is
    a slice, so that its rows are copied together.
    """
    known = np.flatnonzero(slots >= 0)
    new = np.flatnonzero(slots < 0)
    parts: deque[_Part] = deque()
    for rows, are_known in ((known, True), (new, False)):
        # So that each thread gets a part.
        size = min(max(len(rows) // 4 // CHUNK, 1) * CHUNK, _PART_ROWS_MAX)
        for start in range(0, len(rows), size):
            end = min(start + size, len(rows))
            is_whole = len(rows) == len(slots)
            parts.append(_Part(slice(start, end) if is_whole else rows[start:end], are_known))
    return parts


def _take_part(parts: deque[_Part]) -> _Part | None:
    """Take the next part of a batch from the queue; return None if the queue is empty."""
    try:
        return parts.pop()
    except IndexError:
        return None


class _Workspace:
    """The working memory of one thread, used for many batches.

    Args:
        tables: The combs (precomputed tables) of known keys.
    """

    def __init__(self, tables: Tables) -> None:
        self.scratch = new_scratch()
        """The memory that kernels need."""
        self._known_tables = tables
        self._new_tables = tables._replace(
            keys=self.scratch.entries, usable=self.scratch.usable, combs=1, entries=HALF_ENTRIES
        )
        self._message_size = -1
        self._hash_inputs = aligned_words(0)
        """One row for each signature: R, the key, the message, and the padding of SHA-512."""
        self._scalars = aligned_words(_PART_ROWS_MAX, 4)
        self._slots = np.zeros(_PART_ROWS_MAX, np.int64)
        self._good = np.zeros(_PART_ROWS_MAX, np.uint8)

    def verify(self, work: _Work, part: _Part) -> None:
        """Verify some rows of a batch."""
        self._prepare_rows(work.messages.shape[1])
        signatures = work.signatures[part.rows]
        count = len(work.good[part.rows])
        rows = self._hash_inputs[:count].view(np.uint8)
        rows[:, :32] = signatures[:, :32]
        rows[:, 32:64] = work.public_keys[part.rows]
        rows[:, 64 : 64 + self._message_size] = work.messages[part.rows]
        self._scalars[:count].view(np.uint8)[:] = signatures[:, 32:]
        if part.are_known:
            self._slots[:count] = work.slots[part.rows]
            chunk = SignatureChunk(self._hash_inputs, self._scalars, self._slots, self._good, count)
            verify_chunk(chunk, self._known_tables, self.scratch)
        else:
            self._verify_new(count)
        work.good[part.rows] = self._good[:count]

    def _verify_new(self, count: int) -> None:
        """Verify the first `count` signatures in this memory; their keys have no combs."""
        for start in range(0, count, HALF_CHUNK):
            rows = slice(start, min(start + HALF_CHUNK, count))
            slots = _OWN_SLOTS[: rows.stop - start]
            # Multiples are needed of the keys (words 4 to 7), and also of R (words 0 to 3).
            points = np.concatenate([self._hash_inputs[rows, 4:8], self._hash_inputs[rows, :4]])
            places = np.concatenate([slots, slots + HALF_CHUNK])
            build_combs(NewKeys(points, places), self._new_tables, self.scratch)
            # Up to the end, because unused lanes read rows after the last one.
            arrays = self._hash_inputs[start:], self._scalars[start:], slots, self._good[start:]
            verify_chunk(SignatureChunk(*arrays, len(slots)), self._new_tables, self.scratch)

    def _prepare_rows(self, width: int) -> None:
        """Prepare padded rows for the data to hash, if the length of messages has changed."""
        if width == self._message_size:
            return
        self._message_size = width
        length = 64 + width
        blocks = -(-(length + _PADDING_BYTES) // _BLOCK_BYTES)
        self._hash_inputs = aligned_words(_PART_ROWS_MAX, blocks * BLOCK_WORDS)
        rows = self._hash_inputs.view(np.uint8)
        rows[:, length] = 0x80
        rows[:, -8:] = np.frombuffer((8 * length).to_bytes(8, "big"), np.uint8)
