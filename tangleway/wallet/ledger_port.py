"""The interface to a ledger, implemented by `tangleway.node.LedgerClient` and by fakes in tests."""

from typing import Protocol

from ledger_core import KeyPair, Records
from tangleway.node import Account, Answer, HoldStatus, NodeInfo, Transaction, Watcher


class WalletLedger(Protocol):
    """The interface of a ledger; every request ends with an answer or an `UnavailableError`."""

    async def info(self) -> NodeInfo:
        """Return information about the ledger."""
        ...

    async def tips(self) -> tuple[bytes, bytes]:
        """Return the ids of two records to use as parents."""
        ...

    async def submit(self, records: Records) -> list[Answer]:
        """Submit records; repeating a submission is harmless."""
        ...

    async def account(self, public_key: bytes) -> Account:
        """Return the state of an account."""
        ...

    async def hold(self, hold_id: bytes) -> HoldStatus | None:
        """Return the state of a hold, or None if there is none."""
        ...

    async def history(
        self, public_key: bytes, *, after: int = -1, limit: int = 100
    ) -> list[Transaction]:
        """Return the transactions of an account after a given position, in order."""
        ...


def prove_to(ledger: object, key_pair: KeyPair) -> None:
    """Let a node's client read an account, even if the ledger is private."""
    if isinstance(ledger, Watcher):
        ledger.prove(key_pair)
