"""The book of a kiosk's prepaid cards as a table for accountants."""

import datetime as dt
from decimal import Decimal

from ledger_core import TOKEN, currency_in_use
from tangleway.accounting.sold_sessions import Days
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.kiosk import CardBook

HEAD = ("time", "card", "booking", "amount", "owed", "currency", "into", "by", "reason")


def bookings_table(
    book: CardBook,
    *,
    since: dt.date | None,
    until: dt.date | None,
    zone: dt.tzinfo | None,
    number: str = "",
) -> SalesTable:
    """Return the bookings of some days, each with what all cards were owed afterwards.

    Args:
        number: Only the bookings of the card with this number.
    """
    days = Days(since, until, zone)
    times_us = days.times_us
    currency = currency_in_use().code or "tokens"
    owed = 0
    rows = list[tuple[Cell, ...]]()
    for each in book.bookings:
        owed += each.owed_change
        if each.at_us in times_us and (not number or number in each.numbers):
            card, into = each.numbers
            sums = (Decimal(each.amount) / TOKEN, Decimal(owed) / TOKEN)
            rest = (currency, into, each.by, each.reason)
            rows.append((days.cell(each.at_us), card, each.kind, *sums, *rest))
    return SalesTable("bookings", HEAD, rows, has_cents=True)
