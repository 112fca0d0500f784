"""Successors: how the owner of an account announces its new key on the ledger.

The old key signs a DATA record without a payload. Its digest is the new public key, and its target
is a channel whose name is derived from the old key. Nodes index records by their target, so one
request finds the announcement, however long the account's history is.

Only the first announcement of a key counts. So a thief who has the old key cannot change it later.
The ledger's rules know nothing of this: the old key can still spend what its account receives.
"""

from collections.abc import Sequence
from typing import NamedTuple, Protocol

from ledger_core import Kind, Records
from tangleway.node.client.client import LedgerClient, PrunedError
from tangleway.node.protocol import successor_channel as successor_channel

PAGE = 256
"""Number of records in each request: as many as a node returns. [records]"""


class Succession(NamedTuple):
    """The announcement of a new key."""

    key: bytes
    """The new public key."""
    position: int
    """The announcement's position in the ledger."""


class _Placed(Protocol):
    """A record with its position."""

    @property
    def record(self) -> Records: ...

    @property
    def position(self) -> int: ...


class _Histories(Protocol):
    """A ledger that returns the records of an account or a channel, in order."""

    async def history(
        self, public_key: bytes, *, after: int = -1, limit: int = 100
    ) -> Sequence[_Placed]: ...


def announced_successor(records: Records, key: bytes) -> bytes | None:
    """Return the first successor that a public key announces in some records, of shape (n,)."""
    channel = successor_channel(key)
    data = records[records["kind"] == Kind.DATA]
    is_own = (data["issuer"] == list(key)).all(axis=1)
    found = data[is_own & (data["target"] == list(channel)).all(axis=1)]
    return bytes(found["digest"][0].tobytes()) if len(found) else None


def with_successors(keys: list[bytes], records: Records) -> list[bytes]:
    """Return the keys of an owner, oldest first, extended by those announced in some records."""
    successor = announced_successor(records, keys[-1])
    if successor is None or successor in keys:
        return keys
    return with_successors([*keys, successor], records)


async def successions(ledger: _Histories, key: bytes) -> list[Succession]:
    """Return the successor of a public key, then the successor of that one, and so on.

    Announcements that the node has pruned are not found.

    Raises:
        UnavailableError: The node is offline.
    """
    found: list[Succession] = []
    keys = [key]
    while (succession := await _first_succession(ledger, keys[-1])) and succession.key not in keys:
        found.append(succession)
        keys.append(succession.key)
    return found


async def _first_succession(ledger: _Histories, key: bytes) -> Succession | None:
    after = -1
    while True:
        try:
            page: Sequence[_Placed]
            if isinstance(ledger, LedgerClient):
                page = await ledger.announcements(key, after=after)
            else:
                page = await ledger.history(successor_channel(key), after=after, limit=PAGE)
        except PrunedError as error:
            if error.first - 1 <= after:
                return None
            after = error.first - 1
            continue
        if not page:
            return None

        for transaction in page:  # Strangers can write to the channel, too.
            if successor := announced_successor(transaction.record.reshape(1), key):
                return Succession(successor, transaction.position)
        after = page[-1].position
