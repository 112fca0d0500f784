"""Reads users' files up to a limit, so that a wrong file cannot fill the memory.

`docs/reference/limits.md` lists the limits.
"""

import errno
import gzip
import io
import os
from pathlib import Path
from typing import BinaryIO

MB = 1 << 20
GB = 1 << 30

SETTINGS_BYTES_MAX = MB
"""A scenario with a thousand cars needs a tenth of it."""

LIST_BYTES_MAX = 5 * MB
"""Fifty thousand members, or as many sellers."""

DOCUMENT_BYTES_MAX = 50 * MB
"""Far more than the receipt of a week's charge, a site's customers or a backup's manifest."""

SERIES_BYTES_MAX = 200 * MB
"""A month with a row for each reading of 1,000 meters, or years of prices."""

TABLE_BYTES_MAX = 2 * GB
"""The most rows that a replay takes, with a hundred bytes each."""

UNPACKED_BYTES_MAX = GB

GZIP = b"\x1f\x8b"
"""The first bytes of that format."""

GZIP_RATIO_MAX = 1_032
"""Deflate cannot compress better."""

PIECE_BYTES = MB


class FileTooLargeError(OSError):
    """A file is past its limit. Callers report its `strerror` like that of any unreadable file."""

    def __init__(self, bytes_max: int, problem: str = "it is larger than") -> None:
        super().__init__(errno.EFBIG, f"{problem} the limit of {size_text(bytes_max)}")


def size_text(size: int) -> str:
    """Return a limit in the largest unit that divides it."""
    units = ((GB, "GB"), (MB, "MB"), (1, "bytes"))
    return next(f"{size // unit:,} {name}" for unit, name in units if not size % unit)


def read_file(path: Path, bytes_max: int) -> bytes:
    """Return the content of a file or a pipe.

    Raises:
        OSError: It cannot be read, or is larger than the limit.
    """
    with path.open("rb") as file:
        return read_opened(file, bytes_max)


def read_opened(file: BinaryIO, bytes_max: int) -> bytes:
    """Do the same for a file whose permissions the caller has checked after opening it."""
    if os.fstat(file.fileno()).st_size > bytes_max:
        raise FileTooLargeError(bytes_max)
    content = io.BytesIO()
    while piece := file.read(min(PIECE_BYTES, bytes_max + 1)):  # A pipe has no size.
        if content.tell() + len(piece) > bytes_max:
            raise FileTooLargeError(bytes_max)
        content.write(piece)
    return content.getvalue()


def unpacked(content: bytes) -> bytes:
    """Return what gzip has compressed; any other content is unchanged.

    Raises:
        FileTooLargeError: It contains more than `UNPACKED_BYTES_MAX`.
        gzip.BadGzipFile, EOFError, zlib.error: It is damaged.
    """
    if not content.startswith(GZIP):
        return content
    # The last four bytes state the size. They are wrong beyond 4 GB, and in a file that is cut off.
    if UNPACKED_BYTES_MAX < int.from_bytes(content[-4:], "little") <= len(content) * GZIP_RATIO_MAX:
        raise FileTooLargeError(UNPACKED_BYTES_MAX, "it is cut off, or unpacks to more than")
    with gzip.GzipFile(fileobj=io.BytesIO(content)) as file:
        if len(content) * GZIP_RATIO_MAX > UNPACKED_BYTES_MAX:
            while file.read(PIECE_BYTES):  # Only count, so that a refusal needs no memory.
                if file.tell() > UNPACKED_BYTES_MAX:
                    raise FileTooLargeError(UNPACKED_BYTES_MAX, "it unpacks to more than")
            file.seek(0)
        return file.read()
