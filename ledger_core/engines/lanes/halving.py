"""Half-length scalars in vectors: from k to short c and d, with c·k = d modulo 8·L, and c odd.

The curve's group has order 8·L. If c has no common divisor with 8·L, multiplying a point by c gives
the identity only if the point is the identity. So [S]B - [k]A - R is the identity exactly if [c·S]B
- [d]A - [c]R is. The scalars c and d need half as many doublings as k (Pornin, "Optimized lattice
basis reduction in dimension 2, and fast Schnorr and EdDSA signature verification", 2020).

Euclid's algorithm on 8·L and k gives pairs (r, t) with t·k = r modulo 8·L. r shrinks, t grows, and
half-way both are short. The t of two consecutive pairs are never both even, so an odd one can be
chosen as c.

This is Lehmer's version. The first 53 bits of the long numbers, as a double, determine several
quotients. These are combined in a matrix, and only then applied to the long numbers. Because of
rounding, a quotient may be slightly wrong. Then c and d may be slightly longer, but they are still
correct: *every* integer matrix preserves t·k = r.

The long numbers are sums of doubles, each a multiple of its weight 2²⁶ⁱ, and all their sums and
products are exact. A step never makes r larger, except for rounding errors of at most 2⁻²⁰ of r,
even with the largest matrix. t has room for six of the largest matrices. So nothing can overflow,
for any k.
"""

from collections.abc import Sequence

from llvmlite import ir
from numba.core import cgutils as numba_cgutils

from ledger_core.engines.lanes.arrays import Array, operation
from ledger_core.engines.lanes.curve import ORDER
from ledger_core.engines.lanes.field import Field
from ledger_core.engines.lanes.layout import LANES
from ledger_core.engines.lanes.scalars import multiplied
from ledger_core.engines.lanes.vectors import (
    INDEX,
    VECTOR,
    LoopVariables,
    Value,
    real_bits,
    splat,
    splat_real,
)

cgutils: Value = numba_cgutils

_BITS = 26
"""Number of bits in a limb."""

_LONG = 10
"""The number of limbs of r, which is below 2²⁵⁶."""

_SHORT = 7
"""Number of limbs of the short scalar t. Each matrix makes t longer by up to 24 bits, and so does
the last step."""

_MATRIX_END = 2.0**24
"""The upper limit for the sum of the magnitudes in a row of a matrix."""

_ROUNDS = 6
"""Number of matrices that are applied. Each has up to 24 bits; together, they remove 128 bits from
k. For one k in a hundred, some of these bits remain."""

_STEPS = 6
"""Number of pairs of quotients that are combined in one matrix. A quotient of Euclid's algorithm
has 2.4 bits on average."""

_HALF_WAY = 2.0**127.5
"""The square root of 8·L. The halving stops as soon as r is below this number; t is then below it
too."""

_ROUNDER = 3 * 2.0**51
"""Adding this to a smaller double, and then subtracting it again, rounds the double to an
integer."""

_UNIT = 2.0**52
"""An integer below 2⁵² that is written into the low bits of this double is added to it exactly."""

_LIMB_MAX = 2.0**_BITS
"""The largest magnitude of a limb, in units of its weight, before and after each matrix."""

_PRODUCT_MAX = _MATRIX_END * _LIMB_MAX
"""The largest magnitude of a limb after a matrix row was applied and before carrying, in units of
its weight."""

assert _PRODUCT_MAX < _UNIT / 2, "it is exact, and can be rounded"
assert _LIMB_MAX / 2 + _PRODUCT_MAX / 2**_BITS + 1 <= _LIMB_MAX, "what stays, and what comes up"
assert _MATRIX_END ** (_ROUNDS + 1) < 2.0 ** (_BITS * _SHORT - 1), "t has room"


