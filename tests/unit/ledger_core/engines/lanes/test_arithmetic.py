"""Compiled arithmetic against Python's integers, at the limits of every limb."""

import hashlib
from collections.abc import Callable
from itertools import product as combinations
from random import Random

import numpy as np
import pytest

from ledger_core.engines.lanes.arrays import field_for
from ledger_core.engines.lanes.compiling import kernel
from ledger_core.engines.lanes.curve import ORDER, PRIME
from ledger_core.engines.lanes.decompression import invert
from ledger_core.engines.lanes.field import FieldElement
from ledger_core.engines.lanes.layout import (
    LANES,
    LIMB_MASK,
    LIMBS,
    Words,
    limbs_of,
    new_scratch,
    number_of,
)
from ledger_core.engines.lanes.operations import (
    difference,
    hash_block,
    product,
    reduce_canonically,
    reduce_digest,
    squares_product,
    total,
)
from ledger_core.engines.lanes.vectors import splat
from ledger_core.engines.sha2_constants import INITIAL

pytestmark = pytest.mark.heavy  # compiled lanes

LEFT, RIGHT, OUT = 20, 21, 22
"""Registers that nothing else uses."""

STORED_BOUND = field_for(None).stored_bound
"""The largest limb of an element in memory."""

PRODUCT, TOTAL, DIFFERENCE, SQUARES, INVERSE, REDUCTION = range(6)


@kernel
def run(registers: Words, operation: int) -> None:
    """Do one of the operations: what they share is compiled once."""
    if operation == PRODUCT:
        product(registers, OUT, LEFT, RIGHT)
    elif operation == TOTAL:
        total(registers, OUT, LEFT, RIGHT)
    elif operation == DIFFERENCE:
        difference(registers, OUT, LEFT, RIGHT)
    elif operation == SQUARES:
        squares_product(registers, OUT, LEFT, 3, RIGHT)
    elif operation == INVERSE:
        invert(registers, OUT, LEFT)
    else:
        reduce_canonically(registers, OUT, LEFT)


@kernel
def run_digest(digest: Words) -> None:
    """Reduce a digest modulo the group's order."""
    reduce_digest(digest)


@kernel
def run_hash(digest: Words, message: Words) -> None:
    """Hash a block."""
    hash_block(digest, message)


@pytest.fixture
def registers() -> Words:
    """Return a register file."""
    return new_scratch().registers


def fill(random: Random, element: Words) -> list[int]:
    """Fill an element with limbs, at and within their limits, and return its numbers."""
    for limb in range(LIMBS):
        for lane in range(LANES):
            element[limb, lane] = random.choice(
                [
                    0,
                    STORED_BOUND,
                    LIMB_MASK,
                    LIMB_MASK + 1,
                    STORED_BOUND - random.randrange(1 << 20),
                    random.randrange(STORED_BOUND + 1),
                ]
            )
    return number_of(element)


@pytest.mark.parametrize(
    ("operation", "expected"),
    [
        (PRODUCT, lambda a, b: a * b),
        (TOTAL, lambda a, b: a + b),
        (DIFFERENCE, lambda a, b: a - b),
        (SQUARES, lambda a, b: a**8 * b),
    ],
    ids=["product", "sum", "difference", "squares"],
)
def test_field_operations_match_python_integers_for_extreme_limbs(
    registers: Words, operation: int, expected: Callable[[int, int], int]
) -> None:
    """Results are right modulo the prime, and may be stored, whatever the limbs were."""
    random = Random(3)
    for _ in range(400):
        left, right = fill(random, registers[LEFT]), fill(random, registers[RIGHT])
        run(registers, operation)
        wanted = [expected(a, b) % PRIME for a, b in zip(left, right, strict=True)]
        assert [number % PRIME for number in number_of(registers[OUT])] == wanted
        assert int(abs(registers[OUT].view(np.int64)).max()) <= STORED_BOUND


