"""Files of evidence, as readers and publishers save them.

Each line is a JSON object, of one of two kinds. A *slice* describes one segment: the publisher's
signed note, the segment's key with the publisher's signature, and each message as it was sent, or
null if it is missing. A *receipt* has the ledger's proof of a DATA record, and the list of its
segments.
"""

import io
import mmap
import re
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Self

import msgspec

from tangleway.basics.private_files import make_private
from tangleway.basics.whole_files import whole_file
from tangleway.extras.channels.errors import ChannelError
from tangleway.extras.channels.frames import HASH_SIZE
from tangleway.extras.channels.private_log import append_line, end_last_line
from tangleway.settings.texts import decoded

LINE_SIZE_MAX = 64 * 1024 * 1024
"""Maximum length of a line. A segment with the largest possible messages has 45 MB in Base64.
[bytes]"""

UNWRITTEN_MAX = 3_600
"""Maximum number of lines that are kept in memory while the disk is full. An hour produces as
many."""

_LINE_START = re.compile(rb'(?=\{"type")')

_CHANGED_DASH = re.compile(rb"(?<=\\n\\n)[^ \"]{1,8}(?= )")
"""Matches the dash of a note's signature, whatever a Windows code page has made of it."""


class SliceEvidence(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, tag="slice"):
    """A segment as it was received."""

    note: str
    """The signed note."""
    key: bytes
    """The segment's key, followed by the publisher's signature for it."""
    messages: tuple[bytes | None, ...]
    """Each message as sent; None if it is missing."""
    annex: bytes | None = None
    """The signed annex; None if there was none."""
    access: int | None = None
    """In a publisher's own file: `from_slice` of the line of its access log that applied, or -1 if
    everybody could read."""
    excerpt: bool = False
    """Whether the missing messages, and the slices before this one, were left out on purpose."""
    unread: int = 0
    """In a reader's file: how many of the last messages it has not passed on yet."""


class ReceiptEvidence(msgspec.Struct, frozen=True, kw_only=True, tag="receipt"):
    """The ledger's proof for segments."""

    slices: bytes
    """SHA-256 of the signed text of each segment (`SignedSlice`), concatenated: the record's
    payload."""
    receipt: str
    """The receipt of the DATA record."""

    @classmethod
    def parse(cls, payload: bytes) -> Self | None:
        """Read a payload of the topic `receipt`; None if it is incomplete."""
        size = int.from_bytes(payload[:4], "big")
        listed = payload[4 : 4 + size]
        receipt = payload[4 + size :]
        return cls(slices=listed, receipt=receipt.decode(errors="replace")) if receipt else None

    @property
    def hashes(self) -> set[bytes]:
        """The hashes in `slices`."""
        return {self.slices[at : at + HASH_SIZE] for at in range(0, len(self.slices), HASH_SIZE)}


Evidence = SliceEvidence | ReceiptEvidence

_DECODER = msgspec.json.Decoder(Evidence)


def encode_line(evidence: Evidence) -> bytes:
    return msgspec.json.encode(evidence) + b"\n"


def decode_line(line: bytes) -> tuple[list[Evidence], bool]:
    """Return the evidence in a line, and whether the line has anything else.

    A line has several parts if a program has appended to a file whose last line was incomplete.
    """
    with suppress(msgspec.MsgspecError, ValueError, RecursionError):
        found = _DECODER.decode(line)
        if isinstance(found, ReceiptEvidence) or "\n\n— " in found.note:
            return [found], False

    parts: list[Evidence] = []
    has_rest = False
    line = _CHANGED_DASH.sub("—".encode(), line).replace("\ufeff".encode(), b"")
    for part in _LINE_START.split(line):
        try:
            parts.append(_DECODER.decode(part))
        except (msgspec.MsgspecError, ValueError, RecursionError):
            has_rest = has_rest or bool(part.strip())
    return parts, has_rest


class EvidenceFile:
    """Saves evidence in a private file, because it contains the messages' keys.

    Args:
        path: The file; existing content is kept, except a last line that a power cut has torn.

    Raises:
        ChannelError: The file cannot be written.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._unwritten: deque[bytes] = deque(maxlen=UNWRITTEN_MAX)
        append_line(path, b"")
        if path.is_file():
            try:
                _convert_to_utf8(path)
                end_last_line(path)
            except OSError as error:
                raise ChannelError(f"cannot write {path}: {error.strerror}") from error

    def add(self, evidence: Evidence) -> None:
        """Write one more line, and all lines that could not be written before.

        Raises:
            ChannelError: The disk refuses the line; it is written together with the next one.
        """
        self._unwritten.append(encode_line(evidence))
        self.finish()

    def finish(self) -> None:
        """Write all lines that could not be written to the disk before.

        Raises:
            ChannelError: They still cannot be written.
        """
        while self._unwritten:
            append_line(self.path, self._unwritten[0])
            self._unwritten.popleft()


def _convert_to_utf8(path: Path) -> None:
    """Convert a file that an editor has saved as UTF-16, so that lines can be appended."""
    with path.open("rb") as file:
        if not _wide_encoding(file.read(4)):
            return
    with whole_file(path) as converted:
        make_private(Path(converted.name))
        converted.writelines(_lines(path))


def _wide_encoding(start: bytes) -> str:
    """Return the encoding of a file whose first four bytes show UTF-16 or UTF-32; else nothing."""
    found = decoded(start, ("utf_16", "utf_32"))
    return found.encoding if found is not None and found.bom else ""


def _lines(path: Path) -> Iterator[bytes]:
    """Yield the lines of a file in UTF-8."""
    with path.open("rb") as file:
        if not (encoding := _wide_encoding(file.peek(4)[:4])):
            yield from iter(lambda: file.readline(LINE_SIZE_MAX), b"")
            return
        with io.TextIOWrapper(file, encoding, errors="replace") as text:
            while line := text.readline(LINE_SIZE_MAX):
                yield line.removeprefix("\ufeff").encode()


def read_evidence(
    path: Path, *, skipped: Callable[[int], None] = lambda _number: None
) -> Iterator[Evidence]:
    """Read a file of evidence line by line.

    Args:
        path: The file.
        skipped: Is called with the number of each line that is torn, or is not evidence.

    Raises:
        ChannelError: The file cannot be read, or has lines of which none is evidence.
    """
    has_evidence = False
    has_other_lines = False
    try:
        for number, line in enumerate(_lines(path), 1):
            parts, has_rest = decode_line(line)
            if has_rest:
                skipped(number)
            has_evidence = has_evidence or bool(parts)
            has_other_lines = has_other_lines or (has_rest and line.endswith(b"\n"))
            yield from parts
    except OSError as error:
        raise ChannelError(f"cannot read {path}: {error.strerror}") from error
    if has_other_lines and not has_evidence:
        raise ChannelError(f"{path} is not evidence of a channel: name a file that --keep wrote")


def read_backwards(path: Path) -> Iterator[Evidence]:
    """Yield the evidence in a UTF-8 file, the newest first; nothing if there is no such file."""
    if not (path.is_file() and path.stat().st_size):
        return
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        end = len(content)
        while end > 0:
            begin = content.rfind(b"\n", 0, end - 1) + 1
            if end - begin <= LINE_SIZE_MAX:
                yield from reversed(decode_line(content[begin:end])[0])
            end = begin
