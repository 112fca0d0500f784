"""The export of records: one binary file, and further files that are needed to apply them again.

=================  ================================================================================
file               content
=================  ================================================================================
``F``              the records, 256 bytes each, nothing else: ``numpy.fromfile(F, RECORD)``
``F.batches``      16 bytes for each batch: position of its first record, time at which it was
                   applied in µs; both 8 bytes, little-endian
``F.payloads``     for each stored payload: position of its record (8 bytes, little-endian),
                   length (4 bytes, little-endian), content
``F.json``         the `Manifest`, with length and SHA-256 of the other three files
=================  ================================================================================

An old manifest is deleted first, and the new one is written last. So an interrupted export has no
manifest. If there is a manifest, the files are complete.
"""

import hashlib
import os
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Literal

import msgspec
import numpy as np

from ledger_core import RECORD_SIZE, Note, NoteFormatError
from tangleway.basics.whole_files import replaceable, settle_folder
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.errors import ExportDamagedError, ExportError
from tangleway.node.log import LogEntry
from tangleway.node.store import make_folder, whole_file

BATCH_ROW = np.dtype([("first", "<i8"), ("at_us", "<i8")])
"""Format of a batch's entry in the file: the position of the batch's first record, and the time at
which the ledger applied the batch. [µs]"""

PAYLOAD_HEAD = np.dtype([("position", "<i8"), ("length", "<u4")])
"""Format of the header before each payload, 12 bytes."""

MANIFEST_SIZE_MAX = 1 << 20
"""Maximum size of a manifest, which contains at most three checkpoints of 128 KiB each. [bytes]"""

_NAMES = ("records", "batches", "payloads")


class FileFacts(msgspec.Struct, frozen=True, kw_only=True):
    """Length and digest of a file in an export."""

    bytes: int
    """The file's length."""
    sha256: str
    """SHA-256 of the file's content, hexadecimal."""


class Manifest(msgspec.Struct, frozen=True, kw_only=True):
    """Description of an export: its range of records, and length and digest of each file."""

    schema: Literal["tangleway.export/1"] = "tangleway.export/1"
    """The version of this format."""
    first: int
    """Position of the first record."""
    count: int
    """The number of records."""
    records: FileFacts
    """The file of records."""
    batches: FileFacts
    """The file of batches."""
    payloads: FileFacts
    """The file of payloads."""
    checkpoints: Mapping[str, str] = {}
    """The signed checkpoints that were stored with the log, by their role."""


class _CountedFile:
    """Writes a file, and computes its length and digest."""

    def __init__(self, stack: ExitStack, path: Path) -> None:
        self._file = stack.enter_context(whole_file(path))
        self._sha256 = hashlib.sha256()
        self._bytes = 0

    def write(self, content: bytes) -> None:
        self._file.write(content)
        self._sha256.update(content)
        self._bytes += len(content)

    def facts(self) -> FileFacts:
        return FileFacts(bytes=self._bytes, sha256=self._sha256.hexdigest())


def write_records(
    path: Path, entries: Iterator[LogEntry], *, notes: Mapping[CheckpointRole, Note]
) -> Iterator[int]:
    """Write an export, and yield how many records have been written so far.

    The export is complete when the iterator ends. If writing the data fails, the previous export
    stays unchanged. At the very end, files are replaced. If this fails, there may be files without
    a manifest, which are not a valid export.

    Args:
        path: The file for the records; the other files are written next to it.
        entries: The batches to write, with payloads; at least one.
        notes: The checkpoints that are stored with the log.

    Raises:
        ExportError: The export cannot be written.
        DamagedError: The exported data cannot be read.
    """
    make_folder(path.absolute().parent)
    first = -1
    count = 0
    manifest = _beside(path, "json")

    with ExitStack() as stack:
        files = [_CountedFile(stack, file_path) for file_path in _file_paths(path)]
        records_file, batches_file, payloads_file = files
        for entry in entries:
            first = entry.first if first < 0 else first
            records_file.write(entry.records)
            batches_file.write(np.array((entry.first, entry.at_us), BATCH_ROW).tobytes())
            for position, body in entry.payloads:
                payloads_file.write(np.array((position, len(body)), PAYLOAD_HEAD).tobytes() + body)
            count += entry.count
            yield count
        # The stack works backwards: it deletes the old manifest, then renames the new files.
        stack.callback(_delete_manifest, manifest)

    records, batches, payloads = (file.facts() for file in files)
    found = Manifest(
        first=first,
        count=count,
        records=records,
        batches=batches,
        payloads=payloads,
        checkpoints={str(role): note.encode().decode() for role, note in notes.items()},
    )
    with whole_file(manifest) as file:
        file.write(msgspec.json.format(msgspec.json.encode(found), indent=2) + b"\n")