@operation("scalars")
def halve_scalars(field: Field, scalars: Array) -> None:
    """Replace each scalar k by two scalars of half its length, d and c, with c·k = d modulo 8·L.

    Each S is multiplied by c, modulo L. The array then contains d, c·S and c.

    Args:
        field: Generates the code.
        scalars: k, S, and room for c, in four words each, shape (13, LANES).
    """
    address = scalars.at(ir.Constant(INDEX, 0), LANES, 12)
    words = [field.load_vector(address, index) for index in range(8)]
    d, c = _Halving(field).halves(words[:4])
    product = multiplied(field, c[:3], words[4:])
    for index, word in enumerate([*d, *product, *c]):
        field.store_vector(word, address, index)


class _Halving:
    """Generates Euclid's algorithm, which halves the length of scalars."""

    def __init__(self, field: Field) -> None:
        self._field = field
        self._builder = field.builder

    def halves(self, scalar: Sequence[Value]) -> tuple[list[Value], list[Value]]:
        """Return the half-length scalars d and c of a scalar, in four words each; c is positive."""
        # The first two pairs (r, t) are (8·L, 0) and (k, 1), in the order of `_split_variables`.
        numbers = [*_limbs_of(8 * ORDER), *self._limbs_of_words(scalar)]
        numbers += [limb for t in (0, 1) for limb in _limbs_of(t)[:_SHORT]]
        variables = LoopVariables(self._field, numbers)
        with cgutils.for_range(self._builder, ir.Constant(INDEX, _ROUNDS)):
            numbers = variables.get()
            matrix = self._euclid_matrix(*map(self._approximate, _split_variables(numbers)[:2]))
            upper, lower = (self._apply_row(numbers, row) for row in (matrix[:2], matrix[2:]))
            variables.set([*upper[:_LONG], *lower[:_LONG], *upper[_LONG:], *lower[_LONG:]])
        numbers = variables.get()
        last = self._apply_row(numbers, self._last_row(numbers))
        # Negating both r and t preserves t·k = r, and makes c positive.
        sign = self._sign_bit(self._field.as_words(self._approximate(last[_LONG:])))
        last = [self._signed(limb, sign) for limb in last]
        return self._words_of_limbs(last[:_LONG]), self._words_of_limbs(last[_LONG:])

    def _limbs_of_words(self, words: Sequence[Value]) -> list[Value]:
        """Convert four words to limbs. Each limb is a double, already multiplied by its weight."""
        limbs = []
        for place in range(_LONG):
            word, shift = divmod(_BITS * place, 64)
            limb = self._field.shift_right(words[word], shift)
            if shift > 64 - _BITS and word < 3:
                rest = self._field.shift_left(words[word + 1], 64 - shift)
                limb = self._field.any_bit(limb, rest)
            unit = _UNIT * 2.0 ** (_BITS * place)
            low_bits = self._field.masked(limb, 2**_BITS - 1)
            real = self._field.as_reals(self._field.any_bit(low_bits, splat(real_bits(unit))))
            limbs.append(self._builder.fsub(real, splat_real(unit)))
        return limbs

    def _approximate(self, limbs: Sequence[Value]) -> Value:
        """Return a long number as a rounded double; its sign is always right."""
        total = limbs[-1]
        for limb in limbs[-2::-1]:
            total = self._builder.fadd(total, limb)
        return total

    def _euclid_matrix(self, first: Value, second: Value) -> list[Value]:
        """Return the matrix that combines several steps of Euclid's algorithm, row by row.

        Args:
            first: The larger number, as a double.
            second: The smaller number, as a double.
        """
        one = splat_real(1)
        zero = splat_real(0)
        all_bits = splat(-1)
        state = LoopVariables(self._field, [first, second, one, zero, zero, one, all_bits])
        with cgutils.for_range(self._builder, ir.Constant(INDEX, _STEPS)):
            a, b, *rows, active_lanes = state.get()
            upper: Sequence[Value] = rows[:2]
            lower: Sequence[Value] = rows[2:]
            a, upper, active_lanes = self._divide_once((a, b), (upper, lower), active_lanes)
            b, lower, active_lanes = self._divide_once((b, a), (lower, upper), active_lanes)
            state.set([a, b, *upper, *lower, active_lanes])
        return state.get()[2:6]  # the two rows, without the numbers and the mask of lanes

    def _divide_once(
        self, numbers: Sequence[Value], rows: Sequence[Sequence[Value]], active_lanes: Value
    ) -> tuple[Value, Sequence[Value], Value]:
        """Apply one step of Euclid's algorithm to two numbers, and to the rows of the matrix.

        The first number is divided by the second, and the quotient is rounded. This many times, the
        second number is subtracted from the first, and the second row from the first row. In a
        lane, the rows stop changing when r has half the length, or when a row would become too
        large.
        """
        field = self._field
        builder = self._builder
        rounder = splat_real(_ROUNDER)
        quotient = builder.fdiv(*numbers)
        # The quotient, rounded to an integer and negated (see `_ROUNDER`).
        negated = builder.fsub(builder.fsub(rounder, quotient), rounder)
        row = [field.fused(negated, b, a) for a, b in zip(*rows, strict=True)]
        size = builder.fadd(*map(self._magnitude, row))
        is_useful = builder.and_(
            builder.fcmp_ordered(">=", self._magnitude(numbers[1]), splat_real(_HALF_WAY)),
            builder.fcmp_ordered("<", size, splat_real(_MATRIX_END)),
        )
        active_lanes = builder.and_(active_lanes, builder.sext(is_useful, VECTOR))
        is_active = builder.icmp_signed("<", active_lanes, splat(0))
        new_row = [
            builder.select(is_active, new, old) for new, old in zip(row, rows[0], strict=True)
        ]
        return field.fused(negated, numbers[1], numbers[0]), new_row, active_lanes

    def _magnitude(self, real: Value) -> Value:
        return self._field.as_reals(self._field.masked(self._field.as_words(real), 2**63 - 1))

    def _apply_row(self, numbers: Sequence[Value], factors: Sequence[Value]) -> list[Value]:
        """Return a new pair (r, t): the sum of two old pairs, each multiplied by a factor."""
        r0, r1, t0, t1 = _split_variables(numbers)
        return [*self._combine(r0, r1, factors), *self._combine(t0, t1, factors)]

    def _combine(
        self, left: Sequence[Value], right: Sequence[Value], factors: Sequence[Value]
    ) -> list[Value]:
        """Multiply two long numbers by a factor each, add the products, and carry between limbs."""
        builder = self._builder
        carry = None
        limbs = []
        for place, (a, b) in enumerate(zip(left, right, strict=True)):
            limb = self._field.fused(factors[0], a, builder.fmul(factors[1], b))
            up = None
            if place + 1 < len(left):
                rounder = splat_real(_ROUNDER * 2.0 ** (_BITS * (place + 1)))
                up = builder.fsub(builder.fadd(limb, rounder), rounder)
                limb = builder.fsub(limb, up)
            limbs.append(limb if carry is None else builder.fadd(limb, carry))
            carry = up
        return limbs

    def _last_row(self, numbers: Sequence[Value]) -> list[Value]:
        """Return the factors that combine the last two pairs (r, t) into the result.

        The result is the pair with the smaller r if its t is odd. If its t is even, a multiple of
        this pair is subtracted from the other pair, whose t is odd. The multiple is chosen so that
        r and t have about the same length.
        """
        builder = self._builder
        rounder = splat_real(_ROUNDER)
        r0, r1, t0, t1 = map(self._approximate, _split_variables(numbers))
        is_second = builder.fcmp_ordered("<", self._magnitude(r1), self._magnitude(r0))
        # `near` belongs to the pair with the smaller r, `far` to the other pair.
        near, far = self._exchanged(is_second, r0, r1)
        near_t, far_t = self._exchanged(is_second, t0, t1)
        # Add ±t to each r, so that the magnitudes add up in `near`: the quotient then weighs both.
        sign = self._sign_bit(self._field.differing(*map(self._field.as_words, (near, near_t))))
        near, far = (
            builder.fadd(r, self._signed(t, sign)) for r, t in ((near, near_t), (far, far_t))
        )

        # The multiple to subtract, which must not overflow.
        quotient = builder.fdiv(far, near)
        for order, edge in (("<", _MATRIX_END - 2), (">", 2 - _MATRIX_END)):
            is_inside = builder.fcmp_ordered(order, quotient, splat_real(edge))
            quotient = builder.select(is_inside, quotient, splat_real(edge))
        negated = builder.fsub(builder.fsub(rounder, quotient), rounder)

        # Whether the t of the pair with the smaller r is even.
        lowest_limbs = [part[0] for part in _split_variables(numbers)[2:]]
        half = builder.fmul(self._exchanged(is_second, *lowest_limbs)[0], splat_real(0.5))
        rounded = builder.fsub(builder.fadd(half, rounder), rounder)
        is_even = builder.fcmp_ordered("==", rounded, half)

        near_factor = builder.select(is_even, negated, splat_real(1))
        far_factor = builder.select(is_even, splat_real(1), splat_real(0))
        return self._exchanged(is_second, near_factor, far_factor)

    def _exchanged(self, condition: Value, first: Value, second: Value) -> list[Value]:
        """Return two vectors, exchanged in the lanes where a condition holds."""
        select = self._builder.select
        return [select(condition, second, first), select(condition, first, second)]

    def _sign_bit(self, words: Value) -> Value:
        return self._field.masked(words, 1 << 63)

    def _signed(self, real: Value, sign: Value) -> Value:
        """Negate a double in the lanes in which `sign` has its highest bit set."""
        return self._field.as_reals(self._field.differing(self._field.as_words(real), sign))

    def _words_of_limbs(self, limbs: Sequence[Value]) -> list[Value]:
        """Return a long number as four words, in two's complement."""
        field = self._field
        builder = self._builder

        # Limbs as integers, then pairs of limbs, then words.
        integers = []
        for place, limb in enumerate(limbs):
            scale = splat_real(2.0 ** (-_BITS * place))
            real = field.fused(limb, scale, splat_real(_ROUNDER))
            integers.append(builder.sub(field.as_words(real), splat(real_bits(_ROUNDER))))

        if len(integers) % 2:
            integers.append(splat(0))
        carry = splat(0)
        pieces = []
        for low, high in zip(integers[::2], integers[1::2], strict=True):
            total = field.sum(low, field.shift_left(high, _BITS), carry)
            pieces.append(field.masked(total, 2 ** (2 * _BITS) - 1))
            carry = builder.ashr(total, splat(2 * _BITS))
        # Extend the sign to five pieces of 52 bits, which cover four words.
        pieces += [field.masked(carry, 2 ** (2 * _BITS) - 1)] * (5 - len(pieces))

        words = []
        for index in range(4):
            first, shift = divmod(64 * index, 2 * _BITS)
            upper = field.shift_left(pieces[first + 1], 2 * _BITS - shift)
            words.append(field.any_bit(field.shift_right(pieces[first], shift), upper))
        return words


def _limbs_of(number: int) -> list[Value]:
    """Return the limbs of a constant."""
    places = (_BITS * place for place in range(_LONG))
    return [splat_real(float(number & (((1 << _BITS) - 1) << place))) for place in places]


def _split_variables(numbers: Sequence[Value]) -> tuple[Sequence[Value], ...]:
    """Split the variables of the algorithm: the limbs of both r, then of both t."""
    return (
        numbers[:_LONG],
        numbers[_LONG : 2 * _LONG],
        numbers[2 * _LONG : 2 * _LONG + _SHORT],
        numbers[2 * _LONG + _SHORT :],
    )
