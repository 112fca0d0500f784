"""Questions to the ledger, whose answers say which kind of "no" they are.

| answer | meaning | what a caller may do |
|---|---|---|
| `Found` | The ledger has it. | Go on. |
| `Absent` | The ledger does not have it now. | Conclude that it was not accepted so far. |
| `Forgotten` | The node has pruned (deleted) the records that would show it. | Assume neither. |

A node that is busy or offline gives no answer: the question raises an `UnavailableError`, and never
a `RefusedError`. If a private ledger refuses it, that error is a `HiddenError`. Only this module
interprets the errors of a `LedgerPort`.
"""

import asyncio
from collections.abc import Awaitable, Sequence
from dataclasses import dataclass
from typing import TypeVar

from ledger_core import KeyPair, Receipt, Records, RefusedError, UnavailableError
from tangleway.node.client import (
    RETRY_AFTER_S,
    Absent,
    Forgotten,
    Found,
    LedgerClient,
    PrivateError,
    PrunedError,
    RequestRefusedError,
    Succession,
    successions,
)
from tangleway.runtime.ledger.port import (
    AccountLike,
    AnswerLike,
    BackwardLedger,
    HoldStatusLike,
    LedgerPort,
    PrivateLedger,
    TransactionLike,
)

__all__ = ["Absent", "Forgotten", "Found", "HiddenError", "LedgerQuestions", "Page", "ask_together"]

PAGE = 256
"""Maximum number of transactions in one request: as many as a node returns."""

Page = Sequence[TransactionLike]
"""Transactions of one account, in order."""

_ValueT = TypeVar("_ValueT")
_OtherT = TypeVar("_OtherT")


class HiddenError(UnavailableError):
    """A private ledger does not show this to the agent."""


