"""The layout of data in memory, and how integers are split into limbs.

An *element* is a number modulo 2²⁵⁵ - 19 for each lane. It is a uint64 array of shape (5, LANES):
limb i of lane l is at [i, l] and has the weight 2⁵¹ⁱ. Kernels work on a *register file*, uint64 of
shape (REGISTERS, 5, LANES), and refer to an element by its index. A *point* is four consecutive
elements: X, Y, Z, T.

A *table entry* is a point with Z = 1 in the form that the addition needs, (y + x, y - x, 2d·x·y).
It has three times five limbs and one word of padding: 128 bytes, which fill complete vectors. Its
limbs have the multiplier's format: integers for `vpmadd52`, the bits of doubles for fused
multiply-adds.

A signature (R, S) by the key A is valid if [S]B - [k]A = R, where B is the base point and k a hash.
There are two ways to compute this. A repeated key has *combs*, stored tables of its multiples
(`lanes.combs`, the constants `KEY_*`). For any other key, the scalars are shortened to half their
length (`lanes.halving`, the constants `HALF_*`). Both ways use the tables of B (`BASE_*`).
"""

import mmap
from contextlib import suppress
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from ledger_core.engines.lanes.curve import CURVE_D, PRIME, ROOT_OF_MINUS_ONE, ExtendedPoint, affine
from ledger_core.engines.lanes.instruction_sets import best_instruction_set

Words = npt.NDArray[np.uint64]
"""Arrays of 64-bit words; the shape is given where they are used."""

Int64s = npt.NDArray[np.int64]
"""Arrays of integers; the shape is given where they are used."""

Bools = npt.NDArray[np.uint8]
"""Arrays of 0 and 1; the shape is given where they are used."""

INSTRUCTIONS = best_instruction_set()
"""The instruction set that this process uses."""

LANES = INSTRUCTIONS.lanes
"""Number of lanes in a vector. Each lane is a word of 64 bits, and verifies one signature."""

LIMBS = 5
"""The number of limbs into which an element is split."""

LIMB_BITS = 51
"""Number of bits in a limb. Five limbs have 255 bits, like the prime. The multiplier takes 52 bits,
so two limbs can be added before a multiplication without carrying."""

LIMB_MASK = (1 << LIMB_BITS) - 1
"""The largest value of 51 bits."""

GROUPS = 32
"""Number of groups of lanes that share one inversion. An inversion costs 270 multiplications, which
is 8 for each group."""

CHUNK = GROUPS * LANES
"""Number of signatures that a kernel handles at once. The working memory for them fits into the
second-level cache."""


class CombSizes(NamedTuple):
    """How scalars are split into digits: larger digits need fewer additions, but more memory."""

    key_bits: int
    """The number of bits in a signed digit of k, the scalar that the key is multiplied by."""
    key_digits: int
    """The number of digits of k."""
    key_combs: int
    """The number of combs (precomputed tables) of a repeated key: more combs save more
    doublings."""
    base_bits: int
    """The number of bits in a signed digit of S, the scalar that the base point is multiplied
    by."""
    base_digits: int
    """The number of digits of S, the scalar that the base point is multiplied by. Each digit has
    its own table, so no doubling is needed."""


_SIZES = {
    "vpmadd52": CombSizes(4, 64, 8, 8, 32),
    "fma": CombSizes(5, 51, 17, 11, 23),
}
"""Sizes for each multiplier. With `vpmadd52`, an addition takes less time than loading its table
entry from main memory, so small tables are better: 9 kB for a key, and 0.5 MB for the base point.
With fused multiply-adds, tables of 37 kB and 3 MB save a quarter of the additions."""

_CHOSEN = _SIZES[INSTRUCTIONS.multiplier]

KEY_BITS = _CHOSEN.key_bits

KEY_DIGITS = _CHOSEN.key_digits

COMBS = _CHOSEN.key_combs

BASE_BITS = _CHOSEN.base_bits

