"""Finds the receipt that staff want to refund, and its sessions."""

import datetime as dt
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from ledger_core import RefusedError, UnavailableError
from ledger_core.units import US_PER_DAY
from tangleway.cli.receipt.books import books_near, numbered_receipt
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime.accounts import KIOSK_REFUNDS_US, SaleDocument, receipt_id

ID_DIGITS_MIN = 6
"""The shortest start of an id that is looked up in a book of receipts."""


def find_receipt(typed: str, *, near: Iterable[Path | None]) -> SaleDocument | None:
    """Return the receipt with a number or an id; None if no book near some paths has that id.

    Raises:
        InputError: No receipt has this number, or an earlier release has given it twice.
    """
    books = books_near(near)
    name = receipt_id(typed)
    if (numbered := numbered_receipt(typed, books)) is not None or len(name) < ID_DIGITS_MIN:
        return numbered
    found: dict[str, SaleDocument] = {}
    for book in books:
        with suppress(UnavailableError):  # The seller's own journal is enough for a refund.
            found |= {each.sale: each for each in book.of_session(name) if each.is_receipt}
    return found.popitem()[1] if len(found) == 1 else None


def sessions_to_refund(issued: SaleDocument) -> list[str]:
    """Return the short ids of all sessions on a receipt.

    Raises:
        RefusedError: The kiosk could no longer pass the refund on to its visitor.
    """
    age = dt.datetime.now(dt.UTC) - issued.dated
    if issued.site and age > dt.timedelta(microseconds=KIOSK_REFUNDS_US):
        unless = ", unless Stripe's dashboard shows a refund or a dispute"
        raise RefusedError(
            f"a kiosk can refund a sale only for {KIOSK_REFUNDS_US // US_PER_DAY} days: pay the"
            f" visitor yourself{unless if issued.payment_id else ''}"
        )
    return [each[:RECEIPT_NUMBER_DIGITS] for each in issued.sessions]
