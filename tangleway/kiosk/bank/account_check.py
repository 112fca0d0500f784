"""Checks that a site's key and account at Stripe can take payments, before the first visitor."""

import asyncio
from pathlib import Path
from typing import Literal, NamedTuple

from aiohttp import ClientSession

from ledger_core import Currency, InputError, UnavailableError
from tangleway.kiosk.bank.page_check import try_page
from tangleway.kiosk.bank.provider import PageOrder
from tangleway.kiosk.bank.setup import check_currency
from tangleway.kiosk.bank.stripe import Stripe, StripeRefusalError
from tangleway.kiosk.bank.stripe_key import read_stripe_key
from tangleway.kiosk.settings import KioskSettings
from tangleway.runtime import SystemClock


class AccountFinding(NamedTuple):
    """The result of the check, in the doctor's terms."""

    standing: Literal["ok", "warning", "away", "failed"]
    text: str
    advice: str = ""


def check_account(settings: KioskSettings, currency: Currency) -> AccountFinding:
    """Test the key's permissions, open a payment page, and let it expire. No money moves."""
    try:
        check_currency(currency)
        return asyncio.run(_try_account(settings, currency))
    except InputError as error:
        return AccountFinding("failed", str(error))
    except StripeRefusalError as error:
        advice = error.message and f"Stripe says: {error.message}"
        return AccountFinding("away" if error.is_temporary else "failed", str(error), advice)
    except UnavailableError as error:
        advice = "check this machine's connection to the internet, and stripe_address"
        return AccountFinding("away", str(error), advice)


async def _try_account(settings: KioskSettings, currency: Currency) -> AccountFinding:
    key = read_stripe_key(Path(settings.stripe_key_file))
    clock = SystemClock()
    async with ClientSession() as client:
        stripe = Stripe(client, address=settings.stripe_address, key=key, clock=clock)
        order = PageOrder(
            key="",
            amount=max(currency.round_up(settings.up_to), stripe.minimum(currency.code or "")),
            currency=currency.code or "",
            title="tangleway doctor",
            note="This page only checks the account.",
            language=settings.language,
            return_address=settings.origin,
            until_us=0,
        )
        await stripe.check_key()
        await try_page(stripe, order, now_us=clock.now_us())
        if not await stripe.may_read_disputes():
            text = "visitors can pay, but the key may not read disputes"
            advice = "in Stripe's dashboard, let the key read Disputes"
            return AccountFinding("warning", text, advice)
    return AccountFinding("ok", f"Stripe has opened a payment page in {stripe.mode} mode")
