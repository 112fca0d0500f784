"""Names a forked process in `ps` and `top`, where it would look like the process that it copies."""

import os
from contextlib import suppress
from pathlib import Path

ARGUMENTS_START = 45
"""Index of the arguments' address among the fields after the process's name in Linux's
/proc/PID/stat. Their end, and the start and end of the environment, follow it."""


def set_title(name: str, command_line: str) -> None:
    """Set this process's short name and its command line, as far as the system allows.

    Linux reads the command line from the memory that holds the original arguments and environment.
    Both are overwritten, and a line that does not fit there is cut off.
    """
    for variable, value in dict(os.environ).items():
        os.environ[variable] = value  # The C library now has a copy in other memory.

    with suppress(OSError, ValueError):
        Path("/proc/self/comm").write_bytes(os.fsencode(name))
        fields = Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split()
        start, end, variables_start, variables_end = map(int, fields[ARGUMENTS_START:][:4])
        size = (variables_end if variables_start == end else end) - start
        with Path("/proc/self/mem").open("r+b", buffering=0) as memory:
            memory.seek(start)
            memory.write(os.fsencode(command_line).ljust(size, b"\0")[: max(0, size - 1)])
