"""Accounts with money, and signed records that the ledger will accept.

Keys and amounts are not random, so every run measures the same bytes.
"""

from dataclasses import dataclass

import numpy as np

from ledger_core import (
    BATCH_MAX,
    SUPPLY_MAX,
    KeyPair,
    Ledger,
    Records,
    genesis,
    record_ids,
    transfer,
)
from ledger_core.units import US_PER_S

ACCOUNTS = 1_000
"""Number of accounts, about as many as there are cars on a town's roads."""

NETWORK = 1
"""Number of the measured network."""

AT_US = 1_800_000_000 * US_PER_S
"""The ledger's time in all measurements. [µs]"""

_VALID_FOR_S = 3_600
_FUNDS = 1_000_000


@dataclass(frozen=True, slots=True)
class PlannedPayment:
    """A payment that is not signed yet."""

    payer: int
    """Number of the paying account."""
    payee: int
    """Number of the receiving account."""
    amount: int = 1
    """The amount. [base units]"""


class BusyTown:
    """Accounts, and payments between them in order.

    Args:
        accounts: Number of accounts. The first one, the hub, gets no money at the start: it is
            created by the first payment that it receives.
    """

    def __init__(self, accounts: int = ACCOUNTS) -> None:
        assert accounts >= 2, "somebody has to be paid"
        seeds = (number.to_bytes(32, "big") for number in range(1, accounts + 2))
        self._bank, *self._pairs = (KeyPair.from_seed(seed) for seed in seeds)
        self._sequences = [0] * accounts
        self.genesis = genesis(
            self._bank,
            network=NETWORK,
            target=self._bank.public_key,
            amount=SUPPLY_MAX,
            issued_at=AT_US,
        )
        """The genesis record."""
        self._parents = (record_ids(self.genesis).tobytes(),) * 2
        self._funding = np.stack(
            [
                self._sign_transfer(self._bank, pair, sequence=number, amount=_FUNDS)
                for number, pair in enumerate(self._pairs[1:])
            ]
        )

    def ledger(self) -> Ledger:
        """Return a ledger in which all accounts have money, except for the first one, the hub."""
        ledger = Ledger(self.genesis)
        good = np.ones(len(self._funding), dtype=np.bool_)
        codes = ledger.apply(self._funding, at=AT_US, verified=good)
        assert not codes.any(), "the accounts are funded"
        return ledger

    def funding(self) -> Records:
        """Return the records that give the accounts their money."""
        return self._funding

    def independent(self, size: int = BATCH_MAX) -> Records:
        """Return a batch of payments that do not depend on each other.

        No account needs money that it receives in the same batch.
        """
        # The factors 7 and 13 spread payers and payees over all accounts.
        count = len(self._pairs)
        return self.batch(
            [
                PlannedPayment(1 + number * 7 % (count - 1), 1 + number * 13 % (count - 1))
                for number in range(size)
            ]
        )

    def contended(self, size: int = BATCH_MAX) -> Records:
        """Return a batch in which every payment is from or to the same account.

        That account spends all it receives.
        """
        others = [1 + number % (len(self._pairs) - 1) for number in range(size)]
        payments = [
            PlannedPayment(0, other) if number % 2 else PlannedPayment(other, 0)
            for number, other in enumerate(others)
        ]
        return self.batch(payments)

    def batch(self, payments: list[PlannedPayment]) -> Records:
        """Create and sign the records of planned payments, in the same order, shape (n,)."""
        return np.stack([self._sign_next(payment) for payment in payments])

    def _sign_next(self, payment: PlannedPayment) -> Records:
        sequence = self._sequences[payment.payer]
        self._sequences[payment.payer] += 1
        payer = self._pairs[payment.payer]
        payee = self._pairs[payment.payee]
        return self._sign_transfer(payer, payee, sequence=sequence, amount=payment.amount)

    def _sign_transfer(
        self, payer: KeyPair, payee: KeyPair, *, sequence: int, amount: int
    ) -> Records:
        return transfer(
            payer,
            network=NETWORK,
            parents=self._parents,
            target=payee.public_key,
            amount=amount,
            sequence=sequence,
            issued_at=AT_US,
            valid_for=_VALID_FOR_S,
        )