@pytest.mark.parametrize(
    ("operation", "expected"),
    [
        (PRODUCT, lambda a, b: a * b),
        (DIFFERENCE, lambda a, b: a - b),
        (SQUARES, lambda a, b: a**8 * b),
    ],
    ids=["product", "difference", "squares"],
)
def test_field_operations_are_correct_for_every_mix_of_min_and_max_limbs(
    registers: Words, operation: int, expected: Callable[[int, int], int]
) -> None:
    for corner in combinations((0, STORED_BOUND), repeat=LIMBS):
        registers[LEFT] = np.array(corner, np.uint64)[:, np.newaxis]
        registers[RIGHT] = STORED_BOUND
        left, right = number_of(registers[LEFT])[0], number_of(registers[RIGHT])[0]
        run(registers, operation)
        found = {number % PRIME for number in number_of(registers[OUT])}
        assert found == {expected(left, right) % PRIME}


def test_reduction_is_correct_for_numbers_around_the_prime(registers: Words) -> None:
    """Exactly the numbers from the prime on are lowered by it."""
    for number in [*range(40), *range(PRIME - 40, 2**255), 2**255 - 1]:
        registers[LEFT] = np.array(limbs_of(number), np.uint64)[:, np.newaxis]
        run(registers, REDUCTION)
        assert number_of(registers[OUT]) == [number % PRIME] * LANES
    random = Random(5)
    for _ in range(200):
        numbers = fill(random, registers[LEFT])
        run(registers, REDUCTION)
        assert number_of(registers[OUT]) == [number % PRIME for number in numbers]
        assert int(registers[OUT].max()) <= LIMB_MASK


def test_number_times_its_inverse_is_one_and_zero_inverts_to_zero(registers: Words) -> None:
    random = Random(9)
    for _ in range(5):
        numbers = fill(random, registers[LEFT])
        run(registers, INVERSE)
        for number, inverse in zip(numbers, number_of(registers[OUT]), strict=True):
            assert number * inverse % PRIME == (number % PRIME != 0)


def reduced_digests(numbers: list[int]) -> list[int]:
    """Reduce numbers below 2⁵¹² modulo the order, given as SHA-512 leaves them."""
    digest = np.zeros((9, LANES), np.uint64)
    for lane, number in enumerate(numbers):
        digest[:8, lane] = np.frombuffer(number.to_bytes(64, "little"), ">u8")
    run_digest(digest)
    return [int.from_bytes(digest[:4, lane].tobytes(), "little") for lane in range(len(numbers))]


def test_digests_are_reduced_modulo_the_group_order() -> None:
    random = Random(13)
    edges = [0, 1, ORDER - 1, ORDER, ORDER + 1, 2**252 - 1, 2**252, 2**253, 2**512 - 1]
    edges += [2**512 // ORDER * ORDER + step for step in (-1, 0, 1)]
    edges += [(1 << bit) - 1 for bit in range(250, 512, 7)]
    numbers = edges + [random.getrandbits(512) for _ in range(800)]
    for start in range(0, len(numbers), LANES):
        part = numbers[start : start + LANES]
        assert reduced_digests(part) == [number % ORDER for number in part]


def test_sha512_in_each_lane_matches_hashlib() -> None:
    texts = [bytes([lane]) * (10 * lane) for lane in range(LANES)]
    message, digest = np.zeros((16, LANES), np.uint64), np.zeros((8, LANES), np.uint64)
    digest[:] = np.array(INITIAL, np.uint64)[:, np.newaxis]
    for lane, text in enumerate(texts):
        padded = text + b"\x80" + bytes(119 - len(text)) + (8 * len(text)).to_bytes(8, "big")
        message[:, lane] = np.frombuffer(padded, ">u8")
    run_hash(digest, message)
    found = [digest[:, lane].astype(">u8").tobytes() for lane in range(LANES)]
    assert found == [hashlib.sha512(text).digest() for text in texts]


def test_code_generation_rejects_limbs_that_could_overflow() -> None:
    field = field_for(None)
    large = FieldElement((splat(0),) * LIMBS, (2**64,) * LIMBS)
    with pytest.raises(AssertionError):
        field.factor(large)
    with pytest.raises(AssertionError):
        field.element([splat(0)])
