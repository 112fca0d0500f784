"""SHA-256 of records, sixteen at a time, with vector instructions (FIPS 180-4).

The id of a record is the hash of a zero byte and the record's 256 bytes. That makes five blocks of
64 bytes; the last block contains one byte of the record, the padding and the length. LLVM maps the
vectors to the processor's registers: one of 512 bits, two of 256, or four of 128.
"""

import numpy as np
import numpy.typing as npt
from llvmlite import ir

from ledger_core.engines.generated_code import Array, Value, operation
from ledger_core.engines.kernels.compiling import kernel
from ledger_core.engines.key_index import Words
from ledger_core.engines.sha2_constants import INITIAL, ROUND_CONSTANTS
from ledger_core.records import RECORD_SIZE

LANES = 16
"""Number of records that are hashed at once."""

BLOCKS = 5
"""Number of SHA-256 blocks for a record, including the zero byte in front of it."""

HalfWords = npt.NDArray[np.uint32]
"""Words of 32 bits."""

_ROUNDS = 64
_BLOCK_BYTES = 64
_BLOCK_WORDS = 16
_STATE_WORDS = 8
_RECORD_WORDS = RECORD_SIZE // 8
_MESSAGE_BITS = 8 * (RECORD_SIZE + 1)
_END_MARK = 0x80 << 16
"""The padding's first bit. It follows the record's last byte, in the last block's first word."""

_BYTE = ir.IntType(8)
_HALF = ir.IntType(32)
_WORD = ir.IntType(64)
_VECTOR = ir.VectorType(_HALF, LANES)
_BYTES = ir.VectorType(_BYTE, _BLOCK_BYTES)

_INITIAL = tuple(word >> 32 for word in INITIAL)
"""The initial hash state: the first 32 bits of each word in the initial state of SHA-512."""

_CONSTANTS = tuple(word >> 32 for word in ROUND_CONSTANTS[:_ROUNDS])
"""The constant of each round: the first 32 bits of the round's constant in SHA-512."""

assert _CONSTANTS[63] == 0xC67178F2, "the last word of the standard's table"
assert _INITIAL[7] == 0x5BE0CD19, "the last word of the standard's initial state"


def new_scratch() -> tuple[HalfWords, HalfWords]:
    """Return memory for the blocks of sixteen records, and for their hash states."""
    message = np.empty((BLOCKS, _BLOCK_WORDS * LANES), np.uint32)
    return message, np.empty((1, _STATE_WORDS * LANES), np.uint32)


