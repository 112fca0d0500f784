"""Reads from a gate's journal which tolls are still open or owed.

A journal from a backup may show a debt that the car has paid since, with a later toll. The ledger
then has a payment that the journal lacks, so each start looks for one before it asks for debts.
"""

from collections.abc import Collection
from contextlib import suppress
from typing import Self

from ledger_core import CLOCK_SKEW_MAX_US, Kind, UnavailableError, id_of_record
from parking_agent.settings import OfflineSettings
from parking_agent.trust_book import TrustBook
from tangleway.negotiation import DialogueState
from tangleway.runtime import Entry, Journal, Runtime
from tangleway.runtime.journal.archive import sales_without_bills
from tangleway.runtime.ledger import latest_first

REPAID_NOTE = "repaid toll/"
"""Prefix of the journal key that marks a debt as paid before a restore; its dialogue follows."""

SEARCHED_MAX = 2_048
"""How many of a debtor's latest transactions are searched: a long history costs it nothing."""

RETRY_INTERVAL_S = 1.0


class UncollectedTolls:
    """A gate's open dialogues, and all sales to accounts that have had debts."""

    def __init__(self, entries: Collection[Entry], *, repaid: set[bytes]) -> None:
        self.repaid = repaid
        self.tolls = [DialogueState.decode(each.snapshot) for each in entries]
        self._opened_us = {bytes.fromhex(each.dialogue): each.opened_at_us for each in entries}
        self._debts = TrustBook(OfflineSettings(), self.tolls, repaid=repaid).debts

    @classmethod
    async def load(cls, journal: Journal) -> Self:
        if hasattr(journal, "debtors_sales"):
            entries = await journal.debtors_sales() + await journal.open_dialogues()
        else:  # a journal written for the first release
            entries = await journal.sessions()
        names = await journal.notes(REPAID_NOTE)
        repaid = {bytes.fromhex(name.removeprefix(REPAID_NOTE)) for name in names}
        return cls({entry.dialogue: entry for entry in entries}.values(), repaid=repaid)

    def for_staff(self) -> list[dict[str, object]]:
        """Return the signed tolls that are open or owed, oldest first and ready for JSON."""
        return [
            {
                "session": toll.dialogue.hex(),
                "at_us": self._time_us(toll),
                "payer": toll.partner.hex(),
                "amount": self._debts.get(toll.dialogue, toll.terms.limits.amount_max),
                "state": _state_of(toll),
            }
            for toll in sorted(self._unsettled(), key=self._time_us)
            if toll.terms is not None
        ]

    async def cancel_repaid(self, book: TrustBook, runtime: Runtime) -> None:
        """Cancel the debts that were paid after the journal was copied; this waits for the node."""
        trusted = [each for each in self._unsettled() if each.on_trust]
        book.unverified = {each.partner for each in trusted}
        started_us = runtime.clock.now_us()

        sales = list(self.tolls)
        if open_us := [self._time_us(each) for each in trusted if not each.ended]:
            later = await sales_without_bills(runtime.journal, min(open_us) - CLOCK_SKEW_MAX_US)
            sales += [DialogueState.decode(each.snapshot) for each in later]
        known = {id_of_record(each.transfer) for each in sales if each.transfer}

        for toll in trusted:
            assert toll.terms is not None, "a payment follows an agreement"
            times_us = range(self._opened_us[toll.dialogue], started_us + CLOCK_SKEW_MAX_US)
            payments = await _payments_from(toll.partner, times_us, runtime)
            # A toll that includes this debt is higher than the debt alone.
            amounts = [amount for payment, amount in payments.items() if payment not in known]
            if max(amounts, default=0) > toll.terms.limits.amount_max:
                await runtime.journal.note(REPAID_NOTE + toll.dialogue.hex(), b"1")
                book.cancel_debt(toll)
        book.unverified = set()

    def _unsettled(self) -> list[DialogueState]:
        signed = (each for each in self.tolls if each.transfer)
        return [each for each in signed if not each.ended or each.dialogue in self._debts]

    def _time_us(self, toll: DialogueState) -> int:
        return toll.crossed_us or self._opened_us[toll.dialogue]


def _state_of(toll: DialogueState) -> str:
    if toll.ended:
        return "owed"
    if toll.jammed:
        return "refused"
    return "trusted" if toll.on_trust else "waiting"


async def _payments_from(payer: bytes, times_us: range, runtime: Runtime) -> dict[bytes, int]:
    """Return the amounts that an account has signed for this gate in a period, by their ids."""
    while True:
        with suppress(UnavailableError):
            payments, searched = {}, 0
            async for transaction in latest_first(runtime.ledger, payer):
                record = transaction.record
                is_ours = record["target"].tobytes() == runtime.wallet.public_key
                is_toll = is_ours and record["kind"] == Kind.TRANSFER
                if is_toll and int(record["issued_at"]) in times_us:
                    payments[id_of_record(record.tobytes())] = int(record["amount"])
                if (searched := searched + 1) == SEARCHED_MAX:
                    break
            return payments
        await runtime.clock.sleep(RETRY_INTERVAL_S)
