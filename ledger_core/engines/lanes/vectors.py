"""Vectors of 64-bit words and of doubles, in LLVM's intermediate representation.

Numba also generates such code from Python, but it does not turn loops over limbs into vector
instructions: a field multiplication took 24 ns for each lane, and now takes 1 ns. So this module
generates the vector operations one by one, and Numba inserts them into its kernels.
"""

import struct
from collections.abc import Sequence
from typing import Any, TypeAlias

from llvmlite import ir
from numba.core import cgutils as numba_cgutils

from ledger_core.engines.lanes.instruction_sets import INSTRUCTION_SETS, can_run
from ledger_core.engines.lanes.layout import LANES

Value: TypeAlias = Any
"""An LLVM value; llvmlite has no types for mypy."""

cgutils: Value = numba_cgutils

WORD = ir.IntType(64)
"""A 64-bit word. Whether it is signed depends on the operation."""

INDEX = WORD
"""An index into an array."""

VECTOR = ir.VectorType(WORD, LANES)
"""One word for each lane."""

REALS = ir.VectorType(ir.DoubleType(), LANES)
"""One double for each lane."""

_CHOICE = ir.VectorType(ir.IntType(32), LANES)

_MADD = "llvm.x86.avx512.vpmadd52"

_HALF = 26
"""Half the number of bits that `vpmadd52` multiplies."""


def splat(number: int) -> Value:
    """Return a vector with the same constant word in each lane, modulo 2⁶⁴."""
    return ir.Constant(VECTOR, [ir.Constant(WORD, number % 2**64)] * LANES)


def splat_real(number: float) -> Value:
    """Return a vector with the same constant double in each lane."""
    return ir.Constant(REALS, [ir.Constant(ir.DoubleType(), float(number))] * LANES)


def real_bits(number: float) -> int:
    """Return the 64 bits of a double, read as an integer.

    >>> hex(real_bits(1.0))
    '0x3ff0000000000000'
    """
    return int.from_bytes(struct.pack("<d", number), "little")


HAS_MADD = can_run(INSTRUCTION_SETS[0])
"""Whether the processor has `vpmadd52`. Tests can select this instruction on any processor; if it
is missing, several other instructions replace it."""


