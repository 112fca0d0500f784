"""Appends lines to private files, such as access logs and evidence."""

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
