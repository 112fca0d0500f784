"""The *copy mark*: why a ledger may be an old copy, stored with that ledger.

A node accepts nothing until the mark's doubts are resolved. A ledger in files has the mark in its
data directory. A ledger on a server has it there (`postgres_copy_mark`), for all of its nodes.
"""

from collections.abc import Iterable
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from tangleway.basics.whole_files import write_whole
from tangleway.node.store.data_directory import COPIED, HOME_IS, PROMOTED, DataDirectory

WAITING = "waiting"
"""The file that exists from a node's start until it accepts transactions."""


class DoubtReason(StrEnum):
    STARTING = "starting"
    """Nothing indicates a copy, but the node has not finished the checks of its start."""
    PROMOTED = "promoted"
    """A replica has replaced the ledger's server."""
    COPIED = "copied"
    """The ledger was restored, imported or moved."""
    EMPTY = "empty"
    """The ledger is empty, although its network is older: it is new, or its disk was lost."""
    SHORTER = "shorter"
    """A validator has a longer ledger."""


COPY_REASONS = frozenset({DoubtReason.COPIED, DoubtReason.EMPTY})
"""The reasons for which any number of transactions may be missing."""


class Doubt(NamedTuple):
    reason: DoubtReason
    validator: str = ""
    """With `SHORTER`: the validator's name."""
    size: int = 0
    """With `SHORTER`: the number of transactions that it has signed."""


def longest_ledgers(doubts: Iterable[Doubt]) -> list[Doubt]:
    """Return the doubts of the validators that have the most transactions, ordered by name."""
    shorter = sorted(each for each in doubts if each.reason is DoubtReason.SHORTER)
    return [each for each in shorter if each.size == max(other.size for other in shorter)]


def noted_doubts(data: Path) -> frozenset[Doubt]:
    """Return the doubts that were written into a data directory, whose node may be running."""
    with suppress(OSError, ValueError):
        match (data / HOME_IS).read_text("utf-8").split():
            case [DoubtReason.SHORTER, validator, size]:
                return frozenset({Doubt(DoubtReason.SHORTER, validator, int(size))})
            case [word] if word.encode() in {COPIED, PROMOTED}:
                is_copied = word.encode() == COPIED
                return frozenset({Doubt(DoubtReason.COPIED if is_copied else DoubtReason.PROMOTED)})
    return frozenset()


def awaited_validators(data: Path) -> list[str] | None:
    """Return the validators for which a data directory's node waits; None once it is open.

    The list is empty if the node waits for something else, such as its clock.
    """
    try:
        return (data / WAITING).read_text("utf-8", "replace").split()
    except OSError:
        return None


def note_waiting(data: Path, awaited: Iterable[str] | None) -> None:
    """Record what `awaited_validators` shall return. A full disk must not stop the node."""
    with suppress(OSError):
        if awaited is None:
            (data / WAITING).unlink()
        else:
            (data / WAITING).write_text(" ".join(awaited), "utf-8")


class CopyMark:
    """The mark of a ledger in files. It stores only the most serious doubt."""

    def __init__(self, directory: DataDirectory) -> None:
        self.directory = directory

    @property
    def is_new(self) -> bool:
        """Whether no node has ever checked this ledger."""
        return self.directory.is_new

    def read(self) -> frozenset[Doubt]:
        if not self.directory.is_copy:
            return frozenset()
        return noted_doubts(self.directory.path) or frozenset({Doubt(DoubtReason.COPIED)})

    def add(self, doubt: Doubt) -> None:
        if doubt.reason is DoubtReason.SHORTER:
            with suppress(OSError):  # The node stops all the same.
                write_whole(self.directory.home_is, " ".join(map(str, doubt)).encode())
        elif doubt.reason in COPY_REASONS and not longest_ledgers(self.read()):
            self.directory.mark_as_copy()

    def clear(self) -> None:
        """Confirm that the ledger is the latest copy."""
        if self.directory.is_copy:
            self.directory.confirm_latest()
