"""The ledger's *head* in a town's etcd: how far the acknowledged log reaches.

A node writes the head after each commit, and before it answers. So a database *has* the head
exactly if it contains every acknowledged transaction, whatever Patroni has done with it.
"""

import secrets
from typing import TYPE_CHECKING, NamedTuple, Self

from tangleway.node.errors import StoreUnavailableError
from tangleway.node.store.etcd import Etcd

if TYPE_CHECKING:
    from tangleway.node.log import LogReading

HEAD = "/tangleway/head"
"""Its key. It lies outside Patroni's prefix, which every Patroni watches."""


class LedgerHead(NamedTuple):
    size: int
    digest: bytes
    """The digest of the log's hash chain at that size."""
    revision: int
    """Its revision in etcd; 0 until the town has its first head."""

    @classmethod
    def read(cls, etcd: Etcd) -> Self:
        key = etcd.get(HEAD)
        size, digest, _writer = (key.value or "0 00 -").split()
        return cls(int(size), bytes.fromhex(digest), key.revision)

    def check(self, log: "LogReading", *, place: object) -> None:
        """Check that a log has this head.

        Raises:
            StoreUnavailableError: It has not, or the town has no head yet.
        """
        if not self.revision:
            raise StoreUnavailableError(
                "The town has not compared its databases yet: start ledger run on all machines."
            )
        log.refresh()
        if self.size and log.digest_before(self.size) != self.digest:
            raise StoreUnavailableError(
                f"{place} lacks acknowledged transactions: start ledger run on all machines, and"
                " wait until a complete database has taken over."
            )


class HeadWriter:
    """Moves the head by compare-and-swap, until anybody else has written it.

    Args:
        head: The head that the first write replaces.
    """

    def __init__(self, etcd: Etcd, head: LedgerHead) -> None:
        self._etcd = etcd
        self._revision = head.revision
        self._writer = secrets.token_hex(8)

    def write(self, size: int, digest: bytes) -> None:
        """Write the head; from then on, no earlier writer can.

        Raises:
            StoreUnavailableError: The head has another writer, or etcd does not answer.
        """
        value = f"{size} {digest.hex()} {self._writer}"
        revision = self._etcd.swap(HEAD, value, unchanged={HEAD: self._revision})
        if not revision:
            raise StoreUnavailableError("Another node or database has taken over the ledger.")
        self._revision = revision


def claim_head(etcd: Etcd, log: "LogReading", *, place: object) -> HeadWriter:
    """Make the end of a log that has the head the new head, and return its only writer.

    The log may end with a commit that was never acknowledged. A client that repeats it is told
    that it was accepted, so the head must cover it first.

    Raises:
        StoreUnavailableError: The log lacks the head, or the head cannot be written.
    """
    head = LedgerHead.read(etcd)
    head.check(log, place=place)
    writer = HeadWriter(etcd, head)
    writer.write(log.size, log.digest)
    return writer
