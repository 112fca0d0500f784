"""An account group: a main account, and any number of accounts for trips, all from one seed.

If each trip is paid from its own account, nobody can follow a car from charger to charger. The main
account (index 0) holds the money. It funds a new account before each trip, and gets the rest back
afterwards. New accounts need not be saved: the index gives the key.
"""

from typing import Protocol

from ledger_core import KeyPair
from tangleway.node import Account
from tangleway.wallet.derivation import account_path, derive, path_text
from tangleway.wallet.errors import PathError
from tangleway.wallet.ledger_port import prove_to
from tangleway.wallet.words import Seed

MAIN = 0
"""Index of the main account."""


class AccountBook(Protocol):
    """A source of accounts' current state, such as `tangleway.node.LedgerClient`."""

    async def account(self, public_key: bytes) -> Account:
        """Return the state of an account."""
        ...


class AccountGroup:
    """Derives the accounts of one part of a wallet; its only state is the seed.

    Args:
        number: Number of the part; give each vehicle its own.
    """

    __slots__ = ("_number", "_seed")

    def __init__(self, seed: Seed, *, number: int = 0) -> None:
        self._seed = seed
        self._number = number

    @property
    def main(self) -> KeyPair:
        """The main account.

        Raises:
            PathError: The group's number is out of range.
        """
        return self.account(MAIN)

    def account(self, index: int) -> KeyPair:
        """Return any account, the main one included.

        Args:
            index: The account's number in this group.

        Raises:
            PathError: The index or the group's number is out of range.
        """
        return derive(self._seed, account_path(self._number, index))

    def fresh_account(self, index: int) -> KeyPair:
        """Return the account for one trip.

        Args:
            index: The trip's number, from 1; the same number always gives the same account.

        Raises:
            PathError: The index belongs to the main account, or is out of range.
        """
        if index == MAIN:
            raise PathError(
                "0 is the number of the main account: give a fresh account a number from 1 on."
            )
        return self.account(index)

    def path(self, index: int) -> str:
        """Return the derivation path of an account as text."""
        return path_text(account_path(self._number, index))

    def __repr__(self) -> str:
        return f"Purse({self._number})"


async def next_fresh_index(ledger: AccountBook, purse: AccountGroup, *, start: int = 1) -> int:
    """Return the first index whose account has never received money.

    Args:
        ledger: The node to ask. It learns which accounts belong together, so use your own node.
        start: The first index to check. Start at the last known trip, to send fewer requests.

    Raises:
        UnavailableError: The node is offline.
        PathError: The start is 0 or out of range.
    """
    index = start
    while True:
        key = purse.fresh_account(index)
        prove_to(ledger, key)
        if not (await ledger.account(key.public_key)).exists:
            return index
        index += 1
