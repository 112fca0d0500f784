"""Ids of pruned records, which can still be named as parents, and the tree that proves them.

A seller checks the parents of a voucher when it arrives, but submits the voucher at the end of the
session, or after an outage. In between, these parents may be pruned. So the id of a pruned record
is kept as long as any hold is open that was already open when the record was pruned. It is also
kept while it is among the latest ids that a node with the default window has in memory, so that
neither a smaller window nor a restart changes a verdict. The ids are also the leaves of the
ledger's tree, so validators that ask for such a parent get its proof.

An id takes 44 bytes on the disk, a record with all its data about 300. No ids are kept in memory:
the files are searched directly.
"""

import math
from collections.abc import Sequence
from pathlib import Path
from zlib import crc32

import msgspec
import numpy as np
import numpy.typing as npt
import structlog

from ledger_core import HASH_SIZE, ID_SIZE, Bytes, Frontier
from tangleway.node.errors import ExportError, LogWriteError
from tangleway.node.store import write_whole

PART_MAX = 65_536
"""Maximum number of ids in a file: 3 MB, which are written in a few milliseconds."""

ID_BYTES = 44
"""The size of each id's data in a file: the id's 32 bytes, and 12 bytes of a sorted table that
finds it. [bytes]"""

_KEY_BYTES = 8
_ROW_BYTES = 4


class PrunedPart(msgspec.Struct, frozen=True, kw_only=True):
    """Information about a file of ids."""

    tree: bytes
    """The Merkle tree over all records before the first one in this file, encoded."""
    count: int
    """The number of ids."""
    from_us: int
    """The ledger's time at which the first of these records was accepted. [µs]"""
    pruned_us: int
    """When the last record of this part was pruned. [µs]"""
    checksum: int
    """CRC-32 of the file."""

    @property
    def first(self) -> int:
        """Position of the first record."""
        return Frontier.decode(self.tree).size

    @property
    def name(self) -> str:
        return f"{self.first}-{self.first + self.count}.ids"


class _IdFile:
    """The ids of consecutive records, in an open file.

    The file has three sections, each with one item for every id: the *keys* (the first 8 bytes of
    the ids) in sorted order; for each key, the row of its id (4 bytes); and the ids themselves, in
    order of position.
    """

    def __init__(self, part: PrunedPart, content: npt.NDArray[np.uint8]) -> None:
        rows_at = _KEY_BYTES * part.count
        ids_at = (_KEY_BYTES + _ROW_BYTES) * part.count
        self.part = part
        self.first = part.first
        self.stop = part.first + part.count
        self._keys = content[:rows_at].view("<u8")
        self._rows = content[rows_at:ids_at].view("<u4")
        self.ids: Bytes = content[ids_at:].reshape(-1, ID_SIZE)

    def position(self, record_id: bytes) -> int | None:
        """Return the position of a record, None if it is not in this file."""
        key = np.frombuffer(record_id, "<u8", count=1)[0]
        index = int(np.searchsorted(self._keys, key))
        while index < len(self._keys) and self._keys[index] == key:
            row = int(self._rows[index])
            if self.ids[row].tobytes() == record_id:
                return self.first + row
            index += 1
        return None