class RecordExport:
    """Reads an export, after checking every byte of it.

    Args:
        path: The file of records.

    Raises:
        ExportError: There is no such export.
        ExportDamagedError: The export is damaged.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self.manifest = _read_manifest(_beside(path, "json"))
        """The content of the export."""
        for name, file_path in zip(_NAMES, _file_paths(path), strict=True):
            _check_file(file_path, getattr(self.manifest, name))
        if self.manifest.records.bytes != self.manifest.count * RECORD_SIZE:
            raise ExportDamagedError(
                f"{path} does not have the {self.manifest.count} transactions of its manifest:"
                " export again."
            )

    def notes(self) -> dict[CheckpointRole, Note]:
        """Return the checkpoints in the export, without verifying them.

        Raises:
            ExportDamagedError: A checkpoint in the export is invalid.
        """
        try:
            stored = self.manifest.checkpoints.items()
            return {CheckpointRole(role): Note.parse(note.encode()) for role, note in stored}
        except (ValueError, NoteFormatError) as error:
            raise ExportDamagedError(
                f"{_beside(self._path, 'json')} has no valid checkpoints ({error}): export again."
            ) from error

    def entries(self) -> Iterator[LogEntry]:
        """Read the batches in order, with their payloads.

        Raises:
            ExportDamagedError: Batches or payloads do not match the records.
        """
        records, batches, _ = _file_paths(self._path)
        rows = np.fromfile(batches, BATCH_ROW)
        end = self.manifest.first + self.manifest.count
        stops = [*rows["first"][1:].tolist(), end]
        if not len(rows) or rows["first"][0] != self.manifest.first:
            raise self._damaged_error("the batches do not begin where the records do")

        payloads = self._read_payloads()
        waiting = next(payloads, None)
        with records.open("rb") as file:
            for (first, at_us), stop in zip(rows.tolist(), stops, strict=True):
                if not first < stop <= end:
                    raise self._damaged_error(f"the batch at position {first} has no records")
                entry_payloads = []
                while waiting is not None and first <= waiting[0] < stop:
                    entry_payloads.append(waiting)
                    waiting = next(payloads, None)
                content = file.read((stop - first) * RECORD_SIZE)
                yield LogEntry(
                    first=first, at_us=at_us, records=content, payloads=tuple(entry_payloads)
                )
        if waiting is not None:
            raise self._damaged_error(
                f"there is a payload for position {waiting[0]}, but no record"
            )

    def _read_payloads(self) -> Iterator[tuple[int, bytes]]:
        with _beside(self._path, "payloads").open("rb") as file:
            while head := file.read(PAYLOAD_HEAD.itemsize):
                if len(head) < PAYLOAD_HEAD.itemsize:
                    raise self._damaged_error("the payloads are incomplete")
                position, length = np.frombuffer(head, PAYLOAD_HEAD)[0].tolist()
                body = file.read(length)
                if len(body) < length:
                    raise self._damaged_error("the payloads are incomplete")
                yield position, body

    def _damaged_error(self, what: str) -> ExportDamagedError:
        return ExportDamagedError(f"{self._path} is inconsistent: {what}: export again.")


def _file_paths(path: Path) -> tuple[Path, Path, Path]:
    return path, _beside(path, "batches"), _beside(path, "payloads")


def _beside(path: Path, suffix: str) -> Path:
    """Return the path of a file beside the records.

    Nothing can be written beside a device or a pipe.
    """
    return path.with_name(f"{path.name}.{suffix}") if replaceable(path) else Path(os.devnull)


def _delete_manifest(manifest: Path) -> None:
    """Delete an earlier manifest before its files are replaced."""
    if manifest.is_file():
        manifest.unlink()
        settle_folder(manifest.parent)


def _read_manifest(path: Path) -> Manifest:
    try:
        with path.open("rb") as file:
            return msgspec.json.decode(file.read(MANIFEST_SIZE_MAX), type=Manifest)
    except FileNotFoundError as error:
        raise ExportError(
            f"{path} is missing, so this is not a complete export of records: export again."
        ) from error
    except OSError as error:
        raise ExportError(f"{path} cannot be read: {error.strerror}.") from error
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise ExportDamagedError(f"{path} is not the manifest of an export ({error}).") from error


def _check_file(path: Path, facts: FileFacts) -> None:
    try:
        with path.open("rb") as file:
            digest = hashlib.file_digest(file, "sha256").hexdigest()
            length = file.tell()
    except OSError as error:
        raise ExportDamagedError(
            f"{path} cannot be read ({error.strerror}): export again."
        ) from error
    if (length, digest) != (facts.bytes, facts.sha256):
        raise ExportDamagedError(
            f"{path} is not what was exported: it has {length} bytes with the SHA-256 {digest}, "
            f"the manifest says {facts.bytes} and {facts.sha256}; copy it again, or export again."
        )
