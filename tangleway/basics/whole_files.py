"""Files that are written completely or not at all, and streams that are written directly.

Every file of state or settings is written here, so that a power cut leaves the old or the new one.

A path can also name a device, a pipe, a terminal or the process's own output. Those must never be
replaced: a program that renames its finished file to `/dev/null` removes that device from the
machine.
"""

import errno
import os
import secrets
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

STANDARD_STREAMS = (1, 2)
"""Descriptors of standard output and standard error, also known as `/dev/stdout` and
`/dev/stderr`."""


@contextmanager
def whole_file(path: Path) -> Iterator[BinaryIO]:
    """Write to a temporary file, which replaces `path` when the block ends without an error.

    Content and name are then on the disk. If the path is a link, the file behind it is replaced.
    A stream is written directly.

    Args:
        path: The file or stream; its folder must exist.

    Raises:
        OSError: The file cannot be written; an existing file is unchanged.
    """
    target = replaceable(path)
    if target is None:
        with _open_stream(path) as stream:
            yield stream
        return
    part = target.with_name(f".{target.name}.{secrets.token_hex(8)}.part")
    try:
        with part.open("xb") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        part.replace(target)
    finally:
        part.unlink(missing_ok=True)
    try:
        settle_folder(target.parent)
    except OSError as error:  # The folder may be unreadable, and some file systems sync none.
        if error.errno not in {errno.EACCES, errno.EINVAL, errno.ENOTSUP}:
            raise


def write_whole(path: Path, content: bytes) -> None:
    """Write a small file atomically, or write to a stream.

    Raises:
        OSError: The file cannot be written; an existing file is unchanged.
    """
    with whole_file(path) as file:
        file.write(content)


def settle_folder(folder: Path) -> None:
    """Wait until the names of a folder's files are on the disk; Windows offers no way to.

    Raises:
        OSError: The folder cannot be opened.
    """
    as_folder = getattr(os, "O_DIRECTORY", None)
    if as_folder is None:
        return
    handle = os.open(folder, os.O_RDONLY | as_folder)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def settle_tree(folder: Path) -> None:
    """Wait until a new folder is on the disk with all its files, however they were written.

    Raises:
        OSError: A file cannot be opened.
    """
    for path in folder.iterdir():
        if path.is_dir():
            settle_tree(path)
        else:
            with path.open("r+b") as file:
                os.fsync(file.fileno())
    settle_folder(folder)


def replaceable(path: Path) -> Path | None:
    """Return the real file behind a path and its links; None for a stream."""
    with suppress(FileNotFoundError):
        is_file = stat.S_ISREG(path.stat().st_mode) or path.is_dir()
        if not is_file or _standard_stream(path) is not None:
            return None
    return Path(os.path.realpath(path))


def is_standard_output(path: Path) -> bool:
    """Return whether a path, such as `/dev/stdout`, names the process's standard output."""
    with suppress(OSError):
        return _standard_stream(path) == 1
    return False


def _open_stream(path: Path) -> BinaryIO:
    """Open a stream for writing; if standard output is a file, write after its current content."""
    number = _standard_stream(path)
    return path.open("wb") if number is None else os.fdopen(os.dup(number), "wb")


def _standard_stream(path: Path) -> int | None:
    """Return the descriptor if a path names standard output or standard error; otherwise None."""
    status = path.stat()
    for number in STANDARD_STREAMS:
        with suppress(OSError):  # The program may have closed it.
            if os.path.samestat(os.fstat(number), status):
                return number
    return None