@dataclass(frozen=True, slots=True)
class LedgerQuestions:
    """Asks a node once; every method may raise an `UnavailableError`."""

    ledger: LedgerPort
    """The node."""

    async def tips(self) -> tuple[bytes, bytes]:
        """Return two accepted transactions to use as parents."""
        return await _always_answered(self.ledger.tips())

    async def account(self, public_key: bytes) -> AccountLike:
        """Return the state of an account; a node never forgets it."""
        return await _always_answered(self.ledger.account(public_key))

    async def payer(self, payment: Records) -> AccountLike:
        """Return the state of a signed payment's account, as far as its payee may see it."""
        issuer = payment["issuer"].tobytes()
        if not isinstance(self.ledger, PrivateLedger):
            return await self.account(issuer)
        return await _always_answered(
            self.ledger.partner_account(issuer, payment=payment.tobytes())
        )

    async def balance(self, buyer: bytes, *, permit: bytes) -> int:
        """Return a buyer's balance; a private ledger needs the buyer's permit. [base units]"""
        if not isinstance(self.ledger, PrivateLedger):
            return (await self.account(buyer)).balance
        return (await _always_answered(self.ledger.partner_account(buyer, permit=permit))).balance

    async def position(self, transaction_id: bytes) -> Found[int] | Absent | Forgotten:
        """Look up the position of anybody's transaction."""
        if isinstance(self.ledger, PrivateLedger):
            return await _found_or_absent(self.ledger.position(transaction_id))
        answer = await self.transaction(transaction_id)
        return Found(answer.value.position) if isinstance(answer, Found) else answer

    async def own_log(
        self, first: int, *, batch: tuple[KeyPair, ...] = ()
    ) -> Found[tuple[Page, int]] | Forgotten:
        """Return the records of the agent's keys in the log's next part, and where that ends."""
        assert isinstance(self.ledger, PrivateLedger), "only such a ledger hides other histories"
        return await _found_or_forgotten(self.ledger.own_log(first, batch=batch))

    async def transaction(
        self, transaction_id: bytes, *, issued_at_us: int | None = None
    ) -> Found[TransactionLike] | Absent | Forgotten:
        """Look up a transaction.

        Args:
            transaction_id: The transaction's id, 32 bytes.
            issued_at_us: Its time of issue, if known: then a node that has pruned only older
                records can answer `Absent`. [µs since 1970]
        """
        ledger = self.ledger
        # The real client has typed answers. Other ports answer with None or an error.
        if isinstance(ledger, LedgerClient):
            return await _always_answered(
                ledger.find_transaction(transaction_id, issued_at_us=issued_at_us)
            )
        if issued_at_us is None:
            return await _found_or_absent(ledger.transaction(transaction_id))
        return await _found_or_absent(ledger.transaction(transaction_id, issued_at_us=issued_at_us))

    async def hold(self, hold_id: bytes) -> Found[HoldStatusLike] | Absent | Forgotten:
        """Look up a hold. An open hold is always found."""
        if isinstance(self.ledger, LedgerClient):
            return await _always_answered(self.ledger.find_hold(hold_id))
        return await _found_or_absent(self.ledger.hold(hold_id))

    async def open_hold(self, hold_id: bytes) -> HoldStatusLike | None:
        """Return a hold if it is open; None if it is closed, absent or forgotten."""
        answer = await self.hold(hold_id)
        return answer.value if isinstance(answer, Found) and answer.value.open else None

    async def receipt(self, transaction_id: bytes) -> Found[Receipt] | Absent | Forgotten:
        """Look up the proof of a transaction, without verifying it.

        Raises:
            CheckFailedError: The node has sent something else.
        """
        return await _found_or_absent(self.ledger.receipt(transaction_id))

    async def history(self, account: bytes, *, after: int) -> Found[Page] | Forgotten:
        """Return the first transactions of an account after a position."""
        return await _found_or_forgotten(self.ledger.history(account, after=after, limit=PAGE))

    async def last_history(
        self, account: bytes, *, after: int, before: int | None
    ) -> Found[Page] | Forgotten:
        """Return the last transactions of an account between two positions."""
        assert isinstance(self.ledger, BackwardLedger), "callers read other ledgers from the start"
        return await _found_or_forgotten(
            self.ledger.last_history(account, before=before, after=after, limit=PAGE)
        )

    async def successions(self, public_key: bytes) -> list[Succession]:
        """Return the keys that have replaced a key, in order."""
        return await _always_answered(successions(self.ledger, public_key))

    async def submit(self, records: Records) -> Sequence[AnswerLike]:
        """Submit records, and return their verdicts.

        Raises:
            RefusedError: The node's operator does not admit them. Another node might.
        """
        try:
            return await self.ledger.submit(records)
        except RequestRefusedError as error:
            if error.name == "TOO_MANY_QUESTIONS":
                raise _no_answer(error) from error
            raise


async def ask_together(
    first: Awaitable[_ValueT], second: Awaitable[_OtherT]
) -> tuple[_ValueT, _OtherT]:
    """Ask two questions together, and return both answers; if the first fails, cancel the second.

    A crowded node answers in rounds of all connections. Two questions in a row wait for two rounds.
    """
    asking_second = asyncio.ensure_future(second)
    try:
        return await first, await asking_second
    finally:
        asking_second.cancel()


async def _always_answered(question: Awaitable[_ValueT]) -> _ValueT:
    """Return a question's answer; a refusal says nothing about the ledger, so it is no answer."""
    try:
        return await question
    except RefusedError as error:
        raise _no_answer(error) from error


async def _found_or_forgotten(question: Awaitable[_ValueT]) -> Found[_ValueT] | Forgotten:
    try:
        return Found(await question)
    except PrunedError as error:
        return Forgotten(error.first, str(error))
    except RequestRefusedError as error:  # It is about the request, not about the ledger.
        raise _no_answer(error) from error
    except RefusedError as error:  # This is how `LedgerPort` reports pruned records.
        return Forgotten(getattr(error, "first", 0), str(error))


async def _found_or_absent(
    question: Awaitable[_ValueT | None],
) -> Found[_ValueT] | Absent | Forgotten:
    answer = await _found_or_forgotten(question)
    if isinstance(answer, Forgotten):
        return answer
    return Absent() if answer.value is None else Found(answer.value)


def _no_answer(refusal: RefusedError) -> UnavailableError:
    kind = HiddenError if isinstance(refusal, PrivateError) else UnavailableError
    return kind(str(refusal), retry_after_s=RETRY_AFTER_S)
