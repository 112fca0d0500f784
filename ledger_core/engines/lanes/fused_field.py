"""Multiplication by fused multiply-add on doubles, for processors without `vpmadd52`.

`ledger_core.engines.lanes.field` explains limbs, elements, factors, bounds and offsets.

A fused operation rounds only once, so it can split a product of two integers exactly, at any bit.
With a and b of at most 51 bits, as doubles, and the constant C = 1.5·2¹⁰³,

    t = a·b + C            is rounded to a multiple of 2⁵¹: the upper half h·2⁵¹ on top of C
    l = a·b - (t - C)      is exact

Every t lies between 2¹⁰³ and 2¹⁰⁴. So the 64 bits of t, *read as an integer*, are the bits of C
plus h. A constant of 1.5·2⁵² is added to l, for the same purpose. So the halves are added as
integers, without rounding. The sum of the constants is known while code is generated; it becomes
the elements' `offsets`. (Emmart, Zheng and Weems, "Faster modular exponentiation using double
precision floating point arithmetic on the GPU", ARITH 2018.)

Two products with the same weight share constants: the second product starts from the first t
instead of C, and the two l are added as doubles. This requires that l is at most half of 2⁵¹, which
is true if doubles are rounded to the nearest, the default in every thread.

Limbs may have any sign. The limbs of a factor are centred around zero. To centre a limb, 2⁵⁰ is
added before its carry is extracted, and subtracted afterwards. This number is called *half a limb*,
and has nothing to do with the halves of a product. With `has_halves`, a product's offsets already
contain it, which saves an addition when the product becomes a factor.
"""

from collections.abc import Callable
from typing import ClassVar

from llvmlite import ir
from numba.core import cgutils as numba_cgutils

from ledger_core.engines.lanes.field import WORD_END, WRAP, Factor, Field, FieldElement
from ledger_core.engines.lanes.layout import LIMB_BITS, LIMB_MASK, LIMBS
from ledger_core.engines.lanes.vectors import (
    INDEX,
    REALS,
    VECTOR,
    Value,
    real_bits,
    splat,
    splat_real,
)

cgutils: Value = numba_cgutils

_STORED_BOUND = 2**58
"""The largest magnitude of an element's limb in memory: enough for products, and for some sums."""

_FACTOR_BOUND = 2**50 + 2**16
"""The largest magnitude of a factor's limb: half of 2⁵¹, plus a carry."""

_PRODUCT_MAX = 2**102
"""The largest product of two limbs that can be split. With a larger one, t in the module's formula
would not lie between 2¹⁰³ and 2¹⁰⁴."""

_SPLITTER = 3 * 2.0**102
"""The constant C in the module's formula, which splits a product."""

_LIFTED = 3 * 2.0**51
"""The constant that is added to l in the module's formula: the middle between 2⁵² and 2⁵³."""

_UNIT = 2**52
"""If an integer below 2⁵² is added to this number, the low 52 bits of the resulting double are that
integer."""

_HALF_LIMB = 2 ** (LIMB_BITS - 1)

_RAISE = 2**63 + _HALF_LIMB
"""The constant that is added to a word before its carry is extracted, unless the word already has a
suitable offset."""

_HALF_SHARE = _HALF_LIMB // WRAP * 2**LIMB_BITS
"""This makes each limb of a product larger by half a limb. It is added to the constant C of the
module's formula, in the columns that are later multiplied by 19."""


