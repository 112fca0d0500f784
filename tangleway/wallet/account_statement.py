"""The statement of an account: its transactions from the owner's view.

A record contains who signed it and what it does. An owner wants to know which amounts were received
or paid, and who the other party was. So each transaction becomes one line, with its effect on the
available balance.
"""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

from ledger_core import Hold, Kind, Records
from tangleway.node import LedgerClient, Transaction
from tangleway.wallet.ledger_port import WalletLedger

PAGE = 256
"""Maximum number of transactions in each request: as many as a node returns. [records]"""


class Event(StrEnum):
    """The meaning of a transaction for the account."""

    FOUNDED = "founded"
    """The account received the whole supply at the start of the network."""
    PAID = "paid"
    """The account has made a payment."""
    RECEIVED = "received"
    """The account received a payment."""
    MOVED = "moved to itself"
    """The account paid itself."""
    NOTED = "noted"
    """A DATA record; no money moved."""
    SET_ASIDE = "set aside"
    """The account opened a hold: money is reserved until the hold is closed."""
    PROMISED = "promised"
    """Another account opened a hold for this account; nothing is earned yet."""
    SETTLED = "settled"
    """A hold (reserved money) of this account was settled: the payee got its part, and the account
    got the rest back."""
    EARNED = "earned"
    """A hold in favour of this account was settled, and the account received its part."""
    RETURNED = "returned"
    """A hold of this account was closed without a payment: all its money came back."""
    GIVEN_UP = "given up"
    """A hold in the account's favour was closed without a payment."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StatementLine:
    position: int
    """The transaction's position in the ledger."""
    id: bytes
    """The transaction's id, 32 bytes."""
    at_us: int
    """The ledger's time at which the transaction was accepted. [µs]"""
    event: Event
    """The transaction's effect on this account."""
    change: int
    """Change of the available balance. [base units]"""
    amount: int
    """The amount paid, reserved or settled. [base units]"""
    partner: bytes | None
    """The other account, 32 bytes, if there is one."""


async def statement(
    ledger: WalletLedger, public_key: bytes, *, after: int = -1, latest: int = 100
) -> list[StatementLine]:
    """Return an account's transactions, oldest first.

    Args:
        ledger: The node.
        public_key: The account, 32 bytes.
        after: Only transactions after this position.
        latest: Maximum number of transactions. If there are more, only the latest ones are
            returned.

    Raises:
        UnavailableError: The node is offline.
    """
    found = await _latest_transactions(ledger, public_key, after=after, count=latest)
    return [await _statement_line(ledger, public_key, transaction) for transaction in found]


async def _latest_transactions(
    ledger: WalletLedger, public_key: bytes, *, after: int, count: int
) -> Iterable[Transaction]:
    """Return the latest transactions of an account.

    If the ledger supports it, they are read from the end.
    """
    if isinstance(ledger, LedgerClient):
        found: list[Transaction] = []
        before: int | None = None
        while missing := count - len(found):
            page = await ledger.last_history(
                public_key, before=before, after=after, limit=min(PAGE, missing)
            )
            if not page:
                break
            found = page + found
            before = page[0].position
        return found

    latest: deque[Transaction] = deque(maxlen=count)
    while page := await ledger.history(public_key, after=after, limit=PAGE):
        latest.extend(page)
        after = page[-1].position
    return latest


async def _statement_line(
    ledger: WalletLedger, public_key: bytes, transaction: Transaction
) -> StatementLine:
    record = transaction.record
    target = record["target"].tobytes()
    amount = int(record["amount"])

    if record["kind"] in (Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM):
        status = await ledger.hold(target)
        event, change, partner = _effect_of_closing(
            public_key, status.hold if status else None, amount
        )
    else:
        issuer = record["issuer"].tobytes()
        event, change = _effect_of_record(record, own=public_key)
        partner = target if issuer == public_key else issuer

    return StatementLine(
        position=transaction.position,
        id=transaction.id,
        at_us=transaction.at_us,
        event=event,
        change=change,
        amount=amount,
        partner=None if event in (Event.FOUNDED, Event.NOTED) else partner,
    )


def _effect_of_record(record: Records, *, own: bytes) -> tuple[Event, int]:
    """Return what a record means for an account, and how it changes the balance.

    The record must not close a hold.
    """
    issuer = record["issuer"].tobytes()
    target = record["target"].tobytes()
    amount = int(record["amount"])
    match int(record["kind"]):
        case Kind.GENESIS:
            return Event.FOUNDED, amount if target == own else 0
        case Kind.DATA:
            return Event.NOTED, 0
        case Kind.HOLD:
            return (Event.SET_ASIDE, -amount) if issuer == own else (Event.PROMISED, 0)
        case _:
            if issuer == target:
                return Event.MOVED, 0
            return (Event.PAID, -amount) if issuer == own else (Event.RECEIVED, amount)


def _effect_of_closing(
    own: bytes, hold: Hold | None, amount: int
) -> tuple[Event, int, bytes | None]:
    """Return what the end of a hold means, how it changes the balance, and the other account.

    Args:
        own: The account.
        hold: The opened hold, if the node still knows it.
        amount: The settled amount, 0 if the hold closed without a payment. [base units]
    """
    if hold is None:  # Then the parties and the rest that came back are unknown.
        return (Event.SETTLED if amount else Event.RETURNED), 0, None
    if hold.payer != own:
        return (Event.EARNED if amount else Event.GIVEN_UP), amount, hold.payer
    # An account that has paid itself gets everything back.
    came_back = hold.amount if hold.payee == own else hold.amount - amount
    return (Event.SETTLED if amount else Event.RETURNED), came_back, hold.payee
