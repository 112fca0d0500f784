"""Finds the sellers, books and kiosks at some paths, alike for exports, lists and the dashboard."""

import datetime as dt
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Annotated, NamedTuple, Self

from typer import Option

from ledger_core import Currency, InputError
from tangleway.accounting.movements import movements_of
from tangleway.accounting.sales_accounts import AccountTables
from tangleway.accounting.sales_files import SalesFiles
from tangleway.accounting.sales_list import SalesList
from tangleway.accounting.sold_sessions import Days, Detail, SoldSessions
from tangleway.basics.terminal_lines import remark
from tangleway.cli.receipt.books import books_near, kiosk_journals, records_near
from tangleway.negotiation import Service
from tangleway.operations.folders.network_currency import (
    AGENTS,
    journals_currency,
    settings_currency,
)
from tangleway.operations.folders.own_sales import sales_files
from tangleway.operations.sites.layout import whole_site
from tangleway.records import RecordSettings
from tangleway.runtime.accounts import ReceiptBook, noted_books, zone_named

DAY = "%Y-%m-%d"
"""Format of a day."""

SalesPaths = Annotated[
    list[Path],
    Option(
        metavar="DIR",
        help="A site's folder (default: the current one), an agent's settings file or data folder,"
        " a run's folder, or a journal. Repeat it for several sellers.",
    ),
]

TimeZone = Annotated[
    str, Option(metavar="NAME", help="Time zone of days and times; default: the site's.")
]


class ListedFiles(NamedTuple):
    """The files from which an owner's sales are listed."""

    sellers: list[SalesFiles]
    currency: Currency
    books: list[Path]
    """The folders of the books of receipts."""
    kiosks: list[Path]
    zone: dt.tzinfo | None

    @classmethod
    def at(cls, paths: Sequence[Path], *, time_zone: str = "") -> Self:
        """Find the files at the paths of `--data`.

        Raises:
            InputError: A path has no seller, or the time zone does not exist.
        """
        sellers, currency = sellers_at(paths)
        books = [each.file.parent for each in books_of(sellers, near=paths)]
        kiosks = kiosk_journals([*(each.journal for each in sellers), *paths])
        return cls(sellers, currency, books, kiosks, chosen_zone(time_zone, records_near(paths[0])))

    def sales_list(self) -> SalesList:
        books = [ReceiptBook(each) for each in self.books]
        return SalesList(self.sellers, books=books, kiosks=self.kiosks, zone=self.zone)


def sellers_at(paths: Sequence[Path]) -> tuple[list[SalesFiles], Currency]:
    """Return the files of the sellers at all paths, each once, and their common currency."""
    sellers: dict[Path, SalesFiles] = {}
    currencies = set[Currency]()
    for path in paths:
        found = sales_files(path)
        currencies.add(_currency_of(path, found))
        for each in found:
            sellers.setdefault(each.journal.resolve(), each)

    if len(currencies) > 1:
        raise InputError("these sellers have different currencies: export each one by itself")
    return list(sellers.values()), currencies.pop()


def read_accounts(
    sellers: Sequence[SalesFiles],
    days: Days,
    seller: RecordSettings | None,
    *,
    paths: Sequence[Path],
    books: Sequence[ReceiptBook],
    detail: Detail,
) -> tuple[SoldSessions, AccountTables]:
    """Read all sales of some days; `paths` are those of the option `--data`."""
    kiosks = partial(kiosk_journals, [*(each.journal for each in sellers), *paths])
    has_several = len(sellers) > 1
    has_names = len(paths) > 1 or (has_several and whole_site(paths[0]) is not None)
    with SoldSessions(sellers, list(Service), days, detail=detail) as sales:
        movements = movements_of(
            sales, has_folders=has_several, has_names=has_names, books=books, kiosks=kiosks
        )
    return sales, AccountTables(movements, seller)


def check_books(sellers: Sequence[SalesFiles]) -> None:
    """Check that the sellers have their books. A journal that was copied alone only gets a warning.

    Raises:
        InputError: A book is missing from its folder.
    """
    for book in noted_books([each.journal for each in sellers]):
        if not book.exists():
            problem = f"{book.file} is missing, which has the numbers and the VAT of past sales"
            if book.file.parent.is_dir():
                raise InputError(
                    f"{problem}: bring it back from your backup with tangleway restore FOLDER"
                )
            remark(f"tangleway: WARNING: {problem}")


def books_of(sellers: Sequence[SalesFiles], *, near: Sequence[Path | None]) -> list[ReceiptBook]:
    """Return the sellers' books of receipts."""
    return books_near(
        [*(path for each in sellers for path in (each.receipts, each.journal)), *near]
    )


def _currency_of(data: Path, sellers: Sequence[SalesFiles]) -> Currency:
    """Return the network's currency, by the option `--data` and the files found there."""
    if (layout := whole_site(data)) is not None and layout.currency:
        return layout.currency
    stated = settings_currency(data if data.suffix == ".toml" else data / AGENTS)
    journals = [each.journal for each in sellers]
    return stated or settings_currency(journals[0].parent / AGENTS) or journals_currency(journals)


def chosen_zone(option: str, seller: RecordSettings | None) -> dt.tzinfo | None:
    """Return the time zone that the user has chosen; None for the site's."""
    try:
        return zone_named(option) or (seller.zone if seller else None)
    except ValueError as error:
        raise InputError(str(error)) from error
