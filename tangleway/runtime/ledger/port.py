"""The interface of the ledger's node for agents; `tangleway.node.client` implements it.

Every request ends: with an answer, or with an `UnavailableError`. Agents ask through
`LedgerQuestions`, which tells the kinds of refusals apart.
"""

from collections.abc import Sequence
from typing import Protocol

from ledger_core import Hold, KeyPair, Receipt, Records, Verdict
from tangleway.basics.python_versions import runtime_checkable
from tangleway.node.client import LedgerClient


class AnswerLike(Protocol):
    """The result of one submitted record."""

    @property
    def verdict(self) -> Verdict:
        """The ledger's verdict."""

    @property
    def position(self) -> int | None:
        """The record's position on the ledger; None if the record was not accepted."""

    @property
    def retry_after_s(self) -> float | None:
        """How long to wait before trying again, if the node was busy. [s]"""


class AccountLike(Protocol):
    """The state of an account."""

    @property
    def balance(self) -> int:
        """The balance. [base units]"""

    @property
    def next_sequence(self) -> int:
        """Sequence number of the account's next TRANSFER, DATA or HOLD."""

    @property
    def exists(self) -> bool:
        """Whether anybody has paid into the account yet."""

    @property
    def oldest_sequence(self) -> int | None:
        """For a payee on a private ledger: the number from which on the node has all records."""


class TransactionLike(Protocol):
    """An accepted transaction."""

    @property
    def record(self) -> Records:
        """The record."""

    @property
    def position(self) -> int:
        """The transaction's position on the ledger."""


class HoldStatusLike(Protocol):
    """The state of a hold."""

    @property
    def hold(self) -> Hold:
        """The hold."""

    @property
    def open(self) -> bool:
        """Whether the hold is still open."""

    @property
    def closed_by(self) -> bytes | None:
        """Id of the SETTLE, RELEASE or RECLAIM that closed the hold, if known."""


class LedgerPort(Protocol):
    """The interface of a node; every call may raise an `UnavailableError`."""

    async def tips(self) -> tuple[bytes, bytes]:
        """Return two accepted transactions to use as parents."""

    async def submit(self, records: Records) -> Sequence[AnswerLike]:
        """Submit records and return the results; repeating it is harmless."""

    async def account(self, public_key: bytes) -> AccountLike:
        """Return the state of an account."""

    async def transaction(
        self, transaction_id: bytes, *, issued_at_us: int | None = None
    ) -> TransactionLike | None:
        """Return an accepted transaction, None if there is none with that id.

        May raise a `RefusedError` if the node has deleted it, or does not know whether it ever
        existed. If the time of issue is given, the node usually knows.
        """

    async def history(
        self, public_key: bytes, *, after: int = -1, limit: int = 100
    ) -> Sequence[TransactionLike]:
        """Return the transactions of an account after a given position, in order.

        If the node has deleted some of them, this may raise a `RefusedError`.
        """

    async def receipt(self, transaction_id: bytes) -> Receipt | None:
        """Return the proof of a transaction, not verified; None if there is none with that id.

        May raise a `RefusedError`, if the node no longer has it, and a `CheckFailedError`.
        """

    async def hold(self, hold_id: bytes) -> HoldStatusLike | None:
        """Return the state of a hold, None if there never was one with that id."""


@runtime_checkable
class PrivateLedger(Protocol):
    """A connection to a ledger that may be private; see `tangleway.node.client.LedgerClient`."""

    @property
    def is_private(self) -> bool:
        """Whether the ledger is private, or that is unknown."""

    def prove(self, key_pair: KeyPair) -> None:
        """Read another account, too."""

    async def partner_account(
        self, public_key: bytes, *, permit: bytes = b"", payment: bytes = b""
    ) -> AccountLike:
        """Return the state of a buyer's account, given its permit or its signed payment."""

    async def position(self, transaction_id: bytes) -> int | None:
        """Return the position of anybody's transaction, None if there is none with that id."""

    async def own_log(
        self, first: int, *, batch: tuple[KeyPair, ...] = ()
    ) -> tuple[Sequence[TransactionLike], int]:
        """Return the records of all proved keys in a part of the log, and where that part ends.

        A `batch` of keys replaces those of `prove`, for this question only.
        """


def is_private(ledger: LedgerPort) -> bool:
    """Return whether a ledger is private, or may be."""
    # Checking a protocol takes long, so it comes last.
    return bool(getattr(ledger, "is_private", False)) and isinstance(ledger, PrivateLedger)


def prove_key(ledger: LedgerPort, key_pair: KeyPair) -> None:
    """Let a ledger connection read an account, even if the ledger is private."""
    if isinstance(ledger, PrivateLedger):
        ledger.prove(key_pair)


@runtime_checkable
class InstantBalances(Protocol):
    """A simulated connection that shows balances without a request, which would take time."""

    def instant_balance(self, account: bytes) -> int | None:
        """Return an account's balance; None while the node is offline. [base units]"""


@runtime_checkable
class LinkedLedger(Protocol):
    """A connection to the ledger that can report its own problems.

    No request to the node is needed for that.
    """

    @property
    def trouble(self) -> str:
        """The current problem with the connection; empty if it works."""


@runtime_checkable
class ReconnectingLedger(Protocol):
    """A connection to a real node, which may come back with an older ledger."""

    @property
    def connections(self) -> int:
        """The number of connections so far."""


def lacks_final_record(ledger: LedgerPort) -> bool:
    """Return whether a node is known to have lost a payment that the agent has a receipt for."""
    return isinstance(ledger, LedgerClient) and ledger.lacks_final_record


@runtime_checkable
class BackwardLedger(Protocol):
    """A ledger connection that can read an account's history from its end."""

    async def last_history(
        self, public_key: bytes, *, before: int | None = None, after: int = -1, limit: int = 100
    ) -> Sequence[TransactionLike]:
        """Return the last transactions of an account between two positions, in order.

        If the node has deleted some of them, this may raise a `RefusedError`.
        """
