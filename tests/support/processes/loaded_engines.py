"""Loads the compiled engines into the template, where they exist; each node would need seconds."""

from contextlib import suppress

from ledger_core import EngineError, use_engine, use_judging
from ledger_core.engines.compiled_code import find_folder, is_compiled, name_to_numba

with suppress(EngineError):
    if is_compiled(folder := find_folder()):
        name_to_numba(folder)
        use_judging("kernels")
        use_engine("auto")

use_judging("numpy")  # Each fork chooses for itself.
use_engine("sodium")
