"""Compares a gate's debts with the ledger, so that a restored gate collects none of them twice.

A journal from a backup may show a debt that the car has paid since, with a later toll. A gate
cannot know whether its journal is a backup. So while it runs, it saves a *checkpoint* with each
debtor's next sequence number. At its start, it reads the debtor's transactions from that number on:

- A toll that the journal lacks cancels the debts that it contained, unless it was refunded.
- If the node has pruned some of these transactions, the remaining debts are left to staff.
"""

from collections import Counter
from contextlib import suppress
from typing import NamedTuple

import msgspec

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Kind,
    Records,
    UnavailableError,
    format_sum,
    id_of_record,
    parse_records,
    rules,
)
from parking_agent.gates.trust_book import TrustBook, sequence_of
from parking_agent.gates.uncollected_tolls import REPAID_NOTE, UNCLEAR_NOTE, UncollectedTolls
from tangleway.negotiation import DialogueEnd, DialogueState, ends_us
from tangleway.runtime import JournalNotes, Runtime
from tangleway.runtime.journal.archive import sales_without_bills
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.ledger import HiddenError, latest_first

CHECKPOINT_INTERVAL_S = 15.0
"""Interval between checkpoints while there are debts: far less than a node keeps. [real s]"""

SEARCHED_MAX = 2_048
"""How many of a debtor's latest transactions are searched: a long history costs it nothing."""

RETRY_INTERVAL_S = 1.0


class DebtCheckpoint(msgspec.Struct, frozen=True):
    """The state of the ledger at a time when the journal had all of the gate's tolls."""

    gate_account: tuple[int, int] | None = None
    """The gate's balance and next sequence number. While both stay, nobody has paid the gate."""
    next_sequences: dict[str, int] = {}
    """The next sequence number of each debtor, by its hexadecimal key."""


CHECKPOINT_NOTE = NoteKind("toll debts checked", DebtCheckpoint)
"""Journal key of the latest `DebtCheckpoint`."""


class _History(NamedTuple):
    records: dict[bytes, Records]
    """An account's transactions by id, oldest first."""
    is_complete: bool


