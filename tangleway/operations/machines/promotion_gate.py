"""Answers Patroni's hook `pre_promote`: a database without the ledger's head is never promoted.

It would start a timeline that complete replicas try to follow. The hook reads a named pipe, since
starting Python for it would prolong every failover.
"""

import os
import threading
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Self

from ledger_core import UnavailableError
from tangleway.node.store import Etcd, HeadWriter, LedgerHead
from tangleway.operations.machines.database_files import PROMOTION
from tangleway.operations.machines.database_servers import DatabaseServers
from tangleway.operations.machines.repeating import repeat

POLL_INTERVAL_S = 0.2

REPLAY_S = 4.0
"""How long a replica may need to replay a head that it has received. [s]"""


class PromotionGate:
    """Answers for one machine during a `with` block, and then closes its two connections."""

    def __init__(self, database: Path, etcd: Etcd, servers: DatabaseServers) -> None:
        self._pipe = database / PROMOTION
        self._etcd = etcd
        self._servers = servers
        self._is_stopped = threading.Event()

    def __enter__(self) -> Self:
        threading.Thread(target=self._run, name="promotion gate", daemon=True).start()
        return self

    def __exit__(self, *reason: object) -> None:
        self._is_stopped.set()
        with suppress(OSError):  # Tools that copy the folder would stumble over it.
            self._pipe.unlink()

    def _run(self) -> None:
        with closing(self._etcd), closing(self._servers):
            repeat(self._answer, POLL_INTERVAL_S, until=self._is_stopped)

    def _answer(self) -> None:
        """Answer the pipe's reader; without one, this raises `OSError`."""
        if not self._pipe.is_fifo():
            self._renew_pipe()
        with os.fdopen(os.open(self._pipe, os.O_WRONLY | os.O_NONBLOCK), "wb") as answer:
            self._renew_pipe()  # So that each reader gets one answer.
            answer.write(b"yes\n" if may_promote(self._etcd, self._servers) else b"no\n")

    def _renew_pipe(self) -> None:
        draft = self._pipe.with_suffix(".new")
        draft.unlink(missing_ok=True)
        os.mkfifo(draft, 0o600)
        draft.replace(self._pipe)


def may_promote(etcd: Etcd, servers: DatabaseServers) -> bool:
    """Return whether this machine's database has the head; if so, no earlier node can move that."""
    end_s = time.monotonic() + REPLAY_S
    while time.monotonic() < end_s:
        with suppress(UnavailableError):
            head = LedgerHead.read(etcd)
            if head.revision and servers.has(servers.own, head):
                HeadWriter(etcd, head).write(head.size, head.digest)  # It fails after a stale read.
                return True
        time.sleep(POLL_INTERVAL_S)
    return False
