"""Reads the transactions of accounts page by page, as far as the node has kept them."""

from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial

from ledger_core import KeyPair
from tangleway.node.client import Forgotten, Found
from tangleway.runtime.ledger.port import BackwardLedger, LedgerPort, TransactionLike
from tangleway.runtime.ledger.questions import HiddenError, LedgerQuestions, Page


async def latest_first(ledger: LedgerPort, account: bytes) -> AsyncIterator[TransactionLike]:
    """Yield an account's transactions, the latest first.

    Args:
        ledger: The node; old transactions that it has deleted are omitted.
        account: A public key, 32 bytes.

    Raises:
        UnavailableError: The node is offline.
    """
    questions = LedgerQuestions(ledger)
    if not isinstance(ledger, BackwardLedger):
        transactions: list[TransactionLike] = []
        ask = partial(questions.history, account)
        while page := await _fetch_stored_page(
            ask, transactions[-1].position if transactions else -1
        ):
            transactions += page
        for transaction in reversed(transactions):
            yield transaction
        return
    before = None
    while page := await _fetch_stored_page(partial(questions.last_history, account, before=before)):
        for transaction in reversed(page):
            yield transaction
        before = page[0].position


async def latest_with_partner(
    ledger: LedgerPort, partner: bytes, *, own: bytes
) -> AsyncIterator[TransactionLike]:
    """Yield a history that has all transactions between two accounts, the latest first.

    That is the partner's, which is usually the shorter one, or else the agent's own.
    """
    try:
        async for transaction in latest_first(ledger, partner):
            yield transaction
    except HiddenError:
        async for transaction in latest_first(ledger, own):
            yield transaction


async def own_since(
    ledger: LedgerPort, *, after: int, batch: tuple[KeyPair, ...] = ()
) -> tuple[list[TransactionLike], int]:
    """Return the records that the agent's keys have signed or received after a position.

    Args:
        batch: Keys to search for instead of the proved ones, besides that of the connection.

    Returns:
        The transactions in order, and the last position that was searched.

    Raises:
        UnavailableError: The node is offline.
    """
    questions = LedgerQuestions(ledger)
    found: list[TransactionLike] = []
    first = after + 1
    while True:
        match await questions.own_log(first, batch=batch):
            case Found((page, stop)) if stop > first:
                found += page
                first = stop
            case Forgotten(oldest) if oldest > first:
                first = oldest
            case _:
                return found, first - 1


async def _fetch_stored_page(
    ask: Callable[..., Awaitable[Found[Page] | Forgotten]], after: int = -1
) -> Page:
    """Return the transactions after a given position, without those that the node has deleted."""
    while True:
        match await ask(after=after):
            case Found(page):
                return page
            case Forgotten(first) if first > after + 1:
                after = first - 1
            case Forgotten():
                return ()  # The node does not say where its records begin.
