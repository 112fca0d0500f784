"""A buyer's copy of an issued receipt, made from the proof of its payment alone."""

from msgspec.structs import replace

from ledger_core import Currency, InputError
from tangleway.negotiation import ElementKind, Service
from tangleway.negotiation.messages import IssuedReceipt
from tangleway.records import (
    FinishedSession,
    ReceiptLine,
    RecordSettings,
    TaxSettings,
    included_taxes,
    sales_receipt,
)
from tangleway.records.finished import moment
from tangleway.records.sales_receipts import receipt_date
from tangleway.runtime.accounts import SaleDocument, split_number


def buyers_copy(session: FinishedSession, issued: IssuedReceipt, money: Currency) -> SaleDocument:
    """Return the receipt with the number, seller and taxes that the seller has signed.

    Raises:
        InputError: The seller has signed a tax rate or a time zone that does not exist.
    """
    try:
        taxes = tuple(TaxSettings(name=name, percentage=rate) for name, rate in issued.taxes)
        seller = RecordSettings(operator=issued.seller, time_zone=issued.time_zone, taxes=taxes)
    except ValueError as error:
        raise InputError(f"the seller's data is invalid ({error}): ask it for a copy") from error

    money = money or Currency.announced(issued.currency)
    if 0 <= issued.total < money.round(session.paid):  # The proof lacks a returned advance.
        session = replace(session, paid=issued.total)
    content = sales_receipt(session, seller, money)
    if session.service is Service.PARK and issued.total > content.total:
        earlier = ReceiptLine(kind=ElementKind.TIME, amount=issued.total - content.total)
        content = replace(content, lines=(earlier, *content.lines), total=issued.total)

    if issued.parked_us:
        started, ended = (moment(each).astimezone(seller.zone) for each in issued.parked_us)
        content = replace(content, started=started, ended=ended)

    series, number = split_number(issued.number) or ("", 0)
    return SaleDocument(
        sale=session.dialogue.hex(),
        sessions=(session.dialogue.hex(),),
        content=replace(
            content,
            address=issued.address,
            tax_numbers=issued.tax_numbers,
            note=issued.note,
            taxes=included_taxes(content.total, taxes, money),
        ),
        dated=receipt_date(session, seller),
        series=series,
        running_number=number,
    )