class _Vectors:
    """Generates operations on vectors of sixteen 32-bit words."""

    def __init__(self, builder: Value) -> None:
        self.builder = builder

    def sum(self, *vectors: Value) -> Value:
        """Add vectors word by word, modulo 2³²."""
        total = vectors[0]
        for vector in vectors[1:]:
            total = self.builder.add(total, vector)
        return total

    def xor(self, *vectors: Value) -> Value:
        """Return the exclusive or of vectors."""
        joined = vectors[0]
        for vector in vectors[1:]:
            joined = self.builder.xor(joined, vector)
        return joined

    def xor_of_rotations(self, word: Value, *amounts: int) -> Value:
        """Rotate each word right by several amounts, and return the exclusive or of the results."""
        turned = (
            self._intrinsic("llvm.fshl.v16i32", word, word, _splat(32 - bits)) for bits in amounts
        )
        return self.xor(*turned)

    def shifted(self, word: Value, bits: int) -> Value:
        """Shift each word right, filling with zeros."""
        return self.builder.lshr(word, _splat(bits))

    def bytes_swapped(self, vector: Value) -> Value:
        """Reverse the bytes of each word."""
        return self._intrinsic("llvm.bswap.v16i32", vector)

    def load(self, array: Array, *, row: int | Value, index: int) -> Value:
        """Load the vector at an index of a row of an array."""
        return self.builder.load(self._address(array, row, index), align=4)

    def store(self, vector: Value, array: Array, *, row: int, index: int) -> None:
        """Store a vector at an index of a row of an array."""
        self.builder.store(vector, self._address(array, row, index), align=4)

    def transposed(self, rows: list[Value]) -> list[Value]:
        """Transpose a matrix of sixteen rows: exchange blocks of 1, 2, 4 and then 8 words."""
        for size in (1, 2, 4, 8):
            # Indexes into two joined rows. For four lanes and size 1, they would be [0, 4, 2, 6]
            # and [1, 5, 3, 7]: the even blocks of both rows, and the odd ones.
            low = [i if not i & size else LANES + (i ^ size) for i in range(LANES)]
            high = [i | size if not i & size else LANES + i for i in range(LANES)]
            turned = list(rows)
            for upper in range(LANES):
                if not upper & size:
                    pair = rows[upper], rows[upper | size]
                    turned[upper] = self.chosen(*pair, low)
                    turned[upper | size] = self.chosen(*pair, high)
            rows = turned
        return rows

    def chosen(self, left: Value, right: Value, places: list[int]) -> Value:
        """Return a vector of items from `left` and `right`; `places` are their indexes."""
        kind = ir.VectorType(_HALF, len(places))
        mask = ir.Constant(kind, [ir.Constant(_HALF, place) for place in places])
        return self.builder.shuffle_vector(left, right, mask)

    def _address(self, array: Array, row: int | Value, index: int) -> Value:
        number = ir.Constant(_WORD, row) if isinstance(row, int) else row
        place = self.builder.gep(array.at(number, array.width), [ir.Constant(_WORD, index * LANES)])
        return self.builder.bitcast(place, _VECTOR.as_pointer())

    def _intrinsic(self, name: str, *operands: Value) -> Value:
        kind = ir.FunctionType(_VECTOR, [_VECTOR] * len(operands))
        return self.builder.call(self.builder.module.declare_intrinsic(name, (), kind), operands)


@operation("message", "records", "first", "last")
def _load_records(builder: Value, message: Array, records: Array, *operands: Value) -> None:
    """Load the blocks of sixteen records; if fewer are left, repeat the last record.

    Args:
        builder: Generates the code.
        message: Receives the blocks.
        records: Records, shape (n, 32).
        operands: The index of the first record to load, and the index of the last record.
    """
    first, last = operands
    vectors = _Vectors(builder)
    addresses = []
    for lane in range(LANES):
        row = builder.add(first, ir.Constant(_WORD, lane))
        row = builder.select(builder.icmp_signed("<", row, last), row, last)
        address = records.at(row, ir.Constant(_WORD, _RECORD_WORDS))
        addresses.append(builder.bitcast(address, _BYTE.as_pointer()))
    for block in range(BLOCKS - 1):
        rows = [_load_block(vectors, address, block) for address in addresses]
        for index, word in enumerate(vectors.transposed(rows)):
            vectors.store(vectors.bytes_swapped(word), message, row=block, index=index)
    for index, word in enumerate(_last_block(vectors, addresses)):
        vectors.store(word, message, row=BLOCKS - 1, index=index)


def _load_block(vectors: _Vectors, address: Value, block: int) -> Value:
    """Load a block of one record, whose bytes are shifted by the zero byte in front."""
    builder = vectors.builder
    start = ir.Constant(_WORD, max(_BLOCK_BYTES * block - 1, 0))
    place = builder.bitcast(builder.gep(address, [start]), _BYTES.as_pointer())
    loaded = builder.load(place, align=1)
    if block == 0:
        zeros = ir.Constant(_BYTES, None)
        loaded = vectors.chosen(loaded, zeros, [_BLOCK_BYTES, *range(_BLOCK_BYTES - 1)])
    return builder.bitcast(loaded, _VECTOR)


def _last_block(vectors: _Vectors, addresses: list[Value]) -> list[Value]:
    """Return the last block of each record: the record's last byte, the padding and the length."""
    builder = vectors.builder
    ends = ir.Constant(_VECTOR, None)
    for lane, address in enumerate(addresses):
        byte = builder.load(builder.gep(address, [ir.Constant(_WORD, RECORD_SIZE - 1)]))
        ends = builder.insert_element(ends, builder.zext(byte, _HALF), ir.Constant(_HALF, lane))
    first = builder.or_(builder.shl(ends, _splat(24)), _splat(_END_MARK))
    return [first, *[_splat(0)] * (_BLOCK_WORDS - 2), _splat(_MESSAGE_BITS)]


