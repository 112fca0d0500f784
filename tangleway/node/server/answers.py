"""Answers to questions about the ledger; nothing here changes its state."""

from collections.abc import Callable
from random import Random
from typing import assert_never

from msgspec import UNSET

from ledger_core import RECORD_SIZE, Kind, TipPool, id_of_record, parse_records, rules
from tangleway.node.cosigning import pack_changes
from tangleway.node.errors import PrunedError
from tangleway.node.log import ISSUER, KIND, TARGET
from tangleway.node.protocol import (
    HISTORY_MAX,
    OWN_LOG_POSITIONS,
    AccountState,
    AskAccount,
    AskHistory,
    AskHold,
    AskInfo,
    AskOperators,
    AskOwnLog,
    AskTips,
    AskTransaction,
    History,
    HoldState,
    Info,
    OperatorAddress,
    Operators,
    Tips,
    TransactionState,
    encode,
)
from tangleway.node.server.final_tips import FinalTips
from tangleway.node.server.reading_rule import LedgerReader, ReadAccess
from tangleway.node.store import OpenedLedger

LedgerQuery = (
    AskInfo
    | AskOperators
    | AskTips
    | AskAccount
    | AskTransaction
    | AskHold
    | AskHistory
    | AskOwnLog
)
"""All questions about the ledger."""