BASE_WINDOWS = _CHOSEN.base_digits

KEY_ENTRIES = 2 ** (KEY_BITS - 1) + 1
"""Number of entries in one comb (precomputed table) of a key: the multiples from 0 to 2^(KEY_BITS -
1)."""

BASE_MULTIPLES = 2 ** (BASE_BITS - 1) + 1
"""Number of entries in one comb (precomputed table) of the base point: the multiples from 0 to
2^(BASE_BITS - 1)."""

HALF_BITS = 4
"""Number of bits in a signed digit of a half-length scalar. With more bits, more multiples of a
point would be needed, and these are computed for each signature."""

HALF_DIGITS = 64
"""Maximum number of digits in a half-length scalar; nearly all scalars have only 33."""

HALF_ENTRIES = 2 ** (HALF_BITS - 1) + 1
"""Number of multiples that are computed for each point of a signature whose key has no combs
(precomputed tables)."""

HALF_CHUNK = min(CHUNK, 128)
"""Maximum number of signatures in one call of a kernel if their keys have no combs (precomputed
tables). For each signature, multiples of two points are computed; these must also fit into the
second-level cache."""

ENTRY_WORDS = 16
"""Number of words in a table entry; one of them is padding."""

MULTIPLE_WORDS = -(-4 * LIMBS // LANES) * LANES
"""Number of words for a multiple of a point if the key has no combs (precomputed tables). It
contains the limbs of a table entry, and 2·Z, because Z is not 1 here."""

_LARGE_PAGE_WORDS = 1 << 18
"""Number of words in a large page of memory, which has 2 MiB."""

STEPS = 2 * HALF_DIGITS + BASE_WINDOWS + 4
"""Maximum number of steps in one verification: all additions, and four steps that are only
prefetched."""

ZERO, ONE, D, ROOT = range(4)
"""Registers that contain 0, 1, d and the root of -1. All other registers below POINTS contain
temporary values."""

POINTS = 32
"""The first register that is used for points."""

POINTS_MAX = max(GROUPS * 8, COMBS * (KEY_ENTRIES - 1)) + 1
"""Maximum number of points in the register file. There is room for eight points for each group, or
for all multiples of a key, whichever is more, and for one further point."""

INVERSES = POINTS + 4 * POINTS_MAX
"""The first of the registers that contain 1/Z of each point."""

REGISTERS = INVERSES + POINTS_MAX
"""Number of elements in the register file. With eight lanes, they occupy 410 kB."""


class Tables(NamedTuple):
    """The tables of multiples that verifications use."""

    base: Words
    """Multiples of the base point, shape (BASE_WINDOWS * BASE_MULTIPLES, ENTRY_WORDS)."""
    keys: Words
    """Multiples of the negated public keys, shape (slots * combs * entries, ENTRY_WORDS). If
    `combs` is 1, an entry has MULTIPLE_WORDS words instead."""
    usable: Bools
    """Whether the key in each slot is valid for verification, shape (slots,)."""
    combs: int
    """The number of combs (precomputed tables) of a key, a divisor of KEY_DIGITS. It is 1 if
    multiples are computed for a single signature."""
    entries: int = KEY_ENTRIES
    """The number of entries in a comb. It is HALF_ENTRIES if multiples are computed for a single
    signature."""


class Scratch(NamedTuple):
    """The working memory of one kernel call; threads never share it."""

    registers: Words
    """The register file, shape (REGISTERS, LIMBS, LANES)."""
    message: Words
    """One block of each lane's message for SHA-512, shape (16, LANES)."""
    digest: Words
    """First the state of SHA-512, later k, S and a half-length scalar, with four words each and one
    word of padding, shape (13, LANES)."""
    firsts: Int64s
    """For each lane, the first row of its key in the tables of multiples, shape (LANES,)."""
    steps: Int64s
    """The table entry that each lane adds in each step: its row, and its sign (0 or -1), shape
    (STEPS, 2, LANES)."""
    entries: Words
    """Multiples of the points A and R of signatures whose keys have no combs (precomputed tables),
    shape (2 * HALF_CHUNK * HALF_ENTRIES, MULTIPLE_WORDS)."""
    usable: Bools
    """Whether each point in `entries` is valid for verification, shape (2 * HALF_CHUNK,)."""


def aligned_words(*shape: int) -> Words:
    """Return an array of zeros that is aligned to cache lines.

    Without alignment, a table entry would occupy three cache lines instead of two. Large arrays use
    large memory pages, if the system has them. Tables are read at random places, and the processor
    can remember the addresses of only a few pages. So large pages save a tenth of a verification's
    time.
    """
    size = int(np.prod(shape))
    if size < _LARGE_PAGE_WORDS or not hasattr(mmap, "MADV_HUGEPAGE"):
        words = np.zeros(size + ENTRY_WORDS, dtype=np.uint64)
        unit = ENTRY_WORDS
    else:
        unit = _LARGE_PAGE_WORDS
        memory = mmap.mmap(-1, 8 * (size + unit), flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
        with suppress(OSError):  # an operating system without large pages
            memory.madvise(mmap.MADV_HUGEPAGE)
        words = np.frombuffer(memory, np.uint64)
    start = -(words.ctypes.data // 8) % unit
    return words[start : start + size].reshape(shape)


def limbs_of(number: int) -> tuple[int, ...]:
    """Return the five limbs of a number below 2²⁵⁵.

    >>> limbs_of(2**51 + 7)
    (7, 1, 0, 0, 0)
    """
    return tuple(number >> LIMB_BITS * index & LIMB_MASK for index in range(LIMBS))


def number_of(limbs: Words) -> list[int]:
    """Return the number in each lane of an element, without reducing it modulo the prime.

    Args:
        limbs: The element, shape (LIMBS, LANES).
    """
    signed = limbs.view(np.int64)
    return [
        sum(int(signed[index, lane]) << LIMB_BITS * index for index in range(LIMBS))
        for lane in range(signed.shape[1])
    ]


def entry_of(point: ExtendedPoint) -> tuple[int, ...]:
    """Return a point as a table entry of ENTRY_WORDS words."""
    x, y = affine(point)
    parts = ((y + x) % PRIME, (y - x) % PRIME, 2 * CURVE_D * x * y % PRIME)
    return (*(word for part in parts for word in factor_words(part)), 0)


def factor_words(number: int) -> tuple[int, ...]:
    """Return the five limbs of a number below 2²⁵⁵ as words in the multiplier's format."""
    limbs = list(limbs_of(number))
    if INSTRUCTIONS.multiplier == "vpmadd52":
        return tuple(limbs)
    for index, limb in enumerate(limbs):
        if limb >= 1 << LIMB_BITS - 1:  # limbs as doubles are centred around zero
            limbs[index] -= 1 << LIMB_BITS
            limbs[(index + 1) % LIMBS] += 1 if index + 1 < LIMBS else 19
    return tuple(map(int, np.array(limbs, np.float64).view(np.uint64)))


def new_scratch() -> Scratch:
    """Create the working memory for one thread, 0.5 to 0.8 MB."""
    registers = aligned_words(REGISTERS, LIMBS, LANES)
    for index, number in enumerate((0, 1, CURVE_D, ROOT_OF_MINUS_ONE)):
        registers[index] = np.array(limbs_of(number), np.uint64)[:, np.newaxis]
    return Scratch(
        registers=registers,
        message=aligned_words(16, LANES),
        digest=aligned_words(13, LANES),
        firsts=aligned_words(LANES).view(np.int64),
        steps=aligned_words(STEPS, 2, LANES).view(np.int64),
        entries=aligned_words(2 * HALF_CHUNK * HALF_ENTRIES, MULTIPLE_WORDS),
        usable=np.zeros(2 * HALF_CHUNK, np.uint8),
    )
