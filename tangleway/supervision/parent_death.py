"""Ties a process to its parent, so that it is killed when the parent ends, and then runs a program.

Run it as a script: `python -I -S parent_death.py PARENT_PID PROGRAM ARGUMENT...`. A scenario must
leave no process behind, even if its runner is killed by SIGKILL. There are three ways to ensure
this:

- a `preexec_fn` runs Python between fork and exec, which can deadlock in a process with threads
  (asyncio's child watchers, ZeroMQ, SQLite), so it is not used;
- a thread in every agent that waits for its standard input to close needs the interpreter's lock,
  so a hanging agent would stay;
- asking the kernel (`PR_SET_PDEATHSIG`) in a separate process, which then *becomes* the agent
  through `exec`: this needs no thread and no lock, does not affect asyncio, and the process list
  shows the agent's own command line.

This script uses the last one. The signal is SIGKILL: agents and nodes are written to survive it,
and it also ends a frozen process. On other systems than Linux the program starts without this
protection; a normal end and Ctrl+C still stop it.
"""

import os
import sys

SET_PARENT_DEATH_SIGNAL = 1
"""`PR_SET_PDEATHSIG` of linux/prctl.h."""

DEATH_SIGNAL = 9
"""SIGKILL by number: importing `signal` would take a third of this script's time."""

EXIT_CODE_ORPHAN = 3
"""Exit code if the parent had already ended."""


def tie_to_parent(parent_id: int) -> bool:
    """Ask the kernel to kill this process when its parent ends.

    Args:
        parent_id: Process id of the parent that started this process.

    Returns:
        Whether the parent is still alive. It may have ended before the kernel was asked.
    """
    if sys.platform == "linux":
        import ctypes

        ctypes.CDLL(None).prctl(SET_PARENT_DEATH_SIGNAL, DEATH_SIGNAL, 0, 0, 0)
    return os.getppid() == parent_id


def main(arguments: list[str]) -> int:
    """Let this process end when its parent ends, and run the program.

    This only returns if the parent has already ended.
    """
    if tie_to_parent(int(arguments[0])):
        os.execv(arguments[1], arguments[1:])  # noqa: S606  (no shell is wanted here)
    return EXIT_CODE_ORPHAN


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
