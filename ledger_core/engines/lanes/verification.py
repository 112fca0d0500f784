"""The verification itself: checks whether [S]B - [k]A is the signature's R.

For a key with combs (precomputed tables), the computed point is encoded and compared with R. For
any other key, R is decompressed too, and subtracted; the difference must be the identity. This
allows scalars of half the length (`halving`). All keys of a chunk are of the same kind: they have
combs if `tables.combs > 1`.

B is the base point and L its order, A the public key, (R, S) the signature, and k the hash of R, A
and the message. A *group* is one signature for each vector lane; they are computed together.

The verdict must be libsodium's for every input: docs/formats/ledger.md has its rule.
"""

from typing import NamedTuple

import numpy as np

from ledger_core.engines.lanes.additions import multiply_and_add, multiply_halves
from ledger_core.engines.lanes.compiling import kernel, part
from ledger_core.engines.lanes.curve import ORDER
from ledger_core.engines.lanes.decompression import invert_all, is_small_order, is_zero
from ledger_core.engines.lanes.layout import (
    CHUNK,
    HALF_CHUNK,
    INVERSES,
    LANES,
    POINTS,
    Bools,
    Int64s,
    Scratch,
    Tables,
    Words,
)
from ledger_core.engines.lanes.operations import (
    difference,
    encode_point,
    hash_block,
    load_block,
    reduce_canonically,
    reduce_digest,
)
from ledger_core.engines.lanes.steps import write_half_steps, write_steps
from ledger_core.engines.sha2_constants import INITIAL

BLOCK_WORDS = 16
"""Number of words in a block of SHA-512."""

# Registers that contain the result. For keys with combs (precomputed tables), `_ENCODED` contains
# the encoded point in its first four limbs. For other keys, the two registers contain X and Y - Z.
_ENCODED = 4
_Y_MINUS_Z = 5

_POINT = 4
"""The number of registers that a point occupies."""

_INITIAL = np.array(INITIAL, np.uint64)

_ORDER_WORDS = np.array([ORDER >> 64 * word & 2**64 - 1 for word in range(4)], np.uint64)


class SignatureChunk(NamedTuple):
    """Signatures over messages of equal length, and their verdicts."""

    hashed: Words
    """The input of SHA-512 for each signature: R, A, the message and padding, shape (n, 16·blocks).
    Words 0 to 3 are R, words 4 to 7 are A."""
    scalars: Words
    """The number S of each signature, shape (n, 4)."""
    slots: Int64s
    """For each signature, the slot that contains the multiples of its key, shape (n,)."""
    good: Bools
    """Receives 1 for each valid signature and 0 for all others, shape (n,)."""
    rows: int
    """Number of signatures to verify. The arrays may have more rows."""


@kernel
def verify_chunk(chunk: SignatureChunk, tables: Tables, scratch: Scratch) -> None:
    """Verify signatures, and store their verdicts.

    In the last group, unused lanes use the tables of the last key. If they used tables that were
    never written, their Z would be 0, and no other Z in the same lane could be inverted.

    Args:
        chunk: The signatures to verify; at most HALF_CHUNK if their keys have no combs (precomputed
            tables).
        tables: The combs of the base point and the keys. If keys have no combs, the multiples of A
            and R for each signature.
        scratch: Working memory.
    """
    for start in range(0, chunk.rows, CHUNK):
        stop = min(start + CHUNK, chunk.rows)
        groups = (stop - start + LANES - 1) // LANES
        for group in range(groups):
            _load_group(chunk, (start + group * LANES, tables.combs * tables.entries), scratch)
            _add_up(tables, POINTS + _POINT * group, scratch)
        if tables.combs > 1:
            invert_all(scratch.registers, groups)
        for group in range(groups):
            _prepare_comparison(tables.combs, group, scratch.registers)
            for lane in range(min(LANES, stop - start - group * LANES)):
                row = start + group * LANES + lane
                chunk.good[row] = (
                    tables.usable[chunk.slots[row]] != 0
                    and _is_below_order(chunk.scalars[row])
                    and _fits_signature(chunk, (row, lane), (tables, scratch.registers))
                )


