"""Finds the account with money that a connection's questions concern: its *subject*.

A flood can ask the same kinds of questions as a purchase, and just as often. But a purchase moves
money. So connections with a subject wait in lanes of their own.

Anybody can name an account. But only its owner can connect with its key, and only the owner and its
sellers can bring a new record of it. So each `Standing` has its own lanes. In each, an account
counts for only a few connections at a time.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from enum import IntEnum, auto
from typing import NamedTuple

from ledger_core import Ledger, Verdict, accounts_of_curve_key
from tangleway.limits import SUBJECT_ASKERS
from tangleway.node.index import Lookups
from tangleway.node.log import ISSUER
from tangleway.node.protocol import AskAccount, AskHistory, AskHold, AskTransaction
from tangleway.node.server.admission import HEAD_START_BALANCE
from tangleway.node.server.submission import PendingSubmission
from tangleway.turns import CONNECTIONS_COUNTED_MAX


class Standing(IntEnum):
    """What ties a connection to its subject; the strongest tie is first."""

    OWNER = auto()
    """It uses the account's key."""
    SUBMITTER = auto()
    """It has brought a new record of the account."""
    NAMED = auto()
    """It asks about the account, or about one of its latest records."""
    NONE = auto()


class Subject(NamedTuple):
    """An account's places for connections of one standing."""

    account: bytes
    standing: Standing


class QuestionSubjects:
    """The places that accounts with money give to connections with waiting questions."""

    def __init__(self, ledger: Ledger, lookups: Lookups) -> None:
        self._ledger = ledger
        self._lookups = lookups
        self._payers: dict[bytes, bytes] = {}  # by connection: of its latest accepted submission
        self._latest: dict[bytes, bytes] = {}  # by connection; some questions name nothing
        self._taken = Counter[Subject]()

    def note_payers(self, answered: Iterable[PendingSubmission]) -> None:
        """Remember the issuers of the submissions whose first record was new, and accepted."""
        if len(self._payers) >= CONNECTIONS_COUNTED_MAX:
            self._payers.clear()
        for submission in answered:
            if submission.codes[0] == Verdict.ACCEPTED:
                self._payers[submission.peer] = submission.issuer

    def has_payer(self, peer: bytes) -> bool:
        return peer in self._payers

    def take_place(self, peer: bytes, question: object, sender: bytes) -> Subject | None:
        """Take a place of a connection's best subject that has money and a free place.

        Args:
            sender: The CURVE key of the connection; empty if the node does not know it.

        Returns:
            That subject, for `free_place`; None if there is none.
        """
        possible = self._possible_subjects(peer, question, sender)
        subject = next(filter(self._has_place, possible), None)
        if subject is not None:
            if len(self._latest) >= CONNECTIONS_COUNTED_MAX:
                self._latest.clear()
            self._latest[peer] = subject.account
            self._taken[subject] += 1
        return subject

    def free_place(self, subject: Subject) -> None:
        self._taken[subject] -= 1
        if not self._taken[subject]:
            del self._taken[subject]

    def has_money(self, subject: Subject) -> bool:
        return self._ledger.balance(subject.account) >= HEAD_START_BALANCE

    def _possible_subjects(self, peer: bytes, question: object, sender: bytes) -> Iterator[Subject]:
        """Yield a connection's possible subjects, the best one first."""
        for owner in accounts_of_curve_key(sender) if sender else ():
            yield Subject(owner, Standing.OWNER)
        if payer := self._payers.get(peer):
            yield Subject(payer, Standing.SUBMITTER)

        if named := self._account_in(question):
            yield Subject(named, Standing.NAMED)
        if latest := self._latest.get(peer):
            yield Subject(latest, Standing.NAMED)

    def _has_place(self, subject: Subject) -> bool:
        return self.has_money(subject) and self._taken[subject] < SUBJECT_ASKERS.most

    def _account_in(self, question: object) -> bytes | None:
        if isinstance(question, AskAccount | AskHistory):
            return question.public_key
        if not isinstance(question, AskHold | AskTransaction):
            return None

        # Not on disk: this time counts for no turn.
        position = self._ledger.position(question.id, only_recent=True)
        stored = None if position is None else self._lookups.recent(position)
        return None if stored is None else stored.record[ISSUER]
