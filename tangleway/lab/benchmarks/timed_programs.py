"""Runs a program to its end, and measures its processor time."""

import resource
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from ledger_core import CheckFailedError


class FinishedProgram(NamedTuple):
    """What a program has printed, and the processor time that it and its children have used."""

    output: str
    processor_s: float


def timed_program(command: Sequence[str], folder: Path) -> FinishedProgram:
    """Run a program in a folder. No other child of this process may end meanwhile.

    Raises:
        CheckFailedError: The program has failed.
    """
    before_s = _children_s()
    done = subprocess.run(  # noqa: S603 (the benchmarks' own commands)
        command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    used_s = _children_s() - before_s
    if done.returncode:
        reason = done.stderr.strip().rpartition("\n")[2] or f"exit code {done.returncode}"
        raise CheckFailedError(f"a measured program has failed: {reason}")
    return FinishedProgram(done.stdout, used_s)


def _children_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
