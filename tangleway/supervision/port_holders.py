"""Finds the programs that use TCP ports. Linux only shows some of them to a normal user."""

from contextlib import suppress
from pathlib import Path

LISTENING = "0A"
"""State of a listening socket in the kernel's tables."""


def port_holder(port: int, *, system: Path = Path("/proc")) -> str | None:
    """Return the name of the program that uses a port, such as `mosquitto (process 812)`.

    Args:
        system: The folder with the kernel's process information.

    Returns:
        The program; an empty text if it is unknown, None if the port is free.
    """
    sockets = {f"socket:[{inode}]" for inode in _listening_inodes(port, system)}
    if not sockets:
        return None
    for process in system.glob("[0-9]*"):
        with suppress(OSError):  # it has ended, or belongs to another user
            if any(str(entry.readlink()) in sockets for entry in (process / "fd").iterdir()):
                return f"{_program(process)} (process {process.name})"
    return ""


def _program(process: Path) -> str:
    """Return the name of a process's program. The parts of a site run as modules of Python."""
    # A forked process has spaces between its arguments.
    if b" -m charger_agent " in (process / "cmdline").read_bytes().replace(b"\0", b" "):
        return "tangleway charger"
    return (process / "comm").read_text().strip()


def _listening_inodes(port: int, system: Path) -> set[str]:
    """Return the inodes of the sockets that listen on a port."""
    inodes = set()
    for table in ("tcp", "tcp6"):
        with suppress(OSError):
            # After a heading: field 1 is the local address, 3 the state, and 9 the inode.
            for line in (system / "net" / table).read_text().splitlines()[1:]:
                fields = line.split()
                if fields[3] == LISTENING and int(fields[1].rpartition(":")[2], 16) == port:
                    inodes.add(fields[9])
    return inodes
