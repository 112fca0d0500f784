"""Orders refunds at the provider, and follows each order, so that staff learn if it is not paid.

An order names the *total* that a payment's visitor should have back, in whichever way. The provider
lists what has gone back, and only the difference is requested. An order books nothing: see `books`.

An order is saved before its request is sent. An unconfirmed request is repeated only while the
provider remembers its idempotency key. One that has failed is repeated only by staff, who may have
paid it in cash. Money that a dispute has taken counts for an order even after the dispute is won.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from enum import StrEnum
from weakref import WeakValueDictionary

from sqlalchemy import Connection, Executable, inspect, select
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from ledger_core import UnavailableError
from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, US_PER_DAY, US_PER_S
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds import bank as kinds
from tangleway.kiosk.bank.provider import EXCESS, BankProvider, RefundStatus, Repayments
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.repayments import REFUND_FAILS_US, KnownRepayments
from tangleway.runtime import Runtime, SqlJournal, confirmed_us

REPEATED_US = 23 * S_PER_HOUR * US_PER_S
"""How long an unconfirmed refund is requested again: Stripe keeps a key for a day. [µs]"""

FORGOTTEN_US = 25 * S_PER_HOUR * US_PER_S
"""How long it keeps staff from ordering another one in its place. [µs]"""

ALERT_US = 7 * US_PER_DAY
"""How long money that is left to staff is an alert: the kiosk sees no payment in cash. [µs]"""

# An order is checked again after a quarter of its age, because a provider limits reads. Once that
# is longer than the maximum, the hourly reading of all refunds is enough. [µs]
CHECK_SHARE = 4
CHECK_MIN_US = 10 * US_PER_S
CHECK_MAX_US = S_PER_HOUR * US_PER_S

RETRY_MAX_US = 10 * S_PER_MINUTE * US_PER_S
"""The longest pause after a check that has failed. [µs]"""


class OrderStatus(StrEnum):
    """The status of an ordered refund. It has all values of `RefundStatus`."""

    UNKNOWN = "unknown"
    """Its request has not been sent, or is not confirmed."""
    PENDING = "pending"
    PAID = "paid"
    FAILED = "failed"
    DISPUTED = "disputed"
    """Its request waits for a dispute that is open, or that the key may not read."""


PROBLEMS = {
    OrderStatus.UNKNOWN: kinds.REFUND_UNCONFIRMED,
    OrderStatus.PENDING: kinds.REFUND_WAITS,
    OrderStatus.FAILED: kinds.REFUND_FAILED,
    OrderStatus.DISPUTED: kinds.REFUND_BLOCKED,
}

_WAITING = frozenset({OrderStatus.PENDING, OrderStatus.DISPUTED})
"""The problems whose end the kiosk sees."""


class _Row(SQLModel, registry=registry()):
    """The base class of tables that only a kiosk with bank cards has."""


class _Order(_Row, table=True):
    """The latest order for one authorisation. Times are µs since 1970, and sums base units."""

    __tablename__ = "bank_order"

    payment_id: str = Field(primary_key=True)
    total: int
    """What the visitor should have back, including the excess of the capture."""
    purpose: str = ""
    """The mark and the idempotency key of its request; empty before that is chosen."""
    status: str = OrderStatus.UNKNOWN
    since_us: int
    """When it has got this status."""
    checked_us: int = 0
    """0 before the first check."""
    difference: int = 0
    """The sum that the status is about: what is missing, or pending."""
    disputed: int | None = 0
    """The most that disputes have held since the order; None until an old order is checked."""


_TABLE = _Row.metadata.tables["bank_order"]


class BankRefunds:
    """The recent orders for refunds of a kiosk's bank payments."""

    def __init__(self, runtime: Runtime, provider: BankProvider, known: KnownRepayments) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._provider = provider
        self._known = known
        self._orders: dict[str, _Order] = {}
        self._parts: dict[str, BankPayment] = {}
        self._compared: dict[str, Repayments] = {}
        """What the provider had when each order was last checked. All three are by payment id."""
        self._locks = WeakValueDictionary[str, asyncio.Lock]()

    @property
    def alerts(self) -> Faults:
        """The problem of each payment whose visitor lacks a part of what was ordered."""
        alerts = Faults()
        for order in filter(self._is_alert, self._orders.values()):
            amount = self._runtime.currency.format_sum(order.difference)
            problem = PROBLEMS[OrderStatus(order.status)](amount=amount, payment=order.payment_id)
            alerts.add(f"refund {order.payment_id}", problem)
        return alerts

    async def load(self, part_with: Callable[[str], Awaitable[BankPayment | None]]) -> None:
        """Load the orders of earlier starts whose payment id `part_with` finds."""

        def read(file: Connection) -> list[_Order]:
            if not inspect(file).has_table(_TABLE.name):
                return []
            return [_Order(**row._asdict()) for row in file.execute(select(_TABLE))]

        if isinstance(journal := self._runtime.journal, SqlJournal):
            for order in await journal.transact(read):
                if (part := await part_with(order.payment_id)) is not None:
                    self._orders[order.payment_id] = order
                    self._parts[order.payment_id] = part

    async def order(self, part: BankPayment, total: int, *, is_new: bool = False) -> None:
        """Order what the visitor lacks of a total, unless that much has been ordered before.

        Args:
            is_new: Whether staff have asked for it again, so that a failed order does not count.

        Raises:
            PaymentServiceUnavailableError: The order must be repeated.
        """
        async with self._lock(part.payment_id):
            before = self._orders.get(part.payment_id)
            if is_new and before and (before.total == total or before.status == OrderStatus.FAILED):
                await self._place(part, total)
            elif before is None or before.total < total or self._is_unconfirmed(before):
                await self._place(part, max(total, before.total if before else 0))

    async def order_again(self, part: BankPayment, total: int) -> OrderStatus:
        """Order what the visitor lacks of a total, even if an earlier order has failed.

        Raises:
            PaymentServiceUnavailableError: The provider has not answered.
        """
        async with self._lock(part.payment_id):
            return await self._place(part, total)

    async def note_failure(self, part: BankPayment, total: int) -> None:
        """Follow the total of some refunds, of which one has failed, unless an order is unpaid."""
        async with self._lock(part.payment_id):
            found = self._known.of(part)
            before = self._orders.get(part.payment_id)
            if before is None or before.total <= found.refunded + (before.disputed or 0):
                order = self._new_order(part, total, found)
                order.status = OrderStatus.FAILED
                self._compare(order, found)  # The visitor may have disputed the payment instead.
                await self._save(order)

    async def check_next(self) -> None:
        """Ask the provider about one order whose check is due."""
        if (due := next(filter(self._is_due, self._orders.values()), None)) is None:
            return
        name = due.payment_id
        async with self._lock(name):
            order = self._orders[name]
            before = order.status, self._is_alert(order)
            if self._is_over(order):
                await self._execute(_TABLE.delete().filter_by(payment_id=name))
                del self._orders[name], self._parts[name]
                self._compared.pop(name, None)
                return
            self._compared.pop(name, None)
            with suppress(UnavailableError):
                await self._advance(order, await self._known.fetch(self._parts[name]))
            order.checked_us = self._clock.now_us()
            await self._save(order)
        if self._is_alert(order) and before != (order.status, True):
            self._runtime.log.warning(
                "a refund has not reached its visitor", payment=name, reason=order.status
            )

    async def _place(self, part: BankPayment, total: int) -> OrderStatus:
        found = await self._known.fetch(part)
        before = self._orders.get(part.payment_id)
        order = self._new_order(part, total, found)
        if before is not None and self._is_unconfirmed(before):  # It may still be paid.
            order.purpose = before.purpose
            order.since_us = before.since_us
            order.checked_us = before.checked_us
        else:
            order.purpose = _next_purpose(
                order, part, found, after=before.purpose if before else ""
            )
        await self._advance(order, found)
        await self._save(order)
        return OrderStatus(order.status)

    def _new_order(self, part: BankPayment, total: int, found: Repayments) -> _Order:
        self._parts[part.payment_id] = part
        now_us = self._clock.now_us()
        return _Order(
            payment_id=part.payment_id, total=total, since_us=now_us, disputed=found.withdrawn
        )

    async def _advance(self, order: _Order, found: Repayments) -> None:
        """Update an order with what the provider has, and send its request if that is due."""
        part = self._parts[order.payment_id]
        self._compare(order, found)
        is_repeatable = self._clock.now_us() < order.since_us + REPEATED_US
        if order.status == OrderStatus.UNKNOWN and is_repeatable:
            if not order.purpose or any(each.purpose == order.purpose for each in found.refunds):
                order.purpose = _next_purpose(order, part, found, after=order.purpose)
                order.since_us = self._clock.now_us()
            await self._save(order)
            answer = await self._provider.refund(
                order.payment_id, order.difference, purpose=order.purpose
            )
            self._set_status(order, OrderStatus(answer))
            with suppress(UnavailableError):  # The money may have gone back in another way, too.
                self._compare(order, await self._known.fetch(part), is_answered=True)

    def _compare(self, order: _Order, found: Repayments, *, is_answered: bool = False) -> None:
        self._compared[order.payment_id] = self._known.of(self._parts[order.payment_id])
        if order.disputed is None and not found.has_unread_disputes:
            order.disputed = sum(each.ever_withdrawn for each in found.disputes)
        if order.disputed is not None:
            order.disputed = max(order.disputed, found.withdrawn)
        missing = order.total - found.refunded - (order.disputed or 0)
        pending = sum(it.amount for it in found.refunds if it.status is RefundStatus.PENDING)
        order.difference = missing if missing > 0 else pending

        own = [each for each in found.refunds if each.purpose and each.purpose == order.purpose]
        has_failed = any(each.status is RefundStatus.FAILED for each in own)
        is_unsent = order.status in {OrderStatus.UNKNOWN, OrderStatus.DISPUTED} and not has_failed
        if missing <= 0:
            status = OrderStatus.PENDING if pending else OrderStatus.PAID
        elif found.has_unread_disputes and not is_unsent:
            status = OrderStatus(order.status)  # The visitor may have the money.
        elif not is_unsent:
            status = OrderStatus.FAILED
        elif found.has_unread_disputes or any(
            it.is_open and not it.allows_refund for it in found.disputes
        ):
            status = OrderStatus.DISPUTED
        elif is_answered and order.status == OrderStatus.DISPUTED:  # The dispute is lost.
            status = OrderStatus.FAILED
        else:
            status = OrderStatus.UNKNOWN
        self._set_status(order, status)

    def _set_status(self, order: _Order, status: OrderStatus) -> None:
        if status != order.status:
            order.status = status
            order.since_us = self._clock.now_us()

    def _is_unconfirmed(self, order: _Order) -> bool:
        is_recent = self._clock.now_us() < order.since_us + FORGOTTEN_US
        return order.status == OrderStatus.UNKNOWN and is_recent

    def _is_alert(self, order: _Order) -> bool:
        if order.status in {OrderStatus.UNKNOWN, OrderStatus.PENDING} and not order.checked_us:
            return False  # That is usual for some seconds.
        if order.status == OrderStatus.FAILED and order.disputed is None:
            return False  # Releases up to 0.11.0 have taken a won dispute for a failed refund.
        is_recent = self._clock.now_us() < order.since_us + ALERT_US
        return order.status in _WAITING or (order.status in PROBLEMS and is_recent)

    def _is_due(self, order: _Order) -> bool:
        latest_us = max(order.checked_us, order.since_us)
        pause_us = max(CHECK_MIN_US, (latest_us - order.since_us) // CHECK_SHARE)
        waited_us = abs(self._clock.now_us() - latest_us)
        is_polled = order.status == OrderStatus.UNKNOWN or pause_us < CHECK_MAX_US
        if is_polled and waited_us >= pause_us:
            return True
        if self._is_over(order):
            return True

        name = order.payment_id
        is_paid = order.status == OrderStatus.PAID and order.disputed is not None
        if is_paid and not self._known.has_unpaid_refund(name):
            return False
        if name not in self._compared:  # The kiosk has started, or the last check has failed.
            return waited_us >= min(pause_us, RETRY_MAX_US)
        return self._compared[name] != self._known.of(self._parts[name])

    def _is_over(self, order: _Order) -> bool:
        is_old = confirmed_us(self._clock) >= order.since_us + REFUND_FAILS_US
        return is_old and order.status not in _WAITING

    def _lock(self, payment_id: str) -> asyncio.Lock:
        return self._locks.setdefault(payment_id, asyncio.Lock())

    async def _save(self, order: _Order) -> None:
        await self._execute(_saving(order))
        self._orders[order.payment_id] = order

    async def _execute(self, statement: Executable) -> None:
        if isinstance(journal := self._runtime.journal, SqlJournal):  # A simulation has no file.
            await journal.transact(lambda file: _write(file, statement))


def _next_purpose(order: _Order, part: BankPayment, found: Repayments, *, after: str) -> str:
    """Return the mark of a new request.

    It follows from what the provider lists. So if a restored journal has lost an unconfirmed
    request, the same order gets the same idempotency key again.
    """
    if order.total == part.own_excess and not (after or found.refunds):
        return EXCESS
    purpose = f"refund {len(found.refunds) + 1}"
    # The provider has refused the last request without listing it, and would repeat its answer.
    return f"{after}+" if after.rstrip("+") == purpose else purpose


def _saving(order: _Order) -> Executable:
    return _TABLE.insert().prefix_with("OR REPLACE").values(order.model_dump())


def _write(file: Connection, statement: Executable) -> None:
    _Row.metadata.create_all(file)
    file.execute(statement).close()
