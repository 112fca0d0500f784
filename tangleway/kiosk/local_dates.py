"""The days of a kiosk, which are those of its place."""

import datetime as dt

from ledger_core.units import US_PER_S


def local_date(at_us: int, zone: dt.tzinfo | None) -> dt.date:
    """Return the date of a time in a zone; in the machine's for None."""
    return dt.datetime.fromtimestamp(at_us // US_PER_S, zone).date()
