"""Queries a town's database each second, in a thread: a lost server blocks a call for long."""

import threading
from collections.abc import Callable
from contextlib import closing
from typing import Self

from ledger_core import TanglewayError
from tangleway.node.store import (
    FAILURES,
    PostgresDatabase,
    StoreAddress,
    first_line,
    open_beside_node,
)

POLL_INTERVAL_S = 1.0


class DatabasePoller:
    """Calls a function with the present primary during a `with` block."""

    def __init__(self, address: StoreAddress, poll: Callable[[PostgresDatabase], None]) -> None:
        self._address = address
        self._poll = poll
        self._is_stopped = threading.Event()
        self.trouble = ""
        """Why the latest call has failed; empty if it has not."""

    def __enter__(self) -> Self:
        threading.Thread(target=self._run, name="database poller", daemon=True).start()
        return self

    def __exit__(self, *reason: object) -> None:
        self._is_stopped.set()

    def _run(self) -> None:
        while not self._is_stopped.is_set():
            try:
                with closing(open_beside_node(self._address)) as database:
                    self._keep_polling(database)
            except (TanglewayError, OSError, *FAILURES) as error:
                self.trouble = first_line(error)
            self._is_stopped.wait(POLL_INTERVAL_S)

    def _keep_polling(self, database: PostgresDatabase) -> None:
        while not self._is_stopped.is_set():
            self._poll(database)
            self.trouble = ""
            self._is_stopped.wait(POLL_INTERVAL_S)