class Answers:
    """Answers questions about a ledger.

    Args:
        tips: The choice of tips.
        random: The random generator.
        clock: Returns the current time. [µs]
    """

    def __init__(
        self,
        state: OpenedLedger,
        tips: TipPool | FinalTips,
        *,
        random: Random,
        clock: Callable[[], int],
    ) -> None:
        self._ledger = state.ledger
        self._lookups = state.lookups
        self._log = state.log
        self._tips = tips
        self._random = random
        self._clock = clock
        self._summed_state = (-1, -1)
        self._balances = 0
        self.is_private = False
        self.network = ""
        """The network's name. The server sets it, and the next two, for the answer `Info`."""
        self.currency: str | None = None
        """The code of the network's currency; None for plain tokens."""
        self.publish = ""
        """The node's address for events."""
        self.operators: tuple[OperatorAddress, ...] = ()
        """The network's operators, without passwords; the first one runs this node."""
        self.changes: Callable[[], bytes] = lambda: pack_changes(())
        """Returns the signed changes of policy, as `pack_changes` does."""
        self.is_sure: Callable[[], bool] = lambda: True
        """Returns False while the node runs on a copy that its validators have not confirmed."""

    def answer(
        self, question: LedgerQuery, *, view: ReadAccess, reader: LedgerReader
    ) -> list[bytes]:
        """Return the frames that answer a question, which `ReadingRule` has permitted.

        Raises:
            PrunedError: The question is about pruned records.
            DamagedError: The index or the log cannot be read.
        """
        match question:
            case AskInfo():
                return [encode(self._info(question.request, view))]
            case AskOperators():
                header = Operators(request=question.request, operators=self.operators)
                return [encode(header), self.changes()]
            case AskTips():
                return self._tips_reply(question.request, view)
            case AskAccount(has_half=True) if view is ReadAccess.REDUCED:
                return [encode(self._treasury_state(question))]
            case AskAccount() if view is ReadAccess.REDUCED:
                return [encode(self._payer_state(question))]
            case AskAccount():
                return [encode(self._account_state(question))]
            case AskTransaction():
                return self._transaction_reply(question, view)
            case AskHold():
                return self._hold_reply(question)
            case AskHistory():
                return self._history_reply(question)
            case AskOwnLog():
                return self._own_log_reply(question, reader)
            case _ as never:
                assert_never(never)

    def _info(self, request: int, view: ReadAccess) -> Info:
        ledger = self._ledger
        is_restricted = view is ReadAccess.REDUCED
        holds = 0 if is_restricted else ledger.holds_total
        return Info(
            request=request,
            network=self.network,
            network_number=ledger.network,
            genesis_id=ledger.genesis_id,
            size=ledger.size,
            supply=ledger.supply,
            balances=self._balances_total() + ledger.holds_total - holds,
            holds=holds,
            at_us=self._clock(),
            publish=self.publish,
            first=self._lookups.first,
            is_unsure=not self.is_sure(),
            currency=self.currency or "",
            is_private=self.is_private or UNSET,
            is_restricted=is_restricted or UNSET,
        )

    def _balances_total(self) -> int:
        """Return the sum of all balances.

        Adding up millions of them takes milliseconds, and thousands of clients may ask after a
        restart. So the sum is kept until a record is accepted or a hold ends.
        """
        state = self._ledger.size, self._ledger.holds_total
        if state != self._summed_state:
            self._balances = self._ledger.balances_total
            self._summed_state = state
        return self._balances

    def _tips_reply(self, request: int, view: ReadAccess) -> list[bytes]:
        tips = self._tips.choose(self._random, at=self._clock())
        records = [record for tip in tips if (record := self._find_record(tip)) is not None]
        if len(records) < len(tips):  # a busy node may have pruned one already
            genesis = self._find_record(self._ledger.genesis_id)
            assert genesis is not None, "the genesis record is never pruned"
            records = [genesis] * len(tips)
        shown = map(id_of_record, records) if view is ReadAccess.REDUCED else records
        return [encode(Tips(request=request)), b"".join(shown)]

    def _find_record(self, record_id: bytes) -> bytes | None:
        """Return an accepted record by its id, or None if it was pruned."""
        position = self._ledger.position(record_id)
        stored = None if position is None else self._lookups.at_hand(position)
        return None if stored is None else stored.record

    def _account_state(self, question: AskAccount) -> AccountState:
        key = question.public_key
        return AccountState(
            request=question.request,
            balance=self._ledger.balance(key),
            next_sequence=self._ledger.next_sequence(key),
            exists=self._ledger.has_account(key),
        )

    def _treasury_state(self, question: AskAccount) -> AccountState:
        supply = self._ledger.supply
        has_half = 2 * self._ledger.balance(question.public_key) >= supply
        balance = supply if has_half else 0
        return AccountState(
            request=question.request, balance=balance, next_sequence=0, exists=has_half
        )

    def _payer_state(self, question: AskAccount) -> AccountState:
        """Return what a payee needs to know about the account that has signed a payment.

        An accepted payment shows nothing that happened later. The balance is shown only as far as
        the payment could still take it.
        """
        assert question.payment, "only a payment reduces the view of an account"
        key = question.public_key
        (payment,) = parse_records(question.payment)
        number = int(payment["sequence"])
        next_sequence = self._ledger.next_sequence(key)
        if self._ledger.position(id_of_record(question.payment)) is not None:
            next_sequence = number + 1
        payable = int(payment["amount"]) if next_sequence <= number else 0
        return AccountState(
            request=question.request,
            balance=min(self._ledger.balance(key), payable),
            next_sequence=next_sequence,
            exists=self._ledger.has_account(key),
            oldest_sequence=min(self._oldest_sequence(key), next_sequence),
        )

    def _oldest_sequence(self, key: bytes) -> int:
        if not self._lookups.first:
            return 0
        for each in self._lookups.history(key, after=self._lookups.first - 1, limit=HISTORY_MAX):
            if each.record[KIND] in rules.SEQUENCED and each.record[ISSUER] == key:
                return int(parse_records(each.record)[0]["sequence"])
        return self._ledger.next_sequence(key)

    def _own_log_reply(self, question: AskOwnLog, reader: LedgerReader) -> list[bytes]:
        if question.first < self._lookups.first:
            raise PrunedError(first=self._lookups.first)
        stop = min(question.first + OWN_LOG_POSITIONS, self._log.size)
        found = []
        for entry in self._log.entries(question.first, stop=stop) if question.first < stop else ():
            end = min(entry.first + entry.count, stop)
            for position in range(max(entry.first, question.first), end):
                start = (position - entry.first) * RECORD_SIZE
                record = entry.records[start : start + RECORD_SIZE]
                if reader.owns(record[ISSUER]) or reader.owns(record[TARGET]):
                    found.append((position, entry.at_us, record))
        header = History(
            request=question.request,
            positions=tuple(position for position, _, _ in found),
            at_us=tuple(at_us for _, at_us, _ in found),
            stop=stop,
        )
        return [encode(header), b"".join(record for _, _, record in found)]

    def _transaction_reply(self, question: AskTransaction, view: ReadAccess) -> list[bytes]:
        position = self._ledger.position(question.id)
        stored = None if position is None else self._lookups.stored(position)
        if stored is None:
            if position is not None or self._lookups.may_have_lost(question.issued_at_us):
                raise PrunedError(first=self._lookups.first)
            size = self._ledger.size
            return [encode(TransactionState(request=question.request, position=-1, size=size))]
        if view is ReadAccess.REDUCED:
            return [encode(TransactionState(request=question.request, position=stored.position))]
        payload = self._lookups.payload(stored.position)
        vouchers, exact = self._lookups.vouchers(question.id, stored.record[ISSUER])
        header = TransactionState(
            request=question.request,
            position=stored.position,
            at_us=stored.at_us,
            vouchers=vouchers,
            vouchers_exact=exact,
            has_payload=payload is not None,
            payload_pruned=payload is None and self._lookups.has_lost_payload(stored),
        )
        return [encode(header), stored.record, b"" if payload is None else payload]

    def _hold_reply(self, question: AskHold) -> list[bytes]:
        position = self._ledger.position(question.id)
        stored = None if position is None else self._lookups.stored(position)
        if stored is None or stored.record[KIND] != Kind.HOLD:
            may_be_pruned = stored is None and (
                position is not None or self._lookups.may_have_lost(None)
            )
            missing = HoldState(
                request=question.request,
                position=-1,
                size=self._ledger.size,
                first=self._lookups.first if may_be_pruned else 0,
            )
            return [encode(missing)]
        is_open = self._ledger.hold(question.id) is not None
        header = HoldState(
            request=question.request,
            position=stored.position,
            is_open=is_open,
            closed_by=None if is_open else self._lookups.closer(question.id),
        )
        return [encode(header), stored.record]

    def _history_reply(self, question: AskHistory) -> list[bytes]:
        key = question.public_key
        after = question.after
        limit = question.limit
        is_from_end = question.before is not None
        if question.before is None:
            found = self._lookups.history(key, after=after, limit=limit)
        else:
            found = self._lookups.last_history(
                key, after=after, before=question.before, limit=limit
            )
        # If the latest transactions fill the page, pruned ones would not be on it.
        is_page_full = is_from_end and len(found) == limit
        if after + 1 < self._lookups.first and not is_page_full:
            raise PrunedError(first=self._lookups.first)
        header = History(
            request=question.request,
            positions=tuple(stored.position for stored in found),
            at_us=tuple(stored.at_us for stored in found),
            is_last=is_from_end,
        )
        return [encode(header), b"".join(stored.record for stored in found)]
