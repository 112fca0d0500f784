"""Combs: tables of multiples that turn a scalar multiplication into additions.

A scalar k is written with signed digits: 51 digits of five bits, or 64 of four (`layout`). Each key
A has `combs` tables. With digits of five bits, table b contains 0 to 16 times -32^(51·b/combs)·A.
So one round adds an entry of each table, for digits that are 51/combs places apart. Five doublings
follow each round except the last. With 17 combs there are 3 rounds, so doublings follow 2 of them;
with one comb, they follow 50. Computing a comb costs as much as the doublings that it saves in one
verification, so it is worthwhile only for repeated keys. For the same reason, points are converted
to Z = 1 only for repeated keys.

A *register* here is not one of the processor, but a row of `Scratch.registers`: one field element
for each lane. A point is given by the index of the first of its four registers.

`tables.combs == 1` marks the tables for a single signature, whose points keep their Z. Both kinds
of table are written through `scratch.steps[0, 0]`, borrowed here to pass one value for each lane:
the row to write to, or whether a key is usable.
"""

from typing import NamedTuple

import numpy as np

from ledger_core.engines.lanes.compiling import kernel, part
from ledger_core.engines.lanes.curve import BASE, IDENTITY, add
from ledger_core.engines.lanes.decompression import KEY, invert_all, load_negated_keys
from ledger_core.engines.lanes.layout import (
    BASE_BITS,
    BASE_MULTIPLES,
    BASE_WINDOWS,
    ENTRY_WORDS,
    INVERSES,
    KEY_BITS,
    KEY_DIGITS,
    LANES,
    LIMBS,
    MULTIPLE_WORDS,
    POINTS,
    POINTS_MAX,
    Int64s,
    Scratch,
    Tables,
    Words,
    aligned_words,
    entry_of,
    factor_words,
    limbs_of,
    new_scratch,
)
from ledger_core.engines.lanes.operations import (
    add_points,
    copy,
    double_often,
    double_point,
    write_entries,
    write_multiples,
)

_POINT = 4
"""The number of registers that a point occupies."""


def base_combs() -> Words:
    """Compute the table of the base point B: window w contains multiples of 2^(BASE_BITS·w)·B.

    Returns:
        The table, shape (BASE_WINDOWS * BASE_MULTIPLES, ENTRY_WORDS).
    """
    table = aligned_words(BASE_WINDOWS * BASE_MULTIPLES, ENTRY_WORDS)
    starts = np.zeros((BASE_WINDOWS, _POINT, LIMBS), np.uint64)
    start = BASE
    for window in range(BASE_WINDOWS):
        starts[window] = [limbs_of(part) for part in start]
        for _ in range(BASE_BITS):
            start = add(start, start)
    _fill_base(starts, table, new_scratch())
    return table


_START = 20
"""The first register of the point from which the multiples of a window are computed."""

_TOGETHER = 256
"""Number of multiples of the base point that share one inversion."""

assert _TOGETHER < POINTS_MAX

_IDENTITY = np.zeros(max(ENTRY_WORDS, MULTIPLE_WORDS), np.uint64)
_IDENTITY[: 4 * LIMBS] = [*entry_of(IDENTITY)[: 3 * LIMBS], *factor_words(2)]


@kernel
def _fill_base(starts: Words, table: Words, scratch: Scratch) -> None:
    """Write the base point's table.

    Each lane computes one window; unused lanes repeat the last window.

    Args:
        starts: The first point of each window, shape (BASE_WINDOWS, 4, LIMBS).
        table: The table that receives the entries.
        scratch: Working memory.
    """
    registers = scratch.registers
    last = len(starts) - 1
    for window in range(len(starts)):
        _write_identity(table, window * BASE_MULTIPLES)

    for first in range(0, len(starts), LANES):
        for lane in range(LANES):
            for element in range(_POINT):
                for limb in range(LIMBS):
                    word = starts[min(first + lane, last), element, limb]
                    registers[_START + element, limb, lane] = word
        copy(registers, POINTS, _START, _POINT)

        for begin in range(1, BASE_MULTIPLES, _TOGETHER):
            count = min(_TOGETHER, BASE_MULTIPLES - begin)
            for place in range(count):
                if begin + place > 1:  # The first multiple was copied above.
                    # At place 0, the previous multiple is the last one of the previous round.
                    before = POINTS + _POINT * ((place - 1) % _TOGETHER)
                    add_points(registers, POINTS + _POINT * place, before, _START)

            invert_all(registers, count)
            for place in range(count):
                for lane in range(LANES):
                    row = min(first + lane, last) * BASE_MULTIPLES + begin + place
                    scratch.steps[0, 0, lane] = row
                point = POINTS + _POINT * place
                inverse = INVERSES + place
                write_entries(registers, point, inverse, table, scratch.steps, 0)


