"""The files of traces.

Each device has a folder, `traces/<seller>/<device>` beside the seller's journal. New entries are
appended to `current.jsonl`, one JSON object on each line. When that file is full, it is compressed
to `<number>.jsonl.gz`, and the lowest numbers are deleted to keep the device's limit.
"""

import gzip
import os
import shutil
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from urllib.parse import quote, unquote

import msgspec

from ledger_core.units import US_PER_S

CURRENT = "current.jsonl"
COMPRESSED = ".jsonl.gz"

FILE_SIZE_MAX = 1_000_000
"""The size from which the current file is compressed. [bytes]"""

FILES_MIN = 4
"""The current file takes at most one of so many parts of a small limit."""

FREE_SPACE_MIN = 100_000_000
"""Traces leave so much of a disk to the journals. [bytes]"""


class TraceKind(StrEnum):
    """What an entry records."""

    RECEIVED = "station"
    """A frame from an OCPP station."""
    SENT = "site"
    """A frame to an OCPP station."""
    COMMAND = "command"
    STATE = "state"
    ERROR = "error"
    EVENT = "event"
    """A connection, a disconnection, the seller's start or stop, or a gap in the trace."""
    ALERT = "alert"
    ALERT_ENDED = "ended"

    @property
    def is_frame(self) -> bool:
        return self in {TraceKind.RECEIVED, TraceKind.SENT}


class TraceEntry(msgspec.Struct, gc=False):
    """One line of a trace."""

    at_us: int
    """[µs since 1970]"""
    kind: TraceKind
    text: str


_DECODER = msgspec.json.Decoder(TraceEntry)


def traces_folder(journal: Path, seller: str) -> Path:
    """Return the folder with a seller's traces."""
    return journal.parent / "traces" / seller


def device_folder(traces: Path, device: str) -> Path:
    """Return the folder of a device, which has a name like `station CP1` or `barrier exit`."""
    return traces / quote(device.replace(" ", "-", 1), safe="")


def traced_devices(traces: Path) -> dict[str, Path]:
    """Return the folder of each device that has a trace, by the device's name."""
    folders = sorted(traces.glob("*/"))
    return {unquote(each.name).replace("-", " ", 1): each for each in folders if each.is_dir()}


def append_entries(folder: Path, entries: Sequence[TraceEntry], *, size_max: int) -> None:
    """Append entries to a device's trace, without a sync.

    Args:
        size_max: The limit for all the device's files. [bytes]

    Raises:
        OSError: The disk is nearly full, or cannot be written.
    """
    folder.mkdir(parents=True, exist_ok=True)
    if shutil.disk_usage(folder).free < FREE_SPACE_MIN:
        raise OSError("the disk is nearly full")

    lines = msgspec.json.Encoder().encode_lines(entries)
    with (folder / CURRENT).open("a+b") as file:
        if size := file.tell():
            file.seek(-1, os.SEEK_END)
            if file.read(1) != b"\n":  # A power cut has torn the last line.
                lines = b"\n" + lines
        file.write(lines)
    if size + len(lines) >= _current_size_max(size_max):
        _compress_current(folder)
        delete_oldest(folder, size_max=size_max)


def delete_oldest(folder: Path, *, size_max: int) -> None:
    """Delete a device's oldest files, so that its trace keeps a limit. [bytes]"""
    if not size_max:
        shutil.rmtree(folder)
        return
    left = size_max - _current_size_max(size_max)
    for file in reversed(_compressed_files(folder)):
        left -= file.stat().st_size
        if left < 0:
            file.unlink()


def entries_between(folder: Path, since_us: int, until_us: int) -> Iterator[TraceEntry]:
    """Yield a device's entries of a period, oldest first. [µs since 1970]

    Raises:
        PermissionError: This user may not read the trace.
    """
    for file in (*_compressed_files(folder), folder / CURRENT):
        with suppress(FileNotFoundError):
            is_earlier = file.name != CURRENT and (file.stat().st_mtime + 1) * US_PER_S < since_us
            if not is_earlier:
                yield from (it for it in _entries_in(file) if since_us <= it.at_us < until_us)


def latest_entries(folder: Path, count: int) -> list[TraceEntry]:
    """Return a device's latest entries, oldest first.

    Raises:
        PermissionError: This user may not read the trace.
    """
    entries = _entries_in(folder / CURRENT)
    for file in reversed(_compressed_files(folder)):
        if len(entries) >= count:
            break
        entries = _entries_in(file) + entries
    return entries[-count:]


def _entries_in(file: Path) -> list[TraceEntry]:
    """Return a file's entries, without those that a power cut has damaged."""
    try:
        content = file.read_bytes()
        if file.name != CURRENT:
            content = zlib.decompressobj(wbits=zlib.MAX_WBITS | 16).decompress(content)  # gzip
    except (FileNotFoundError, NotADirectoryError, zlib.error):
        return []

    entries = []
    for line in content.split(b"\n"):
        try:
            entries.append(_DECODER.decode(line))
        except (msgspec.DecodeError, UnicodeDecodeError):
            continue
    return entries


def _current_size_max(size_max: int) -> int:
    return min(FILE_SIZE_MAX, size_max // FILES_MIN)


def _compressed_files(folder: Path) -> list[Path]:
    return sorted(folder.glob(f"{'[0-9]' * 8}{COMPRESSED}"))


def _compress_current(folder: Path) -> None:
    earlier = _compressed_files(folder)
    number = int(earlier[-1].name.removesuffix(COMPRESSED)) + 1 if earlier else 1
    current = folder / CURRENT
    draft = folder / "compressed.part"
    draft.write_bytes(gzip.compress(current.read_bytes(), compresslevel=6))
    draft.replace(folder / f"{number:08}{COMPRESSED}")
    current.unlink()
