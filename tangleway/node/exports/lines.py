"""Records as JSON lines, for people and other programs: one complete object on each line.

The fields are all those of the record (`ledger_core.RECORD`), so that its 256 bytes can be
restored. Ids, keys, digests and signatures are hexadecimal, payloads are Base 64, amounts are
integers in base units.
"""

from collections.abc import Iterator
from itertools import groupby
from pathlib import Path
from typing import BinaryIO

import msgspec
import numpy as np

from ledger_core import RECORD, Bytes, Kind, Records, parse_records, record_ids
from tangleway.node.errors import ExportDamagedError, ExportError
from tangleway.node.log import LogEntry

UNREADABLE = (msgspec.MsgspecError, RecursionError)
"""Errors that decoding an invalid line can raise."""

LINE_SIZE_MAX = 1 << 17
"""Maximum length of a line. This is enough for a payload of 32 KiB in Base 64, and the other
fields. [bytes]"""


class RecordLine(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One record as a JSON line."""

    position: int
    """The record's position in the log."""
    id: str
    """The record's id: SHA-256 of a zero byte and the record's 256 bytes."""
    batch: int
    """Position of the first record of its batch."""
    at_us: int
    """The ledger's time at which the record was accepted. [µs]"""
    kind: str
    """The kind of record: a name of `Kind`."""
    version: int
    """Version of the record."""
    network: int
    """Number of the network."""
    issuer: str
    """The account that signed the record."""
    target: str
    """The account, hold or channel that it concerns."""
    amount: int
    """The amount. [base units]"""
    sequence: int
    """The issuer's sequence number, or the voucher's number."""
    issued_at: int
    """Time of issue. [µs since the Unix epoch]"""
    valid_for: int
    """How long the record can be applied after its time of issue. [s]"""
    parents: tuple[str, str]
    """Ids of the record's two parents."""
    digest: str
    """SHA-256 of a payload or of agreed terms, or zeros."""
    signature: str
    """The issuer's signature."""
    payload: bytes | None = None
    """The payload, if it is stored; Base 64."""


_NUMBERS = ("version", "network", "valid_for", "amount", "sequence", "issued_at")
_TEXTS = ("issuer", "target", "digest", "signature")

_ENCODER = msgspec.json.Encoder()
_DECODER = msgspec.json.Decoder(RecordLine)


def lines_of(entry: LogEntry) -> bytes:
    """Return the records of a batch as JSON, one on each line.

    Args:
        entry: The batch, with its payloads.
    """
    records = parse_records(entry.records)
    payloads = dict(entry.payloads)
    numbers = zip(*(records[name].tolist() for name in _NUMBERS), strict=True)
    texts = zip(*(_hexadecimal(records[name]) for name in _TEXTS), strict=True)
    parents = zip(_hexadecimal(records["parent_a"]), _hexadecimal(records["parent_b"]), strict=True)
    columns = (
        range(entry.first, entry.first + entry.count),
        _hexadecimal(record_ids(records)),
        records["kind"].tolist(),
        numbers,
        texts,
        parents,
    )

    return _ENCODER.encode_lines(
        RecordLine(
            position=position,
            id=record_id,
            batch=entry.first,
            at_us=entry.at_us,
            kind=Kind(kind).name,
            **dict(zip(_NUMBERS, row_numbers, strict=True)),
            **dict(zip(_TEXTS, row_texts, strict=True)),
            parents=row_parents,
            payload=payloads.get(position),
        )
        for position, record_id, kind, row_numbers, row_texts, row_parents in zip(
            *columns, strict=True
        )
    )


def entries_of_lines(path: Path) -> Iterator[LogEntry]:
    """Read batches with their payloads from a file of JSON lines.

    Raises:
        ExportError: The file cannot be read.
        ExportDamagedError: A line is invalid, or its id does not match its record.
    """
    try:
        with path.open("rb") as file:
            for batch, group in groupby(_read_lines(file, path), key=lambda row: row[0].batch):
                yield _join_batch(path, batch, list(group))
    except OSError as error:
        raise ExportError(f"{path} cannot be read: {error.strerror}.") from error


def _hexadecimal(rows: Bytes) -> list[str]:
    """Return rows of bytes, shape (n, width), as hexadecimal digits."""
    width = 2 * rows.shape[1]
    digits = rows.tobytes().hex()
    return [digits[start : start + width] for start in range(0, len(digits), width)]


def _read_lines(file: BinaryIO, path: Path) -> Iterator[tuple[RecordLine, bytes]]:
    """Read lines, and restore the record of each."""
    number = 0
    while content := file.readline(LINE_SIZE_MAX):
        number += 1
        try:
            line = _DECODER.decode(content)
            record = _parse_record(line)
        except (*UNREADABLE, ValueError, KeyError, OverflowError) as error:
            raise ExportDamagedError(
                f"{path}: line {number} is not a transaction of a ledger ({error}): export again."
            ) from error
        yield line, record.tobytes()


def _parse_record(line: RecordLine) -> Records:
    """Return the record in a line, shape ().

    Raises:
        ValueError: The record does not have the line's id, or a field is too long.
    """
    record: Records = np.zeros((), RECORD)
    record["kind"] = Kind[line.kind]
    for name in _NUMBERS:
        record[name] = getattr(line, name)
    texts = {name: getattr(line, name) for name in _TEXTS}
    texts["parent_a"], texts["parent_b"] = line.parents
    for name, digits in texts.items():
        record[name] = np.frombuffer(bytes.fromhex(digits), np.uint8)
    if record_ids(record).tobytes().hex() != line.id:
        raise ValueError("its fields do not match its id")
    return record


def _join_batch(path: Path, batch: int, rows: list[tuple[RecordLine, bytes]]) -> LogEntry:
    lines = [line for line, _ in rows]
    expected = list(range(batch, batch + len(lines)))
    if [line.position for line in lines] != expected or len({line.at_us for line in lines}) > 1:
        raise ExportDamagedError(
            f"{path}: lines of the batch at position {batch} are missing or not in order: export"
            " again."
        )
    return LogEntry(
        first=batch,
        at_us=lines[0].at_us,
        records=b"".join(record for _, record in rows),
        payloads=tuple((line.position, line.payload) for line in lines if line.payload is not None),
    )
