"""Multiplication by `vpmadd52`, for integers of 52 bits: the fastest way, if the processor has it.

Limbs are never negative. After carrying, a limb has 51 bits, so two limbs can be added before a
multiplication without carrying again.
"""

from ledger_core.engines.lanes.field import WORD_END, WRAP, Factor, Field, FieldElement
from ledger_core.engines.lanes.layout import LIMB_BITS, LIMB_MASK, LIMBS
from ledger_core.engines.lanes.vectors import Value, splat

STORED_BOUND = 2**51 + 2**28
"""The largest limb of an element in memory. Such elements can be multiplied without carrying."""

ENTRY_BOUND = LIMB_MASK + 20
"""The largest limb of a table entry: entries are carried twice before they are stored."""

OPERAND_END = 2**52
"""All limbs of a factor are below this, because the multiplier uses 52 bits."""


class MaddField(Field):
    """Generates field arithmetic on integers."""

    stored_bound = STORED_BOUND

    def storable(self, element: FieldElement) -> FieldElement:
        """Return an element with limbs that are small enough to be stored; carry if necessary."""
        carried = element if max(element.bounds) <= STORED_BOUND else self.carried(element)
        assert max(carried.bounds) <= STORED_BOUND, carried.bounds
        return carried

    def variable_limbs(self, element: FieldElement) -> tuple[Value, ...]:
        """Return an element's limbs in the form in which loop variables are stored."""
        return self.storable(element).limbs

    def element_of_variable(self, limbs: list[Value]) -> FieldElement:
        """Return an element from the limbs of a loop variable; the inverse of `variable_limbs`."""
        return self.element(limbs)

    def factor(self, element: FieldElement) -> Factor:
        """Convert an element to a factor; carry if its limbs are too large for the multiplier."""
        carried = element if max(element.bounds) < OPERAND_END else self.carried(element)
        assert max(carried.bounds) < OPERAND_END, carried.bounds
        return Factor(carried.limbs, carried.bounds)

    def loaded_factor(self, words: list[Value]) -> Factor:
        """Return a factor from five vectors that were loaded from a table."""
        return Factor(tuple(words), (ENTRY_BOUND,) * LIMBS)

    def factor_of_variable(self, limbs: list[Value]) -> Factor:
        """Return a factor from the limbs of a loop variable."""
        return Factor(tuple(limbs), (OPERAND_END - 1,) * LIMBS)

    def factor_words(self, element: FieldElement) -> list[Value]:
        """Return an element's limbs as tables store them, after carrying twice."""
        carried = self.carried(self.carried(element))
        assert max(carried.bounds) <= ENTRY_BOUND, carried.bounds
        return list(carried.limbs)

    def carried(self, element: FieldElement) -> FieldElement:
        """Move all bits above the 51st of each limb to the next limb, for all limbs at once.

        A resulting limb may slightly exceed 51 bits, because it also receives a carry.
        """
        assert max(element.bounds) < WORD_END, element.bounds
        carries = [self.shift_right(limb, LIMB_BITS) for limb in element.limbs]
        low_bits = [self.masked(limb, LIMB_MASK) for limb in element.limbs]
        ups = [bound >> LIMB_BITS for bound in element.bounds]
        lows = [min(bound, LIMB_MASK) for bound in element.bounds]
        assert WRAP * ups[-1] < OPERAND_END, "the product's low 52 bits are all of it"
        limbs = [self.add_low(low_bits[0], carries[-1], splat(WRAP))]
        limbs += [self.sum(low_bits[index], carries[index - 1]) for index in range(1, LIMBS)]
        bounds = [lows[0] + WRAP * ups[-1]]
        bounds += [lows[index] + ups[index - 1] for index in range(1, LIMBS)]
        return FieldElement(tuple(limbs), tuple(bounds))

    def add(self, left: FieldElement, right: FieldElement) -> FieldElement:
        """Add two elements without carrying."""
        bounds = tuple(a + b for a, b in zip(left.bounds, right.bounds, strict=True))
        assert max(bounds) < WORD_END, bounds
        limbs = tuple(self.sum(a, b) for a, b in zip(left.limbs, right.limbs, strict=True))
        return FieldElement(limbs, bounds)

    def subtract(self, left: FieldElement, right: FieldElement) -> FieldElement:
        """Subtract `right` from `left`.

        A multiple of the prime is added first, so that no limb becomes negative.
        """
        bias = self._bias(right)
        raised = FieldElement(tuple(map(splat, bias)), bias)
        total = self.add(left, raised)
        differences = [
            self.builder.sub(a, b) for a, b in zip(total.limbs, right.limbs, strict=True)
        ]
        return FieldElement(tuple(differences), total.bounds)

    def signed(self, factor: Factor, is_negative: Value) -> Factor:
        """Return a factor from a table, negated in the lanes where `is_negative` is 1."""
        bias = self._bias(factor)
        limbs = [self.builder.sub(splat(a), b) for a, b in zip(bias, factor.limbs, strict=True)]
        return self.chosen(is_negative, self.factor(FieldElement(tuple(limbs), bias)), factor)

    def _bias(self, element: FieldElement | Factor) -> tuple[int, ...]:
        """Return the limbs of a multiple of the prime that are not below the element's bounds."""
        bias = (2 * (2**51 - 19), *(2 * LIMB_MASK,) * (LIMBS - 1))
        while any(have < need for have, need in zip(bias, element.bounds, strict=True)):
            bias = tuple(2 * limb for limb in bias)
        return bias

    def multiply(self, left: FieldElement | Factor, right: FieldElement | Factor) -> FieldElement:
        """Multiply two elements or factors, using 25 products of limbs.

        Each product is computed in two parts: its low 52 bits and its upper 52 bits. The product of
        limbs i and j has the weight 2⁵¹⁽ⁱ⁺ʲ⁾, so its upper part has the weight 2 · 2⁵¹⁽ⁱ⁺ʲ⁺¹⁾.
        Therefore upper parts are added one column higher. Their sum is doubled before the low parts
        are added.
        """
        left = self._as_factor(left)
        right = self._as_factor(right)
        columns = _Columns(self)
        pairs = [(i, j) for i in range(LIMBS) for j in range(LIMBS)]
        for i, j in pairs:
            columns.add_high(i + j + 1, (left, i), (right, j))
        columns.double()
        for i, j in pairs:
            columns.add_low(i + j, (left, i), (right, j))
        return self._folded(columns)

    def square(self, element: FieldElement | Factor) -> FieldElement:
        """Square an element or a factor.

        Each product of two different limbs is computed once, and counted twice. The upper part of
        any product also counts twice, as in `multiply`. So the upper parts of mixed products count
        four times. Their low parts, and the upper parts of squared limbs, count twice. The low
        parts of squared limbs count once. Therefore the sums are doubled two times, with additions
        in between.
        """
        element = self._as_factor(element)
        columns = _Columns(self)
        pairs = [(i, j) for i in range(LIMBS) for j in range(i + 1, LIMBS)]
        for i, j in pairs:
            columns.add_high(i + j + 1, (element, i), (element, j))
        columns.double()
        for i, j in pairs:
            columns.add_low(i + j, (element, i), (element, j))
        for i in range(LIMBS):
            columns.add_high(2 * i + 1, (element, i), (element, i))
        columns.double()
        for i in range(LIMBS):
            columns.add_low(2 * i, (element, i), (element, i))
        return self._folded(columns)

    def _as_factor(self, number: FieldElement | Factor) -> Factor:
        return number if isinstance(number, Factor) else self.factor(number)

    def _folded(self, columns: "_Columns") -> FieldElement:
        """Reduce ten columns to five limbs: add 19 times column 5 + i to column i."""
        limbs = []
        bounds = []
        for low, high in zip(range(LIMBS), range(LIMBS, 2 * LIMBS), strict=True):
            bounds.append(columns.bounds[low] + WRAP * columns.bounds[high])
            assert bounds[-1] < WORD_END, bounds
            limbs.append(self.sum(columns.sums[low], self.scaled(columns.sums[high], WRAP)))
        product = self.carried(FieldElement(tuple(limbs), tuple(bounds)))
        assert max(product.bounds) <= STORED_BOUND, product.bounds
        return product


