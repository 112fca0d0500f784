"""Finds the account that a connection's questions are about: its *subject*.

A flood can ask the same kinds of questions as a purchase, and just as often. But a purchase asks
about an account with money, or about its records. So in a crowd, such connections wait in lanes of
their own. Questions prove nothing, and anybody can name any account. Therefore each account counts
for only a few connections at a time.
"""

from collections import Counter

from ledger_core import Ledger
from tangleway.limits import SUBJECT_ASKERS
from tangleway.node.index import Lookups
from tangleway.node.log import ISSUER
from tangleway.node.protocol import AskAccount, AskHistory, AskHold, AskTransaction
from tangleway.node.server.admission import HEAD_START_BALANCE
from tangleway.turns import CONNECTIONS_COUNTED_MAX


class QuestionSubjects:
    """The places that accounts with money give to connections with waiting questions."""

    def __init__(self, ledger: Ledger, lookups: Lookups) -> None:
        self._ledger = ledger
        self._lookups = lookups
        self._latest: dict[bytes, bytes] = {}  # by connection; some questions name nothing
        self._taken = Counter[bytes]()

    def take_place(self, peer: bytes, question: object) -> bytes:
        """Take a place of a question's subject, or else of the connection's latest one.

        Returns:
            The account, for `free_place`; empty if neither has money and a free place.
        """
        for account in (self._subject_of(question), self._latest.get(peer)):
            if account and self._has_place(account):
                if len(self._latest) >= CONNECTIONS_COUNTED_MAX:
                    self._latest.clear()
                self._latest[peer] = account
                self._taken[account] += 1
                return account
        return b""

    def free_place(self, account: bytes) -> None:
        self._taken[account] -= 1
        if not self._taken[account]:
            del self._taken[account]

    def _has_place(self, account: bytes) -> bool:
        is_free = self._taken[account] < SUBJECT_ASKERS.most
        return is_free and self._ledger.balance(account) >= HEAD_START_BALANCE

    def _subject_of(self, question: object) -> bytes | None:
        if isinstance(question, AskAccount | AskHistory):
            return question.public_key
        if not isinstance(question, AskHold | AskTransaction):
            return None

        # Not on disk: this time counts for no turn.
        position = self._ledger.position(question.id, only_recent=True)
        stored = None if position is None else self._lookups.recent(position)
        return None if stored is None else stored.record[ISSUER]
