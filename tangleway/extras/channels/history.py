"""A publisher's own evidence, from which it resends slices. Its size on disk is limited.

The lines are in the order of their slice numbers, so a slice is found by bisection, and nothing is
kept in memory.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path
from typing import BinaryIO

from tangleway.extras.channels.checked_slices import CheckedSlice, first_signed, is_of
from tangleway.extras.channels.errors import ChannelError, ForgedFrameError
from tangleway.extras.channels.evidence import (
    LINE_SIZE_MAX,
    Evidence,
    EvidenceFile,
    ReceiptEvidence,
    SliceEvidence,
    decode_line,
    read_backwards,
)
from tangleway.extras.channels.frames import Channel, SignedSlice

KEEP_MB = 1_000
"""Default limit of a history on disk: about two weeks of one short message a second. [MB]"""

BYTES_PER_MB = 1_000_000

SEARCH_SIZE_MIN = 8_192
"""Size of the part of a file that is read line by line, instead of being halved again. [bytes]"""

UNWITNESSED_MAX = 3_600
"""Maximum number of slices for which a missing receipt is fetched after a restart."""


class SliceHistory:
    """The slices and receipts that a publisher has signed, in two files.

    When `path` reaches half of the limit, it replaces the file with `.old` added to its name.

    Args:
        size_mb: The limit of both files together. [MB]
        on_problem: Is called with a sentence if old slices are deleted, or if the disk is full.

    Raises:
        ChannelError: The file cannot be written.
    """

    def __init__(
        self, path: Path, channel: Channel, *, size_mb: float, on_problem: Callable[[str], None]
    ) -> None:
        self._file = EvidenceFile(path)
        self._path = path
        self._old_path = path.with_name(f"{path.name}.old")
        self._channel = channel
        self._file_size_max = size_mb * BYTES_PER_MB / 2
        self._on_problem = on_problem
        self._complaint = ""

    def add(self, evidence: Evidence) -> None:
        """Store a line. If the disk is full, report that once; the line then waits in memory."""
        try:
            # A receipt stays in the file of the slices before it.
            if isinstance(evidence, SliceEvidence):
                self._make_room()
            self._file.add(evidence)
        except ChannelError as error:
            if str(error) != self._complaint:
                self._complaint = str(error)
                self._on_problem(self._complaint)
        else:
            self._complaint = ""

    def _make_room(self) -> None:
        with suppress(OSError):  # Writing the line will name the cause.
            if self._path.stat().st_size >= self._file_size_max:
                self._path.replace(self._old_path)
                self._on_problem(
                    f"{self._path} is full and has replaced {self._old_path}: copy that file if you"
                    " need it for longer"
                )

    def last(self) -> CheckedSlice | None:
        """Return the newest slice."""
        return first_signed(self._channel, self._newest_first())

    def unwitnessed(self) -> list[str]:
        """Return the signed texts of the newest slices that have no receipt, the oldest first."""
        texts = []
        proved: set[bytes] = set()
        for item in islice(self._newest_first(), UNWITNESSED_MAX):
            if isinstance(item, ReceiptEvidence):
                proved |= item.hashes
                continue
            with suppress(ForgedFrameError):
                signed = SignedSlice.parse(self._channel, item.note.encode())
                if signed.digest(self._channel) in proved:
                    break
                texts.append(signed.text(self._channel))
        return texts[::-1]

    def _newest_first(self) -> Iterator[Evidence]:
        return chain(read_backwards(self._path), read_backwards(self._old_path))

    def read_from(self, start: int) -> Iterator[tuple[int | None, Evidence]]:
        """Yield the slices from a number on, each with its number, and the receipts among them."""
        receipts: list[tuple[int | None, Evidence]] = []
        for path in (self._old_path, self._path):
            with suppress(OSError), path.open("rb") as file:
                self._seek(file, start)
                for number, item in self._entries(file):
                    if number is None:
                        receipts.append((None, item))
                        continue
                    if number >= start:
                        yield from receipts
                        yield number, item
                    receipts.clear()
        yield from receipts

    def _seek(self, file: BinaryIO, start: int) -> None:
        """Move to a line shortly before the last slice whose number is lower than `start`."""
        low = 0
        high = file.seek(0, os.SEEK_END)
        while high - low > SEARCH_SIZE_MIN:
            middle = (low + high) // 2
            file.seek(middle)
            line_start = middle + len(file.readline(LINE_SIZE_MAX))
            numbers = (number for number, _ in self._entries(file) if number is not None)
            if next(numbers, start) < start:
                low = line_start
            else:
                high = middle
        file.seek(low)

    def _entries(self, file: BinaryIO) -> Iterator[tuple[int | None, Evidence]]:
        """Yield the following slices with their numbers, and receipts; skip everything else."""
        while line := file.readline(LINE_SIZE_MAX):
            for item in decode_line(line)[0]:
                if isinstance(item, ReceiptEvidence):
                    yield None, item
                elif is_of(self._channel, item):
                    with suppress(ValueError):
                        yield int(item.note.split("\n", 2)[1].removeprefix("slice ")), item