@part
def _load_group(chunk: SignatureChunk, places: tuple[int, int], scratch: Scratch) -> None:
    """Load a group of signatures: k, S, and the first table row of each lane's key.

    Args:
        places: The group's first row in the chunk, and the number of table rows for a slot.
        scratch: Working memory.
    """
    first, entries = places
    _hash_group(chunk.hashed, first, scratch)
    for lane in range(LANES):
        row = min(first + lane, chunk.rows - 1)
        scratch.firsts[lane] = chunk.slots[row] * entries
        for word in range(4):
            scratch.digest[4 + word, lane] = chunk.scalars[row, word]


@part
def _add_up(tables: Tables, point: int, scratch: Scratch) -> None:
    """Compute [S]B - [k]A; for keys without combs (precomputed tables), [c·S]B - [d]A - [c]R."""
    registers = scratch.registers
    keys = tables.keys
    base = tables.base
    steps = scratch.steps
    if tables.combs > 1:
        write_steps(tables.combs, scratch)
        multiply_and_add(registers, point, keys, base, steps, tables.combs)
    else:
        digits = write_half_steps(scratch)
        multiply_halves(registers, point, keys, base, steps, digits)


@part
def _prepare_comparison(combs: int, group: int, registers: Words) -> None:
    """Prepare the points of a group for the comparison with R.

    For keys with combs (precomputed tables), the points are encoded. For other keys, the points
    must be the identity. So X and Y - Z are stored, which must both be 0.
    """
    point = POINTS + _POINT * group
    if combs > 1:
        encode_point(registers, _ENCODED, point, INVERSES + group)
    else:
        reduce_canonically(registers, _ENCODED, point)
        difference(registers, _Y_MINUS_Z, point + 1, point + 2)
        reduce_canonically(registers, _Y_MINUS_Z, _Y_MINUS_Z)


@part
def _fits_signature(
    chunk: SignatureChunk, place: tuple[int, int], computed: tuple[Tables, Words]
) -> bool:
    """Return whether the computed point matches the signature's R, and R is allowed.

    Args:
        place: The signature's row in the chunk, and its lane.
        computed: The tables, and the register file with the computed point.
    """
    row, lane = place
    tables, registers = computed
    if tables.combs > 1:
        is_equal = _are_equal(registers[_ENCODED, :4, lane], chunk.hashed[row])
        return is_equal and not is_small_order(chunk.hashed[row])
    # The multiples of R are HALF_CHUNK slots after those of the key.
    is_usable = tables.usable[chunk.slots[row] + HALF_CHUNK] != 0
    return is_usable and is_zero(registers, _ENCODED, lane) and is_zero(registers, _Y_MINUS_Z, lane)


@part
def _hash_group(hashed: Words, first: int, scratch: Scratch) -> None:
    """Compute k = SHA-512(R ‖ A ‖ message) modulo L for each lane.

    The results are stored in the first words of `scratch.digest`.
    """
    for word in range(8):
        for lane in range(LANES):
            scratch.digest[word, lane] = _INITIAL[word]
    for block in range(0, hashed.shape[1], BLOCK_WORDS):
        load_block(scratch.message, hashed, first, block)
        hash_block(scratch.digest, scratch.message)
    reduce_digest(scratch.digest)


@part
def _is_below_order(scalar: Words) -> bool:
    """Return whether a signature's S is below L; otherwise the signature is invalid."""
    for word in range(3, -1, -1):
        if scalar[word] != _ORDER_WORDS[word]:
            return bool(scalar[word] < _ORDER_WORDS[word])
    return False


@part
def _are_equal(left: Words, right: Words) -> bool:
    """Return whether the first four words of two arrays are equal."""
    is_same = left[0] == right[0] and left[1] == right[1]
    return bool(is_same and left[2] == right[2] and left[3] == right[3])
