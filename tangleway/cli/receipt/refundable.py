"""Finds the receipt that staff want to refund, and its sessions."""

import datetime as dt
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from ledger_core import RefusedError, UnavailableError
from ledger_core.units import US_PER_DAY
from tangleway.alerts.staff_link import KIOSK_SOCKET
from tangleway.cli.receipt.books import books_near, numbered_receipt
from tangleway.operations.sites.layout import whole_site
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime.accounts import KIOSK_REFUNDS_US, SaleDocument, receipt_id

ID_DIGITS_MIN = 6
"""The shortest start of an id that is looked up in a book of receipts."""


def find_receipt(typed: str, *, near: Iterable[Path | None]) -> SaleDocument | None:
    """Return the receipt with a number or an id; None if no book near some paths has that id.

    Raises:
        InputError: No receipt has this number, or two books of 0.2.0 have given it.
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


def kiosk_to_ask(issued: SaleDocument | None, site: Path) -> dict[str, str]:
    """Return the field `kiosk` for a refund at a separate seller, if a bank card has paid.

    The sellers of a whole site know their kiosk, so their commands need no such field.
    """
    if issued is not None and issued.payment_id and not whole_site(site):
        for book in books_near([site]):
            with suppress(UnavailableError):
                if book.of_sale(issued.sale):
                    return {"kiosk": str(book.file.parent.with_name(KIOSK_SOCKET))}
    return {}


def sessions_to_refund(issued: SaleDocument, site: Path) -> list[str]:
    """Return the short ids of all sessions on a receipt.

    Args:
        site: The seller's settings file or folder.

    Raises:
        RefusedError: The kiosk could no longer pass the refund on to its visitor.
    """
    age = dt.datetime.now(dt.UTC) - issued.dated
    is_old = issued.site and age > dt.timedelta(microseconds=KIOSK_REFUNDS_US)
    # A kiosk keeps its bank payments forever.
    if is_old and not (issued.payment_id and (whole_site(site) or kiosk_to_ask(issued, site))):
        remedy = "pay the visitor yourself"
        if issued.payment_id:
            remedy = "refund it in Stripe's dashboard, and the kiosk books that"
        days = KIOSK_REFUNDS_US // US_PER_DAY
        raise RefusedError(f"a kiosk can refund a sale only for {days} days: {remedy}")
    return [each[:RECEIPT_NUMBER_DIGITS] for each in issued.sessions]