class FusedField(Field):
    """Generates field arithmetic: multiplications on doubles, all else on integers."""

    stored_bound: ClassVar[int] = _STORED_BOUND

    def __init__(self, builder: Value) -> None:
        super().__init__(builder)
        self._places: dict[tuple[int, int], tuple[Value, Factor, Value]] = {}

    def storable(self, element: FieldElement) -> FieldElement:
        """Remove the offsets, and carry if limbs are too large to be stored."""
        if max(element.bounds) > _STORED_BOUND:
            return self.carried(element)
        return FieldElement(self._with_offsets(element, (0,) * LIMBS), element.bounds)

    def variable_limbs(self, element: FieldElement) -> tuple[Value, ...]:
        """Return an element's limbs with the offsets that products have.

        So a product can become a loop variable without conversion.
        """
        assert max(element.bounds) <= _STORED_BOUND, element.bounds
        return self._with_offsets(element, _OFFSETS)

    def element_of_variable(self, limbs: list[Value]) -> FieldElement:
        """Return an element from the limbs of a loop variable; the inverse of `variable_limbs`."""
        return FieldElement(tuple(limbs), (_STORED_BOUND,) * LIMBS, _OFFSETS)

    def _with_offsets(self, element: FieldElement, offsets: tuple[int, ...]) -> tuple[Value, ...]:
        """Return an element's limbs, with their offsets changed to `offsets`."""
        return tuple(
            limb if (wanted - have) % WORD_END == 0 else self.sum(limb, splat(wanted - have))
            for limb, wanted, have in zip(element.limbs, offsets, element.offsets, strict=True)
        )

    def add(self, left: FieldElement, right: FieldElement) -> FieldElement:
        """Add two elements without carrying."""
        return FieldElement(
            tuple(self.sum(a, b) for a, b in zip(left.limbs, right.limbs, strict=True)),
            tuple(a + b for a, b in zip(left.bounds, right.bounds, strict=True)),
            tuple(a + b for a, b in zip(left.offsets, right.offsets, strict=True)),
        )

    def subtract(self, left: FieldElement, right: FieldElement) -> FieldElement:
        """Subtract `right` from `left` without carrying."""
        return FieldElement(
            tuple(self.builder.sub(a, b) for a, b in zip(left.limbs, right.limbs, strict=True)),
            tuple(a + b for a, b in zip(left.bounds, right.bounds, strict=True)),
            tuple(a - b for a, b in zip(left.offsets, right.offsets, strict=True)),
        )

    def factor(self, element: FieldElement) -> Factor:
        """Convert an element to a factor: carry all limbs at once, and convert them to doubles.

        Half a limb is added to each limb first, so that the carry is rounded to the nearest
        integer. Other offsets only keep words positive. They move to the next limb with the carry,
        and are subtracted there when the limb is converted.
        """
        new_offsets = self._positive_offsets(element)
        words = self._with_offsets(element, new_offsets)
        carries = [self.shift_right(word, LIMB_BITS) for word in words]
        wrapped = self.scaled(carries[-1], WRAP)
        reals = []
        for index, (word, carry) in enumerate(zip(words, [wrapped, *carries[:-1]], strict=True)):
            carry_scale = WRAP if index == 0 else 1  # Limb 0 gets the highest limb's carry.
            low_bits = self.any_bit(self.masked(word, LIMB_MASK), splat(real_bits(_UNIT)))
            # The sum below has two offsets: one came with the carry, one is the limb's own half.
            carried_offset = carry_scale * (new_offsets[index - 1] >> LIMB_BITS)
            half = new_offsets[index] & LIMB_MASK
            carry_bound = ((element.bounds[index - 1] + _HALF_LIMB) >> LIMB_BITS) + 1
            low_bound = max(half, LIMB_MASK + 1 - half)
            assert low_bound + carry_scale * carry_bound <= _FACTOR_BOUND, "a small limb"
            real = self.as_reals(self.sum(low_bits, carry))
            reals.append(self.builder.fsub(real, splat_real(_UNIT + half + carried_offset)))
        return Factor(tuple(reals), (_FACTOR_BOUND,) * LIMBS)

    def _positive_offsets(self, element: FieldElement) -> tuple[int, ...]:
        """Return an offset for each limb that makes the limb's word positive.

        The low bits of the offset are half a limb. If a limb already has an offset that meets both
        conditions, this offset is kept.
        """
        new_offsets = []
        for offset, bound in zip(element.offsets, element.bounds, strict=True):
            have = offset % WORD_END
            is_half = abs((have & LIMB_MASK) - _HALF_LIMB) <= 2 * WRAP
            can_keep = is_half and bound <= have < WORD_END - bound
            new_offsets.append(have if can_keep else _RAISE)
            assert bound <= new_offsets[-1] < WORD_END - bound, "a word does not overflow"
        assert WRAP * (WORD_END >> LIMB_BITS) + LIMB_MASK < _UNIT, "a carried limb keeps its unit"
        return tuple(new_offsets)

    def loaded_factor(self, words: list[Value]) -> Factor:
        """Return a factor from five vectors that were loaded from a table.

        The table contains the bits of doubles.
        """
        return self.factor_of_variable(list(map(self.as_reals, words)))

    def factor_of_variable(self, limbs: list[Value]) -> Factor:
        """Return a factor from the limbs of a loop variable."""
        return Factor(tuple(limbs), (_FACTOR_BOUND,) * LIMBS)

    def factor_words(self, element: FieldElement) -> list[Value]:
        """Return an element's limbs as tables store them: as the bits of doubles."""
        return [self.as_words(limb) for limb in self.factor(element).limbs]

    def signed(self, factor: Factor, is_negative: Value) -> Factor:
        """Return a factor, negated in the lanes where `is_negative` is 1."""
        sign = self.shift_left(self.builder.zext(is_negative, VECTOR), 63)
        turned = (self.differing(self.as_words(limb), sign) for limb in factor.limbs)
        return Factor(tuple(map(self.as_reals, turned)), factor.bounds)

    def carried(self, element: FieldElement) -> FieldElement:
        """Carry between limbs, so that each limb is an integer from 0 to slightly above 2⁵¹."""
        limbs, bounds = self._without_negative_limbs(element)
        carries = [self.shift_right(limb, LIMB_BITS) for limb in limbs]
        low_bits = [self.masked(limb, LIMB_MASK) for limb in limbs]
        carry_bounds = [bound >> LIMB_BITS for bound in bounds]
        low_bounds = [min(bound, LIMB_MASK) for bound in bounds]
        carries = [self.scaled(carries[-1], WRAP), *carries[:-1]]
        carry_bounds = [WRAP * carry_bounds[-1], *carry_bounds[:-1]]
        return FieldElement(
            tuple(self.sum(a, b) for a, b in zip(low_bits, carries, strict=True)),
            tuple(low + up for low, up in zip(low_bounds, carry_bounds, strict=True)),
        )

    def _without_negative_limbs(
        self, element: FieldElement
    ) -> tuple[tuple[Value, ...], tuple[int, ...]]:
        """Remove the offsets, and add a multiple of the prime, so that no limb is negative."""
        if element.offsets == (0,) * LIMBS and max(element.bounds) < 2 * (LIMB_MASK + 1):
            return element.limbs, element.bounds  # already carried, or a constant
        prime = (2**LIMB_BITS - WRAP, *(LIMB_MASK,) * (LIMBS - 1))
        scale = 1
        while any(scale * a < b for a, b in zip(prime, element.bounds, strict=True)):
            scale *= 2
        new_offsets = tuple(scale * limb for limb in prime)
        bounds = tuple(a + b for a, b in zip(new_offsets, element.bounds, strict=True))
        assert max(bounds) < WORD_END, bounds
        return self._with_offsets(element, new_offsets), bounds

    def multiply(self, left: FieldElement | Factor, right: FieldElement | Factor) -> FieldElement:
        """Multiply two elements or factors, using 25 products of limbs."""
        return self._call_multiplier(
            "multiply", write_product, self._as_factor(left), self._as_factor(right)
        )

    def square(self, element: FieldElement | Factor) -> FieldElement:
        """Square an element or a factor."""
        return self._call_multiplier("square", write_square, self._as_factor(element))

    def _as_factor(self, number: FieldElement | Factor) -> Factor:
        return number if isinstance(number, Factor) else self.factor(number)

    def _call_multiplier(
        self, name: str, write: Callable[..., FieldElement], *factors: Factor
    ) -> FieldElement:
        """Generate a call of a function that multiplies; generate the function at its first call.

        A multiplication has 200 instructions. A single copy stays in the processor's cache and
        compiles quickly; a hundred copies would do neither.
        """
        assert all(max(factor.bounds) <= _FACTOR_BOUND for factor in factors), "for any factors"
        name = f"lanes_{name}"
        function = self.builder.module.globals.get(name) or self._generate_multiplier(
            name, write, len(factors)
        )
        result = cgutils.alloca_once(self.builder, VECTOR, size=LIMBS)
        self.builder.call(function, [result, *map(self._store_once, factors)])

        def load() -> list[Value]:
            return [self._load_limb(self, result, index) for index in range(LIMBS)]

        return FieldElement(load, *function.bounds_and_offsets)

    def _generate_multiplier(
        self, name: str, write: Callable[..., FieldElement], count: int
    ) -> Value:
        """Generate a function that takes the addresses of the result and of the factors."""
        kinds = [VECTOR.as_pointer(), *[REALS.as_pointer()] * count]
        function = ir.Function(self.builder.module, ir.FunctionType(ir.VoidType(), kinds), name)
        function.linkage = "internal"
        for attribute in ("noinline", "nounwind"):
            function.attributes.add(attribute)
        function.args[0].add_attribute("noalias")

        inner = FusedField(ir.IRBuilder(function.append_basic_block()))
        factors = [
            Factor(
                tuple(self._load_limb(inner, place, index) for index in range(LIMBS)),
                (_FACTOR_BOUND,) * LIMBS,
            )
            for place in function.args[1:]
        ]

        result = write(inner, *factors)
        for index, limb in enumerate(result.limbs):
            place = inner.builder.gep(function.args[0], [ir.Constant(INDEX, index)])
            inner.builder.store(limb, place)
        inner.builder.ret_void()
        function.bounds_and_offsets = result.bounds, result.offsets
        return function

    def _store_once(self, factor: Factor) -> Value:
        """Store a factor in memory, once in each block of code, and return its address."""
        key = id(factor), id(self.builder.block)
        if key not in self._places:
            place = cgutils.alloca_once(self.builder, REALS, size=LIMBS)
            for index, limb in enumerate(factor.limbs):
                target = self.builder.gep(place, [ir.Constant(INDEX, index)])
                self.builder.store(limb, target)
            # Kept, so that the ids stay unique.
            self._places[key] = place, factor, self.builder.block
        return self._places[key][0]

    @staticmethod
    def _load_limb(field: Field, place: Value, index: int) -> Value:
        """Load a limb of a factor or a result from memory."""
        return field.builder.load(field.builder.gep(place, [ir.Constant(INDEX, index)]))


