"""The real command: in the test's own process, or as one that a test starts, reads, and ends."""

import io
import json
import os
import select
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any

from tangleway.cli import command
from tests.support.patience import PATIENCE_S
from tests.support.processes import forked_process
from tests.support.processes.forked_process import COMMAND, ForkedProcess
from tests.support.processes.process_watch import watch_process

END_S = PATIENCE_S
"""How long a process that should be gone may take to go. [s]"""

RUN_S = 2 * PATIENCE_S
"""How long a whole run of the command may take. [s]"""


def run_here(*arguments: object) -> subprocess.CompletedProcess[str]:
    """Run the command in this process: all that it does, but for a second of starting Python.

    A fault in the command rises here. A test with an event loop needs a thread for it.

    Args:
        arguments: What follows `tangleway`.
    """
    words = [str(argument) for argument in arguments]
    output, complaints = (io.TextIOWrapper(io.BytesIO(), "utf-8") for _ in range(2))
    with redirect_stdout(output), redirect_stderr(complaints):
        code = command.run_command(words)
    for file in (output, complaints):
        file.seek(0)
    return subprocess.CompletedProcess(words, code, output.read(), complaints.read())


def run_command(*arguments: str, within_s: float = RUN_S) -> subprocess.CompletedProcess[str]:
    """Run the command to its end and return what it wrote and its exit code.

    Args:
        arguments: What follows `tangleway`.
    """
    return forked_process.run([COMMAND, *arguments], timeout=within_s)


@contextmanager
def running_command(*arguments: str) -> Iterator[ForkedProcess]:
    """Start the command, give it while the block lasts, and kill it if it is still there."""
    process = forked_process.start([COMMAND, *arguments], stderr=subprocess.PIPE, text=True)
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def read_until(process: ForkedProcess, words: str) -> str:
    """Read a process's progress until a line has these words, and return that line."""
    assert process.stderr is not None
    seen = []
    for line in process.stderr:
        seen.append(line)
        if words in line:
            return line
    raise AssertionError(f"it ended without a line with {words!r}:\n{''.join(seen)}")


def processes(folder: Path) -> dict[str, int]:
    """Return the number of each process of a run, by the name of its member."""
    rows: list[dict[str, Any]] = json.loads((folder / "processes.json").read_text())
    return {row["name"]: row["pid"] for row in rows}


@contextmanager
def all_gone(process_ids: list[int]) -> Iterator[None]:
    """Fail unless every one of these processes is gone soon after the block.

    They are watched by descriptors that the kernel keeps apart, so a number that is given to a
    new process does not mislead.
    """
    watches = {watch_process(number): number for number in process_ids}
    try:
        yield
        poll = select.poll()
        for watch in watches:
            poll.register(watch, select.POLLIN)
        alive = dict(watches)
        while alive and (ended := poll.poll(END_S * 1000)):
            for watch, _ in ended:
                poll.unregister(watch)
                del alive[watch]
        assert not alive, f"still running: {sorted(alive.values())}"
    finally:
        for watch in watches:
            os.close(watch)
