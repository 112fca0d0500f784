"""Reads from Stripe what a kiosk's payments have brought in, to compare it with the receipts."""

import asyncio
from collections.abc import Iterator, Sequence
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from aiohttp import ClientSession

from ledger_core import InputError
from ledger_core.units import US_PER_DAY
from tangleway.alerts.kinds.bank import DISPUTES_UNREAD
from tangleway.kiosk.bank.provider import KeyMode, Repayments
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.repayments import KnownRepayments
from tangleway.kiosk.bank.stripe import Stripe
from tangleway.kiosk.bank.stripe_key import read_stripe_key
from tangleway.kiosk.settings import KioskSettings
from tangleway.runtime import SystemClock


class EntryKind(StrEnum):
    """What has moved money at Stripe."""

    CAPTURE = "capture"
    REFUND = "refund"
    DISPUTE = "dispute"
    OPEN_DISPUTE = "open dispute"


class StripeEntry(NamedTuple):
    """Money that has reached the account at Stripe, or has left it, without fees."""

    at_us: int
    kind: EntryKind
    amount: int
    """Negative if it has left. [base units]"""
    payment_id: str
    id: str
    """The id of a refund or a dispute."""
    dialogues: tuple[str, ...]
    """Those of its payment; none if the kiosk's journal lacks that."""


def stripe_entries(
    settings: KioskSettings, payments: Sequence[BankPayment], times_us: range
) -> tuple[list[StripeEntry], str]:
    """Return the entries of some real payments, and what could not be read, if anything.

    Captures within `times_us` have Stripe's sum, and the others the kiosk's. Sites may share an
    account, so a capture that the kiosk does not know counts only if it names one of its sellers.

    Raises:
        InputError: There is no key that can read these payments.
        UnavailableError: Stripe does not answer, or refuses the key.
    """
    key = read_stripe_key(Path(settings.stripe_key_file)) if settings.stripe_key_file else ""
    return asyncio.run(_read(settings, payments, times_us, key=key))


async def _read(
    settings: KioskSettings, payments: Sequence[BankPayment], times_us: range, *, key: str
) -> tuple[list[StripeEntry], str]:
    parts = [(each, part) for each in payments for part in each.parts if not part.has_test_money]
    opened_us = [part.opened_us for each, part in parts if each.closed_us in times_us]
    async with ClientSession() as client:
        stripe = Stripe(client, address=settings.stripe_address, key=key, clock=SystemClock())
        if stripe.mode is not KeyMode.LIVE:
            if opened_us or (parts and stripe.mode is KeyMode.TEST):
                raise InputError("Stripe cannot be asked: save its live key in stripe_key_file")
            return [], ""
        since_us = min([times_us.start, *opened_us]) - US_PER_DAY  # The clocks may differ.
        captures = await stripe.captures_between(since_us, times_us.stop + US_PER_DAY)
        known = KnownRepayments(stripe)
        await known.read_all(first_payment_us=min([since_us, *(it.opened_us for _, it in parts)]))

    entries: list[StripeEntry] = []
    for payment, part in parts:
        found = captures.pop(part.payment_id, None)
        captured = part.captured or part.taken
        if payment.closed_us in times_us:
            captured = found.amount if found else 0
        name = part.payment_id
        capture = StripeEntry(payment.closed_us, EntryKind.CAPTURE, captured, name, "", ())
        entries += _entries(capture._replace(dialogues=payment.dialogues), known.of(part))

    sellers = {each.partition("@")[0] for each in settings.sellers}
    for name, found in captures.items():
        if found.created_us in times_us and not sellers.isdisjoint(found.title.split(",")[:1]):
            capture = StripeEntry(found.created_us, EntryKind.CAPTURE, found.amount, name, "", ())
            entries += _entries(capture, known.listed_for(name))
    return entries, "" if known.may_read_disputes else str(DISPUTES_UNREAD())


def _entries(capture: StripeEntry, found: Repayments) -> Iterator[StripeEntry]:
    """Yield a payment's capture, and all that has gone back."""
    if capture.amount:
        yield capture
    for refund in found.refunds:
        if refund.paid:
            yield capture._replace(
                at_us=refund.created_us, kind=EntryKind.REFUND, amount=-refund.paid, id=refund.id
            )
    for each in found.disputes:
        if each.withdrawn:
            kind = EntryKind.OPEN_DISPUTE if each.is_open else EntryKind.DISPUTE
            yield capture._replace(
                at_us=each.created_us, kind=kind, amount=-each.withdrawn, id=each.id
            )