def write_product(
    field: FusedField, left: Factor, right: Factor, *, has_halves: bool = True
) -> FieldElement:
    """Generate a multiplication.

    With `has_halves`, half a limb is added to each limb of the result.
    """
    columns = _Columns(field, has_halves=has_halves)
    for column in range(2 * LIMBS - 1):
        rows = range(max(column - LIMBS + 1, 0), min(column + 1, LIMBS))
        columns.add_products(column, [((left, i), (right, column - i)) for i in rows])
    return columns.folded()


def write_square(field: FusedField, factor: Factor, *, has_halves: bool = True) -> FieldElement:
    """Generate a squaring. Each product of two different limbs is computed once and doubled."""
    twice = Factor(
        tuple(field.builder.fadd(limb, limb) for limb in factor.limbs),
        tuple(2 * bound for bound in factor.bounds),
    )
    columns = _Columns(field, has_halves=has_halves)
    for column in range(2 * LIMBS - 1):
        rows = range((column + 1) // 2, min(column + 1, LIMBS))
        columns.add_products(
            column,
            [((factor if 2 * i == column else twice, i), (factor, column - i)) for i in rows],
        )
    return columns.folded()


_LimbProduct = tuple[tuple[Factor, int], tuple[Factor, int]]
"""Two limbs to multiply; each is given by its factor and its index in the factor."""


def _largest_magnitude(product: _LimbProduct) -> int:
    """Return the largest magnitude of a product of two limbs."""
    (a, i), (b, j) = product
    return a.bounds[i] * b.bounds[j]


class _Columns:
    """Ten columns for the halves of limb products; column i adds up the halves of weight 2⁵¹ⁱ."""

    def __init__(self, field: FusedField, *, has_halves: bool) -> None:
        self._field = field
        self._has_halves = has_halves
        self._sums: list[Value | None] = [None] * (2 * LIMBS)
        self._bounds = [0] * (2 * LIMBS)
        self._offsets = [0] * (2 * LIMBS)

    def add_products(self, column: int, products: list[_LimbProduct]) -> None:
        """Add limb products to a column, in pairs if the sum of two can still be split."""
        remaining = list(products)
        while remaining:
            together = [remaining.pop(0)]
            for other in remaining:
                if _largest_magnitude(together[0]) + _largest_magnitude(other) <= _PRODUCT_MAX:
                    together.append(other)
                    remaining.remove(other)
                    break
            self._add_together(column, together)

    def _add_together(self, column: int, products: list[_LimbProduct]) -> None:
        """Split one limb product, or the sum of two, and add the halves to their columns.

        The second product is added to the first product's upper half, as the module explains. Each
        lower half is at most 2⁵⁰, so the sum of two is at most 2⁵¹.
        """
        field = self._field
        size = sum(map(_largest_magnitude, products))
        # `_HALF_SHARE` goes once into each of the columns 5 to 9, with its first upper half.
        is_first = not self._offsets[column + 1]
        share = _HALF_SHARE if self._has_halves and is_first and column >= LIMBS - 1 else 0
        assert size + share <= _PRODUCT_MAX, "the upper half leaves its power of two"
        splitter = _SPLITTER + share
        # `before` is the C in the formula for l. At first it includes `_LIFTED`, so that the sum of
        # the lower halves gets this constant exactly once.
        upper = splat_real(splitter)
        before = splat_real(splitter + _LIFTED)
        lower = None
        for (a, i), (b, j) in products:
            # `upper` is t in the module's formula, and `rest` is l.
            upper = field.fused(a.limbs[i], b.limbs[j], upper)
            rest = field.fused(a.limbs[i], b.limbs[j], field.builder.fsub(before, upper))
            lower = rest if lower is None else field.builder.fadd(lower, rest)
            before = upper
        self._add(column + 1, upper, offset=splitter, bound=(size >> LIMB_BITS) + 1)
        self._add(column, lower, offset=_LIFTED, bound=len(products) * _HALF_LIMB)

    def _add(self, column: int, half: Value, *, offset: float, bound: int) -> None:
        word = self._field.as_words(half)
        before = self._sums[column]
        self._sums[column] = word if before is None else self._field.sum(before, word)
        self._offsets[column] += real_bits(offset)
        self._bounds[column] += bound

    def folded(self) -> FieldElement:
        """Reduce ten columns to five limbs: add 19 times column 5 + i to column i."""
        limbs = []
        bounds = []
        offsets = []
        for low in range(LIMBS):
            high = self._sums[low + LIMBS]
            # 19 = 9 + 9 + 1, because AVX2 cannot multiply words of 64 bits.
            ninefold = self._field.sum(self._field.shift_left(high, 3), high)
            limbs.append(self._field.sum(self._sums[low], ninefold, ninefold, high))
            bounds.append(self._bounds[low] + WRAP * self._bounds[low + LIMBS])
            offsets.append((self._offsets[low] + WRAP * self._offsets[low + LIMBS]) % WORD_END)
        assert max(bounds) <= _STORED_BOUND, bounds
        return FieldElement(tuple(limbs), tuple(bounds), tuple(offsets))


def _product_offsets() -> tuple[int, ...]:
    """Return the offsets that the limbs of every product have.

    They are found by generating a product that is not used.
    """
    function = ir.Function(ir.Module(), ir.FunctionType(ir.VoidType(), []), "product")
    field = FusedField(ir.IRBuilder(function.append_basic_block()))
    factor = field.factor_of_variable([splat_real(0)] * LIMBS)
    return write_product(field, factor, factor).offsets


_OFFSETS = _product_offsets()
