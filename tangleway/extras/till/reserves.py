"""Checks on the ledger whether a till's account covers its unspent tokens.

On a public ledger, anybody can do this check; on a private one, the till and the auditors.
Each payment for tokens contains the tokens in hidden form, and each
payment by the till contains the spent tokens. So the ledger shows how many tokens were sold and
spent, and all other payments from the account.
"""

from collections.abc import Sequence
from typing import Protocol

import msgspec

from ledger_core import ZERO, Kind
from tangleway.runtime import AccountLike, TransactionLike

PAGE = 256
"""Maximum number of transactions in each request: as many as a node returns."""


class PublicLedger(Protocol):
    """A source of all payments of an account, such as a node's client."""

    async def account(self, public_key: bytes) -> AccountLike:
        """Return the state of an account."""

    async def history(
        self, public_key: bytes, *, after: int = -1, limit: int = 100
    ) -> Sequence[TransactionLike]:
        """Return the transactions of an account after a given position, in order."""


class TillReserves(msgspec.Struct, frozen=True, kw_only=True):
    """A till's sales, payments and balance. [base units]"""

    sold: int = 0
    """Value of sold tokens."""
    handed_in: int = 0
    """Value of the tokens that the till has paid for."""
    spent: int = 0
    """Total of all other payments from the till's account, which have nothing to do with tokens."""
    balance: int = 0
    """The current balance of the till's account."""

    @property
    def out(self) -> int:
        """Value of all unspent tokens, expired ones included."""
        return self.sold - self.handed_in

    @property
    def is_enough(self) -> bool:
        """Whether the balance covers all unspent tokens."""
        return self.balance >= self.out


async def till_reserves(ledger: PublicLedger, till: bytes) -> TillReserves:
    """Return what a till has sold and paid, and its current balance.

    Args:
        ledger: A node that has not pruned the till's records.
        till: The till's public key, 32 bytes.

    Raises:
        PrunedError: The node has pruned some of the till's records.
        UnavailableError: The node is offline.
    """
    sold = 0
    handed_in = 0
    spent = 0
    after = -1
    while page := await ledger.history(till, after=after, limit=PAGE):
        after = page[-1].position
        for transaction in page:
            record = transaction.record
            amount = int(record["amount"])
            names_tokens = record["digest"].tobytes() != ZERO
            if record["issuer"].tobytes() != till:
                sold += amount if names_tokens and record["kind"] == Kind.TRANSFER else 0
            elif names_tokens and record["kind"] == Kind.TRANSFER:
                handed_in += amount
            else:
                spent += amount
    balance = (await ledger.account(till)).balance
    return TillReserves(sold=sold, handed_in=handed_in, spent=spent, balance=balance)
