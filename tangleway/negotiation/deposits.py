"""A seller's deposit: the price of a reservation, which is due if the buyer's car does not come.

The buyer signs a voucher for the deposit before it drives off. The deposit is *secured* once the
ledger shows this voucher's hold. It becomes *void* when the car has come.

A buyer can also send its start from far away. So if a device sees that the place is still empty,
the deposit is only *suspended*: the delivery begins as usual, but if it ends before a car has come,
the deposit is due again.
"""

from dataclasses import dataclass

from ledger_core.units import US_PER_S
from tangleway.negotiation.bill import deposit_bill
from tangleway.negotiation.dialogue import ANSWER_S, WORK_S
from tangleway.negotiation.memory import DialogueState, Instant, SuspendedDeposit
from tangleway.negotiation.terms import Terms
from tangleway.negotiation.vouchers import (
    VoucherDue,
    check_voucher,
    deposit_until_us,
    hold_named_by,
)

DEPOSIT_S = 60
"""How long a place is reserved while the seller waits for the deposit; the ledger accepts a hold
within half of that, even if the node restarts. [real s]"""

EARLY_S = 300
"""How much earlier than announced a car may arrive, because nobody knows the exact duration of a
drive. [real s]"""

PLUG_IN_S = 120
"""How long a driver may take after its start to plug in, even if the reservation ends earlier.
[real s]"""


@dataclass(frozen=True)
class Deposit:
    """Reads and changes the deposit in a seller's `DialogueState`."""

    _memory: DialogueState

    @property
    def _terms(self) -> Terms:
        assert self._memory.terms is not None, "a deposit follows an agreement"
        return self._memory.terms

    def accept_voucher(self, voucher: bytes, now: Instant) -> None:
        """Store the voucher for the deposit, and the hold that it names.

        Raises:
            ImplausibleError: When the voucher does not pay the deposit.
        """
        memory = self._memory
        assert memory.deposit is not None, "one was asked for"
        due = VoucherDue(
            hold=hold_named_by(voucher),
            amount=memory.deposit.cost,
            number=0,
            digest=deposit_bill(memory.deposit).digest(),
            hold_until_us=deposit_until_us(self._terms),
        )
        check_voucher(self._terms, due, voucher, now_us=now.at_us)
        memory.hold = due.hold
        memory.voucher = voucher

    def may_have_missed_car(self, now: Instant) -> bool:
        """Return whether the car may have come by now, and waited in vain for an offline seller."""
        deposit = self._memory.deposit
        call = self._memory.call
        if deposit is None or call is None:
            return False
        earliest_us = max(deposit.start.at_us, call.needs.arrival_us - EARLY_S * US_PER_S)
        return now.at_us >= min(earliest_us + WORK_S * US_PER_S, self._terms.start_by_us)

    def bill(self) -> None:
        """Make the deposit the sale's whole bill, which its voucher covers."""
        memory = self._memory
        assert memory.deposit is not None, "one was asked for"
        memory.bill = deposit_bill(memory.deposit)
        memory.vouched = 1
        memory.first = memory.deposit.start
        memory.latest = memory.deposit.end
        memory.delivered = memory.deposit.cost

    def set_aside(self, now: Instant, *, is_place_empty: bool) -> None:
        """Make room for the delivery's own hold and vouchers: suspend the deposit, or void it.

        A buyer that starts within `DEPOSIT_S` has had no more of the place than anybody gets free.
        """
        memory = self._memory
        deposit = self._memory.deposit
        assert deposit is not None, "one was asked for"
        was_kept = now.at_us > deposit.start.at_us + DEPOSIT_S * US_PER_S
        is_due = was_kept and is_place_empty and not memory.may_have_missed_car
        if memory.hold_until_us and is_due:
            memory.suspended_deposit = SuspendedDeposit(
                chunk=deposit,
                hold=memory.hold,
                hold_until_us=memory.hold_until_us,
                voucher=memory.voucher,
                since_us=now.at_us,
            )
        memory.deposit = None
        memory.voucher = b""
        memory.hold_until_us = 0

    def is_car_overdue(self, now: Instant) -> bool:
        """Return whether a suspended deposit has waited long enough for its car."""
        suspended = self._memory.suspended_deposit
        if suspended is None:
            return False
        return now.at_us > max(self._terms.start_by_us, suspended.since_us + PLUG_IN_S * US_PER_S)

    def has_start_stalled(self, now: Instant) -> bool:
        """Return whether a delivery that has not begun has kept its buyer waiting for too long."""
        suspended = self._memory.suspended_deposit
        return suspended is not None and now.at_us > suspended.since_us + ANSWER_S * US_PER_S

    def restore(self) -> bytes:
        """Make a suspended deposit due again; return the delivery's hold, which pays nothing."""
        memory = self._memory
        suspended = self._memory.suspended_deposit
        assert suspended is not None, "one was suspended"
        delivery_hold = memory.hold
        memory.deposit = suspended.chunk
        memory.voucher = suspended.voucher
        memory.hold = suspended.hold
        memory.hold_until_us = suspended.hold_until_us
        memory.suspended_deposit = None
        return delivery_hold