class PrunedIds:
    """The ids of the latest pruned records, without gaps.

    Args:
        folder: The folder for the files; it is created with the first one.
        tree: The tree over all pruned records.
        parts: The existing files.
    """

    def __init__(self, folder: Path, *, tree: Frontier, parts: Sequence[PrunedPart] = ()) -> None:
        self._folder = folder
        self.tree = tree.copy()
        """The tree over all pruned records."""
        self._files: tuple[_IdFile, ...] = ()
        # Newest first: the ids must have no gap, so files before a damaged one are left out.
        for part in reversed(parts):
            found = self._open_part(part)
            if found is None or found.stop != self.base.size:
                break
            self._files = (found, *self._files)

    @property
    def parts(self) -> tuple[PrunedPart, ...]:
        """The files, to be given to `__init__` after a restart."""
        return tuple(file.part for file in self._files)

    @property
    def base(self) -> Frontier:
        """The Merkle tree over the oldest records, of which not even the ids are stored."""
        return Frontier.decode(self._files[0].part.tree) if self._files else self.tree.copy()

    @property
    def from_us(self) -> int | None:
        """When the first record with a stored id was accepted, None if there is none. [µs]"""
        return self._files[0].part.from_us if self._files else None

    @property
    def count(self) -> int:
        """The number of stored ids."""
        return sum(file.part.count for file in self._files)

    def position(self, record_id: bytes) -> int | None:
        """Return the position of a pruned record, None if its id is unknown."""
        for file in reversed(self._files):
            if (position := file.position(record_id)) is not None:
                return position
        return None

    def read(self, start: int, stop: int) -> bytes:
        """Return the stored ids of pruned records in a range of positions.

        If the first ids of the range are no longer stored, the result starts later. It ends with
        the last pruned record at the latest.

        Args:
            start: Position of the first record.
            stop: Position after the last record.
        """
        return b"".join(
            file.ids[max(start - file.first, 0) : max(stop - file.first, 0)].tobytes()
            for file in self._files
        )

    def add(self, ids: Bytes, *, from_us: int, pruned_us: int) -> None:
        """Add the ids of the next records to prune; they are saved when this returns.

        Another thread may call this while ids are looked up.

        Args:
            ids: The ids, shape (n, 32).
            from_us: The ledger's time for the first record. [µs]
            pruned_us: The current time. [µs]

        Raises:
            LogWriteError: They could not be written.
        """
        files = list(self._files)
        tree = self.tree.copy()
        for start in range(0, len(ids), PART_MAX):
            chunk = ids[start : start + PART_MAX]
            before = tree.encode()
            since_us = from_us
            tree.append(chunk)
            # Files of similar size are joined, so there are few, and an id is rarely written again.
            while files and files[-1].part.count <= min(len(chunk), PART_MAX - len(chunk)):
                last = files.pop()
                chunk = np.concatenate([last.ids, chunk])
                before = last.part.tree
                since_us = last.part.from_us
            files.append(self._write_part(chunk, before, (since_us, pruned_us)))
        self._files = tuple(files)
        self.tree = tree

    def forget(self, *, before_us: int, count_max: int, before_position: float = math.inf) -> None:
        """Forget the oldest ids, in whole files; `sweep` then deletes these files.

        Args:
            before_us: Delete the ids of records that were pruned before this time, [µs]
            before_position: and that precede this position.
            count_max: Delete further ids until at most this number is left.
        """
        files = self._files
        while files:
            part = files[0].part
            is_old = part.pruned_us < before_us and part.first + part.count <= before_position
            if not is_old and self.count <= count_max:
                return
            files = files[1:]
            self._files = files

    def sweep(self) -> None:
        """Delete files that are no longer used."""
        names = {part.name for part in self.parts}
        for path in self._folder.glob("*.ids"):
            if path.name not in names:
                path.unlink()

    def _write_part(self, ids: Bytes, tree: bytes, times_us: tuple[int, int]) -> _IdFile:
        keys = np.ascontiguousarray(ids).view("<u8")[:, 0]
        order = np.argsort(keys).astype("<u4")
        content = keys[order].tobytes() + order.tobytes() + ids.tobytes()
        from_us, pruned_us = times_us
        part = PrunedPart(
            tree=tree,
            count=len(ids),
            from_us=from_us,
            pruned_us=pruned_us,
            checksum=crc32(content),
        )
        try:
            write_whole(self._folder / part.name, content)
        except ExportError as error:
            raise LogWriteError(str(error)) from error
        return _IdFile(part, self._map_file(part))

    def _map_file(self, part: PrunedPart) -> npt.NDArray[np.uint8]:
        return np.memmap(self._folder / part.name, np.uint8, mode="r")

    def _open_part(self, part: PrunedPart) -> _IdFile | None:
        """Open a file of ids; None if it is damaged or missing.

        The ledger stays valid without it, but vouchers that name these ids are refused.
        """
        try:
            content = self._map_file(part)
            if len(content) == part.count * ID_BYTES and crc32(content.data) == part.checksum:
                return _IdFile(part, content)
            reason = "its content has changed"
        except (OSError, ValueError) as error:
            reason = str(error)
        structlog.get_logger().warning(
            "ids lost",
            message=f"The ids of pruned transactions before position {part.first + part.count} are"
            f" lost ({reason}), so vouchers that name them are refused.",
        )
        return None


assert HASH_SIZE == ID_SIZE, "an id is a leaf of the tree"
