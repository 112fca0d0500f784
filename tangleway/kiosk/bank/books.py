"""Keeps a kiosk's books equal to the provider's: it books each refund and lost dispute once.

Booking orders no money, and needs neither the ledger nor the sale, only the payment's record and
its receipt. The journal gets a copy of the sums, for the visitor's page.
"""

import asyncio
import datetime as dt
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from ledger_core import TanglewayError
from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, US_PER_S
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds import bank as kinds
from tangleway.kiosk.bank.bookings import booked_refunds, missing_bookings, unbooked_sum
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.provider import EXCESS, KeyMode, ListedDispute, Repayments
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.unbooked import UnbookedSums
from tangleway.records.finished import moment
from tangleway.runtime import Runtime
from tangleway.runtime.accounts import ReceiptBook, SaleDocument

READ_INTERVAL_US = S_PER_HOUR * US_PER_S
"""The interval at which the provider's refunds and disputes are read. [µs]"""

# A reading that has failed is repeated after a quarter of the time since the first failure, within
# these limits. [µs]
RETRY_SHARE = 4
RETRY_MIN_US = 10 * US_PER_S
RETRY_MAX_US = 10 * S_PER_MINUTE * US_PER_S

FAILING_ALERT_US = READ_INTERVAL_US
"""How long reading or booking must have failed to raise an alert. [µs]"""

POLL_INTERVAL_S = 2.0
"""The interval at which news are booked, such as a refund that the kiosk has ordered. [real s]"""

RECEIPT_POLL_US = S_PER_MINUTE * US_PER_S
"""The interval at which a payment that still lacks its receipt is tried again. [µs]"""


