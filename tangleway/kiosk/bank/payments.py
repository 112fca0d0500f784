"""The money of sales that are paid by bank card; other sales are passed on to the prepaid cards.

The money is authorised before a sale begins, so `reserve` only looks it up. If the cost is still
unknown shortly before the authorisation ends, `capture_early` takes what may be owed, and the end
of the sale refunds the difference. A cost below the provider's minimum is paid in the same way:
the minimum is captured, and the difference refunded.

A stay ends even if the provider is offline, because its car may need another sale to leave. Its
payment then keeps what is `owed`, and `BankSales` closes it later.

A way out can take over the authorisation of a stuck sale (`move`). Its payment then has several
*parts*: each sum is taken from the first one as far as that goes, and then from the next.

A provider knows a test payment only under a test key. After a change of key, such a payment is
closed and refunded in the books alone.
"""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from weakref import WeakValueDictionary

from msgspec.structs import replace

from ledger_core import UnavailableError
from ledger_core.units import US_PER_DAY
from tangleway.alerts.faults import Faults
from tangleway.kiosk.bank.payment_alerts import PaymentAlerts, sum_text
from tangleway.kiosk.bank.payment_store import BankPaymentStore
from tangleway.kiosk.bank.provider import (
    BankProvider,
    KeyMode,
    PaymentState,
    PaymentStatus,
    SumTooSmallError,
)
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.refunds import BankRefunds
from tangleway.kiosk.bank.repayments import KnownRepayments
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.errors import PaymentServiceUnavailableError, ReservationDeclinedError
from tangleway.kiosk.payments import TakenPayment
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.sale_store import load_sale, store_sale
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.negotiation import Service
from tangleway.runtime import Runtime
from tangleway.runtime.accounts import TEST_CARD

AUTHORISATION_US = 4 * US_PER_DAY
"""How long an authorisation is taken to last if its provider does not say it: less than Visa's
shortest online, four days and 18 hours. [µs]"""

NOT_PAID = (
    "a visitor's bank has not paid the cost of a sale, so you have lost this sum: see in the"
    " provider's dashboard whether the authorisation had ended"
)