class NewKeys(NamedTuple):
    """Keys whose combs (precomputed tables) must be computed."""

    keys: Words
    """The keys, shape (n, 4), C-contiguous."""
    slots: Int64s
    """The slot for each key's combs, shape (n,)."""


@kernel
def build_combs(new: NewKeys, tables: Tables, scratch: Scratch) -> None:
    """Compute the combs (precomputed tables) of keys, and store them in the keys' slots.

    It also records whether each key is usable.

    Args:
        new: The keys and their slots.
        tables: The tables that receive the combs.
        scratch: Working memory.
    """
    keys = new.keys
    slots = new.slots
    points = tables.combs * (tables.entries - 1)  # the identity is written separately
    at_once = max((POINTS_MAX - 1) // points, 1)
    for start in range(0, len(keys), at_once * LANES):
        stop = min(start + at_once * LANES, len(keys))
        groups = (stop - start + LANES - 1) // LANES
        for group in range(groups):
            first = start + group * LANES
            _load_group(keys[first:stop], scratch.registers)
            point = POINTS + group * points * _POINT
            usable = scratch.steps[0, 0]
            load_negated_keys(scratch.registers, point, usable)
            for lane in range(min(LANES, stop - first)):
                tables.usable[slots[first + lane]] = usable[lane]
            _compute_multiples(scratch.registers, point, tables)

        # All groups share one inversion.
        if tables.combs > 1:
            invert_all(scratch.registers, groups * points)
        for group in range(groups):
            first = start + group * LANES
            _write_group((group, slots[first:stop]), tables, scratch)


@part
def _load_group(keys: Words, registers: Words) -> None:
    """Load one key for each lane into the register KEY; unused lanes repeat the last key."""
    for lane in range(LANES):
        row = min(lane, len(keys) - 1)
        for word in range(4):
            registers[KEY, word, lane] = keys[row, word]


@part
def _compute_multiples(registers: Words, point: int, tables: Tables) -> None:
    """Compute all multiples of each comb, starting from its first point."""
    for comb in range(tables.combs):
        # The first register of 1 times the comb's point; the other multiples follow it.
        one = point + comb * (tables.entries - 1) * _POINT
        for number in range(2, tables.entries):
            target = one + (number - 1) * _POINT
            if number % 2:
                add_points(registers, target, target - _POINT, one)
            else:
                double_point(registers, target, one + (number // 2 - 1) * _POINT)
        if comb + 1 < tables.combs:
            after = one + (tables.entries - 1) * _POINT
            # From the largest multiple, 2^(KEY_BITS - 1) times the point, to the next comb's first
            # point.
            doublings = 1 + KEY_BITS * (KEY_DIGITS // tables.combs - 1)
            double_often(registers, after, after - _POINT, doublings)


@part
def _write_group(keys: tuple[int, Int64s], tables: Tables, scratch: Scratch) -> None:
    """Write the combs of a group of keys to the keys' slots; a group has one key in each lane."""
    group, slots = keys
    for comb in range(tables.combs):
        for number in range(tables.entries):
            for lane in range(LANES):
                slot = slots[min(lane, len(slots) - 1)]
                # The table is ordered by slot, then by comb, then by multiple.
                row = (slot * tables.combs + comb) * tables.entries + number
                scratch.steps[0, 0, lane] = row
                if number == 0:
                    _write_identity(tables.keys, row)
            if number:
                # The registers have the same order, but leave out the multiple 0.
                place = (group * tables.combs + comb) * (tables.entries - 1) + number - 1
                point = POINTS + _POINT * place
                inverse = INVERSES + place
                if tables.combs > 1:
                    write_entries(scratch.registers, point, inverse, tables.keys, scratch.steps, 0)
                else:
                    write_multiples(scratch.registers, point, tables.keys, scratch.steps, 0)


@part
def _write_identity(entries: Words, row: int) -> None:
    """Write the identity as a table entry.

    Its y + x and y - x are 1. If the table's entries contain 2·Z, that is 2.
    """
    for word in range(entries.shape[1]):
        entries[row, word] = _IDENTITY[word]
