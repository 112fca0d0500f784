"""A disk that fills up."""

import contextlib
from pathlib import Path


def fill(disk: Path) -> None:
    """Use up all free space, as another program might."""
    with (disk / "other").open("ab", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(4_096))
