"""Starts payments by bank card for a kiosk whose settings ask for them."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from aiohttp import ClientSession

from ledger_core import Currency, InputError
from tangleway.alerts.kinds.bank import TEST_KEY
from tangleway.kiosk.bank.books import BankBooks
from tangleway.kiosk.bank.payment_store import BankPaymentStore
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.provider import KeyMode
from tangleway.kiosk.bank.sales import BankSales
from tangleway.kiosk.bank.stripe import WITHOUT_CENTS, Stripe
from tangleway.kiosk.bank.stripe_key import is_test_key, read_stripe_key
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.settings import KioskSettings
from tangleway.records import RecordSettings
from tangleway.runtime import Runtime, end_tasks
from tangleway.runtime.accounts import ReceiptBook
from tangleway.settings import load


def check_currency(currency: Currency) -> None:
    """Check that bank cards can pay in a network's currency.

    Raises:
        InputError: They cannot.
    """
    if not currency:
        raise InputError(
            "bank cards need a network with a currency: set one with tangleway ledger currency"
            " FOLDER CODE"
        )
    if currency.code in WITHOUT_CENTS:
        raise InputError(f"Stripe counts {currency.code} without cents: remove stripe_key_file")


@asynccontextmanager
async def bank_payments(
    settings: KioskSettings, runtime: Runtime, cards: PrepaidCards
) -> AsyncIterator[BankPayments | None]:
    """Yield the payment service for bank cards and prepaid cards; None without a provider.

    Without a key, there is one only to end the test payments that are still open.

    Raises:
        InputError: The key file is invalid, the currency is unfit, or the settings name no
            provider although payments are open.
    """
    key = read_stripe_key(Path(settings.stripe_key_file)) if settings.stripe_key_file else ""
    if not key:
        saved = BankPaymentStore(runtime.journal)
        await saved.load()
        still_open = [each for each in await saved.unfinished() if each.is_open]
        if not still_open:
            yield None
            return
        if not all(each.has_test_money for each in still_open):
            raise InputError(
                "sales by bank card are still open: keep stripe_key_file until they have ended"
            )

    check_currency(runtime.currency)
    if is_test_key(key) and not settings.emulated:
        runtime.faults.add("stripe key", TEST_KEY())
        runtime.log.warning("bank cards pay with test money", reason=str(TEST_KEY()))
    async with ClientSession() as client:
        stripe = Stripe(client, address=settings.stripe_address, key=key, clock=runtime.clock)
        payments = BankPayments(runtime, stripe, cards)
        await payments.load()
        yield payments


@asynccontextmanager
async def bank_sales(
    kiosk: Kiosk, payments: BankPayments | None, runtime: Runtime, *, secret: bytes
) -> AsyncIterator[BankSales | None]:
    """Watch a kiosk's bank payments during an `async with` block; yield None if it takes none."""
    if payments is None:
        yield None
        return

    sales = BankSales(kiosk, payments, runtime, secret=secret)
    await sales.load()
    watching = asyncio.create_task(sales.run())
    try:
        yield None if payments.provider.mode is KeyMode.NO_KEY else sales
    finally:
        await end_tasks(watching)


@asynccontextmanager
async def bank_books(
    kiosk: Kiosk, payments: BankPayments | None, runtime: Runtime, *, settings: KioskSettings
) -> AsyncIterator[BankBooks | None]:
    """Book refunds and disputes during an `async with` block; yield None without a provider."""
    if payments is None:
        yield None
        return

    book = ReceiptBook(Path(settings.data, "receipts"))
    zone = load(settings.records, RecordSettings).zone if settings.records else None
    books = BankBooks(runtime, payments, book, zone=zone, on_booked=kiosk.note_refunded)
    booking = asyncio.create_task(books.run())
    try:
        yield books
    finally:
        await end_tasks(booking)
