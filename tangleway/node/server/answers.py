"""Answers to questions about the ledger; nothing here changes its state."""

from collections.abc import Callable
from random import Random
from typing import assert_never

from ledger_core import Kind, Ledger, TipPool
from tangleway.node.cosigning import pack_changes
from tangleway.node.errors import PrunedError
from tangleway.node.index import Lookups
from tangleway.node.log import ISSUER, KIND
from tangleway.node.protocol import (
    AccountState,
    AskAccount,
    AskHistory,
    AskHold,
    AskInfo,
    AskOperators,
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

LedgerQuery = AskInfo | AskOperators | AskTips | AskAccount | AskTransaction | AskHold | AskHistory
"""All questions about the ledger."""


class Answers:
    """Answers questions about a ledger.

    Args:
        ledger: The ledger's state.
        lookups: The look-up of stored records.
        tips: The choice of tips.
        random: The random generator.
        clock: Returns the current time. [µs]
    """

    def __init__(
        self,
        ledger: Ledger,
        lookups: Lookups,
        tips: TipPool | FinalTips,
        *,
        random: Random,
        clock: Callable[[], int],
    ) -> None:
        self._ledger = ledger
        self._lookups = lookups
        self._tips = tips
        self._random = random
        self._clock = clock
        self._summed_state = (-1, -1)
        self._balances = 0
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

    def answer(self, question: LedgerQuery) -> list[bytes]:
        """Return the frames that answer a question.

        Raises:
            PrunedError: The question is about pruned records.
            DamagedError: The index or the log cannot be read.
        """
        match question:
            case AskInfo():
                return [encode(self._info(question.request))]
            case AskOperators():
                header = Operators(request=question.request, operators=self.operators)
                return [encode(header), self.changes()]
            case AskTips():
                return self._tips_reply(question.request)
            case AskAccount():
                return [encode(self._account_state(question))]
            case AskTransaction():
                return self._transaction_reply(question)
            case AskHold():
                return self._hold_reply(question)
            case AskHistory():
                return self._history_reply(question)
            case _ as never:
                assert_never(never)

    def _info(self, request: int) -> Info:
        ledger = self._ledger
        return Info(
            request=request,
            network=self.network,
            network_number=ledger.network,
            genesis_id=ledger.genesis_id,
            size=ledger.size,
            supply=ledger.supply,
            balances=self._balances_total(),
            holds=ledger.holds_total,
            at_us=self._clock(),
            publish=self.publish,
            first=self._lookups.first,
            is_unsure=not self.is_sure(),
            currency=self.currency or "",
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

    def _tips_reply(self, request: int) -> list[bytes]:
        tips = self._tips.choose(self._random, at=self._clock())
        records = [record for tip in tips if (record := self._find_record(tip)) is not None]
        if len(records) < len(tips):  # a busy node may have pruned one already
            genesis = self._find_record(self._ledger.genesis_id)
            assert genesis is not None, "the genesis record is never pruned"
            records = [genesis] * len(tips)
        return [encode(Tips(request=request)), b"".join(records)]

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

    def _transaction_reply(self, question: AskTransaction) -> list[bytes]:
        position = self._ledger.position(question.id)
        stored = None if position is None else self._lookups.stored(position)
        if stored is None:
            if position is not None or self._lookups.may_have_lost(question.issued_at_us):
                raise PrunedError(first=self._lookups.first)
            size = self._ledger.size
            return [encode(TransactionState(request=question.request, position=-1, size=size))]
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
