"""The interface of a ledger's storage for nodes and validators."""

from abc import ABC, abstractmethod
from typing import Self

from tangleway.node.cosigning import CheckpointStore
from tangleway.node.index import Index
from tangleway.node.log import DatabaseLog
from tangleway.node.store.copy_mark import CopyMark
from tangleway.node.store.data_directory import DataDirectory


class Stores(ABC):
    """The log and the checkpoints of a ledger, and access to its indexes.

    Args:
        log: The log; it is closed together with this object.
        checkpoints: The signed checkpoints; they are closed together with this object.
    """

    is_shared = False
    """Whether standby nodes may take the ledger over."""
    has_followed = False
    """Whether another node has served this ledger until now, without a copy mark."""

    def __init__(self, log: DatabaseLog, checkpoints: CheckpointStore) -> None:
        self.log = log
        self.checkpoints = checkpoints

    @abstractmethod
    def open_index(self) -> Index:
        """Open the look-up indexes; the caller closes them.

        Raises:
            IndexDamagedError: The indexes are damaged.
        """

    @abstractmethod
    def remove_index(self) -> None:
        """Remove the closed look-up indexes, so that they are rebuilt from the log."""

    def copy_mark(self, directory: DataDirectory) -> CopyMark:
        """Return the ledger's copy mark, for the node with this data directory."""
        return CopyMark(directory)

    def watch_files(self) -> None:  # noqa: B027 (a server has no files here)
        """Add the open files to those whose loss stops the program."""

    def serve(self) -> None:  # noqa: B027 (files need nothing)
        """Mark that the node now answers requests."""

    def close(self) -> None:
        """Close all files and connections."""
        self.checkpoints.close()
        self.log.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *reason: object) -> None:
        self.close()