class _Columns:
    """Ten columns for the parts of limb products; column i adds up the parts of weight 2⁵¹ⁱ.

    Each column has a bound: the largest value that its sum can have.
    """

    def __init__(self, field: MaddField) -> None:
        self._field = field
        self.sums: list[Value] = [splat(0)] * (2 * LIMBS)
        self.bounds = [0] * (2 * LIMBS)

    def add_high(self, column: int, left: tuple[Factor, int], right: tuple[Factor, int]) -> None:
        """Add the upper 52 bits of the product of two limbs to a column."""
        a, i = left
        b, j = right
        self.sums[column] = self._field.add_high(self.sums[column], a.limbs[i], b.limbs[j])
        self._raise_bound(column, a.bounds[i] * b.bounds[j] >> 52)

    def add_low(self, column: int, left: tuple[Factor, int], right: tuple[Factor, int]) -> None:
        """Add the low 52 bits of the product of two limbs to a column."""
        a, i = left
        b, j = right
        self.sums[column] = self._field.add_low(self.sums[column], a.limbs[i], b.limbs[j])
        self._raise_bound(column, min(a.bounds[i] * b.bounds[j], OPERAND_END - 1))

    def double(self) -> None:
        """Double the sums of all columns."""
        for column, total in enumerate(self.sums):
            self.sums[column] = self._field.sum(total, total)
            self._raise_bound(column, self.bounds[column])

    def _raise_bound(self, column: int, amount: int) -> None:
        self.bounds[column] += amount
        assert self.bounds[column] < WORD_END, "a column overflows"
