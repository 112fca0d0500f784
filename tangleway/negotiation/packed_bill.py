"""Packs a bill into a few bits for each chunk, and restores it exactly.

A night's charge has thousands of chunks, and they are all alike. So the readings are written as a
table, and each *column* holds the steps of one register from reading to reading. Most steps follow
from those of an earlier column, the column's *base*: energy and the time of day grow with the time
register. Only the *errors* of this prediction are stored, compressed with zlib.

Receipts and journals contain packed bills, so the format must never change.
"""

import zlib
from typing import Annotated, TypeAlias

import msgspec
import numpy as np
from msgspec import UNSET, UnsetType
from numpy.typing import NDArray

from tangleway.negotiation.bill import CHUNKS_MAX, Bill, Chunk, GrantedPower, Reading

Numbers: TypeAlias = NDArray[np.int64]
"""One number for each chunk. Overflows do no harm: unpacking reverses them."""

COLUMNS = 11
"""The table's width: the ten numbers of a reading, and the bill's total so far."""

OMITTED = -1
"""Stands in the table for a field that a reading omits."""

SLOPE_UNIT = 1024
"""The denominator of a slope: fine enough to predict the Wh of a few seconds."""

NUMBER_SIZE = 8
"""Size of a number in the table. [bytes]"""

RAW_DEFLATE = -zlib.MAX_WBITS
"""Tells zlib to write neither header nor checksum."""

Int64: TypeAlias = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]


class _Column(msgspec.Struct, frozen=True, array_like=True):
    """The values of one register."""

    first: Int64
    """The value at the start of the bill."""
    base: Annotated[int, msgspec.Meta(ge=0, lt=COLUMNS)] = 0
    """The number of the column whose steps predict those of this one."""
    slope: Int64 = 0
    """The predicted step for a step of SLOPE_UNIT in the base."""
    is_drifting: bool = False
    """Whether each error is stored as its difference from the one before, as suits a car whose
    power changes slowly."""
    planes: Annotated[list[bytes], msgspec.Meta(max_length=NUMBER_SIZE)] = []
    """The errors: their lowest bytes, then their second bytes, and so on, each compressed."""


class _Table(msgspec.Struct, frozen=True, array_like=True):
    chunks: Annotated[int, msgspec.Meta(ge=1, le=CHUNKS_MAX)]
    columns: Annotated[list[_Column], msgspec.Meta(min_length=COLUMNS, max_length=COLUMNS)]


_decode_table = msgspec.msgpack.Decoder(_Table).decode

_SMALL_ERRORS = [(byte >> 1) ^ -(byte & 1) for byte in range(256)]
"""The error that each byte of a single plane stands for; see `_compress`."""


def pack_bill(bill: Bill) -> bytes | None:
    """Return a bill in its packed form; None if it is empty, or could not be restored exactly."""
    if not bill.chunks:
        return None
    rows = [(*_numbers_of(bill.chunks[0].start), 0)]
    total = 0
    for chunk in bill.chunks:
        total += chunk.cost
        rows.append((*_numbers_of(chunk.end), total))

    try:
        values = np.array(rows, dtype=np.int64).T
        steps = np.diff(values)
        columns = [_pack_column(int(values[each, 0]), steps[: each + 1]) for each in range(COLUMNS)]
        packed = msgspec.msgpack.encode(_Table(len(bill.chunks), columns))
        return packed if unpack_bill(packed) == bill else None
    except (OverflowError, msgspec.MsgspecError):
        return None


def unpack_bill(packed: bytes) -> Bill:
    """Return the bill that `pack_bill` has packed.

    Raises:
        msgspec.MsgspecError: The data is damaged.
    """
    table = _decode_table(packed)
    steps = np.zeros((COLUMNS, table.chunks), dtype=np.int64)
    for number, column in enumerate(table.columns):
        if column.planes or column.slope:
            errors = _decompress(column.planes, table.chunks)
            errors = errors.cumsum() if column.is_drifting else errors
            steps[number] = errors + steps[column.base] * column.slope // SLOPE_UNIT

    firsts = np.array([[column.first] for column in table.columns], dtype=np.int64)
    values = np.hstack([firsts, steps]).cumsum(axis=1)
    readings = [_reading_of(row) for row in values[:-1].T.tolist()]
    parts = zip(readings, readings[1:], steps[-1].tolist(), strict=False)
    return Bill(
        chunks=tuple([Chunk(start=start, end=end, cost=cost) for start, end, cost in parts])
    )


def packed_stay_s(packed: bytes) -> int:
    """Return `usage.stay_s` of a packed bill, without building its chunks. [simulated s]

    Raises:
        msgspec.MsgspecError: The data is damaged.
    """
    table = _decode_table(packed)
    stay = table.columns[0]  # No other column predicts the first.
    if len(stay.planes) == 1 and not stay.is_drifting:  # The usual case is faster without NumPy.
        return sum(map(_SMALL_ERRORS.__getitem__, _inflate(stay.planes[0], table.chunks)))
    errors = _decompress(stay.planes, table.chunks)
    return int((errors.cumsum() if stay.is_drifting else errors).sum())


