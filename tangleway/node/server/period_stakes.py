"""Counts the stakes that accounts use in a period; `stakes` says which records need one.

The fresh account of a stay or a trip has no stake: its money is little, or has just arrived. So its
first records *borrow* from its *opener*, the account that first paid it. Lent stakes are counted
separately, so that a payee never uses up those of its payer. Stays and trips store no payloads, so
nothing is lent for these.
"""

from collections import Counter
from collections.abc import Callable

from ledger_core import RECORD_SIZE, SIGNED_SIZE, Kind, Ledger, parse_records, verify_signature
from tangleway.basics.limits import LENT_STAKES, STAKE
from tangleway.node.index import Lookups
from tangleway.node.log import ISSUER, KIND
from tangleway.node.server.submission import PendingSubmission

FRESH_RECORDS = 8
"""Number of an account's first records that may borrow: a few holds, and returns of the rest."""


class PeriodStakes:
    """The stakes that accounts have used and lent in the current period.

    Args:
        period_us: The length of a period. [µs]
        unmetered_balance: The balance from which an account has any number of stakes. [base units]
    """

    def __init__(
        self, ledger: Ledger, lookups: Lookups, *, period_us: int, unmetered_balance: float
    ) -> None:
        self._ledger = ledger
        self._lookups = lookups
        self._period_us = period_us
        self._unmetered_balance = unmetered_balance

        self._since_us: int | None = None
        self._balance_at_start: Callable[[bytes], int] = ledger.balance
        self._staked: dict[bytes, set[int]] = {}
        """By account: the sequence numbers for which it has used a stake in this period."""
        self._lent = Counter[bytes]()
        self._openers: dict[bytes, bytes] = {}  # Finding one may need the disk.

    def use(self, submission: PendingSubmission, rows: list[int]) -> bool:
        """Use a stake for each of these records; return False at the first that gets none."""
        now_us = submission.received_us
        if self._since_us is None or not 0 <= now_us - self._since_us < self._period_us:
            self._begin_period(now_us)

        return all(
            self._use_stake(
                submission.records[row * RECORD_SIZE : (row + 1) * RECORD_SIZE],
                may_borrow=row not in submission.payloads,
            )
            for row in rows
        )

    def _begin_period(self, now_us: int) -> None:
        self._since_us = now_us
        self._balance_at_start = self._ledger.remember_balances()
        self._staked.clear()
        self._lent.clear()
        self._openers.clear()

    def _use_stake(self, encoded: bytes, *, may_borrow: bool) -> bool:
        """Use a stake for a record, and return whether the record may pass.

        Only the issuer itself can use up its stakes: forged and repeated records use none.
        """
        record = parse_records(encoded)[0]
        issuer = record["issuer"].tobytes()
        sequence = int(record["sequence"])
        balance = self._balance_at_start(issuer)
        staked = self._staked.get(issuer, set())
        is_funded = balance >= STAKE.most
        if balance >= self._unmetered_balance:
            return True
        if sequence in staked and (is_funded or may_borrow):
            return True
        if sequence < self._ledger.next_sequence(issuer):
            return True  # The ledger cannot accept it again.

        has_stake = len(staked) < balance // STAKE.most
        is_fresh = not is_funded and sequence < FRESH_RECORDS
        if not (has_stake or (may_borrow and is_fresh and self._ledger.has_account(issuer))):
            return False
        if not verify_signature(issuer, encoded[:SIGNED_SIZE], encoded[SIGNED_SIZE:]):
            return False
        if not (has_stake or self._borrow_for(issuer)):
            return False

        self._staked.setdefault(issuer, staked).add(sequence)
        return True

    def _borrow_for(self, account: bytes) -> bool:
        """Take a stake of an account's opener, and return whether it had one to lend."""
        opener = self._opener_of(account)
        stakes = self._balance_at_start(opener) // STAKE.most
        if self._lent[opener] >= min(stakes, LENT_STAKES.most):
            return False
        self._lent[opener] += 1
        return True

    def _opener_of(self, account: bytes) -> bytes:
        """Return who paid an account first; the account itself if the node does not know."""
        if account not in self._openers:
            history = self._lookups.history(account, after=-1, limit=1)
            if not history:  # The index may be behind, so this is not remembered.
                return account
            first = history[0].record
            self._openers[account] = first[ISSUER] if first[KIND] == Kind.TRANSFER else account
        return self._openers[account]
