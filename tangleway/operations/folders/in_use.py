"""Finds out whether a running program has a journal or a ledger open."""

from pathlib import Path

from tangleway.basics.process_lock import LockHeldError, ProcessLock


def is_journal_in_use(journal: Path) -> bool:
    """Return whether a program on this machine has a journal open."""
    return any(map(_is_locked, journal.parent.glob(f"{journal.name}.*.lock")))


def is_ledger_in_use(data: Path) -> bool:
    """Return whether a node or validator on this machine runs on a data directory."""
    return _is_locked(data / "lock")


def _is_locked(file: Path) -> bool:
    try:
        if file.exists():
            ProcessLock(file).close()
    except LockHeldError:
        return True
    except OSError:
        pass  # Another user's program cannot be checked in this way.
    return False
