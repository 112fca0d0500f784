"""Sales for accountants: a row for each sale, and totals.

Sums and days are the same as on the dashboard: payments on the ledger, in this machine's local
time.
"""

import csv
import datetime as dt
import io
from collections.abc import Callable, Iterable, Iterator, Sequence
from decimal import Decimal
from pathlib import Path
from typing import NamedTuple

from ledger_core import TOKEN
from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.negotiation import SERVICES, ElementKind, Memory, Service
from tangleway.records import FinishedSession
from tangleway.runtime import Entry, JournalReader

WH_PER_KWH = 1_000

Cell = str | int | Decimal | dt.datetime
"""A cell's value; numbers and times remain such in a workbook."""


class SalesTable(NamedTuple):
    name: str
    head: tuple[str, ...]
    """The table's column headings."""
    rows: Sequence[tuple[Cell, ...]]
    has_cents: bool = False
    """Whether numbers with two decimals are money, which shows both decimals."""


class AccountedSale(NamedTuple):
    """A paid sale."""

    began: dt.datetime
    """When the buyer started the negotiation."""
    ended: dt.datetime
    """When the sale was paid, in local time."""
    site: str
    """Name of the folder with the seller's journal, if sales come from several journals; else
    empty."""
    place: str
    """Outlet, bay or gate."""
    service: Service
    kwh: Decimal
    """Energy delivered. [kWh]"""
    hours: Decimal
    """Time for which a place was rented. [h]"""
    fee: Decimal
    """One-time fee at the start. [tokens]"""
    price: Decimal
    """Price of one unit of the delivery. [tokens]"""
    least: Decimal
    """Minimum price that the seller charges for any sale. [tokens]"""
    paid: Decimal
    """Amount paid on the ledger. [tokens]"""
    returned: Decimal
    """Amount refunded later. [tokens]"""
    buyer: str
    """The buyer's account key, hexadecimal."""
    session: str
    """The dialogue's id, which is also the name of its receipt."""
    advance: Decimal = Decimal(0)
    """The part of `paid` and of `returned` that was an advance. [tokens]"""


SALE_HEAD = (
    *("began", "ended", "site", "place", "service", "kWh", "hours"),
    *("start fee", "price", "at least", "tokens", "given back", "buyer", "session"),
)
"""Column headings of the table of sales. The column "price" has the price per kWh, hour or
passage."""

TOTAL_HEAD = ("sales", "kWh", "hours", "tokens", "given back")
"""Column headings of the table of totals; the first column, with the period, comes before these."""

PERIODS: dict[str, Callable[[AccountedSale], str]] = {
    "day": lambda sale: f"{sale.ended:%Y-%m-%d}",
    "week": lambda sale: f"{sale.ended:%G-W%V}",
    "month": lambda sale: f"{sale.ended:%Y-%m}",
    "outlet": lambda sale: ": ".join(dict.fromkeys(filter(None, (sale.site, sale.place)))),
}
"""Ways to group sales for totals: each function returns the group of a sale."""


def accounted_sales(
    journals: Sequence[Path],
    *,
    since: dt.date | None,
    until: dt.date | None,
    zone: dt.tzinfo | None = None,
) -> list[AccountedSale]:
    """Return all paid sales from some journals, oldest first.

    Args:
        journals: The journals' files; their agents may be running.
        since: The first day; None: from the beginning.
        until: The last day; None: until today.
        zone: The time zone of days and times; None for this machine's.

    Raises:
        JournalUnavailableError: A journal cannot be read.
        JournalDamagedError: A journal is damaged.
    """
    since_us = _midnight_us(since, zone) if since else 0
    until_us = _midnight_us(until + dt.timedelta(days=1), zone) if until else 1 << 62
    sales: dict[str, AccountedSale] = {}
    for file in journals:
        site = file.absolute().parent.name if len(journals) > 1 else ""
        with JournalReader(file) as journal:
            for service in Service:
                for known in journal.sales(service, since_us=since_us, until_us=until_us):
                    entry = journal.session(known.dialogue)
                    if entry is not None and entry.paid:
                        sales[entry.dialogue] = _accounted_sale(entry, site, zone)
    return sorted(sales.values(), key=lambda sale: (sale.ended, sale.session))


