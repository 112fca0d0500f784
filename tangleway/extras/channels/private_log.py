"""Appends lines to private files, such as access logs and evidence."""

import mmap
import os
from pathlib import Path

from tangleway.basics.private_files import make_private
from tangleway.extras.channels.errors import ChannelError


def append_line(path: Path, line: bytes) -> None:
    """Append a line to a file, either completely or not at all. Create the file if necessary.

    Raises:
        ChannelError: The file cannot be written.
    """
    try:
        make_private(path)
        with path.open("ab", buffering=0) as file:
            size = file.tell()
            rest = memoryview(line)
            try:
                while rest:
                    rest = rest[file.write(rest) :]
            except OSError:
                file.truncate(size)
                raise
    except OSError as error:
        raise ChannelError(
            f"cannot write {path} ({error.strerror}): free some space, or name another place"
        ) from error


def end_last_line(path: Path) -> None:
    """Make a file of JSON objects end with a line feed, so that lines can be appended.

    A last object that a power cut has torn is removed. Other text stays.

    Raises:
        OSError: The file cannot be changed.
    """
    if not path.is_file() or not path.stat().st_size:
        return
    with path.open("r+b") as file:
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            begin = content.rfind(b"\n") + 1
            rest = content[begin:]
        if not rest:
            return
        if rest.startswith((b"{", b"\0")) and not rest.rstrip(b"\0\r ").endswith(b"}"):
            file.truncate(begin)
        else:
            file.seek(0, os.SEEK_END)
            file.write(b"\n")
