"""Combs of keys: built at the second use, found by the whole key, kept within their bytes."""

from random import Random

import numpy as np
import pytest

from ledger_core.engines.lanes.curve import decode, times
from ledger_core.engines.lanes.directory import WAYS
from ledger_core.engines.lanes.key_tables import COMBS, SLOT_BYTES, KeyTables
from ledger_core.engines.lanes.layout import (
    INSTRUCTIONS,
    KEY_BITS,
    KEY_DIGITS,
    KEY_ENTRIES,
    Words,
    entry_of,
)
from tests.unit.ledger_core.engines.lanes.cases import PAIRS

pytestmark = pytest.mark.heavy  # compiled lanes

KEYS = np.frombuffer(b"".join(pair.public_key for pair in PAIRS), np.uint64).reshape(-1, 4).copy()
"""More keys than one set has room for."""


@pytest.fixture
def one_set() -> KeyTables:
    """Return room for eight keys, all in one set."""
    tables = KeyTables(limit_bytes=WAYS * SLOT_BYTES, secret=bytes(range(40)))
    assert tables.slots == WAYS
    return tables


def look_up(tables: KeyTables, *rows: int) -> list[int]:
    """Look keys up, and return their slots."""
    with tables.borrowed(KEYS[list(rows)]) as slots:
        return [int(slot) for slot in slots]


def stored(tables: KeyTables, slot: int) -> bytes:
    """Return the key that a slot is for."""
    key: bytes = tables._directory.keys[slot].tobytes()
    return key


def test_precomputed_table_is_built_on_a_keys_second_use(one_set: KeyTables) -> None:
    """A key that comes once costs no memory; from the second time on it has its slot."""
    assert look_up(one_set, 0) == [-1]
    assert one_set.built == 0
    [slot] = look_up(one_set, 0)
    assert slot >= 0
    assert one_set.built == 1
    assert look_up(one_set, 0, 0) == [slot, slot]
    assert one_set.built == 1
    assert stored(one_set, slot) == PAIRS[0].public_key


def test_key_repeated_within_one_batch_gets_its_precomputed_table(one_set: KeyTables) -> None:
    first, second, third = look_up(one_set, 0, 0, 0)
    assert first == -1
    assert second == third >= 0


def test_precomputed_tables_hold_multiples_of_the_negated_key(one_set: KeyTables) -> None:
    """The entries are compared with curve arithmetic in Python's integers."""
    [_, slot] = look_up(one_set, 4, 4)
    point = decode(PAIRS[4].public_key)
    assert point is not None
    negated = point._replace(x=-point.x, t=-point.t)
    for comb in range(COMBS):
        start = times(2 ** (KEY_BITS * (KEY_DIGITS // COMBS) * comb), negated)
        for number in range(KEY_ENTRIES):
            row = one_set.tables.keys[(slot * COMBS + comb) * KEY_ENTRIES + number]
            expected = entry_of(times(number, start))
            assert numbers(row) == numbers(np.array(expected, np.uint64))


def numbers(entry: Words) -> list[int]:
    """Return the three numbers of an entry, modulo the prime."""
    parts = entry[:15].reshape(3, 5)
    if INSTRUCTIONS.multiplier == "fma":
        parts = parts.view(np.float64).astype(np.int64)
    return [
        sum(int(limb) << 51 * index for index, limb in enumerate(part)) % (2**255 - 19)
        for part in parts
    ]


def test_full_cache_does_not_evict_keys_in_active_use_for_new_ones(one_set: KeyTables) -> None:
    """Where more keys take turns than have room, the first ones stay and no comb is built twice."""
    rows = list(range(WAYS + 4))
    look_up(one_set, *rows)
    slots = look_up(one_set, *rows)
    assert sorted(slots[:WAYS]) == list(range(WAYS))
    assert slots[WAYS:] == [-1] * 4
    assert one_set.built == WAYS
    assert look_up(one_set, *rows) == slots
    assert one_set.built == WAYS


def test_every_key_gets_a_table_while_the_cache_has_room() -> None:
    """Where keys take less than two thirds of the slots, each of them gets its combs."""
    tables = KeyTables(limit_bytes=12 * WAYS * SLOT_BYTES, secret=bytes(range(40)))
    keys = np.frombuffer(Random(1).randbytes(32 * 7 * WAYS), np.uint64).reshape(-1, 4).copy()
    for _ in range(2):
        with tables.borrowed(keys) as slots:
            found = slots.tolist()
    assert -1 not in found
    assert len(set(found)) == len(keys)


def test_least_recently_used_idle_key_is_evicted(one_set: KeyTables) -> None:
    look_up(one_set, *range(WAYS))
    slots = look_up(one_set, *range(WAYS))
    for _ in range(3 * WAYS):
        look_up(one_set, *range(1, WAYS))
    [_, slot] = look_up(one_set, 20, 20)
    assert slot == slots[0]
    assert stored(one_set, slot) == PAIRS[20].public_key
    assert look_up(one_set, 0) == [-1]


def test_table_in_use_by_a_batch_is_not_evicted(one_set: KeyTables) -> None:
    look_up(one_set, 0)
    look_up(one_set, 0)
    with one_set.borrowed(KEYS[:1]) as slots:
        [slot] = slots.tolist()
        for row in list(range(1, len(KEYS))) * 4:
            look_up(one_set, row)
        assert stored(one_set, slot) == PAIRS[0].public_key
    assert any(look_up(one_set, row, row)[1] == slot for row in range(1, len(KEYS)))


def test_key_differing_in_any_bit_misses_the_cache(one_set: KeyTables) -> None:
    look_up(one_set, 0)
    [slot] = look_up(one_set, 0)
    for bit in range(256):
        other = KEYS[:1].copy()
        other[0, bit // 64] ^= np.uint64(1 << bit % 64)
        with one_set.borrowed(other) as slots:
            assert slots.tolist() == [-1], bit
    assert look_up(one_set, 0) == [slot]


def test_key_tables_stay_within_their_memory_limit() -> None:
    limit = 1 << 20
    tables = KeyTables(limit_bytes=limit)
    arrays = (tables.tables.keys, tables.tables.usable, *tables._directory[:2])
    assert sum(array.nbytes for array in arrays) <= limit
    assert tables.slots == limit // (SLOT_BYTES * WAYS) * WAYS
