"""Orders refunds at the provider, and follows each one, so that staff learn if it is not paid.

A refund counts as made once the provider has answered, even with a refusal or a server error. So no
sale waits for it, and each gets its credit note. Whatever the visitor lacks then is an alert.

An unconfirmed request is repeated only while the provider remembers its idempotency key. Nothing
else is ever ordered a second time, because staff may have paid it in cash.
"""

import asyncio
from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress
from weakref import WeakValueDictionary

from sqlalchemy import Connection, Executable, inspect, select, text
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from ledger_core import UnavailableError
from ledger_core.units import S_PER_HOUR, US_PER_DAY, US_PER_S
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds import bank as kinds
from tangleway.kiosk.bank.provider import BankProvider, RefundStatus
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.refund_shares import OrderStatus, RefundOrder, compared
from tangleway.runtime import Runtime, SqlJournal
from tangleway.runtime.accounts import KIOSK_REFUNDS_US

REPEATED_US = 23 * S_PER_HOUR * US_PER_S
"""How long an unconfirmed refund is ordered again: Stripe keeps a key for a day. [µs]"""

FOLLOWED_US = KIOSK_REFUNDS_US
"""How long a refund is followed: a bank can send it back, and its sale can get another. [µs]"""

ALERT_US = 7 * US_PER_DAY
"""How long money that is left to staff is an alert: the kiosk sees no payment in cash. [µs]"""

# A refund is checked again after a quarter of its age, because a provider limits reads. The maximum
# applies only while it is an alert, or rests on a dispute. [µs]
CHECK_SHARE = 4
CHECK_MIN_US = 10 * US_PER_S
CHECK_MAX_US = S_PER_HOUR * US_PER_S
DISPUTE_CHECK_MAX_US = US_PER_DAY

PROBLEMS = {
    OrderStatus.UNKNOWN: kinds.REFUND_UNCONFIRMED,
    OrderStatus.PENDING: kinds.REFUND_WAITS,
    OrderStatus.FAILED: kinds.REFUND_FAILED,
    OrderStatus.BLOCKED: kinds.REFUND_BLOCKED,
    OrderStatus.UNVERIFIED: kinds.DISPUTE_UNREAD,
    OrderStatus.EXCEEDED: kinds.REFUND_UNBOOKED,
}
PROBLEMS_AFTER_CREDIT_NOTE = PROBLEMS | {OrderStatus.EXCEEDED: kinds.REFUND_UNBOOKABLE}

EXCESS = "excess"
"""The purpose of a refund of money that was captured but not due. It has no credit note."""

_WAITING = frozenset({OrderStatus.PENDING, OrderStatus.BLOCKED, OrderStatus.UNVERIFIED})
"""The problems whose end the kiosk sees."""

_NEW_COLUMNS = {"difference": "INTEGER", "may_list_rest": "BOOLEAN NOT NULL DEFAULT 1"}
"""The columns that the table of releases up to 0.10.0 lacks."""


class _Row(SQLModel, registry=registry()):
    """The base class of tables that only a kiosk with bank cards has."""


class _BankRefund(_Row, table=True):
    """A refund that is followed. Times are µs since 1970."""

    __tablename__ = "bank_refund"

    payment_id: str = Field(primary_key=True)
    purpose: str = Field(primary_key=True)
    amount: int
    """[base units]"""
    status: str
    """An `OrderStatus`."""
    since_us: int
    """When it has got this status."""
    checked_us: int = 0
    """0 before the first check."""
    difference: int | None = None
    """See `RefundOrder`; None in rows of earlier releases."""
    may_list_rest: bool = True
    """See `BankPayment`."""

    def as_order(self) -> RefundOrder:
        status = OrderStatus(self.status)
        return RefundOrder(self.purpose, self.amount, status, self.difference or self.amount)


_TABLE = _Row.metadata.tables["bank_refund"]


