"""Compiled kernels for the tests: loaded from where compiled code is kept, else compiled once.

`make check` also runs tests without Numba; those that need it are skipped there.
"""

import fcntl
from functools import cache
from importlib.util import find_spec

import pytest

from ledger_core import EngineError
from ledger_core.engines.compiled_code import find_folder, name_to_numba
from ledger_core.validator import Judging

HAS_NUMBA = find_spec("numba") is not None

needs_numba = pytest.mark.skipif(not HAS_NUMBA, reason="needs the extra fast")


@cache
def compiled_kernels() -> Judging:
    """Return kernels; the first process on a machine compiles them, some 10 s, and others wait."""
    if not HAS_NUMBA:
        pytest.skip("needs the extra fast")
    from ledger_core.engines.kernels import open_kernels

    try:
        folder = find_folder()
    except EngineError:  # a home that others can write to: compile for this process alone
        return open_kernels()
    name_to_numba(folder)
    with (folder / "tests.lock").open("w") as lock:  # not the compiler's, which steps back for all
        fcntl.flock(lock, fcntl.LOCK_EX)
        return open_kernels()
