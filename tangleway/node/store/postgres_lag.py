"""A time limit for commits that wait for a replica, which would otherwise wait forever.

PostgreSQL does not report that it is waiting: the commit just does not return. It cannot be undone
either: it is on the primary server's disk, and becomes valid once the replica has it, too. So the
node ends without answering its clients, and the node that continues finds the records there.

If somebody else ends the wait, with `pg_cancel_backend` or by a time limit, the server reports the
commit as done, and only a warning says that the replica may not have it. This also counts as a
failed commit.

If a replica is needed, the same thread also warns once a minute while the server has none.
"""

import math
import os
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

import structlog
from sqlalchemy import Engine, text
from sqlalchemy.exc import OperationalError

from tangleway.node.store.database import FAILURES

if TYPE_CHECKING:
    import psycopg

LAG_S_MAX = 10.0
"""How long a commit may wait for a replica: as long as clients wait for an answer. [s]"""

LOOK_S = 1.0
"""The interval between two checks of the commit in progress. [s]"""

REPLICA_LOOK_S = 60.0
"""The interval between two checks that the server still has a synchronous replica, because the
setting can be changed while a node runs. [s]"""

_WAITS = text("SELECT wait_event FROM pg_stat_activity WHERE pid = :pid")

_REPLICAS = text("SELECT current_setting('synchronous_standby_names')")

FOR_REPLICA = "SyncRep"
"""PostgreSQL's name for waiting for a replica."""

WAITING = "SyncRepWaitForLSN"
"""Name of the PostgreSQL function that waits for replicas. Its warnings have no code, but they
contain this name in every language."""


class LagWatch:
    """Limits, from another thread, how long the commits of a session wait for a replica.

    Args:
        engine: The source of a second connection.
        driver: The session's connection.
        place: The server's name in error messages.
        needs_replica: Whether another server must have all committed data.
    """

    def __init__(
        self,
        engine: Engine,
        driver: "psycopg.Connection[tuple[object, ...]]",
        *,
        place: str,
        needs_replica: bool,
    ) -> None:
        self._place = place
        self._replica_due_s = time.monotonic() if needs_replica else math.inf
        self.trouble = ""
        """The reason why a commit has failed, and the remedy, for an error message. Empty if no
        commit has failed."""
        self._engine = engine
        self._driver = driver
        self._pid = driver.info.backend_pid
        driver.add_notice_handler(self._process_notice)
        self._since_s: float | None = None
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._run, name="replica lag", daemon=True)
        self._thread.start()

    @contextmanager
    def committing(self) -> Iterator[None]:
        """Watch a commit in a `with` block, during which the server may wait for its replica.

        Raises:
            sqlalchemy.exc.OperationalError: The server reports the commit as done, but the replica
            may not have it.
        """
        self._since_s = time.monotonic()
        try:
            yield
        finally:
            self._since_s = None
        if self.trouble:
            import psycopg

            raise OperationalError("COMMIT", None, psycopg.OperationalError(self.trouble))

    def close(self) -> None:
        """Stop watching."""
        self._closed.set()
        self._thread.join()

    def _run(self) -> None:
        while not self._closed.wait(LOOK_S):
            since_s = self._since_s
            if since_s is not None and time.monotonic() - since_s > LAG_S_MAX:
                self._end_if_waiting(since_s)
            if time.monotonic() >= self._replica_due_s:
                self._replica_due_s += REPLICA_LOOK_S
                self._warn_without_replica()

    def _warn_without_replica(self) -> None:
        """Warn if the server has no replica, since all accepted records would be lost with it."""
        try:
            with self._engine.connect() as connection:
                names = connection.execute(_REPLICAS).scalar()
        except FAILURES:
            return
        if not names:
            structlog.get_logger().critical(
                "no synchronous replica",
                message=f"{self._place} has no synchronous replica, so accepted payments would be"
                " lost with this server: set synchronous_standby_names.",
            )

    def _end_if_waiting(self, since_s: float) -> None:
        """End the session if it still waits for a replica."""
        try:
            with self._engine.connect() as connection:
                waits_for = connection.execute(_WAITS, {"pid": self._pid}).scalar()
        except FAILURES:
            return  # the session gets the same error
        if waits_for == FOR_REPLICA and self._since_s == since_s:
            self.trouble = (
                f"the synchronous replica has confirmed nothing for {LAG_S_MAX:g} s, so the last"
                " transactions were not answered: start the replica, or remove it from"
                " synchronous_standby_names."
            )
            with socket.socket(fileno=os.dup(self._driver.fileno())) as connection:
                connection.shutdown(socket.SHUT_RDWR)

    def _process_notice(self, notice: "psycopg.errors.Diagnostic") -> None:
        if notice.source_function == WAITING and not self.trouble:
            self.trouble = (
                "the wait for the synchronous replica was cancelled on the server, so the last"
                " transactions were not answered: start again."
            )
