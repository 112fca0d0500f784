"""What the provider has paid back: a copy of its refunds and disputes, which is read again hourly.

Nothing of it is stored. The first reading after a start, and one each day, goes back to the first
payment, so neither weeks offline nor a restored backup can hide anything. The others cover all
disputes, because a lost one can still be won, but only the recent refunds.

Sites may share an account, so the copy also has payments that are not this kiosk's.
"""

from collections.abc import Collection

from msgspec.structs import replace

from ledger_core.units import US_PER_DAY
from tangleway.kiosk.bank.provider import (
    BankProvider,
    ListedDispute,
    ListedRefund,
    RefundStatus,
    Repayments,
)
from tangleway.kiosk.bank.records import BankPayment

REFUND_FAILS_US = 90 * US_PER_DAY
"""How long after its creation a refund is read every hour: a bank can send it back. [µs]"""


class KnownRepayments:
    """The refunds and disputes of an account, as far as they have been read."""

    def __init__(self, provider: BankProvider) -> None:
        self._provider = provider
        self._refunds: dict[str, dict[str, ListedRefund]] = {}
        """By the payment's id, and then by their own; oldest first."""
        self._disputes: dict[str, dict[str, ListedDispute]] = {}
        self._fetched: set[str] = set()
        """The payments that were read alone during the present reading, which is then older."""
        self._whole_us: int | None = None
        """When all refunds were last read, by the provider's clock."""
        self.may_read_disputes = True
        self.changed: set[str] = set()
        """The payments with news. The caller removes those that it has handled."""

    @property
    def disputes(self) -> list[ListedDispute]:
        return [each for found in self._disputes.values() for each in found.values()]

    def of(self, part: BankPayment) -> Repayments:
        """Return what is known about one of a payment's `parts`."""
        refunds = list(self._refunds.get(part.payment_id, {}).values())
        return Repayments(
            refunds=tuple(_without_released_rest(refunds, part)),
            disputes=tuple(self._disputes.get(part.payment_id, {}).values()),
            has_unread_disputes=not self.may_read_disputes,
        )

    def listed_for(self, payment_id: str) -> Repayments:
        """Return what is known about a payment that the kiosk has no record of."""
        return Repayments(
            refunds=tuple(self._refunds.get(payment_id, {}).values()),
            disputes=tuple(self._disputes.get(payment_id, {}).values()),
        )

    def has_unpaid_refund(self, payment_id: str) -> bool:
        """Return whether a refund of a payment is known to be pending, or to have failed."""
        refunds = self._refunds.get(payment_id, {}).values()
        return any(each.status is not RefundStatus.PAID for each in refunds)

    async def fetch(self, part: BankPayment) -> Repayments:
        """Ask the provider about one of a payment's `parts`.

        Raises:
            PaymentServiceUnavailableError: It does not answer, or refuses the key.
        """
        found = await self._provider.repayments(part.payment_id)
        self._fetched.discard(part.payment_id)
        self._refunds.pop(part.payment_id, None)
        self._add(found.refunds, found.disputes)
        self._fetched.add(part.payment_id)
        self.changed.add(part.payment_id)
        return replace(self.of(part), has_unread_disputes=found.has_unread_disputes)

    def add_test_refund(self, part: BankPayment, amount: int, *, name: str) -> None:
        """Note a refund of test money that no provider can be asked for any longer."""
        refund = ListedRefund(
            id=name,
            payment_id=part.payment_id,
            amount=amount,
            status=RefundStatus.PAID,
            purpose=name,
        )
        self._add([refund], [])

    async def read_all(self, *, first_payment_us: int) -> None:
        """Read what may have changed in the whole account.

        Raises:
            PaymentServiceUnavailableError: The provider does not answer, or refuses the key.
        """
        began_us = self._provider.now_us()
        first_us = first_payment_us - US_PER_DAY  # The two clocks may have differed.
        is_whole = self._whole_us is None or abs(began_us - self._whole_us) >= US_PER_DAY
        since_us = first_us if is_whole else max(first_us, began_us - REFUND_FAILS_US)

        self._fetched.clear()
        refunds = await self._provider.refunds_since(since_us)
        disputes = await self._provider.disputes_since(first_us)
        if self.may_read_disputes != (disputes is not None):
            self.may_read_disputes = disputes is not None
            self.changed.update(self._refunds)
        self._add(refunds, disputes or ())
        if is_whole:
            self._whole_us = began_us

    def _add(self, refunds: Collection[ListedRefund], disputes: Collection[ListedDispute]) -> None:
        for refund in (each for each in refunds if each.payment_id not in self._fetched):
            known = self._refunds.setdefault(refund.payment_id, {})
            if known.get(refund.id) != refund:
                known[refund.id] = refund
                self.changed.add(refund.payment_id)
        for dispute in (each for each in disputes if each.payment_id not in self._fetched):
            disputed = self._disputes.setdefault(dispute.payment_id, {})
            if disputed.get(dispute.id) != dispute:
                disputed[dispute.id] = dispute
                self.changed.add(dispute.payment_id)


def _without_released_rest(refunds: list[ListedRefund], part: BankPayment) -> list[ListedRefund]:
    """Return the real refunds among those that Stripe lists, oldest first.

    A capture with an API version before 2025-03-31 has listed the rest of the authorisation as the
    first refund. Nothing marks it, and a refund from the dashboard can have the same sum.
    """
    captured = part.captured or part.taken
    for first in refunds[:1]:
        listed = sum(each.paid for each in refunds)
        fits = first.amount == part.order.amount - captured and not first.purpose
        if fits and (listed > captured or (part.may_list_rest and not first.has_reason)):
            return refunds[1:]
    return refunds
