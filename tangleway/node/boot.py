"""Identifies a start of this machine."""

from pathlib import Path

BOOT = Path("/proc/sys/kernel/random/boot_id")
"""The file with an id that Linux creates at each start of the machine."""


def boot_id() -> str:
    """Return an id for this start of the machine, or an empty text if there is none."""
    try:
        return BOOT.read_text("ascii").strip()
    except OSError:
        return ""