def sales_table(sales: Iterable[AccountedSale]) -> SalesTable:
    """Return a row for each sale."""
    rows = [(_clock_time(sale.began), _clock_time(sale.ended), *sale[2:-1]) for sale in sales]
    return SalesTable("sales", SALE_HEAD, rows)


def totals_table(sales: Iterable[AccountedSale], by: str) -> SalesTable:
    """Return the totals of sales.

    Args:
        by: One of `PERIODS`.
    """
    rows = [(name, *_totals(group)) for name, group in grouped_sales(sales, by).items()]
    return SalesTable(by, (by, *TOTAL_HEAD), rows)


def grouped_sales(sales: Iterable[AccountedSale], by: str) -> dict[str, list[AccountedSale]]:
    """Return sales by one of `PERIODS`, in order."""
    groups: dict[str, list[AccountedSale]] = {}
    for sale in sales:
        groups.setdefault(PERIODS[by](sale), []).append(sale)
    return dict(sorted(groups.items()))


def csv_text(table: SalesTable) -> str:
    """Return a table as comma-separated values (RFC 4180, but with plain line ends)."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    for row in (table.head, *table.rows):
        writer.writerow(map(_csv_cell, row))
    return text.getvalue()


def _csv_cell(cell: Cell) -> Cell:
    """Return a number without an exponent, and a text that no spreadsheet takes for a formula."""
    if isinstance(cell, str) and cell.startswith(("=", "+", "-", "@", "\t", "\r")):
        return f"'{cell}"
    return f"{cell:f}" if isinstance(cell, Decimal) else cell


def _totals(sales: list[AccountedSale]) -> Iterator[Cell]:
    yield len(sales)
    for field in ("kwh", "hours", "paid", "returned"):
        yield _without_zeros(sum((getattr(sale, field) for sale in sales), Decimal()))


def _accounted_sale(entry: Entry, site: str, zone: dt.tzinfo | None) -> AccountedSale:
    """Return a sale from its journal entry."""
    memory, service = Memory.decode(entry.snapshot), Service(entry.service)
    tariff = None if memory.terms is None else memory.terms.tariff
    about = SERVICES[service]
    fee = 0 if tariff is None or about.paid_at_once else tariff.price(ElementKind.FLAT)
    is_energy, is_time = about.unit == "Wh", about.unit == "s"
    session = FinishedSession.of(memory, closed_at_us=entry.changed_at_us)
    advance = session.paid - session.without_returned_advance().paid if session else 0

    return AccountedSale(
        began=_local_time(entry.opened_at_us, zone),
        ended=_local_time(entry.changed_at_us, zone),
        site=site,
        place=memory.terms.place if memory.terms else "",
        service=service,
        kwh=_in_units(entry.quantity if is_energy else 0, WH_PER_KWH),
        hours=_in_units(entry.quantity if is_time else 0, S_PER_HOUR),
        fee=_in_units(fee, TOKEN),
        price=_in_units(0 if tariff is None else tariff.price(about.priced_by), TOKEN),
        least=_in_units(0 if tariff is None else tariff.minimum, TOKEN),
        paid=_in_units(entry.paid, TOKEN),
        returned=_in_units(memory.credited, TOKEN),
        buyer=entry.partner,
        session=entry.dialogue,
        advance=_in_units(advance, TOKEN),
    )


def _in_units(number: int, unit: int) -> Decimal:
    """Return a number divided by a unit, rounded to six decimals."""
    return _without_zeros(round(Decimal(number) / unit, 6))


def _without_zeros(number: Decimal) -> Decimal:
    """Return a number without trailing zeros."""
    return number.normalize() + Decimal(0)


def _clock_time(moment: dt.datetime) -> dt.datetime:
    """Return a time as a clock shows it: in whole seconds, and without a zone."""
    return moment.replace(microsecond=0, tzinfo=None)


def _local_time(at_us: int, zone: dt.tzinfo | None) -> dt.datetime:
    return dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC).astimezone(zone)


def _midnight_us(day: dt.date, zone: dt.tzinfo | None) -> int:
    """Return the start of a day in a time zone, or in the machine's. [µs since 1970]"""
    return round(dt.datetime.combine(day, dt.time(), zone).astimezone().timestamp() * US_PER_S)
