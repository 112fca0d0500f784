"""Arithmetic modulo the group's order L in vectors; reduces a digest of 512 bits to 253 bits.

A digest is split into 24 signed limbs of 21 bits. So products with the small limbs of L can be
added in 64 bits. 2²⁵² equals -c modulo L, where c = L - 2²⁵² has 125 bits. To remove a limb of
weight 2²⁵²⁺²¹ⁱ, it is multiplied by the six limbs of -c, and the products are added to six lower
limbs. The reference implementation of Ed25519 does the same, but for one number at a time.
"""

from collections.abc import Sequence

from ledger_core.engines.lanes.curve import ORDER
from ledger_core.engines.lanes.vectors import Value, Vectors, splat

_BITS = 21

_LIMBS = 24

_KEPT = 12
"""Number of limbs that remain after the reduction. Their weights are below 2²⁵²."""

# Number of limbs of the shorter factor of a product, and of the longer one.
_SHORT = 9
_LONG = 13

_FOLD = (666643, 470296, 654183, -997805, 136657, -683901)
"""The limbs of 2²⁵² modulo L."""

assert sum(limb << _BITS * index for index, limb in enumerate(_FOLD)) == 2**252 - ORDER


def reduced(code: Vectors, digest: list[Value]) -> list[Value]:
    """Reduce a number modulo L, and return the result as four little-endian words.

    Args:
        code: Generates the code.
        digest: Eight little-endian words in each lane.
    """
    return _reduced(_Limbs(code, _split_into_limbs(code, digest, _LIMBS)))


def multiplied(code: Vectors, left: Sequence[Value], right: Sequence[Value]) -> list[Value]:
    """Return a product modulo L, fully reduced, as four little-endian words.

    Args:
        code: Generates the code.
        left: Three little-endian words in each lane, below 2¹⁸⁹.
        right: Four little-endian words in each lane.
    """
    short = _split_into_limbs(code, left, _SHORT)
    long = _split_into_limbs(code, right, _LONG)
    columns = [splat(0)] * _LIMBS
    for i, a in enumerate(short):
        for j, b in enumerate(long):
            columns[i + j] = code.sum(columns[i + j], code.builder.mul(a, b))
    limbs = _Limbs(code, columns)
    limbs.carry(range(_LIMBS - 1))
    return _reduced(limbs)


def _split_into_limbs(code: Vectors, words: Sequence[Value], count: int) -> list[Value]:
    """Split words into `count` limbs; the last limb contains all remaining bits of its word."""
    limbs = []
    for place in range(count):
        word, shift = divmod(_BITS * place, 64)
        limb = code.shift_right(words[word], shift)
        if shift > 64 - _BITS and word + 1 < len(words):
            limb = code.any_bit(limb, code.shift_left(words[word + 1], 64 - shift))
        limbs.append(limb if place == count - 1 else code.masked(limb, 2**_BITS - 1))
    return limbs


def _reduced(limbs: "_Limbs") -> list[Value]:
    """Reduce the number modulo L, and return it as four words."""
    for index in range(23, 17, -1):
        limbs.fold(index)
    limbs.carry_rounded(range(6, 17, 2))
    limbs.carry_rounded(range(7, 16, 2))
    for index in range(17, 11, -1):
        limbs.fold(index)
    limbs.carry_rounded(range(0, 11, 2))
    limbs.carry_rounded(range(1, 12, 2))
    limbs.fold(12)
    limbs.carry(range(12))
    limbs.fold(12)
    limbs.carry(range(11))
    return [limbs.word(index) for index in range(4)]


class _Limbs:
    """A number in each lane, as 24 signed limbs; its methods generate code that changes them."""

    def __init__(self, code: Vectors, limbs: list[Value]) -> None:
        self._code = code
        self._limbs = limbs

    def fold(self, index: int) -> None:
        """Remove a limb with index 12 or higher: add its value modulo L to lower limbs."""
        high = self._limbs[index]
        for place, factor in enumerate(_FOLD, index - _KEPT):
            self._limbs[place] = self._code.sum(self._limbs[place], self._code.scaled(high, factor))
        self._limbs[index] = splat(0)

    def carry_rounded(self, indexes: range) -> None:
        """Reduce limbs to values from -2²⁰ to 2²⁰, and carry the rest to the next limbs."""
        for index in indexes:
            self._carry(index, self._code.sum(self._limbs[index], splat(1 << _BITS - 1)))

    def carry(self, indexes: range) -> None:
        """Reduce limbs to values from 0 to 2²¹ - 1, and carry the rest to the next limbs."""
        for index in indexes:
            self._carry(index, self._limbs[index])

    def _carry(self, index: int, rounded: Value) -> None:
        carry = self._code.builder.ashr(rounded, splat(_BITS))
        self._limbs[index + 1] = self._code.sum(self._limbs[index + 1], carry)
        self._limbs[index] = self._code.builder.sub(
            self._limbs[index], self._code.shift_left(carry, _BITS)
        )

    def word(self, index: int) -> Value:
        """Return one of the four words of the reduced number. None of its limbs may be negative."""
        parts = []
        for place in range(_KEPT):
            shift = _BITS * place - 64 * index
            if 0 <= shift < 64:
                parts.append(self._code.shift_left(self._limbs[place], shift))
            elif -_BITS < shift < 0:
                parts.append(self._code.shift_right(self._limbs[place], -shift))
        return self._code.any_bit(*parts)
