"""Checks whether keys can be accounts: only canonical points of the prime-order subgroup can.

L is the order of this subgroup. A point belongs to the subgroup if L times the point is the
identity. L is the same for all keys, so its binary digits are split into windows in advance; each
window is an odd number. Most digits are zero, so the 252 doublings need only about thirty
additions.
"""

from collections.abc import Iterator

import numpy as np

from ledger_core.engines.lanes.compiling import kernel, part
from ledger_core.engines.lanes.curve import ORDER
from ledger_core.engines.lanes.decompression import KEY, is_zero, load_negated_keys
from ledger_core.engines.lanes.layout import LANES, POINTS, Bools, Scratch, Words
from ledger_core.engines.lanes.operations import (
    add_points,
    copy,
    difference,
    double_often,
    double_point,
    reduce_canonically,
)

_WINDOW_BITS = 4
"""Maximum number of bits in a window of L. Larger windows would save some additions, but more
multiples of the key would have to be computed."""

_ODD_MULTIPLES = 1 << _WINDOW_BITS - 1

_POINT = 4
"""Number of registers that a point occupies."""

_SUM = POINTS + _POINT * _ODD_MULTIPLES
"""First register of the accumulator. The registers before it contain the key's odd multiples."""

_TWICE = _SUM + _POINT
"""First register of the point that is twice the key."""

# Registers that contain X and Y - Z of the result. For the identity, both are zero.
_X = 4
_HEIGHT = 5


def _windows(number: int) -> Iterator[tuple[int, int]]:
    """Split a number into windows, each an odd number, the highest first.

    Yields:
        The number of doublings before the window's multiple is added, and the index of this
        multiple.
    """
    last = number.bit_length()
    while number:
        low = max(number.bit_length() - _WINDOW_BITS, 0)
        while not number >> low & 1:
            low += 1
        window = number >> low
        yield last - low, window // 2
        number -= window << low
        last = low


_STEPS = np.array(list(_windows(ORDER)), np.int64)
"""For each window of L: the number of doublings, then the index of the odd multiple to add, shape
(n, 2). L is odd, so no doublings follow the last addition."""

_FIRST_MULTIPLE = int(_STEPS[0, 1])


@kernel
def check_subgroup(keys: Words, good: Bools, scratch: Scratch) -> None:
    """Check for each key whether it can belong to an account.

    Args:
        keys: The keys, shape (n, 4).
        good: Receives 1 for each valid key and 0 for all others, shape (n,).
        scratch: Working memory.
    """
    registers = scratch.registers
    usable = scratch.steps[0, 0]
    for first in range(0, len(keys), LANES):
        for lane in range(LANES):  # unused lanes repeat the last key
            row = min(first + lane, len(keys) - 1)
            for word in range(4):
                registers[KEY, word, lane] = keys[row, word]
        load_negated_keys(registers, POINTS, usable)
        _multiply_by_order(registers)
        reduce_canonically(registers, _X, _SUM)
        difference(registers, _HEIGHT, _SUM + 1, _SUM + 2)
        reduce_canonically(registers, _HEIGHT, _HEIGHT)
        for lane in range(min(LANES, len(keys) - first)):
            is_identity = is_zero(registers, _X, lane) and is_zero(registers, _HEIGHT, lane)
            good[first + lane] = usable[lane] != 0 and is_identity


@part
def _multiply_by_order(registers: Words) -> None:
    """Multiply each lane's key by L, and store the result in the accumulator."""
    double_point(registers, _TWICE, POINTS)
    for number in range(1, _ODD_MULTIPLES):
        place = POINTS + _POINT * number
        add_points(registers, place, place - _POINT, _TWICE)
    copy(registers, _SUM, POINTS + _POINT * _FIRST_MULTIPLE, _POINT)
    for step in range(1, len(_STEPS)):
        double_often(registers, _SUM, _SUM, _STEPS[step, 0])
        add_points(registers, _SUM, _SUM, POINTS + _POINT * _STEPS[step, 1])