class BankBooks:
    """The credit notes and corrections of a kiosk's bank payments.

    Args:
        book: The book with the kiosk's receipts.
        zone: The time zone of new documents; None for the machine's.
        on_booked: Called with a sale's number, and with all that is booked for it. [base units]
    """

    def __init__(
        self,
        runtime: Runtime,
        payments: BankPayments,
        book: ReceiptBook,
        *,
        zone: dt.tzinfo | None,
        on_booked: Callable[[str, int], Awaitable[None]],
    ) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self.payments = payments
        self._known = payments.repayments
        self._book = book
        self._zone = zone
        self._on_booked = on_booked
        self._unbooked = UnbookedSums(runtime)
        self._lock = asyncio.Lock()
        self._sales: dict[str, str] = {}
        """The number of the sale for each own payment that has had news, by the provider's id."""
        self._due: dict[str, int] = {}
        """When each sale with news was last tried, by its number; 0 if it was not."""
        self._first_payment_us: int | None = None
        self._next_reading_us = 0
        self._is_reading_wanted = False
        self._failure: tuple[int, str] | None = None
        """When the present failures began, and the latest reason."""

    def alerts(self) -> Faults:
        """Return the disputes that need an answer, and what keeps the books from being right."""
        alerts = self._unbooked.alerts
        for each in self._unanswered():
            amount = self._runtime.currency.format_sum(each.amount)
            kind = kinds.INQUIRY_OPEN if each.is_inquiry else kinds.DISPUTE_OPEN
            alerts.add(f"dispute {each.payment_id}", kind(amount=amount, payment=each.payment_id))
        if not self._known.may_read_disputes:
            alerts.add("disputes", kinds.DISPUTES_UNREAD())
        if self._failure and self._clock.now_us() >= self._failure[0] + FAILING_ALERT_US:
            alerts.add("bank books", kinds.BOOKS_BEHIND(**kinds.cause_and_remedy(self._failure[1])))
        return alerts

    async def run(self) -> None:
        """Follow the provider until this is cancelled."""
        while True:
            try:
                await self.catch_up()
            except Exception:  # Sales go on.
                self._runtime.log.exception("cannot book refunds and disputes now")
                self._note_failure("of an error in the kiosk: see its log")
                await self._clock.sleep(RETRY_MIN_US / US_PER_S)
            await self._clock.sleep(POLL_INTERVAL_S)

    def read_soon(self) -> None:
        """Let the next `catch_up` read the provider's lists."""
        self._is_reading_wanted = True

    async def catch_up(self) -> None:
        """Read the provider's lists if that is due, and book all news."""
        async with self._lock:
            try:
                # The clock may have been set back.
                is_due = not 0 < self._next_reading_us - self._clock.now_us() <= READ_INTERVAL_US
                is_due |= self._is_reading_wanted
                if is_due:
                    self._is_reading_wanted = False
                    self._next_reading_us = 0  # It stays due if this is cancelled.
                    await self._read()
                await self._book_news()
            except TanglewayError as error:
                self._note_failure(str(error))
                with suppress(TanglewayError):  # What is known needs no provider.
                    await self._book_news()
            else:
                if is_due:
                    self._failure = None
                    self._next_reading_us = self._clock.now_us() + self._reading_pause_us()

    def _reading_pause_us(self) -> int:
        """Return the time until the next reading, which is shorter while a dispute is new."""
        now_us = self.payments.provider.now_us()
        pauses_us = ((now_us - each.created_us) // RETRY_SHARE for each in self._unanswered())
        return max(RETRY_MIN_US, min([READ_INTERVAL_US, *pauses_us]))

    def _unanswered(self) -> list[ListedDispute]:
        return [
            it for it in self._known.disputes if it.needs_answer and it.payment_id in self._sales
        ]

    def _note_failure(self, reason: str) -> None:
        now_us = self._clock.now_us()
        if self._failure is None:
            self._runtime.log.warning("cannot book refunds and disputes now", reason=reason)
        since_us = self._failure[0] if self._failure else now_us
        self._failure = since_us, reason
        pause_us = min(max((now_us - since_us) // RETRY_SHARE, RETRY_MIN_US), RETRY_MAX_US)
        self._next_reading_us = now_us + pause_us

    async def _read(self) -> None:
        now_us = self._clock.now_us()
        if self.payments.provider.mode is not KeyMode.NO_KEY:
            if self._first_payment_us is None:
                is_test = self.payments.provider.mode is KeyMode.TEST
                first_us = self.payments.records.first_opened_us(with_tests=is_test)
                self._first_payment_us = now_us if first_us is None else min(now_us, first_us)
            could_read = self._known.may_read_disputes
            await self._known.read_all(first_payment_us=self._first_payment_us)
            if could_read and not self._known.may_read_disputes:
                self._runtime.log.warning(
                    "lost disputes are not booked", reason=str(kinds.DISPUTES_UNREAD())
                )

    async def _book_news(self) -> None:
        if changed := set(self._known.changed):
            for name in changed - self._sales.keys():
                if (sale := self.payments.records.sale_with(name)) is not None:
                    self._sales[name] = sale
            self._known.changed -= changed
            self._due |= {self._sales[name]: 0 for name in changed & self._sales.keys()}

        for number, tried_us in list(self._due.items()):
            if abs(self._clock.now_us() - tried_us) >= RECEIPT_POLL_US:
                is_done = await self._book_payment(number)
                self._due[number] = self._clock.now_us()
                if is_done:
                    del self._due[number]

    async def _book_payment(self, number: str) -> bool:
        """Issue the documents that a payment lacks; return False if it has no receipt yet."""
        payment = await self.payments.records.get_any(number)
        while payment is not None and payment.passed_to:
            payment = await self.payments.records.get_any(payment.passed_to)
        if payment is None or (payment.closed_us and not payment.taken):
            return True
        documents = await asyncio.to_thread(self._documents_of, payment)
        if not documents:
            return False

        found = self._repayments_of(payment)
        missing = partial(missing_bookings, payment, found)
        if missing(documents):
            at = moment(self._clock.now_us()).astimezone(self._zone)
            before = documents
            documents = await asyncio.to_thread(self._book.book, before[0].sale, missing, at=at)
            await self._report(payment, documents[len(before) :], before)

        if not (found.has_unread_disputes or payment.has_test_money):
            await self._unbooked.set(payment.payment_ids, unbooked_sum(payment, found, documents))
        refunds = booked_refunds(payment, documents)
        await self.payments.note_booked(payment.number, refunds)
        await self._on_booked(payment.number, sum(amount for _, amount in refunds))
        return True

    def _documents_of(self, payment: BankPayment) -> list[SaleDocument]:
        """Return a payment's receipt with its credit notes. That of a stay has another key."""
        if not payment.closed_us:
            return []
        documents = self._book.of_sale(payment.number)
        if not documents and payment.dialogues:
            documents = self._book.of_session(payment.dialogues[-1])
        return [each for each in documents if each.sale == documents[0].sale]

    def _repayments_of(self, payment: BankPayment) -> Repayments:
        parts = [self._known.of(each) for each in payment.parts]
        return Repayments(
            refunds=tuple(each for part in parts for each in part.refunds),
            disputes=tuple(each for part in parts for each in part.disputes),
            has_unread_disputes=any(part.has_unread_disputes for part in parts),
        )

    async def _report(
        self, payment: BankPayment, new: list[SaleDocument], before: list[SaleDocument]
    ) -> None:
        """Log new documents. If a booked refund has failed, its visitor lacks that money."""
        for each in new:
            self._runtime.log.info(
                "booked a bank's refund or dispute",
                id=each.provider_id,
                number=each.number,
                amount=-each.content.total,
            )
        if sum(each.content.total for each in new) <= 0:
            return  # Whatever has failed was replaced.

        booked = {each.provider_id for each in before}
        failed = {it.provider_id for it in new if it.is_correction} & booked
        for part in payment.parts:
            refunds = self._known.of(part).refunds
            if any(each.id in failed and not each.paid for each in refunds):
                # Newer refunds may replace it, so they do not add to what the visitor is owed.
                promised = (it for it in refunds if it.id in booked or it.purpose == EXCESS)
                total = sum(each.amount if each.id in failed else each.paid for each in promised)
                await self.payments.refunds.note_failure(
                    part, min(total, part.taken + part.own_excess)
                )
