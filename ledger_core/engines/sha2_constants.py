"""The constants of SHA-256 and SHA-512 (FIPS 180-4), computed from prime numbers.

SHA-256 uses the first 32 bits of these words.
"""

from collections.abc import Iterator

_ROUNDS = 80
"""Number of rounds of SHA-512; SHA-256 has 64."""

_WORD_END = 2**64


def _primes() -> Iterator[int]:
    """Yield all prime numbers in order."""
    found: list[int] = []
    number = 2
    while True:
        if all(number % prime for prime in found):
            found.append(number)
            yield number
        number += 1


def _integer_root(number: int, degree: int) -> int:
    """Return the integer part of a number's root, found by bisection."""
    low = 0
    high = 1 << number.bit_length() // degree + 1
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (middle, high) if middle**degree <= number else (low, middle)
    return low


def _root_fractions(count: int, degree: int) -> tuple[int, ...]:
    """Return the first 64 fractional bits of the roots of the first primes.

    Args:
        count: The number of primes.
        degree: 2 for square roots, 3 for cube roots.
    """
    primes = _primes()
    roots = (_integer_root(next(primes) << 64 * degree, degree) for _ in range(count))
    return tuple(root % _WORD_END for root in roots)


ROUND_CONSTANTS = _root_fractions(_ROUNDS, 3)
"""The constant of each round: fractional bits of the cube roots of primes."""

INITIAL = _root_fractions(8, 2)
"""The hash state before the first block: fractional bits of the square roots of primes."""

assert ROUND_CONSTANTS[79] == 0x6C44198C4A475817, "the last word of the standard's table"
assert INITIAL[7] == 0x5BE0CD19137E2179, "the last word of the standard's initial state"
