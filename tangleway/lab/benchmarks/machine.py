"""The machine during a measurement: its cores, its signature engine, and what processes use."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ledger_core import (
    EngineChoice,
    EngineError,
    EngineName,
    engine_in_use,
    judging_in_use,
    use_engine,
    use_judging,
)
from tangleway.node.process import EngineStart


@contextmanager
def one_core() -> Iterator[None]:
    """Restrict this process, with all of its threads, to one core during a `with` block."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(before)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


@contextmanager
def chosen_engine(name: EngineName) -> Iterator[str]:
    """Use a signature engine during a `with` block; yield its name."""
    with engine_choice(name):
        yield engine_in_use().name


@contextmanager
def engine_choice(name: EngineName) -> Iterator[EngineChoice]:
    """Use a signature engine during a `with` block; yield which one runs, and why.

    Args:
        name: The engine, or ``auto``.

    Raises:
        EngineError: The engine cannot run on this machine.
    """
    before = engine_in_use().name
    judging_before = judging_in_use()
    choices: list[EngineChoice] = []
    try:
        with EngineStart(name, on_choice=choices.append) as start:
            start.wait()
            if name == "lanes" and engine_in_use().name != name:
                raise EngineError(choices[0].reason)
            yield choices[0]
    finally:
        use_engine(before)
        use_judging(judging_before)


def memory_bytes(pid: int, name: str) -> int:
    """Return how much memory a process has. [bytes]

    Args:
        pid: The process.
        name: The field in Linux's process status: `VmRSS` is the resident memory, `VmHWM` its
            maximum.
    """
    for line in Path(f"/proc/{pid}/status").read_text("ascii").splitlines():
        if line.startswith(f"{name}:"):
            return int(line.split()[1]) * 1_024
    raise OSError(f"Cannot read how much memory process {pid} has.")


def processor_s(pid: int) -> float:
    """Return how much processor time a process has used so far. [s]"""
    fields = Path(f"/proc/{pid}/stat").read_text("utf-8").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
