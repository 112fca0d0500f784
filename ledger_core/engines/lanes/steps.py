"""The steps of a verification: which table entry each lane adds, and in which order."""

import numpy as np

from ledger_core.engines.lanes.compiling import part
from ledger_core.engines.lanes.digits import (
    raise_halves,
    raise_scalars,
    write_base_step,
    write_half_step,
    write_key_step,
)
from ledger_core.engines.lanes.halving import halve_scalars
from ledger_core.engines.lanes.layout import (
    BASE_WINDOWS,
    HALF_BITS,
    HALF_CHUNK,
    HALF_DIGITS,
    HALF_ENTRIES,
    KEY_DIGITS,
    KEY_ENTRIES,
    LANES,
    Scratch,
    Words,
)

_ZERO_DIGITS = np.uint64(0x7777777777777777)
"""A word that contains sixteen zero digits of a half-length scalar, as `raise_halves` stores
them."""

assert HALF_BITS == 4, "so many digits in a word"

_HALF_BITS = np.uint64(HALF_BITS)

_PLACES_TO_C = 2 * HALF_DIGITS
"""Distance from the first digit of d to the first digit of c. The words of d and S lie between
them. [digits]"""


@part
def write_steps(combs: int, scratch: Scratch) -> None:
    """Turn the scalars k and S into steps; each step selects a table entry to add.

    The steps for the key come first, round by round. The steps for the base point follow.
    """
    raise_scalars(scratch.digest)
    rounds = KEY_DIGITS // combs
    for comb in range(combs):
        for turn in range(rounds):
            step = (rounds - 1 - turn) * combs + comb
            place = comb * rounds + turn
            offset = comb * KEY_ENTRIES
            write_key_step(scratch.digest, place, scratch.firsts, offset, scratch.steps, step)
    for window in range(BASE_WINDOWS):
        write_base_step(scratch.digest, window, scratch.steps, KEY_DIGITS + window)


@part
def write_half_steps(scratch: Scratch) -> int:
    """Turn k and S into steps for a key without combs (precomputed tables).

    Each step selects a table entry to add. k is first split into two half-length scalars, for the
    key A and for R. Each of their digits has one step for A and one for R. The steps for the base
    point follow.

    Returns:
        The number of digits of the longest half-length scalar.
    """
    scalars = scratch.digest
    firsts = scratch.firsts
    steps = scratch.steps
    halve_scalars(scalars)
    raise_halves(scalars)
    digits = _count_digits(scalars)
    to_r = HALF_CHUNK * HALF_ENTRIES
    for place in range(digits):
        step = 2 * (digits - 1 - place)
        write_half_step(scalars, place, firsts, 0, steps, step)
        write_half_step(scalars, _PLACES_TO_C + place, firsts, to_r, steps, step + 1)
    for window in range(BASE_WINDOWS):
        write_base_step(scalars, window, steps, 2 * digits + window)
    return digits


@part
def _count_digits(scalars: Words) -> int:
    """Return the number of digits of the longest half-length scalar in any lane.

    This is usually 33. About one k in a hundred gives longer scalars.
    """
    third = np.uint64(0)
    fourth = third
    for lane in range(LANES):
        for first in (0, 8):
            third |= scalars[first + 2, lane] ^ _ZERO_DIGITS
            fourth |= scalars[first + 3, lane] ^ _ZERO_DIGITS
    if fourth:
        return HALF_DIGITS
    digits = HALF_DIGITS // 2
    while third:
        third >>= _HALF_BITS
        digits += 1
    return digits
