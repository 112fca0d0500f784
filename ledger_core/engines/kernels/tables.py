"""Hash tables of 32-byte keys for kernels: those of `engines.key_index`, and smaller ones.

Kernels handle a key as a tuple of four words, so that it stays in registers. Each slot of a table
contains a row number plus one, or 0 if the slot is free. The keys are stored in a separate array.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from ledger_core.engines.kernels.compiling import kernel, part
from ledger_core.engines.key_index import WORDS, Int64s, KeyIndex, Words

Key = tuple[np.uint64, np.uint64, np.uint64, np.uint64]
"""The four words of a key."""

Slots = npt.NDArray[np.int32]
"""For each slot, the row number plus one, or 0 if the slot is free; the length is a power of
two."""

_HALF = np.uint64(32)

_SLOTS_PER_KEY = 4
"""Number of slots for each key in a small table. Four slots cause few collisions, and the table
still fits into the second-level cache."""

_SLOTS_MIN = 16


class SlotTable(NamedTuple):
    """A hash table that finds the row of a key."""

    slots: Slots
    factors: Words
    """Random odd numbers that the hash function multiplies by, shape (5,)."""
    shift: np.uint64
    """Number of bits by which a hash is shifted right to get a slot. [bits]"""
    keys: Words
    """The keys of all rows, shape (rows, 4)."""


def index_table(index: KeyIndex, keys: Words) -> SlotTable:
    """Return a key index as a hash table for compiled functions, without copying its memory.

    Args:
        keys: The keys of the index's rows, shape (rows, 4).
    """
    return SlotTable(
        index.slots, index.factors, np.uint64(65 - len(index.slots).bit_length()), keys
    )


def small_table(keys: int, factors: Words) -> SlotTable:
    """Return an empty hash table with enough slots for `keys` keys.

    Args:
        keys: The maximum number of keys.
        factors: Random odd numbers that the hash function multiplies by, shape (5,).
    """
    bits = max(_SLOTS_PER_KEY * keys, _SLOTS_MIN).bit_length()
    stored = np.empty((keys, WORDS), np.uint64)
    return SlotTable(np.zeros(1 << bits, np.int32), factors, np.uint64(64 - bits), stored)


@part
def read_key(words: Words, row: int, column: int) -> Key:
    """Return the key that starts at a column of a row."""
    return (
        words[row, column],
        words[row, column + 1],
        words[row, column + 2],
        words[row, column + 3],
    )


@part
def _first_slot(key: Key, table: SlotTable) -> np.uint64:
    """Return the slot at which the search for a key starts; `KeyIndex` starts at the same slot."""
    factors = table.factors
    mixed = key[0] * factors[0] + key[1] * factors[1] + key[2] * factors[2] + key[3] * factors[3]
    mixed ^= mixed >> _HALF
    return np.uint64((mixed * factors[4]) >> table.shift)


@part
def _has_key(row: np.int64, key: Key, table: SlotTable) -> bool:
    stored = table.keys
    return bool(
        stored[row, 0] == key[0]
        and stored[row, 1] == key[1]
        and stored[row, 2] == key[2]
        and stored[row, 3] == key[3]
    )


@part
def find(key: Key, table: SlotTable) -> np.int64:
    """Return the row of a key, or -1 if the key is missing."""
    mask = np.uint64(len(table.slots) - 1)
    slot = _first_slot(key, table)
    step = np.uint64(0)
    while True:
        row = np.int64(table.slots[slot]) - 1
        if row < 0 or _has_key(row, key, table):
            return row
        step += np.uint64(1)
        slot = (slot + step) & mask


@part
def find_or_add(key: Key, row: np.int64, table: SlotTable) -> np.int64:
    """Return the row of a key; add the key if it is missing.

    Args:
        row: The row that the key gets if it is missing.
    """
    mask = np.uint64(len(table.slots) - 1)
    slot = _first_slot(key, table)
    step = np.uint64(0)
    while True:
        found = np.int64(table.slots[slot]) - 1
        if found < 0:
            break
        if _has_key(found, key, table):
            return found
        step += np.uint64(1)
        slot = (slot + step) & mask
    table.slots[slot] = row + 1
    for word in range(4):
        table.keys[row, word] = key[word]
    return row


@kernel
def find_rows(keys: Words, rows: Int64s, table: SlotTable) -> None:
    """Find the rows of keys.

    The first slot of every key is read before any second slot, so that the processor loads many
    slots at once.

    Args:
        keys: The keys, shape (n or more, 4).
        rows: Receives the rows of the first n keys, -1 for a missing key, shape (n,).
    """
    for place in range(len(rows)):
        rows[place] = np.int64(table.slots[_first_slot(read_key(keys, place, 0), table)]) - 1
    for place in range(len(rows)):
        row = rows[place]
        if row >= 0:
            key = read_key(keys, place, 0)
            if not _has_key(row, key, table):
                rows[place] = find(key, table)


@kernel
def add_rows(keys: Words, rows: Int64s, table: SlotTable) -> None:
    """Add new keys to a table, like `KeyIndex.add`. All keys must be different.

    Args:
        keys: The keys, shape (n, 4).
        rows: Their rows, shape (n,).
        table: The table that receives the keys.
    """
    mask = np.uint64(len(table.slots) - 1)
    for place in range(len(rows)):
        slot = _first_slot(read_key(keys, place, 0), table)
        step = np.uint64(0)
        while table.slots[slot] != 0:
            step += np.uint64(1)
            slot = (slot + step) & mask
        table.slots[slot] = rows[place] + 1
