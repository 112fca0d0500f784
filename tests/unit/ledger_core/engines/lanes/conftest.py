"""Compiled lanes for the tests: compiled once on a machine, and loaded by every worker."""

import os
import subprocess
import sys

import pytest

from ledger_core import EngineError
from ledger_core.engines.compiled_code import find_folder, name_to_numba
from ledger_core.engines.lanes.support import check_machine
from tests.support.ledger.compiled_kernels import HAS_NUMBA, compiled_kernels

collect_ignore_glob = [] if HAS_NUMBA else ["test_*.py"]
"""These modules import kernels, which import Numba."""

COMPILE = """
from ledger_core.engines.compiled_code import compile_everything, find_folder
compile_everything(find_folder())
"""

try:
    name_to_numba(find_folder())  # before a test module imports kernels
except EngineError as error:
    os.environ["NUMBA_CACHE_DIR"] = ""
    UNCACHED: EngineError | None = error
else:
    UNCACHED = None


@pytest.fixture(scope="session", autouse=True)
def _compiled() -> None:
    """Compile lanes, or wait until another worker has; skip where they can not run.

    The kernels that other tests need come first, so that they are not compiled twice at a time.
    """
    try:
        if UNCACHED is not None:
            raise UNCACHED
        check_machine()
    except EngineError as error:
        pytest.skip(str(error))
    compiled_kernels()
    command = [sys.executable, "-c", COMPILE]  # not the compiler, which steps back for all others
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
