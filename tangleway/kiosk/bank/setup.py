"""Starts payments by bank card for a kiosk whose settings ask for them."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from aiohttp import ClientSession

from ledger_core import InputError
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.records import PAYMENT_NOTE, BankPayment
from tangleway.kiosk.bank.sales import BankSales
from tangleway.kiosk.bank.stripe import WITHOUT_CENTS, Stripe, read_stripe_key
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.settings import KioskSettings
from tangleway.runtime import JournalNotes, Runtime, end_tasks


@asynccontextmanager
async def bank_payments(
    settings: KioskSettings, runtime: Runtime, cards: PrepaidCards
) -> AsyncIterator[BankPayments | None]:
    """Yield the payment service for bank cards and prepaid cards; None without a provider.

    Raises:
        InputError: The key file is invalid, the currency is unfit, or the settings name no
            provider although payments are open.
    """
    if not settings.stripe_key_file:
        saved = await JournalNotes(runtime.journal, PAYMENT_NOTE, BankPayment).all()
        if any(each.payment_id and not each.closed_us for each in saved.values()):
            raise InputError(
                "sales by bank card are still open: keep stripe_key_file until they have ended"
            )
        yield None
        return

    key = read_stripe_key(Path(settings.stripe_key_file))
    if not runtime.currency:
        raise InputError(
            "bank cards need a network with a currency: set one with tangleway ledger currency"
        )
    if runtime.currency.code in WITHOUT_CENTS:
        raise InputError(
            f"Stripe counts {runtime.currency.code} without cents: remove stripe_key_file"
        )
    async with ClientSession() as client:
        stripe = Stripe(client, address=settings.stripe_address, key=key, clock=runtime.clock)
        payments = BankPayments(runtime, stripe, cards)
        await payments.refunds.load()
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
        yield sales
    finally:
        await end_tasks(watching)
