"""SHA-512 in vector lanes: hashes one block of each lane's message at a time (FIPS 180-4)."""

from llvmlite import ir
from numba.core import cgutils as numba_cgutils

from ledger_core.engines.lanes.vectors import INDEX, LoopVariables, Value, Vectors
from ledger_core.engines.sha2_constants import ROUND_CONSTANTS

cgutils: Value = numba_cgutils

_BLOCK_WORDS = 16
"""Number of words in a block. Code is generated for the same number of rounds, and repeated in a
loop."""


def compressed(code: Vectors, state: list[Value], block: list[Value]) -> list[Value]:
    """Return the hash state after a block.

    Args:
        code: Generates the code.
        state: Eight words in each lane.
        block: Sixteen words of the message in each lane.
    """
    kind = ir.ArrayType(INDEX, len(ROUND_CONSTANTS))
    table = cgutils.global_constant(
        code.builder.module, "lanes_sha512", ir.Constant(kind, ROUND_CONSTANTS)
    )
    variables = LoopVariables(code, [*state, *block])

    def rounds(number: Value) -> list[Value]:
        constants = []
        start = code.builder.mul(number, ir.Constant(INDEX, _BLOCK_WORDS))
        for index in range(_BLOCK_WORDS):
            place = code.builder.add(start, ir.Constant(INDEX, index))
            address = code.builder.gep(table, [ir.Constant(INDEX, 0), place])
            constants.append(code.same(code.builder.load(address)))
        vectors = variables.get()
        return _sixteen_rounds(code, vectors[:8], vectors[8:], constants=constants)

    last = ir.Constant(INDEX, len(ROUND_CONSTANTS) // _BLOCK_WORDS - 1)
    with cgutils.for_range(code.builder, last) as loop:
        behind = rounds(loop.index)
        variables.set([*behind, *_scheduled(code, variables.get()[8:])])
    behind = rounds(last)
    return [code.sum(before, word) for before, word in zip(state, behind, strict=True)]


def _sixteen_rounds(
    code: Vectors, state: list[Value], block: list[Value], *, constants: list[Value]
) -> list[Value]:
    """Return the hash state after sixteen of the eighty rounds.

    Args:
        code: Generates the code.
        state: Eight words in each lane.
        block: The words of the message schedule for these rounds.
        constants: The part of `ROUND_CONSTANTS` for these rounds, the same in each lane.
    """
    a, b, c, d, e, f, g, h = state
    for word, constant in zip(block, constants, strict=True):
        big = _rotations(code, e, (14, 18, 41))
        choice = code.differing(g, code.builder.and_(e, code.differing(f, g)))
        first = code.sum(h, big, code.sum(choice, code.sum(word, constant)))
        small = _rotations(code, a, (28, 34, 39))
        both = code.builder.and_(a, b)
        either = code.any_bit(a, b)
        majority = code.any_bit(both, code.builder.and_(c, either))
        second = code.sum(small, majority)
        a, b, c, d, e, f, g, h = code.sum(first, second), a, b, c, code.sum(d, first), e, f, g
    return [a, b, c, d, e, f, g, h]


def _scheduled(code: Vectors, block: list[Value]) -> list[Value]:
    """Return the next sixteen words of the message schedule."""
    schedule = list(block)
    for _ in range(_BLOCK_WORDS):
        old = schedule[-15]
        new = schedule[-2]
        small = code.differing(_rotations(code, old, (1, 8)), code.shift_right(old, 7))
        big = code.differing(_rotations(code, new, (19, 61)), code.shift_right(new, 6))
        schedule.append(code.sum(schedule[-16], small, code.sum(schedule[-7], big)))
    return schedule[_BLOCK_WORDS:]


def _rotations(code: Vectors, word: Value, amounts: tuple[int, ...]) -> Value:
    return code.differing(*(code.rotated_right(word, bits) for bits in amounts))
