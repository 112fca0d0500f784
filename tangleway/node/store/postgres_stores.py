"""The storage of a node or validator in a schema of a PostgreSQL server."""

from sqlalchemy import delete

from tangleway.node.cosigning import CheckpointStore
from tangleway.node.errors import StoreUnavailableError
from tangleway.node.index import Index
from tangleway.node.log import PostgresLog
from tangleway.node.store.data_directory import DataDirectory
from tangleway.node.store.database import FAILURES, reason
from tangleway.node.store.port import Stores
from tangleway.node.store.postgres_copy_mark import PostgresCopyMark
from tangleway.node.store.postgres_database import PostgresDatabase
from tangleway.node.store.tables import INDEX_PAGE


class PostgresStores(Stores):
    """Stores everything in a schema of a server.

    Args:
        database: The open schema, which is closed together with this object.

    Raises:
        StoreUnavailableError: The server cannot be reached.
        DamagedError: The log is damaged.
    """

    def __init__(self, database: PostgresDatabase) -> None:
        self.database = database
        """The schema's database."""
        self._log = PostgresLog(database)
        super().__init__(self._log, CheckpointStore(database.shared()))

    def copy_mark(self, directory: DataDirectory) -> PostgresCopyMark:
        return PostgresCopyMark(directory, self.database)

    def serve(self) -> None:
        """Mark this node's session, so that a standby expects a query from it every second."""
        self.database.mark_as_serving()

    def open_index(self) -> Index:
        """Open the look-up indexes; the caller closes them.

        Raises:
            IndexDamagedError: The indexes are damaged.
            StoreUnavailableError: The server cannot be reached.
        """
        return Index(self.database.shared())

    def remove_index(self) -> None:
        """Remove the closed look-up indexes, so that they are rebuilt from the log.

        Raises:
            StoreUnavailableError: The server cannot be reached.
        """
        try:
            with self.database.deadline.extended(), self.database.writing() as connection:
                connection.execute(delete(INDEX_PAGE))
        except FAILURES as error:
            raise StoreUnavailableError(
                f"{self.database.place}: the look-up indexes cannot be removed "
                f"({reason(error)}): repair the server, then start again."
            ) from error
