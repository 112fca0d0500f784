"""Half-length scalars: right for every k, and short for nearly all."""

from random import Random

import numpy as np
import pytest

from ledger_core.engines.lanes.compiling import kernel
from ledger_core.engines.lanes.curve import ORDER
from ledger_core.engines.lanes.halving import halve_scalars
from ledger_core.engines.lanes.layout import LANES, Words

pytestmark = pytest.mark.heavy  # compiled lanes

SHORT_BITS = 134
"""What 34 digits of four bits surely hold, with their sign."""


@kernel
def run(scalars: Words) -> None:
    """Halve the scalars of all lanes."""
    halve_scalars(scalars)


def halved(k: list[int], s: list[int]) -> list[tuple[int, int, int]]:
    """Return d, c, and the product of c and S, for each k and S."""
    scalars = np.zeros((13, LANES), np.uint64)
    for lane, pair in enumerate(zip(k, s, strict=True)):
        data = b"".join(number.to_bytes(32, "little") for number in pair)
        scalars[:8, lane] = np.frombuffer(data, np.uint64)
    run(scalars)
    found = []
    for lane in range(len(k)):
        d, product, c = (scalars[at : at + 4, lane].tobytes() for at in (0, 4, 8))
        signed = (int.from_bytes(number, "little", signed=True) for number in (d, c))
        found.append((*signed, int.from_bytes(product, "little")))
    return found


def edges() -> list[int]:
    """Return k that are unusual: small, round, near a fraction of L, and with short halves."""
    numbers = [0, 1, 2, 8, ORDER - 1, ORDER - 2, ORDER // 2, ORDER // 2 + 1]
    numbers += [(1 << bit) + step for bit in range(2, 252) for step in (-1, 0, 1)]
    numbers += [
        8 * ORDER * over // under % ORDER for under in range(2, 40) for over in range(under)
    ]
    numbers += [pow(c, -1, ORDER) * d % ORDER for c in range(1, 60) for d in (1, 2, 8, 2**60, -1)]
    return numbers


def test_half_length_scalars_satisfy_their_congruence_for_every_input() -> None:
    """c·k is d modulo 8·L with an odd, positive c, so that no point of small order gets lost."""
    random = Random(17)
    numbers = edges() + [random.randrange(ORDER) for _ in range(4_000)]
    factors = [0, 1, ORDER - 1, ORDER, 2**256 - 1]
    for start in range(0, len(numbers), LANES):
        k = numbers[start : start + LANES]
        s = [random.choice([*factors, random.randrange(ORDER)]) for _ in k]
        for number, factor, (d, c, product) in zip(k, s, halved(k, s), strict=True):
            assert c > 0, number
            assert c % 2 == 1, number
            assert (c * number - d) % (8 * ORDER) == 0, number
            assert product == c * factor % ORDER, number


def test_nearly_all_halved_scalars_fit_the_short_bit_length() -> None:
    """More than 34 digits are needed for less than one k of hundreds."""
    random, count, long = Random(19), 4_000, 0
    for _ in range(0, count, LANES):
        k = [random.randrange(ORDER) for _ in range(LANES)]
        long += sum(max(abs(d), c).bit_length() > SHORT_BITS for d, c, _ in halved(k, k))
    assert long < count // 400
