"""The one rule that decides who reads what, for every question and event.

*Auditors* read everything: the node, the validators, the treasury, and everybody if the ledger is
public. The others read the transactions and balances of the keys that they have proved, and what
names nobody: checkpoints, ids and positions. `ReadingRule.view` must name each kind of question.
"""

from collections.abc import Callable, Iterable, Set as AbstractSet
from dataclasses import dataclass
from enum import Enum, auto
from typing import Protocol, assert_never

import structlog

from ledger_core import Kind, Ledger, accounts_of_curve_key, verify_signature
from ledger_core.units import US_PER_S
from tangleway.node.errors import PrivateError, PrunedError, RequestRefusedError
from tangleway.node.log import ISSUER, KIND, TARGET, Stored
from tangleway.node.protocol import (
    HISTORY_MAX,
    AskAccount,
    AskCheckpoint,
    AskHistory,
    AskHold,
    AskInclusion,
    AskInfo,
    AskLog,
    AskOperators,
    AskOwnLog,
    AskReceipt,
    AskSnapshot,
    AskTips,
    AskTransaction,
    Cosign,
    CosignSnapshot,
    ProveKeys,
    Question,
    RequestRefusal,
    is_valid_permit,
    successor_channel,
)
from tangleway.node.server.keyrings import Keyrings

OUTDATED_FOR_US = 540 * US_PER_S
"""How long a refused program of an earlier release is reported: it ends, so it asks only once."""

OUTDATED_MAX = 1_000
"""Maximum number of such programs that are counted."""

SIGNATURE_SIZE = 64
"""Size of the signature at the end of a record. [bytes]"""


class ReadAccess(Enum):
    """How much of its answer a permitted question gets."""

    FULL = auto()
    REDUCED = auto()
    """Ids instead of records, no sum of holds, and of an account only what its payee needs."""


@dataclass(frozen=True, slots=True)
class LedgerReader:
    """The keys that a client has proved."""

    own: tuple[bytes, ...] = ()
    """The two accounts that the key of its connection can stand for."""
    further: AbstractSet[bytes] = frozenset()
    auditors: tuple[bytes, ...] = ()
    """The further keys that may be auditors."""

    def owns(self, account: bytes) -> bool:
        return account in self.own or account in self.further


class RecordLookups(Protocol):
    """The look-ups that the rule needs; see `Lookups`."""

    @property
    def first(self) -> int: ...

    def stored(self, position: int) -> Stored | None: ...

    def history(self, public_key: bytes, *, after: int, limit: int) -> list[Stored]: ...