class Vectors:
    """Generates vector operations in a function that LLVM compiles."""

    def __init__(self, builder: Value) -> None:
        self.builder = builder

    def shift_right(self, vector: Value, bits: int) -> Value:
        """Shift each word right, filling with zeros."""
        return self.builder.lshr(vector, splat(bits))

    def shift_left(self, vector: Value, bits: int) -> Value:
        """Shift each word left; bits that leave the word are lost."""
        return self.builder.shl(vector, splat(bits))

    def masked(self, vector: Value, mask: int) -> Value:
        """Return the bits that a mask selects."""
        return self.builder.and_(vector, splat(mask))

    def scaled(self, vector: Value, factor: int) -> Value:
        """Multiply each word by a constant, modulo 2⁶⁴; the constant may be negative."""
        return self.builder.mul(vector, splat(factor))

    def sum(self, *vectors: Value) -> Value:
        """Add vectors word by word, modulo 2⁶⁴."""
        total = vectors[0]
        for vector in vectors[1:]:
            total = self.builder.add(total, vector)
        return total

    def any_bit(self, *vectors: Value) -> Value:
        """Return the bitwise or of vectors."""
        joined = vectors[0]
        for vector in vectors[1:]:
            joined = self.builder.or_(joined, vector)
        return joined

    def differing(self, *vectors: Value) -> Value:
        """Return the exclusive or of vectors."""
        joined = vectors[0]
        for vector in vectors[1:]:
            joined = self.builder.xor(joined, vector)
        return joined

    def add_low(self, total: Value, left: Value, right: Value) -> Value:
        """Add to `total` the low 52 bits of the product of two numbers below 2⁵²."""
        if HAS_MADD:
            return self._intrinsic(f"{_MADD}l.uq.512", total, left, right)
        return self.sum(total, self.masked(self.builder.mul(left, right), 2 ** (2 * _HALF) - 1))

    def add_high(self, total: Value, left: Value, right: Value) -> Value:
        """Add to `total` the upper 52 bits of the product of two numbers below 2⁵²."""
        if HAS_MADD:
            return self._intrinsic(f"{_MADD}h.uq.512", total, left, right)
        (a, b), (c, d) = (
            (self.shift_right(factor, _HALF), self.masked(factor, 2**_HALF - 1))
            for factor in (left, right)
        )
        middle = self.sum(
            self.builder.mul(a, d),
            self.builder.mul(b, c),
            self.shift_right(self.builder.mul(b, d), _HALF),
        )
        return self.sum(total, self.builder.mul(a, c), self.shift_right(middle, _HALF))

    def fused(self, left: Value, right: Value, summand: Value) -> Value:
        """Return `left` · `right` + `summand` for doubles, rounded only once."""
        kind = ir.FunctionType(REALS, [REALS] * 3)
        function = self.builder.module.declare_intrinsic(f"llvm.fma.v{LANES}f64", (), kind)
        return self.builder.call(function, [left, right, summand])

    def as_words(self, reals: Value) -> Value:
        """Return the bits of doubles as words."""
        return self.builder.bitcast(reals, VECTOR)

    def as_reals(self, vector: Value) -> Value:
        """Return words as doubles with the same bits."""
        return self.builder.bitcast(vector, REALS)

    def rotated_right(self, vector: Value, bits: int) -> Value:
        """Rotate each word right."""
        return self._intrinsic(f"llvm.fshl.v{LANES}i64", vector, vector, splat(64 - bits))

    def joined_shift(self, upper: Value, lower: Value, bits: Value) -> Value:
        """Shift pairs of words right, as numbers of 128 bits, and return the lower words.

        The shift is `bits` modulo 64.
        """
        return self._intrinsic(f"llvm.fshr.v{LANES}i64", upper, lower, bits)

    def bytes_swapped(self, vector: Value) -> Value:
        """Reverse the bytes of each word."""
        return self._intrinsic(f"llvm.bswap.v{LANES}i64", vector)

    def same(self, word: Value) -> Value:
        """Return a vector with the same word in each lane; the word need not be a constant."""
        vector = ir.Constant(VECTOR, ir.Undefined)
        first = ir.Constant(ir.IntType(32), 0)
        vector = self.builder.insert_element(vector, word, first)
        places = ir.Constant(_CHOICE, [first] * LANES)
        return self.builder.shuffle_vector(vector, vector, places)

    def load_vector(self, address: Value, index: int) -> Value:
        """Load a vector from an array of vectors.

        Args:
            address: The address of the array.
            index: The vector's index in the array.
        """
        return self.builder.load(self._vector_at(address, index), align=8)

    def store_vector(self, vector: Value, address: Value, index: int) -> None:
        """Store a vector in an array of vectors.

        Args:
            address: The address of the array.
            index: The vector's index in the array.
        """
        self.builder.store(vector, self._vector_at(address, index), align=8)

    def transposed(self, rows: list[Value]) -> list[Value]:
        """Transpose a square matrix, which has one row for each lane.

        The first round exchanges single words between neighbouring rows. Each further round
        exchanges blocks of twice as many words, between rows that are twice as far apart.
        """
        assert len(rows) == LANES, "as many rows as columns"
        for size in (1, 2, 4)[: LANES.bit_length() - 1]:
            # Indexes into two joined rows. For four lanes and size 1, they would be [0, 4, 2, 6]
            # and [1, 5, 3, 7]: the even blocks of both rows, and the odd ones.
            low = [i if not i & size else LANES + (i ^ size) for i in range(LANES)]
            high = [i | size if not i & size else LANES + i for i in range(LANES)]
            turned = list(rows)
            for upper in range(LANES):
                if not upper & size:
                    pair = rows[upper], rows[upper | size]
                    turned[upper] = self._chosen(*pair, low)
                    turned[upper | size] = self._chosen(*pair, high)
            rows = turned
        return rows

    def _chosen(self, left: Value, right: Value, places: list[int]) -> Value:
        choice = ir.Constant(_CHOICE, [ir.Constant(ir.IntType(32), place) for place in places])
        return self.builder.shuffle_vector(left, right, choice)

    def _vector_at(self, address: Value, index: int) -> Value:
        place = self.builder.gep(address, [ir.Constant(INDEX, index * LANES)])
        return self.builder.bitcast(place, VECTOR.as_pointer())

    def _intrinsic(self, name: str, *operands: Value) -> Value:
        kind = ir.FunctionType(VECTOR, [VECTOR] * len(operands))
        function = self.builder.module.declare_intrinsic(name, (), kind)
        return self.builder.call(function, operands)


class LoopVariables:
    """Vectors that keep their values from one loop iteration to the next.

    LLVM assigns them to registers.

    Args:
        code: Generates the code.
        vectors: Their values before the first iteration.
    """

    def __init__(self, code: "Vectors", vectors: Sequence[Value]) -> None:
        self._builder = code.builder
        self._places = [cgutils.alloca_once(self._builder, vector.type) for vector in vectors]
        self.set(vectors)

    def get(self) -> list[Value]:
        """Return the vectors' current values."""
        return [self._builder.load(place) for place in self._places]

    def set(self, vectors: Sequence[Value]) -> None:
        """Change the vectors' values."""
        for place, vector in zip(self._places, vectors, strict=True):
            self._builder.store(vector, place)
