"""SHA-256 with the processor's SHA instructions, one row at a time (FIPS 180-4).

Nearly all x86-64 processors built since 2019 have these instructions, and AMD's since 2017. On
processors whose vectors have at most 256 bits, they are several times as fast as hashing sixteen
rows at a time with vectors.
"""

import numpy as np
import numpy.typing as npt
from llvmlite import ir
from numba.core import cgutils as numba_cgutils

from ledger_core.engines.generated_code import Array, Value, operation
from ledger_core.engines.kernels.compiling import kernel
from ledger_core.engines.key_index import Words
from ledger_core.engines.processor import has_features
from ledger_core.engines.sha2_constants import INITIAL, ROUND_CONSTANTS

cgutils: Value = numba_cgutils

HAS_INSTRUCTIONS = has_features("sha", "sse4.1") and not has_features("avx512f")
"""Whether the processor has SHA instructions that are faster than vector code."""

_BYTE = ir.IntType(8)
_HALF = ir.IntType(32)
_WORD = ir.IntType(64)
_VECTOR = ir.VectorType(_HALF, 4)
_BYTES = ir.VectorType(_BYTE, 16)

_GROUPS = 16
"""Number of groups of four rounds."""

_BLOCK_BYTES = 64

_ORDER = ((5, 4, 1, 0), (7, 6, 3, 2))
"""The indexes of the state's words in each of the two vectors, lowest lane first."""


def _vector(numbers: tuple[int, ...] | list[int]) -> Value:
    return ir.Constant(_VECTOR, [ir.Constant(_HALF, number) for number in numbers])


_INITIAL = tuple(_vector([INITIAL[word] >> 32 for word in words]) for words in _ORDER)

_CONSTANTS = tuple(
    _vector([word >> 32 for word in ROUND_CONSTANTS[4 * group : 4 * group + 4]])
    for group in range(_GROUPS)
)


class _Hash:
    """Generates the code that hashes a row."""

    def __init__(self, builder: Value) -> None:
        self._builder = builder
        self._state = [cgutils.alloca_once(builder, _VECTOR) for _ in _ORDER]
        for place, words in zip(self._state, _INITIAL, strict=True):
            builder.store(words, place)

    def chosen(self, left: Value, right: Value, places: list[int]) -> Value:
        """Return a vector of items from `left` and `right`; `places` are their indexes."""
        mask = ir.Constant(
            ir.VectorType(_HALF, len(places)), [ir.Constant(_HALF, place) for place in places]
        )
        return self._builder.shuffle_vector(left, right, mask)

    def add_block(self, block: list[Value]) -> None:
        """Update the hash state with a block, which is given as four vectors of four words."""
        builder = self._builder
        words = list(block)
        before = [builder.load(place) for place in self._state]
        first, second = before
        for group, constants in enumerate(_CONSTANTS):
            if group >= len(block):
                words.append(self._scheduled(words[-4:]))
            known = builder.add(words[group], constants)
            second = self._call("rnds2", second, first, known)
            first = self._call("rnds2", first, second, self.chosen(known, known, [2, 3, 2, 3]))
        for place, old, new in zip(self._state, before, (first, second), strict=True):
            builder.store(builder.add(old, new), place)

    def _scheduled(self, last: list[Value]) -> Value:
        """Return the next four words of the message schedule."""
        partial = self._call("msg1", last[0], last[1])
        partial = self._builder.add(partial, self.chosen(last[2], last[3], [1, 2, 3, 4]))
        return self._call("msg2", partial, last[3])

    def digest(self) -> list[Value]:
        """Return the eight words of the digest, after reversing the bytes of each."""
        words: dict[int, Value] = {}
        for place, order in zip(self._state, _ORDER, strict=True):
            swapped = self.swapped(self._builder.load(place))
            for index, word in enumerate(order):
                words[word] = self._builder.extract_element(swapped, ir.Constant(_HALF, index))
        return [words[index] for index in range(8)]

    def swapped(self, vector: Value) -> Value:
        """Reverse the bytes of each word."""
        kind = ir.FunctionType(_VECTOR, [_VECTOR])
        function = self._builder.module.declare_intrinsic("llvm.bswap.v4i32", (), kind)
        return self._builder.call(function, [self._builder.bitcast(vector, _VECTOR)])

    def _call(self, name: str, *operands: Value) -> Value:
        kind = ir.FunctionType(_VECTOR, [_VECTOR] * len(operands))
        function = self._builder.module.declare_intrinsic(f"llvm.x86.sha256{name}", (), kind)
        return self._builder.call(function, operands)


