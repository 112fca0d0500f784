"""Reads the log in a data directory without changing it; its node may be running.

SQLite allows reading while another process writes, but creates two small files beside the database.
If that is impossible, for example on a read-only disk, the database is assumed to have no writer.
"""

from pathlib import Path

from sqlalchemy import text
from sqlalchemy.exc import DBAPIError

from tangleway.node.errors import LogDamagedError
from tangleway.node.log.database_log import LogReading
from tangleway.node.store import ReadOnlyDatabase


class StoredLog(LogReading):
    """Reads the log of a data directory.

    Raises:
        LogWriteError: The file cannot be opened.
        LogDamagedError: The file is missing or damaged, or is not such a database.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        if not path.is_file():
            raise LogDamagedError(f"{path} is missing; restore the data directory from a copy.")
        database = ReadOnlyDatabase(path)
        try:
            super().__init__(database)
        except DBAPIError as error:
            raise database.lost(error) or LogDamagedError(
                f"{path} is not a ledger's log ({error.orig}); restore the data directory from a "
                "copy."
            ) from error

    def check_file(self) -> None:
        """Check the parts of the database file that contain no records, such as page lists.

        Damage there does not affect reading yet, but can do harm when space is reused.

        Raises:
            LogWriteError: The file cannot be opened.
            LogDamagedError: The file is damaged.
        """
        try:
            problem = self._reader.execute(text("PRAGMA quick_check(1)")).scalar()
        except DBAPIError as error:
            raise self._reading_error(self.size, error) from error
        if problem != "ok":
            raise LogDamagedError(
                f"{self._path} is damaged outside its transactions"
                f" ({str(problem).splitlines()[-1]}); restore the data directory from a copy.",
                position=self.size,
            )

    def disk_bytes(self) -> int:
        """Return the log's size on disk, including the write-ahead log. [bytes]"""
        files = self._path.parent.glob(f"{self._path.name}*")
        return sum(path.stat().st_size for path in files)