def _numbers_of(reading: Reading) -> tuple[int, ...]:
    """Return a reading as a row of the table. Columns that predict others come first."""
    grant = reading.grant or GrantedPower(power_w=OMITTED, lasts_s=OMITTED)
    optional = (reading.messages, reading.capacity_wh, grant.credited_wh)
    return (
        reading.time_s + reading.idle_s,
        reading.idle_s,
        reading.reserved_s,
        reading.energy_wh,
        reading.at_us,
        grant.power_w,
        grant.lasts_s,
        *(OMITTED if isinstance(each, UnsetType) else each for each in optional),
    )


def _reading_of(row: list[int]) -> Reading:
    """Return the reading in a row of the table."""
    stay_s, idle_s, reserved_s, energy_wh, at_us, power_w, lasts_s, *optional = row
    messages, capacity_wh, credited_wh = optional
    grant: GrantedPower | UnsetType = UNSET
    if power_w != OMITTED:
        credited = UNSET if credited_wh == OMITTED else credited_wh
        grant = GrantedPower(power_w=power_w, lasts_s=lasts_s, credited_wh=credited)
    return Reading(
        at_us=at_us,
        energy_wh=energy_wh,
        time_s=stay_s - idle_s,
        idle_s=idle_s,
        reserved_s=reserved_s,
        messages=UNSET if messages == OMITTED else messages,
        capacity_wh=UNSET if capacity_wh == OMITTED else capacity_wh,
        grant=grant,
    )


def _pack_column(first: int, steps: Numbers) -> _Column:
    """Return a column with the prediction that makes it smallest.

    Args:
        first: The column's value at the start of the bill.
        steps: The steps of all earlier columns, and last those of this one.
    """
    *earlier, own = steps
    if not own.any():
        return _Column(first)

    slopes = [(number, _slope(base, own)) for number, base in enumerate(earlier) if base.any()]
    candidates = []
    for base, slope in [(0, 0), *slopes]:
        errors = own - steps[base] * slope // SLOPE_UNIT
        for is_drifting, stored in ((False, errors), (True, np.diff(errors, prepend=0))):
            candidates.append(_Column(first, base, slope, is_drifting, _compress(stored)))
    return min(candidates, key=lambda column: sum(map(len, column.planes)))


def _slope(base: Numbers, steps: Numbers) -> int:
    """Return the usual ratio of two columns: the median, to ignore a start fee or a pause."""
    moves = base != 0
    slope = round(float(np.median(steps[moves] / base[moves])) * SLOPE_UNIT)
    return slope if abs(slope) < 2**63 else 0


def _compress(errors: Numbers) -> list[bytes]:
    """Return the planes of a column; the highest ones are left out if they are all zero."""
    unsigned = (errors << 1) ^ (errors >> 63)  # 0, -1, 1, -2 … become 0, 1, 2, 3 …
    planes = list(unsigned.astype("<i8").view(np.uint8).reshape(-1, NUMBER_SIZE).T)
    while planes and not planes[-1].any():
        planes.pop()
    return [_deflate(plane.tobytes()) for plane in planes]


def _deflate(plane: bytes) -> bytes:
    """Compress a plane in the way that suits it: by its repetitions, or by its frequent bytes."""
    results = []
    for strategy in (zlib.Z_DEFAULT_STRATEGY, zlib.Z_RLE, zlib.Z_HUFFMAN_ONLY):
        compressor = zlib.compressobj(wbits=RAW_DEFLATE, strategy=strategy)
        results.append(compressor.compress(plane) + compressor.flush())
    return min(results, key=len)


def _inflate(plane: bytes, count: int) -> bytes:
    try:
        content = zlib.decompressobj(RAW_DEFLATE).decompress(plane, count + 1)
    except zlib.error as error:
        raise msgspec.DecodeError(f"a column of the bill is damaged ({error})") from error
    if len(content) != count:
        raise msgspec.DecodeError("a column of the bill has the wrong length")
    return content


def _decompress(planes: list[bytes], count: int) -> Numbers:
    """Return the `count` errors of a column."""
    table = np.zeros((count, NUMBER_SIZE), dtype=np.uint8)
    for number, plane in enumerate(planes):
        table[:, number] = np.frombuffer(_inflate(plane, count), dtype=np.uint8)

    unsigned = table.view("<u8").ravel()
    # This reverses the numbering in `_compress`: 0, 1, 2, 3 … become 0, -1, 1, -2 …
    return (unsigned >> 1).astype(np.int64) ^ -(unsigned & 1).astype(np.int64)
