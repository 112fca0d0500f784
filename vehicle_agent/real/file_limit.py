"""Refuses a further car before a process runs out of files, which would harm its other cars."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

from ledger_core import InputError
from tangleway.basics.connections import allow_many_files, allowed_files

FILES_PER_CAR = 40
"""A parked car has 32 files and sockets open; the rest is for further sellers."""

OTHER_FILES = 64

_open_cars: set[object] = set()


@contextmanager
def files_for_car() -> Iterator[None]:
    """Count a car as open in this process.

    Raises:
        InputError: The process's hard limit is too low for it.
    """
    allow_many_files()
    files = allowed_files()
    cars = len(_open_cars) + 1
    if sys.platform != "win32" and files < OTHER_FILES + cars * FILES_PER_CAR:
        raise InputError(
            f"this process may open only {files:,} files, too few for car number {cars}: raise its"
            " hard limit (`ulimit -Hn`), or run the cars in several processes"
        )
    _open_cars.add(car := object())
    try:
        yield
    finally:
        _open_cars.remove(car)