class BankRefunds:
    """The recent refunds of a kiosk's bank payments."""

    def __init__(self, runtime: Runtime, provider: BankProvider) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._provider = provider
        self._followed: dict[str, list[_BankRefund]] = {}
        """The refunds of each payment, oldest first."""
        self._locks = WeakValueDictionary[str, asyncio.Lock]()

    @property
    def alerts(self) -> Faults:
        """The problems of each payment whose visitor has not got exactly what was ordered."""
        alerts = Faults()
        for payment_id, refunds in self._followed.items():
            sums = Counter[OrderStatus]()
            for order in (each.as_order() for each in refunds if self._is_alert(each)):
                sums[order.status] += order.difference
            is_booked = any(each.purpose != EXCESS for each in refunds)
            problems = PROBLEMS_AFTER_CREDIT_NOTE if is_booked else PROBLEMS
            for status, amount in sums.items():
                shown = self._runtime.currency.format_sum(amount)
                problem = problems[status](amount=shown, payment=payment_id)
                alerts.add(f"refund {payment_id}", problem)
        return alerts

    async def load(self, *, without: Collection[str] = ()) -> None:
        """Load the refunds of earlier starts, except those of some payments."""

        def read(file: Connection) -> list[_BankRefund]:
            if not inspect(file).has_table(_TABLE.name):
                return []
            present = {each["name"] for each in inspect(file).get_columns(_TABLE.name)}
            for name, kind in _NEW_COLUMNS.items():
                if name not in present:
                    file.execute(text(f"ALTER TABLE {_TABLE.name} ADD {name} {kind}")).close()
            return [_BankRefund(**row._asdict()) for row in file.execute(select(_TABLE))]

        if isinstance(journal := self._runtime.journal, SqlJournal):
            # The purposes are "excess", "refund", and "refund after" a sum that grows.
            stored = await journal.transact(read)
            for each in sorted(stored, key=lambda each: (len(each.purpose), each.purpose)):
                if each.payment_id not in without:
                    self._followed.setdefault(each.payment_id, []).append(each)

    async def order(self, payment: BankPayment, amount: int, *, purpose: str) -> None:
        """Order as much of a refund as the visitor has not got yet, once for each purpose.

        Raises:
            PaymentServiceUnavailableError: The order must be repeated.
        """
        async with self._locks.setdefault(payment.payment_id, asyncio.Lock()):
            refunds = self._followed.get(payment.payment_id, [])
            if all(each.purpose != purpose for each in refunds):
                refunds = [*refunds, self._new_refund(payment, amount, purpose)]
                await self._update(refunds)
                await self._save(refunds)

    async def is_returned(self, payment: BankPayment, amount: int, *, purpose: str) -> bool:
        """Return whether the visitor has got a refund in some way, without ordering it."""
        earlier = [it for it in self._followed.get(payment.payment_id, []) if it.purpose != purpose]
        refunds = [*earlier, self._new_refund(payment, amount, purpose)]
        order = (await self._compare(refunds, [each.as_order() for each in refunds]))[-1]
        return order.status in {OrderStatus.PAID, OrderStatus.DISPUTED, OrderStatus.EXCEEDED}

    async def check_next(self) -> None:
        """Ask the provider about one payment whose check is due."""
        due = (name for name, refunds in self._followed.items() if any(map(self._is_due, refunds)))
        if (payment_id := next(due, None)) is None:
            return
        async with self._locks.setdefault(payment_id, asyncio.Lock()):
            refunds = self._followed[payment_id]
            before = self.alerts
            with suppress(UnavailableError):
                await self._update(refunds)
            for each in refunds:
                each.checked_us = self._clock.now_us()

            if all(map(self._is_over, refunds)):
                await self._execute(_TABLE.delete().filter_by(payment_id=payment_id))
                del self._followed[payment_id]
            else:
                await self._save(refunds)
        for problem in set(self.alerts.values()) - set(before.values()):
            self._runtime.log.warning("a refund has not reached its visitor", reason=problem)

    def _new_refund(self, payment: BankPayment, amount: int, purpose: str) -> _BankRefund:
        return _BankRefund(
            payment_id=payment.payment_id,
            purpose=purpose,
            amount=amount,
            status=OrderStatus.UNKNOWN,
            since_us=self._clock.now_us(),
            may_list_rest=payment.may_list_rest,
        )

    async def _update(self, refunds: Sequence[_BankRefund]) -> None:
        """Read the status of a payment's refunds, and request those that the provider lacks."""
        orders = await self._compare(refunds, [each.as_order() for each in refunds])
        now_us = self._clock.now_us()
        is_refused = False
        for index, (refund, order) in enumerate(zip(refunds, orders, strict=True)):
            if order.status == OrderStatus.UNKNOWN and now_us < refund.since_us + REPEATED_US:
                answer = await self._provider.refund(
                    refund.payment_id, order.difference, purpose=order.purpose
                )
                orders[index] = order._replace(status=OrderStatus(answer))
                is_refused |= answer in {RefundStatus.FAILED, RefundStatus.DISPUTED}
        if is_refused:  # The money may have gone back in another way just now.
            orders = await self._compare(refunds, orders)

        for refund, order in zip(refunds, orders, strict=True):
            if order.status != refund.status:
                refund.status = order.status
                refund.since_us = now_us
            refund.difference = order.difference

    async def _compare(
        self, refunds: Sequence[_BankRefund], orders: Sequence[RefundOrder]
    ) -> list[RefundOrder]:
        first = refunds[0]
        found = await self._provider.repayments(first.payment_id, may_list_rest=first.may_list_rest)
        return compared(orders, found)

    def _is_alert(self, refund: _BankRefund) -> bool:
        if refund.status in {OrderStatus.UNKNOWN, OrderStatus.PENDING} and not refund.checked_us:
            return False  # That is usual for some seconds.
        is_recent = self._clock.now_us() < refund.since_us + ALERT_US
        return refund.status in _WAITING or (refund.status in PROBLEMS and is_recent)

    def _is_due(self, refund: _BankRefund) -> bool:
        latest_us = max(refund.checked_us, refund.since_us)
        pause_us = max(CHECK_MIN_US, (latest_us - refund.since_us) // CHECK_SHARE)
        if refund.status in {OrderStatus.DISPUTED, OrderStatus.BLOCKED}:
            pause_us = min(pause_us, DISPUTE_CHECK_MAX_US)
        elif self._is_alert(refund):
            pause_us = min(pause_us, CHECK_MAX_US)
        return abs(self._clock.now_us() - latest_us) >= pause_us

    def _is_over(self, refund: _BankRefund) -> bool:
        is_open = refund.status in {*_WAITING, OrderStatus.DISPUTED}
        return not is_open and self._clock.now_us() >= refund.since_us + FOLLOWED_US

    async def _save(self, refunds: list[_BankRefund]) -> None:
        rows = [each.model_dump() for each in refunds]
        await self._execute(_TABLE.insert().prefix_with("OR REPLACE").values(rows))
        self._followed[refunds[0].payment_id] = refunds

    async def _execute(self, statement: Executable) -> None:
        def write(file: Connection) -> None:
            _Row.metadata.create_all(file)
            file.execute(statement).close()

        if isinstance(journal := self._runtime.journal, SqlJournal):  # A simulation has no file.
            await journal.transact(write)