class ReadingRule:
    """Decides who reads what.

    Args:
        operators: The keys of the node and the validators; None if the ledger is public.
        clock: Returns the current time. [µs]
    """

    def __init__(
        self,
        ledger: Ledger,
        lookups: RecordLookups,
        *,
        operators: Iterable[bytes] | None,
        clock: Callable[[], int],
    ) -> None:
        self.is_public = operators is None
        self.keyrings = Keyrings(self._is_auditor)
        self._ledger = ledger
        self._lookups = lookups
        self._operators = frozenset(operators or ())
        self._clock = clock
        self._subscribers: set[bytes] = set()  # only those whose role can end while the node runs
        self._outdated_us: dict[bytes, int] = {}
        genesis = None if self.is_public else lookups.stored(0)
        self._first_treasury = b"" if genesis is None else genesis.record[TARGET]

    def reader(self, question: Question, sender: bytes) -> LedgerReader:
        """Return who asks a question; `sender` is the CURVE key of its connection.

        Raises:
            RequestRefusedError: The client has keys that it has not proved yet.
        """
        if self.is_public and not isinstance(question, AskOwnLog):
            return LedgerReader()
        own = accounts_of_curve_key(sender) if sender else ()
        if not question.keyring:
            return LedgerReader(own)
        proved = self.keyrings.proved(sender, question.keyring)
        if len(proved.keys) < question.keyring.size:
            raise RequestRefusedError(
                RequestRefusal.KEYS_UNPROVED,
                "The node does not know all keys of this keyring: prove them, and ask again.",
            )
        return LedgerReader(own, proved.keys, proved.auditors)

    def admit_subscriber(self, sender: bytes) -> bool:
        """Return whether this CURVE key may subscribe to events, and remember its account."""
        if self.is_public:
            return True
        auditors = set(filter(self._is_auditor, accounts_of_curve_key(sender)))
        self._subscribers |= auditors - self._operators
        return bool(auditors)

    def revoked_accounts(self, update_lookups: Callable[[], None]) -> list[bytes]:
        """Return the subscribers that have lost their role since the last call.

        Args:
            update_lookups: Adds the latest records to the look-ups; it is only called if needed.
        """
        doubtful = [each for each in self._subscribers if not self._has_majority(each)]
        if doubtful:
            update_lookups()
        revoked = [each for each in doubtful if not self._is_auditor(each)]
        self._subscribers.difference_update(revoked)
        return revoked

    def view(self, question: Question, reader: LedgerReader) -> ReadAccess:
        """Return how much of a question's answer a reader gets.

        Raises:
            RequestRefusedError: The reader may not ask this.
        """
        if self.is_public or any(map(self._is_auditor, reader.own + reader.auditors)):
            return ReadAccess.FULL
        match question:
            case AskInfo() | AskTips():
                self._refuse_if_outdated(question, reader)
                return ReadAccess.REDUCED
            case AskOperators() | AskCheckpoint() | AskInclusion() | Cosign() | CosignSnapshot():
                return ReadAccess.FULL  # Their answers have only addresses, hashes and signatures.
            case ProveKeys() | AskOwnLog():
                return ReadAccess.FULL
            case AskAccount():
                return self._view_of_account(question, reader)
            case AskTransaction(only_position=True):
                return ReadAccess.REDUCED  # Any transaction can be the parent of a voucher.
            case AskTransaction() | AskHold() | AskReceipt():
                return _full_if(self._may_read(question.id, reader), "This transaction")
            case AskHistory():
                key = question.public_key
                is_channel = question.successor_of and key == successor_channel(
                    question.successor_of
                )
                return _full_if(reader.owns(key) or bool(is_channel), "This account")
            case AskLog() | AskSnapshot():
                return _full_if(False, "The whole ledger")
            case _ as never:
                assert_never(never)

    def outdated_clients(self) -> int:
        """Return the number of accounts whose programs were lately refused as too old."""
        since_us = self._clock() - OUTDATED_FOR_US
        self._outdated_us = {key: at for key, at in self._outdated_us.items() if at > since_us}
        return len(self._outdated_us)

    def _is_auditor(self, key: bytes) -> bool:
        """Know the treasury by its money: a node may have pruned the change of its key."""
        if key in self._operators or self._has_majority(key):
            return True
        if key != self._first_treasury or self._lookups.first:
            return False
        announced = self._lookups.history(successor_channel(key), after=-1, limit=HISTORY_MAX)
        return len(announced) < HISTORY_MAX and all(it.record[ISSUER] != key for it in announced)

    def _has_majority(self, key: bytes) -> bool:
        return 2 * self._ledger.balance(key) > self._ledger.supply

    def _refuse_if_outdated(self, question: AskInfo | AskTips, reader: LedgerReader) -> None:
        """Refuse an earlier release at its start: it would take later refusals for an outage."""
        accounts = [each for each in reader.own if self._ledger.has_account(each)]
        for account in accounts:  # Keys without money must not raise an alert.
            if question.knows_privacy:
                self._outdated_us.pop(account, None)
            elif account in self._outdated_us or len(self._outdated_us) < OUTDATED_MAX:
                if account not in self._outdated_us:
                    structlog.get_logger().warning("outdated program", account=account.hex()[:8])
                self._outdated_us[account] = self._clock()
        if not question.knows_privacy:
            raise RequestRefusedError(
                RequestRefusal.OUTDATED_CLIENT,
                "This ledger is private, and this program is too old for that: upgrade Tangleway"
                " on this machine.",
            )

    def _view_of_account(self, question: AskAccount, reader: LedgerReader) -> ReadAccess:
        key = question.public_key
        if reader.owns(key):
            return ReadAccess.FULL
        if question.has_half:
            return ReadAccess.REDUCED
        if question.payment and _is_payment_to(reader, question.payment, payer=key):
            return ReadAccess.REDUCED
        is_permitted = any(
            is_valid_permit(question.permit or b"", buyer=key, seller=each, now_us=self._clock())
            for each in reader.own
        )
        return _full_if(is_permitted, "This account")

    def _may_read(self, record_id: bytes, reader: LedgerReader) -> bool:
        """Return whether a reader has paid or received a record; True if there is none to show.

        Raises:
            PrunedError: The record closes a hold, whose parties are no longer known.
        """
        record = self._record(record_id)
        if record is None or record[KIND] == Kind.GENESIS:  # Each invitation has the genesis.
            return True
        if reader.owns(record[ISSUER]) or reader.owns(record[TARGET]):
            return True
        if record[KIND] <= Kind.HOLD:
            return False
        if (hold := self._record(record[TARGET])) is None:
            raise PrunedError(first=self._lookups.first)
        return reader.owns(hold[ISSUER]) or reader.owns(hold[TARGET])

    def _record(self, record_id: bytes) -> bytes | None:
        position = self._ledger.position(record_id)
        stored = None if position is None else self._lookups.stored(position)
        return None if stored is None else stored.record


def _is_payment_to(reader: LedgerReader, record: bytes, *, payer: bytes) -> bool:
    return (
        record[KIND] in {Kind.TRANSFER, Kind.HOLD}
        and record[ISSUER] == payer
        and reader.owns(record[TARGET])
        and verify_signature(payer, record[:-SIGNATURE_SIZE], record[-SIGNATURE_SIZE:])
    )


def _full_if(is_permitted: bool, subject: str) -> ReadAccess:
    if not is_permitted:
        raise PrivateError(
            f"{subject} is private: ask with a key that may read it, such as the treasury's."
        )
    return ReadAccess.FULL