@operation("digests", "rows", "row", "prefix")
def _hash_row(builder: Value, digests: Array, rows: Array, *operands: Value) -> None:
    """Hash a prefix byte and a row of complete blocks.

    The prefix shifts the row by one byte. So each block ends one byte before a block of the row,
    and the row's last byte needs one more block, which also contains the padding.

    Args:
        builder: Generates the code.
        digests: Receives the hash, shape (n, 4).
        rows: The rows, shape (n, 8·blocks).
        operands: The index of the row, and the prefix byte.
    """
    row, prefix = operands
    none = ir.Constant(_BYTES, None)
    start = builder.bitcast(rows.at(row, rows.width), _BYTE.as_pointer())
    size = builder.mul(rows.width, ir.Constant(_WORD, 8))
    code = _Hash(builder)

    def load(place: Value, offset: int) -> Value:
        address = builder.gep(place, [ir.Constant(_WORD, offset)])
        return builder.load(builder.bitcast(address, _BYTES.as_pointer()), align=1)

    # The first block: the prefix, and bytes 0 to 62 of the row.
    lowest = ir.Constant(_HALF, 0)
    byte = builder.trunc(prefix, _BYTE)
    head = builder.insert_element(none, byte, lowest)
    head = code.chosen(head, load(start, 0), [0, *range(16, 31)])
    further = [load(start, offset) for offset in (15, 31, 47)]
    code.add_block([code.swapped(part) for part in (head, *further)])

    # The blocks in between: bytes 63 to 126, and so on.
    blocks = builder.udiv(size, ir.Constant(_WORD, _BLOCK_BYTES))
    with cgutils.for_range(builder, builder.sub(blocks, ir.Constant(_WORD, 1))) as loop:
        behind = builder.gep(start, [builder.mul(loop.index, ir.Constant(_WORD, _BLOCK_BYTES))])
        code.add_block([code.swapped(load(behind, offset)) for offset in (63, 79, 95, 111)])

    # The last block: the row's last byte, the 1 bit, zeros, and the message's length in bits.
    last = builder.load(builder.gep(start, [builder.sub(size, ir.Constant(_WORD, 1))]))
    marked = builder.or_(builder.shl(builder.zext(last, _HALF), ir.Constant(_HALF, 24)), _END)
    bits = builder.mul(builder.add(size, ir.Constant(_WORD, 1)), ir.Constant(_WORD, 8))
    zeros = _vector((0, 0, 0, 0))
    end = builder.insert_element(zeros, builder.trunc(bits, _HALF), ir.Constant(_HALF, 3))
    code.add_block([builder.insert_element(zeros, marked, lowest), zeros, zeros, end])

    target = builder.bitcast(digests.at(row, 4), _HALF.as_pointer())
    for index, word in enumerate(code.digest()):
        builder.store(word, builder.gep(target, [ir.Constant(_WORD, index)]))


_END = ir.Constant(_HALF, 0x80 << 16)
"""The 1 bit that SHA-256 appends to a message, at its position in the word."""


@kernel
def hash_rows_singly(rows: Words, digests: npt.NDArray[np.uint64], prefix: int) -> None:
    """Compute the SHA-256 hash of each row, with a prefix byte in front of the row.

    Args:
        rows: Rows of complete blocks, shape (n, 8·blocks).
        digests: The array that receives the hashes, shape (n, 4).
        prefix: The prefix byte.
    """
    for row in range(len(rows)):
        _hash_row(digests, rows, row, prefix)