class DebtCheck:
    """Verifies the debts that a gate has loaded, and then keeps its checkpoint up to date."""

    def __init__(self, loaded: UncollectedTolls, book: TrustBook, runtime: Runtime) -> None:
        self._loaded = loaded
        self._book = book
        self._runtime = runtime
        self._notes = JournalNotes(runtime.journal, CHECKPOINT_NOTE)
        self._checkpoint = DebtCheckpoint()
        self._repaid = dict(loaded.repaid)
        self._tolls: dict[bytes, list[DialogueState]] = {}  # by payer
        for toll in loaded.collectable():
            self._tolls.setdefault(toll.partner, []).append(toll)
        book.unverified = set(self._tolls)

    async def run(self) -> None:
        """Run until cancelled; this waits for the node."""
        clock = self._runtime.clock
        self._checkpoint = await self._notes.get() or self._checkpoint
        while self._book.unverified:
            try:
                await self._verify_all()
            except UnavailableError:
                await clock.sleep(RETRY_INTERVAL_S)

        while True:
            with suppress(UnavailableError):
                await self._save_checkpoint()
            await clock.sleep(CHECKPOINT_INTERVAL_S)

    async def _save_checkpoint(self) -> None:
        if not (payers := self._book.payers):
            return
        sequences = {
            payer.hex(): (await self._runtime.questions.payer(parse_records(toll)[0])).next_sequence
            for payer, toll in sorted(payers.items())
        }
        checkpoint = DebtCheckpoint(await self._gate_account(), sequences)
        if checkpoint != self._checkpoint:
            await self._notes.set("", checkpoint)
            self._checkpoint = checkpoint

    async def _gate_account(self) -> tuple[int, int]:
        account = await self._runtime.questions.account(self._runtime.wallet.public_key)
        return account.balance, account.next_sequence

    async def _verify_all(self) -> None:
        may_lack_tolls = await self._gate_account() != self._checkpoint.gate_account
        for payer in sorted(self._book.unverified):
            if may_lack_tolls:
                await self._verify(payer)
            self._book.unverified.remove(payer)

    async def _verify(self, payer: bytes) -> None:
        """Cancel an account's debts that were paid, or may have been."""
        tolls = self._tolls[payer]
        journal = self._runtime.journal
        first = min(map(self._first_unknown_number, tolls))
        since_us = self._loaded.opened_us[tolls[0].dialogue] - CLOCK_SKEW_MAX_US
        try:
            history = await self._history(payer, first=first, since_us=since_us)
        except HiddenError:
            history = await self._own_history(tolls[0], first=first, since_us=since_us)
        tolls = [each for each in tolls if id_of_record(each.transfer) not in history.records]

        for payment, amount in (await self._lost_tolls(history, first, since_us)).items():
            paid_us = int(history.records[payment]["issued_at"]) + CLOCK_SKEW_MAX_US
            for toll in tolls:
                debt = self._loaded.amount_of(toll)
                is_open = toll.dialogue not in self._repaid
                is_earlier = self._loaded.opened_us[toll.dialogue] <= paid_us
                if is_open and is_earlier and debt <= amount - self._cancelled_by(payment):
                    await journal.note(REPAID_NOTE + toll.dialogue.hex(), payment)
                    self._repaid[toll.dialogue] = payment
                    self._book.cancel_debt(toll)

        for toll in tolls:
            if not history.is_complete and toll.dialogue not in self._repaid:
                await journal.note(UNCLEAR_NOTE + toll.dialogue.hex(), b"1")
                self._book.cancel_debt(toll)
                self._runtime.log.warning(
                    "the node no longer shows whether a toll was repaid, so the gate does not"
                    " collect it: see `tangleway gate show`",
                    dialogue=toll.dialogue.hex()[:8],
                    amount=format_sum(self._loaded.amount_of(toll)),
                )

    def _first_unknown_number(self, toll: DialogueState) -> int:
        """Return the lowest sequence number that a lost repayment of a toll can have."""
        sales = (each for each in self._loaded.tolls if each.partner == toll.partner)
        numbers = [sequence_of(each) + 1 for each in sales if each.end is DialogueEnd.SETTLED]
        # Before a toll expires, it becomes a debt only after another payment has used its number.
        if self._runtime.clock.now_us() < ends_us(parse_records(toll.transfer)[0]):
            numbers.append(sequence_of(toll))
        return max([*numbers, self._checkpoint.next_sequences.get(toll.partner.hex(), 0)])

    async def _history(self, payer: bytes, *, first: int, since_us: int) -> _History:
        """Return an account's transactions since a sequence number or a time, if that is later."""
        if (await self._runtime.questions.account(payer)).next_sequence <= first:
            return _History({}, is_complete=True)

        records = []
        is_complete = False
        async for transaction in latest_first(self._runtime.ledger, payer):
            records.append(record := transaction.record)
            is_numbered = record["kind"] in rules.SEQUENCED and record["issuer"].tobytes() == payer
            is_first = is_numbered and int(record["sequence"]) <= first
            is_complete = is_first or ends_us(record) < since_us
            if is_complete or len(records) == SEARCHED_MAX:
                break
        return _History({id_of_record(each.tobytes()): each for each in records[::-1]}, is_complete)

    async def _own_history(self, toll: DialogueState, *, first: int, since_us: int) -> _History:
        """Return the same for a private ledger, where only the gate's own history can be read."""
        records = []
        is_complete = False
        async for transaction in latest_first(
            self._runtime.ledger, self._runtime.wallet.public_key
        ):
            record = transaction.record
            is_from_payer = record["issuer"].tobytes() == toll.partner
            if is_from_payer or record["target"].tobytes() == toll.partner:
                records.append(record)
            is_numbered = is_from_payer and record["kind"] in rules.SEQUENCED
            is_first = is_numbered and int(record["sequence"]) <= first
            if is_complete := is_first or ends_us(record) < since_us:
                break
        if not is_complete:
            account = await self._runtime.questions.payer(parse_records(toll.transfer)[0])
            is_complete = account.oldest_sequence is not None and account.oldest_sequence <= first
        return _History({id_of_record(each.tobytes()): each for each in records[::-1]}, is_complete)

    async def _lost_tolls(self, history: _History, first: int, since_us: int) -> dict[bytes, int]:
        """Return how much debt each toll that the journal lacks can have paid, by its id."""
        journal = self._runtime.journal
        gate = self._runtime.wallet.public_key
        amounts = dict[bytes, int]()
        refunded = Counter[bytes]()
        for payment, record in history.records.items():
            digest = record["digest"].tobytes()
            if record["kind"] != Kind.TRANSFER or not any(digest):  # A toll names its terms.
                continue
            if record["issuer"].tobytes() == gate:  # A refund names its payment.
                refunded[digest] += int(record["amount"])
            elif record["target"].tobytes() == gate and int(record["sequence"]) >= first:
                amounts[payment] = int(record["amount"])
        if not amounts:
            return {}

        # The gate has been selling since its start, so its journal is read again.
        for entry in await journal.open_dialogues() + await sales_without_bills(journal, since_us):
            if transfer := DialogueState.decode(entry.snapshot).transfer:
                amounts.pop(id_of_record(transfer), None)
        # The crossing itself has cost at least one base unit.
        return {payment: amount - max(1, refunded[payment]) for payment, amount in amounts.items()}

    def _cancelled_by(self, payment: bytes) -> int:
        """Return the debt that a payment has cancelled, also at earlier starts. [base units]"""
        tolls = (each for each in self._loaded.tolls if self._repaid.get(each.dialogue) == payment)
        return sum(map(self._loaded.amount_of, tolls))
