"""The storage of a node or validator: files in its data directory, or a database server.

By default all data is in SQLite files in the data directory. With a URL, it is in a schema of a
PostgreSQL server instead. The directory then contains a file that says where the ledger is, and
that prevents a second ledger in the same directory.

*Note* has two meanings here: that file (`noted_store`, `write_note`), and a signed checkpoint
(`Note`, `notes_in_file`).
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from ledger_core import Note
from tangleway.basics.saved_copies import accept_database
from tangleway.node.cosigning import CheckpointRole, CheckpointStore, notes_in_file
from tangleway.node.errors import (
    CheckpointDamagedError,
    LogDamagedError,
    StoreError,
)
from tangleway.node.index import Index
from tangleway.node.log import LocalLog
from tangleway.node.store.data_directory import DataDirectory, check_finished
from tangleway.node.store.port import Stores
from tangleway.node.store.store_url import note_of, noted_store, parse_store, write_note

if TYPE_CHECKING:
    from tangleway.node.store.store_url import StoreAddress


class FileStores(Stores):
    """Stores everything in SQLite files.

    Raises:
        LogWriteError: A file cannot be opened for writing.
        DamagedError: A file is damaged.
    """

    def __init__(self, directory: DataDirectory) -> None:
        self._directory = directory
        check_finished(directory.path)
        notes = notes_in_file(directory.checkpoints)
        log = LocalLog(directory.log)
        try:
            _check_together(directory, log, notes)
            super().__init__(log, CheckpointStore(directory.checkpoints))
        except BaseException:
            log.close()
            raise
        self._local_log = log

    def watch_files(self) -> None:
        directory = self._directory
        for path in (directory.log, directory.checkpoints):
            accept_database(path)
        self._local_log.check_file = directory.files.add_database(directory.log).check
        directory.files.add_database(directory.checkpoints)

    def open_index(self) -> Index:
        """Open the look-up indexes; the caller closes them.

        Raises:
            IndexDamagedError: The indexes are damaged.
        """
        return Index(self._directory.index)

    def remove_index(self) -> None:
        """Remove the closed look-up indexes, so that they are rebuilt from the log."""
        for path in self._directory.path.glob(f"{self._directory.index.name}*"):
            path.unlink()


def _check_together(
    directory: DataDirectory, log: LocalLog, notes: Mapping[CheckpointRole, Note] | None
) -> None:
    """Check that neither the log nor its signed checkpoints were lost.

    Both exist before the first record is accepted. So if only one of them has content, the other
    was lost.
    """
    if notes is None and log.size:
        raise CheckpointDamagedError(
            f"{directory.checkpoints} is missing or empty, so this node's signed checkpoints are "
            "lost: restore the data directory from a copy."
        )
    if notes and not log.size:
        raise LogDamagedError(
            f"{directory.log} is missing or empty, although this node has signed transactions in"
            " it: restore the data directory from a copy."
        )


def open_stores(directory: DataDirectory, url: str | None, *, schema: str = "tangleway") -> Stores:
    """Open the storage of a node or validator, and create it if necessary.

    Args:
        url: The server, for example ``postgresql://user@host/database``; None uses files.
        schema: The schema on the server if the URL does not name one.

    Raises:
        StoreError: The URL is invalid, or the directory's ledger is stored elsewhere.
        UnavailableError: The storage cannot be opened now.
        DamagedError: The stored data is damaged.
    """
    if url is None:
        _check_not_on_server(directory)
        return FileStores(directory)
    return _open_server(directory, url, schema)


def _check_not_on_server(directory: DataDirectory) -> None:
    """Refuse to start a second ledger in files if the directory's ledger is on a server."""
    if noted_store(directory.path) is not None:
        raise StoreError(
            f"The ledger of {directory.path} is on a server, see {note_of(directory.path)}: name"
            " it as `store`, or name another directory."
        )


def _open_server(directory: DataDirectory, url: str, schema: str) -> Stores:
    # Nodes that use files do not load this module.
    from tangleway.node.store.postgres_opening import open_for_writing
    from tangleway.node.store.postgres_stores import PostgresStores

    address = parse_store(url, schema=schema)
    promoted = promotion_handler(directory)
    # The address is only saved below, once the server has proved usable.
    is_noted = check_server(directory, address, notes=False)
    database = open_for_writing(address, note=directory.timeline, promoted=promoted)
    try:
        stores = PostgresStores(database)
        if not is_noted:
            write_note(directory.path, address.public())
    except BaseException:
        database.close()
        raise
    return stores


def promotion_handler(directory: DataDirectory) -> Callable[[], None]:
    """Return the function to call when a replica has replaced the ledger's database server.

    It marks the ledger as a possible old copy, because the replica may lack the latest records.

    Args:
        directory: The data directory; for a new one, the function does nothing.
    """
    is_new = noted_store(directory.path) is None
    return lambda: None if is_new else directory.mark_as_promoted()


def check_server(directory: DataDirectory, address: "StoreAddress", *, notes: bool = True) -> bool:
    """Check that a data directory's ledger is stored at this address, and not elsewhere.

    Args:
        address: The ledger's address.
        notes: Whether to save the address in the directory.

    Returns:
        Whether exactly this address had already been saved there.

    Raises:
        StoreError: The ledger is stored elsewhere.
    """
    if directory.log.exists():
        raise StoreError(
            f"{directory.path} already has a ledger in files: leave out `store`, or name another"
            " directory."
        )
    noted = noted_store(directory.path)
    # Up to 0.6.0, a power cut could leave the file empty.
    if noted and not address.is_same(parse_store(noted, schema=address.schema)):
        raise StoreError(
            f"The ledger of {directory.path} is in another place, see {note_of(directory.path)}:"
            " name that as `store`, or correct the note if the ledger has moved."
        )
    is_noted = noted == address.public()  # servers may have been added
    if notes and not is_noted:
        write_note(directory.path, address.public())
    return is_noted
