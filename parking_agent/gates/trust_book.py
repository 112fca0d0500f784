"""The tolls that a gate has taken on trust while the ledger's node was offline.

A trusted payment is *open* while the ledger may still accept it. After that it is a debt, which
joins its payer's next toll. The gate's dialogues show all of this, so a restart forgets nothing.
"""

from collections import Counter
from collections.abc import Callable, Iterable

from ledger_core import RefusedError, format_sum, parse_records
from ledger_core.units import US_PER_DAY
from parking_agent.settings import OfflineSettings
from tangleway.negotiation import DialogueEnd, DialogueState, Refusal
from tangleway.negotiation.arrears import arrears_in

KNOWN_DAYS = 30
"""For how many days before today a payment makes its account known."""


class RecentPayments:
    """What each account has paid at a gate within `KNOWN_DAYS`."""

    def __init__(self, now_us: Callable[[], int]) -> None:
        self._now_us = now_us
        self._by_day: dict[int, Counter[bytes]] = {}

    @property
    def since_us(self) -> int:
        """The start of the oldest day that counts. [µs since the Unix epoch]"""
        return (self._now_us() // US_PER_DAY - KNOWN_DAYS) * US_PER_DAY

    def add(self, sale: DialogueState, *, at_us: int) -> None:
        """Count a sale that has ended."""
        if kept := sale.paid - sale.credited:
            self._forget_old_days()
            self._by_day.setdefault(at_us // US_PER_DAY, Counter())[sale.partner] += kept

    def paid_by(self, payer: bytes) -> int:
        """Return an account's sum. [base units]"""
        self._forget_old_days()
        return sum(day[payer] for day in self._by_day.values())

    def _forget_old_days(self) -> None:
        first = self.since_us // US_PER_DAY
        self._by_day = {day: sums for day, sums in self._by_day.items() if day >= first}


class TrustBook:
    """The cars that one gate has let through before the ledger had confirmed their payment.

    Args:
        settings: The accepted risk.
        memories: The gate's earlier dialogues: all open ones, and at least those of payers that
            have ever had debts.
        known: Limits each account to what it has paid; None to trust new accounts too.
        repaid: The dialogues whose debts were, or may have been, paid with a toll that the journal
            lacks.
    """

    def __init__(
        self,
        settings: OfflineSettings,
        memories: Iterable[DialogueState] = (),
        *,
        known: RecentPayments | None = None,
        repaid: Iterable[bytes] = (),
    ) -> None:
        self.known = known
        self.unverified: set[bytes] = set()
        """The payers whose debts are not asked for, because they may have been paid already."""
        self._repaid = set(repaid)
        self._settings = settings
        self._pending: dict[bytes, tuple[bytes, int]] = {}
        """The payer and amount of each open payment, by dialogue."""
        self._owed: dict[bytes, dict[bytes, int]] = {}
        """The debts, by payer and dialogue, oldest first. [base units]"""
        self._repaying: dict[bytes, tuple[bytes, int]] = {}
        """The payer and amount of each debt whose payment is under way, by dialogue."""
        self._signed: dict[bytes, bytes] = {}
        """The signed tolls of open payments and debts, by dialogue."""
        self._sequences: dict[bytes, int] = {}
        """The highest sequence number of each payer's trusted payments. The ledger accepts each
        number once, so a second payment with it would be refused."""
        for memory in memories:
            if memory.ended:
                self.close(memory)
            elif memory.on_trust:
                self._add_pending(memory)
            elif memory.transfer:
                self._repaying[memory.dialogue] = (memory.partner, arrears_in(memory))

    @property
    def exposure(self) -> int:
        """The sum of open payments and debts. [base units]"""
        return sum(amount for _, amount in self._pending.values()) + self.lost

    @property
    def lost(self) -> int:
        """The sum of refused payments that were not paid later. [base units]"""
        return sum(self.debts.values())

    @property
    def debts(self) -> dict[bytes, int]:
        """The amounts of those payments, by dialogue. [base units]"""
        return {toll: amount for each in self._owed.values() for toll, amount in each.items()}

    @property
    def payers(self) -> dict[bytes, bytes]:
        """The accounts that have debts or open payments, each with one of these signed tolls."""
        tolls = {payer: toll for toll, (payer, _) in self._pending.items()}
        tolls |= {payer: next(iter(debts)) for payer, debts in self._owed.items() if debts}
        return {payer: self._signed[toll] for payer, toll in tolls.items()}

    def owed_by(self, payer: bytes) -> int:
        """Return an account's debt. [base units]"""
        return sum(self._owed.get(payer, {}).values())

    def due_from(self, payer: bytes) -> int:
        """Return the debt that joins an account's next toll. [base units]"""
        if payer in self.unverified:
            return 0
        return max(0, self.owed_by(payer) - _sum_of(payer, self._repaying))

    def begin_payment(self, memory: DialogueState) -> None:
        """Record that a toll is being paid, with the debt in it.

        Raises:
            RefusedError: Another toll, perhaps from a second device, pays the same debt.
        """
        if (arrears := arrears_in(memory)) and memory.dialogue not in self._repaying:
            if arrears > self.due_from(memory.partner):
                raise RefusedError("another toll has paid the debt in this offer: ask again")
            self._repaying[memory.dialogue] = (memory.partner, arrears)

    def why_not(self, payer: bytes, amount: int) -> Refusal | None:
        """Return why an account may not owe a further amount; None if it may."""
        limits = self._settings
        open_sum = _sum_of(payer, self._pending) + amount
        if owed := self.owed_by(payer):
            return Refusal(f"it owes {format_sum(owed)} for an earlier crossing")
        if self.known is not None and open_sum > self.known.paid_by(payer):
            return Refusal(f"an account may owe only what it has paid here in {KNOWN_DAYS} days")
        if open_sum > limits.max_account:
            return Refusal(f"one account may owe at most {format_sum(limits.max_account)}")
        if self.exposure + amount > limits.max_total:
            return Refusal(f"all accounts together may owe at most {format_sum(limits.max_total)}")
        return None

    def trust_or_refuse(self, memory: DialogueState) -> Refusal | None:
        """Trust a payment, or return a refusal if that is too risky.

        Args:
            memory: The dialogue with the checked payment.
        """
        assert memory.terms is not None, "a payment follows an agreement"
        payer = memory.terms.buyer
        if sequence_of(memory) <= self._sequences.get(payer, -1):
            return Refusal("it has signed another payment with the same number")
        if (refusal := self.why_not(payer, memory.terms.limits.amount_max)) is None:
            self._add_pending(memory)
        return refusal

    def close(self, memory: DialogueState) -> None:
        """Record how a dialogue has ended: paid, refused, or with a debt paid."""
        self._pending.pop(memory.dialogue, None)
        self._repaying.pop(memory.dialogue, None)
        self._signed.pop(memory.dialogue, None)
        terms = memory.terms
        if terms is None or memory.service.on_hold or memory.jammed:
            return
        if memory.end is DialogueEnd.UNPAID and memory.on_trust:
            if memory.dialogue not in self._repaid:
                self._owed.setdefault(terms.buyer, {})[memory.dialogue] = terms.limits.amount_max
                self._signed[memory.dialogue] = memory.transfer
            self._sequences.pop(terms.buyer, None)  # An expired payment leaves its number unused.
        elif memory.end is DialogueEnd.SETTLED:
            self._repay(terms.buyer, arrears_in(memory))

    def cancel_debt(self, memory: DialogueState) -> None:
        """Record that a trusted toll is not owed, even if the ledger refuses its payment."""
        self._repaid.add(memory.dialogue)
        self._owed.get(memory.partner, {}).pop(memory.dialogue, None)

    def _repay(self, payer: bytes, amount: int) -> None:
        for toll, owed in self._owed.pop(payer, {}).items():
            if owed > amount:
                self._owed.setdefault(payer, {})[toll] = owed - amount
            amount = max(0, amount - owed)

    def _add_pending(self, memory: DialogueState) -> None:
        assert memory.terms is not None, "a payment follows an agreement"
        payer = memory.terms.buyer
        self._pending[memory.dialogue] = (payer, memory.terms.limits.amount_max)
        self._signed[memory.dialogue] = memory.transfer
        self._sequences[payer] = max(sequence_of(memory), self._sequences.get(payer, -1))


def _sum_of(payer: bytes, payments: dict[bytes, tuple[bytes, int]]) -> int:
    return sum(amount for other, amount in payments.values() if other == payer)


def sequence_of(memory: DialogueState) -> int:
    """Return the sequence number of a toll's payment."""
    return int(parse_records(memory.transfer)[0]["sequence"])