class BankPayments:
    """A payment service for bank cards and prepaid cards; see `Payments`.

    Args:
        runtime: The kiosk's journal, clock and log.
        provider: Takes the bank cards.
        cards: Pays all sales that have no bank payment.
    """

    def __init__(self, runtime: Runtime, provider: BankProvider, cards: PrepaidCards) -> None:
        self.provider = provider
        self.repayments = KnownRepayments(provider)
        self.refunds = BankRefunds(runtime, provider, self.repayments)
        self._cards = cards
        self._journal = runtime.journal
        self._clock = runtime.clock
        self._log = runtime.log
        self.records = BankPaymentStore(runtime.journal)
        self._locks = WeakValueDictionary[str, asyncio.Lock]()
        self.problems = PaymentAlerts(runtime.clock)

    async def load(self) -> None:
        """Load the refunds and losses of earlier starts."""
        await self.records.load()
        for payment in await self.records.lost():
            self.problems.note_loss(payment)
        await self.refunds.load(self._part_at_provider)

    async def _part_at_provider(self, payment_id: str) -> BankPayment | None:
        """Return the authorisation with an id, unless the provider no longer knows it."""
        sale = self.records.sale_with(payment_id)
        payment = None if sale is None else await self.records.get_any(sale)
        parts = () if payment is None else payment.parts
        known = (each for each in parts if not self.is_left_test(each))
        return next((each for each in known if each.payment_id == payment_id), None)

    async def note_booked(self, sale: str, refunds: Sequence[tuple[int, int]]) -> None:
        """Save the time and the sum of each credit note and correction of a sale's payment."""
        async with self._lock(sale):
            is_archived = await self.records.get(sale) is None
            payment = await self.records.get_any(sale)
            if payment is not None and payment.refunds != tuple(refunds):
                refunded = sum(amount for _, amount in refunds)
                changed = replace(payment, refunded=refunded, refunds=tuple(refunds))
                await self.records.save(changed, is_archived=is_archived)

    @property
    def alerts(self) -> Faults:
        """The payments and refunds that need staff."""
        return Faults(self.refunds.alerts, self.problems.faults)

    def is_left_test(self, payment: BankPayment) -> bool:
        """Return whether a payment was made with a test key that the kiosk no longer has."""
        return payment.has_test_money and self.provider.mode is not KeyMode.TEST

    async def reserve(self, sale: str, payer: str, amount: int) -> int:
        """See `Payments`. Return how much of the amount the bank has authorised."""
        if (payment := await self.records.get(sale)) is None:
            return await self._cards.reserve(sale, payer, amount)
        if payment.passed_to:
            return 0
        if not _is_open(payment):
            raise ReservationDeclinedError(Reason.SALE_IS_OVER)
        return _reserved(payment, amount)

    async def capture(self, sale: str, amount: int) -> None:
        """See `Payments`. `taken_for` tells whether the bank has paid it."""
        if not await self._end_sale(sale, due=amount):
            await self._cards.capture(sale, amount)

    async def release(self, sale: str) -> None:
        """See `Payments`."""
        if not await self._end_sale(sale, due=0):
            await self._cards.release(sale)

    async def taken_for(self, sale: str) -> TakenPayment | None:
        """See `ReportingPayments`."""
        if (payment := await self.records.get(sale)) is None:
            return None
        amount = payment.taken if payment.closed_us else payment.owed or 0
        cards = ", ".join(dict.fromkeys(each.card for each in payment.parts if each.card))
        if payment.has_test_money:
            cards = f"{TEST_CARD} {cards}".strip()
        return TakenPayment(amount=amount, payment_id=payment.payment_ids, card=cards)

    async def refund(self, sale: str, amount: int) -> None:
        """See `RefundingPayments`."""
        async with self._lock(sale):
            if (payment := await self.records.get(sale)) is None:
                await self._cards.refund(sale, amount)
            elif not payment.closed_us:
                raise PaymentServiceUnavailableError(
                    "the provider has not completed the payment yet"
                )
            elif self.is_left_test(payment):
                if (more := min(amount, payment.taken) - payment.refunded) > 0:
                    self.repayments.add_test_refund(payment, more, name=f"test refund {amount}")
            else:
                is_new = amount > payment.seller_refunded
                with self.problems.backing_off(payment, "refund", min(amount, payment.taken)):
                    for part, total in self._refund_totals(payment, amount):
                        await self.refunds.order(part, total, is_new=is_new)
                if is_new:
                    await self.records.save(replace(payment, seller_refunded=amount))

    async def is_refunded(self, sale: str, amount: int) -> bool:
        """See `ExternalRefundPayments`."""
        if (payment := await self.records.get(sale)) is None:
            return False
        for part, total in self._refund_totals(payment, amount):
            if (await self.repayments.fetch(part)).returned < total:
                return False
        return True

    def _refund_totals(
        self, payment: BankPayment, amount: int
    ) -> Iterator[tuple[BankPayment, int]]:
        """Yield each part that has a share in a refund, with all that it should give back."""
        shares = split(amount, [each.taken for each in payment.parts])
        for part, share in zip(payment.parts, shares, strict=True):
            if share and not self.is_left_test(part):
                yield part, part.own_excess + share

    async def forget(self, sale: str) -> None:
        """See `ForgettingPayments`. A payment with a cost moves to the archive."""
        async with self._lock(sale):
            if (payment := await self.records.get(sale)) is None:
                await self._cards.forget(sale)
            elif payment.closed_us or not payment.payment_id:
                if payment.cost or payment.taken:
                    await self.records.save(payment, is_archived=True)
                else:
                    await self.records.delete(sale)
                self.problems.forget(sale)

    async def reduce(self, sale: str, amount: int) -> None:
        """See `ReducingPayments`. A bank releases money only once, together with the capture."""
        await self._cards.reduce(sale, amount)

    async def raise_to(self, sale: str, amount: int) -> int:
        """See `RaisingPayments`. An open authorisation still has its whole amount."""
        if (payment := await self.records.get(sale)) is None:
            return await self._cards.raise_to(sale, amount)
        return _reserved(payment, amount) if _is_open(payment) else 0

    async def move(self, earlier: str, sale: str, *, keep: int, amount: int) -> int:
        """See `MovingPayments`. An authorisation moves as a whole, and only if nothing is kept."""
        async with self._lock(earlier), self._lock(sale):
            old = await self.records.get(earlier)
            new = await self.records.get(sale)
            if old is None or new is None:
                return await self._cards.move(earlier, sale, keep=keep, amount=amount)

            if _is_open(old) and not keep and old.has_test_money == new.has_test_money:
                expires_us = min(old.expires_us, new.expires_us)
                new = replace(new, earlier=new.earlier + old.parts, expires_us=expires_us)
                old = replace(old, earlier=(), passed_to=sale, closed_us=self._clock.now_us())
                await self.records.save(old, new)
            return _reserved(new, amount)

    async def balance(self, payer: str, /) -> int | None:
        """See `PrepaidPayments`."""
        return await self._cards.balance(payer)

    async def group_of(self, payer: str) -> str:
        """See `GroupedPayments`. Bank cards pay the public price."""
        return await self._cards.group_of(payer)

    async def note_authorised(
        self, payment: BankPayment, state: PaymentState, *, at_us: int
    ) -> BankPayment:
        """Save that a visitor has paid on a payment page, and return the changed payment.

        Args:
            at_us: When the visitor has paid. [µs since the Unix epoch]
        """
        return await self._save(
            replace(
                payment,
                payment_id=state.payment_id,
                card=state.card,
                authorised_us=at_us,
                expires_us=state.expires_us or at_us + AUTHORISATION_US,
            )
        )

    async def capture_early(self, sale: str, owed: int) -> None:
        """Take what a sale may cost, before the cost is known. [base units]"""
        async with self._lock(sale):
            payment = await self.records.get(sale)
            if payment is None or payment.closed_us or payment.captured:
                return
            if owed:
                with self.problems.backing_off(payment, "capture", owed):
                    await self._settle_parts(payment, owed)

    async def _end_sale(self, sale: str, *, due: int) -> bool:
        """Close a sale's bank payment like `close`, but let no stay wait for the provider.

        Returns:
            Whether the sale has a bank payment, even if that could not be closed yet.
        """
        payment = await self.records.get(sale)
        if payment is None or payment.quote.service is not Service.PARK:
            return await self.close(sale, due=due)

        if payment.owed is None:
            async with self._lock(sale):
                await self._save(replace(await self.records.get(sale) or payment, owed=due))
            with suppress(UnavailableError):
                await self.close(sale, due=due)
        return True

    async def close(self, sale: str, *, due: int, refusal: str = "") -> bool:
        """End a sale's bank payment, and return whether it has one.

        Args:
            sale: The sale's number.
            due: What the visitor has to pay. [base units]
            refusal: Why no sale has begun.
        """
        async with self._lock(sale):
            payment = await self.records.get(sale)
            if payment is None or payment.closed_us:
                return payment is not None

            work = ("capture", due) if due else ("release", payment.order.amount)
            with self.problems.backing_off(payment, *work):
                if not payment.captured:
                    payment = await self._settle_parts(payment, due)
                parts = [
                    replace(part, taken=await self._refund_excess(part, share))
                    for part, share in _shares(payment, due)
                ]
            taken = sum(each.taken for each in parts)
            now_us = self._clock.now_us()

            closed = replace(payment, earlier=tuple(parts[1:]), closed_us=now_us, refusal=refusal)
            if (sold := load_sale(self._journal, sale)) is not None:
                closed = replace(closed, cost=sold.cost, dialogues=sold.billed or sold.dialogues)
                # A stay has ended before the provider answered: correct what it says was paid.
                if sold.stage is SaleStage.ENDED and sold.paid != taken:
                    unpaid = sold.paid + sold.unpaid - taken
                    await store_sale(self._journal, replace(sold, paid=taken, unpaid=unpaid))
            closed = replace(closed, due=due, taken=taken, is_test=payment.has_test_money)
            await self._save(closed)
            if closed.lost:
                self.problems.note_loss(closed)
                self._log.warning(
                    NOT_PAID,
                    amount=sum_text(closed, closed.lost),
                    payment=closed.payment_ids,
                    seller=closed.quote.seller,
                )
            return True

    async def _settle_parts(self, payment: BankPayment, amount: int) -> BankPayment:
        """Capture an amount from the parts of a payment; save and return the changed payment."""
        own, *earlier = [
            replace(part, captured=await self._settle(part, share))
            for part, share in _shares(payment, amount)
        ]
        return await self._save(replace(payment, captured=own.captured, earlier=tuple(earlier)))

    async def _settle(self, payment: BankPayment, amount: int) -> int:
        """Capture at least an amount, or cancel if it is 0; return what the provider has captured.

        Raises:
            PaymentServiceUnavailableError: The money is still authorised, or its state is unknown.
        """
        assert payment.page is not None, "only a payment page authorises money"
        if self.is_left_test(payment):
            return amount
        state = await self.provider.state(payment.page)
        if state.status is PaymentStatus.AUTHORISED:
            await self._capture_or_cancel(payment, amount)
            state = await self.provider.state(payment.page)

        if state.status not in {PaymentStatus.CAPTURED, PaymentStatus.CLOSED}:
            raise PaymentServiceUnavailableError("the provider has not completed the payment yet")
        return state.captured

    async def _capture_or_cancel(self, payment: BankPayment, amount: int) -> None:
        """Capture at least an amount; cancel the payment if nothing is due or can be captured."""
        least = self.provider.minimum(payment.order.currency)
        authorised = payment.order.amount
        if not amount:
            await self.provider.cancel(payment.payment_id)
            return
        if await self._try_to_capture(payment, min(max(amount, least), authorised)):
            return
        # The operator's account may have a higher minimum, but it has accepted the authorised sum.
        if not await self._try_to_capture(payment, authorised):
            await self.provider.cancel(payment.payment_id)

    async def _try_to_capture(self, payment: BankPayment, amount: int) -> bool:
        """Capture an amount; return False if it is too small for the provider."""
        try:
            await self.provider.capture(payment.payment_id, amount)
        except SumTooSmallError:
            return False
        return True

    async def _refund_excess(self, payment: BankPayment, due: int) -> int:
        """Refund money that was captured but is not due; return what the kiosk keeps."""
        if payment.captured > due and not self.is_left_test(payment):
            await self.refunds.order(replace(payment, taken=due), payment.captured - due)
        return min(payment.captured, due)

    async def _save(self, payment: BankPayment) -> BankPayment:
        await self.records.save(payment)
        return payment

    def _lock(self, sale: str) -> asyncio.Lock:
        return self._locks.setdefault(sale, asyncio.Lock())


def _is_open(payment: BankPayment) -> bool:
    """Return whether a payment is authorised, and its sale has not ended."""
    return payment.is_open and payment.owed is None


def _limit(part: BankPayment) -> int:
    """Return the most that one authorisation can pay. [base units]"""
    return part.captured or part.order.amount


def _reserved(payment: BankPayment, amount: int) -> int:
    """Return how much of an amount is authorised, plus all that was taken over. [base units]"""
    return min(amount, payment.order.amount) + sum(map(_limit, payment.earlier))


def _shares(payment: BankPayment, amount: int) -> list[tuple[BankPayment, int]]:
    """Return each part of a payment with its share of an amount. [base units]"""
    parts = payment.parts
    return list(zip(parts, split(amount, [_limit(each) for each in parts]), strict=True))


def split(amount: int, limits: list[int]) -> list[int]:
    """Divide an amount so that each share is full before the next begins. [base units]"""
    return [max(0, min(limit, amount - sum(limits[:index]))) for index, limit in enumerate(limits)]
