"""A kiosk's bank payments, orders and books on real files, without sales. Sums are cents."""

import datetime as dt
import shutil
import sqlite3
from contextlib import asynccontextmanager, closing, suppress
from types import SimpleNamespace

import structlog
from aiohttp import ClientSession
from msgspec.structs import replace

from ledger_core import UnavailableError
from tangleway.alerts.alert import fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.alerts.staff_link import RefundBankPayment
from tangleway.kiosk.bank.books import BankBooks
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.provider import PageOrder
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.staff_refunds import StaffRefunds
from tangleway.kiosk.bank.stripe import Stripe
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.negotiation import Service, Usage
from tangleway.records import SalesReceipt, TaxSettings, included_taxes
from tangleway.runtime import SqlJournal, SystemClock
from tangleway.runtime.accounts import ReceiptBook, SaleDocument
from tests.support.kiosk.bank_card_town import CENT, EURO
from tests.support.kiosk.stripe_account import OLD_VERSION
from tests.support.kiosk.stripe_checkout import KEY, checkout
from tests.support.town.shops import tariff

AUTHORISED = 300
HOUR_S = 3_600
VAT = (TaxSettings(name="VAT", percentage="19"),)


class Office:
    """Time passes only in `wait`. Each payment of the stand-in gets its `number` and `cost`."""

    def __init__(self, folder, client):
        self.folder, self._client = folder, client
        self.now_s, self.journal, self.key = 1_800_000_000, None, KEY
        self._clock = SimpleNamespace(
            now_us=lambda: self.now_s * 10**6, timeout=SystemClock().timeout
        )

    @property
    def _now(self):
        return dt.datetime.fromtimestamp(self.now_s, dt.UTC)

    async def start(self):
        await self.stop()
        self.now_s += 1
        self.folder.mkdir(exist_ok=True)
        self.journal = await SqlJournal.open(self.folder / "journal.db")
        self.book = ReceiptBook(self.folder / "receipts")
        runtime = SimpleNamespace(
            journal=self.journal, clock=self._clock, log=structlog.get_logger(), currency=EURO
        )
        provider = Stripe(
            self._client, address=self.stripe.address, key=self.key, clock=self._clock
        )
        self.payments = BankPayments(runtime, provider, cards=None)
        await self.payments.load()

        async def on_booked(_sale, _refunded):
            pass

        self.books = BankBooks(runtime, self.payments, self.book, zone=dt.UTC, on_booked=on_booked)
        self._staff = StaffRefunds(runtime, self.books)

    async def stop(self):
        if self.journal is not None:
            await self.journal.close()
            self.book.close()
        self.journal = None

    async def back_up(self):
        await self.stop()
        shutil.copytree(self.folder, self.folder.with_suffix(".copy"), dirs_exist_ok=True)
        await self.start()

    async def restore(self):
        await self.stop()
        shutil.rmtree(self.folder)
        shutil.copytree(self.folder.with_suffix(".copy"), self.folder)
        await self.start()
        self.book.begin_series(now_us=self._clock.now_us(), prefix=f"R{self.now_s}")

    async def authorise(self):
        name = str(len(self.stripe.payments) + 1)
        texts = dict.fromkeys(("key", "title", "note", "language", "return_address"), name)
        until_us = (self.now_s + HOUR_S) * 10**6
        order = PageOrder(amount=AUTHORISED * CENT, currency="EUR", until_us=until_us, **texts)
        page = await self.payments.provider.open_page(order)
        payment = self.stripe.authorise(self.stripe.sessions[page.id])
        payment.number = name
        quote = ShownPrice(seller="mill", place="", tariff=tariff(flat=1), at_most=order.amount)
        facts = {"page": page, "payment_id": payment.id, "opened_us": self._clock.now_us()}
        return payment, BankPayment(number=name, payer="", quote=quote, order=order, **facts)

    async def sell_elsewhere(self, cost):
        """Let another site with the same account take a payment."""
        payment, _ = await self.authorise()
        self.stripe.capture(payment, cost)
        return payment

    async def sell(self, cost, *, is_old=False, has_receipt=True):
        """Take a payment; `is_old` means that 0.10.0 has captured it."""
        payment, record = await self.authorise()
        payment.cost = cost
        if is_old:
            self.stripe.capture(payment, cost, OLD_VERSION)
        record = replace(record, may_list_rest=is_old, dialogues=(payment.number * 12,))
        await self.payments.records.save(record)
        for _ in range(len(self.stripe.faults) + 1):
            with suppress(UnavailableError):
                await self.payments.capture(payment.number, cost * CENT)
        if has_receipt:
            self.issue_receipt(payment)
        return payment

    def issue_receipt(self, *payments, by_prepaid_card=0):
        last, total = payments[-1], (sum(each.cost for each in payments) + by_prepaid_card) * CENT
        content = SalesReceipt(
            **dict.fromkeys(("seller", "note", "place"), ""),
            **dict.fromkeys(("address", "tax_numbers", "lines"), ()),
            **dict.fromkeys(("started", "ended"), self._now),
            number=last.number * 12,
            service=Service.TOLL,
            usage=Usage(),
            currency=EURO,
            total=total,
            taxes=included_taxes(total, VAT, EURO),
        )
        receipt = SaleDocument(
            sale=last.number,
            sessions=tuple(each.number * 12 for each in payments),
            content=content,
            dated=self._now,
            payment_id=" ".join(each.id for each in payments),
        )
        self.book.issue(receipt, refunded=0, at=self._now)

    async def book_as_released(self, payment, cents, *, on=None):
        """Store what 0.11.0 has stored for a refund, by default on the payment's own receipt."""
        record = await self.payments.records.get(payment.number)
        refunds = ((self._clock.now_us(), cents * CENT),)
        changed = replace(record, refunded=cents * CENT, refunds=refunds)
        await self.payments.records.save(changed)
        documents = self.book.of_sale((on or payment).number)
        self.book.issue(documents[0], refunded=documents[-1].refunded + cents * CENT, at=self._now)

    async def refund(self, *payments, cents=None):
        """Do what the kiosk does for `site refund`."""
        amount = "" if cents is None else f"{cents / 100:.2f}"
        sessions = tuple(each.number * 12 for each in payments)
        return await self._staff.refund(
            RefundBankPayment(seller="mill", sessions=sessions, amount=amount)
        )

    async def wait(self, seconds=HOUR_S):
        """Let time pass, and then let the kiosk do what is due."""
        self.now_s += seconds
        await self.books.catch_up()
        for _ in self.stripe.payments:
            await self.payments.refunds.check_next()
        await self.books.catch_up()

    def alerts(self):
        """Return the sentences of all alerts and warnings, by their kind."""
        found = fault_alerts(Faults(self.payments.alerts, self.books.alerts()))
        return {each.kind: each.problem for each in found}

    def documents(self, payment):
        """Return the provider's id and the sum of each document of a payment's own receipt."""
        with closing(sqlite3.connect(self.book.file)) as book:
            chosen = "SELECT provider_id, total FROM document WHERE ? IN (sale, amends)"
            rows = book.execute(f"{chosen} ORDER BY running_number", [payment.number]).fetchall()
        return [(name, total // CENT) for name, total in rows]

    def booked(self, payment):
        """Return what the books keep of a payment."""
        return sum(total for _, total in self.documents(payment))


@asynccontextmanager
async def open_office(folder):
    async with ClientSession() as client:
        office = Office(folder / "kiosk", client)
        async with checkout(lambda: office.now_s) as office.stripe:
            await office.start()
            try:
                yield office
            finally:
                await office.stop()