@operation("state")
def _set_initial_state(builder: Value, state: Array) -> None:
    """Set the hash states to their initial values."""
    vectors = _Vectors(builder)
    for index, word in enumerate(_INITIAL):
        vectors.store(_splat(word), state, row=0, index=index)


@operation("state", "message", "block")
def _add_block(builder: Value, state: Array, message: Array, *operands: Value) -> None:
    """Update the hash states with a block."""
    vectors = _Vectors(builder)
    (block,) = operands
    before = [vectors.load(state, row=0, index=index) for index in range(_STATE_WORDS)]
    words = [vectors.load(message, row=block, index=index) for index in range(_BLOCK_WORDS)]
    for index, word in enumerate(_compressed(vectors, before, words)):
        vectors.store(word, state, row=0, index=index)


@operation("state")
def _reverse_bytes(builder: Value, state: Array) -> None:
    """Turn the hash states into digests, by reversing the bytes of each word."""
    vectors = _Vectors(builder)
    for index in range(_STATE_WORDS):
        word = vectors.bytes_swapped(vectors.load(state, row=0, index=index))
        vectors.store(word, state, row=0, index=index)


def _compressed(code: _Vectors, state: list[Value], block: list[Value]) -> list[Value]:
    """Return the hash states after a block; `t1` and `t2` are T1 and T2 of the standard."""
    schedule = list(block)
    a, b, c, d, e, f, g, h = state
    for number, constant in enumerate(_CONSTANTS):
        if number >= _BLOCK_WORDS:
            schedule.append(_next_schedule_word(code, schedule))
        choice = code.xor(g, code.builder.and_(e, code.xor(f, g)))
        early = code.sum(h, code.sum(schedule[number], _splat(constant)))
        t1 = code.sum(early, code.xor_of_rotations(e, 6, 11, 25), choice)
        both = code.builder.and_(a, b)
        either = code.builder.or_(a, b)
        majority = code.builder.or_(both, code.builder.and_(c, either))
        t2 = code.sum(code.xor_of_rotations(a, 2, 13, 22), majority)
        a, b, c, d, e, f, g, h = code.sum(t1, t2), a, b, c, code.sum(d, t1), e, f, g
    after_rounds = (a, b, c, d, e, f, g, h)
    return [code.sum(before, word) for before, word in zip(state, after_rounds, strict=True)]


def _next_schedule_word(code: _Vectors, schedule: list[Value]) -> Value:
    """Return the next word of the message schedule."""
    old = schedule[-15]
    new = schedule[-2]
    sigma_0 = code.xor(code.xor_of_rotations(old, 7, 18), code.shifted(old, 3))
    sigma_1 = code.xor(code.xor_of_rotations(new, 17, 19), code.shifted(new, 10))
    return code.sum(schedule[-16], sigma_0, schedule[-7], sigma_1)


def _splat(number: int) -> Value:
    """Return a vector with the same word in each lane."""
    return ir.Constant(_VECTOR, [ir.Constant(_HALF, number)] * LANES)


@kernel
def hash_records(records: Words, ids: HalfWords, scratch: tuple[HalfWords, HalfWords]) -> None:
    """Compute the ids of records.

    Args:
        records: Records, shape (n, 32).
        ids: Receives the ids, shape (n, 8).
        scratch: Memory from `new_scratch`.
    """
    message, state = scratch
    count = len(records)
    for first in range(0, count, LANES):
        _load_records(message, records, first, count - 1)
        _set_initial_state(state)
        for block in range(BLOCKS):
            _add_block(state, message, block)
        _reverse_bytes(state)
        for lane in range(min(LANES, count - first)):
            for word in range(_STATE_WORDS):
                ids[first + lane, word] = state[0, word * LANES + lane]
