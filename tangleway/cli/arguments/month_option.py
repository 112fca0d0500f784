"""Reads the option `--month`."""

import calendar
import datetime as dt

from ledger_core import InputError
from tangleway.accounting.sold_sessions import Days


def days_of_month(typed: str | None, zone: dt.tzinfo | None, *, default: dt.date) -> Days:
    """Return the days of a month; without a text, of the month that has the day `default`.

    Raises:
        InputError: The text is no month.
    """
    try:
        first = default.replace(day=1) if typed is None else dt.date.fromisoformat(f"{typed}-01")
    except ValueError as error:
        raise InputError(f"{typed!r} is no month: write --month {default:%Y-%m}") from error
    return Days(first, first.replace(day=calendar.monthrange(first.year, first.month)[1]), zone)
