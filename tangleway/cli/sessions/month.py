"""The verb `sessions month`: writes a month's workbook for the accountant."""

import datetime as dt
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated

import typer
from typer import Option

from ledger_core import CheckFailedError, InputError, RefusedError, UnavailableError
from tangleway.accounting.month_end.parts import Part
from tangleway.accounting.month_end.receipts import MonthReceipts
from tangleway.accounting.month_end.town_part import (
    BOOK,
    SellerStatement,
    read_statement,
    town_part,
)
from tangleway.accounting.month_end.unsold_energy import unsold_energy
from tangleway.accounting.month_end.workbook import MonthWorkbook
from tangleway.accounting.sales_accounts import AccountTables
from tangleway.accounting.sales_files import SalesFiles
from tangleway.accounting.sold_sessions import Days, Detail, SoldSessions
from tangleway.basics.paused_collection import paused_collection
from tangleway.basics.terminal_lines import say
from tangleway.basics.text_table import table_lines
from tangleway.basics.visible_text import visible
from tangleway.basics.workbooks import SalesTable
from tangleway.cli.arguments.month_option import days_of_month
from tangleway.cli.ledger.cash_out import owner_at
from tangleway.cli.receipt.books import kiosk_folder, records_near
from tangleway.cli.sessions.reading import (
    TimeZone,
    books_of,
    check_books,
    chosen_zone,
    read_accounts,
    sellers_at,
)
from tangleway.cli.terminal.table_output import write_sheets
from tangleway.cli.wallet.node import run_with_node
from tangleway.node import LedgerClient
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.folders.owners_network import network_at
from tangleway.operations.folders.treasury_keys import treasury_keys
from tangleway.operations.sites.layout import whole_site
from tangleway.records.listed_sales import PaymentWay
from tangleway.runtime import JournalReader
from tangleway.wallet import Teller

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command("month", epilog="Example: tangleway sessions month mill --month 2026-11")
def close_month(
    *,
    data: Annotated[
        Path,
        Option(
            metavar="DIR",
            help="A site's folder (default: the current one), or a seller's settings file.",
        ),
    ],
    month: Annotated[
        str | None, Option(metavar="YYYY-MM", help="The month; default: the last whole one.")
    ] = None,
    output: Annotated[
        Path | None,
        Option("-o", "--output", metavar="FILE", help="The workbook; default: SITE-YYYY-MM.xlsx."),
    ] = None,
    time_zone: TimeZone = "",
) -> None:
    """Write a month's workbook for the accountant.

    Compares the receipts with members' accounts, prepaid cards, Stripe and the ledger, and changes
    none of them. The exit code is 6 for a difference, and 3 if something could not be checked.
    """
    if output and output.suffix.lower() != ".xlsx":
        raise InputError(f"{output} is no workbook: name a file that ends in .xlsx")
    sellers, currency = sellers_at([data])
    adopt_currency(currency)
    seller = records_near(data)
    with SoldSessions(sellers, (), Days(zone=chosen_zone(time_zone, seller))) as unread:
        zone = unread.days.zone
        name = next(filter(None, unread.seller_names.values()), "site")
    today = dt.datetime.now(zone).date()
    days = days_of_month(month, zone, default=today.replace(day=1) - dt.timedelta(days=1))
    if days.first and days.first > today:
        raise InputError(f"{month} has not begun: name an earlier month")
    check_books(sellers)
    books = books_of(sellers, near=[data])
    journals = [each.journal for each in sellers if each.journal.is_file()]

    with paused_collection():
        sales, tables = read_accounts(
            sellers, days, seller, paths=[data], books=books, detail=Detail.PRICES
        )
        receipts = MonthReceipts(tables.movements, books, days=days, currency=currency)
        parts = [*_town_parts(data, sellers, receipts), *_kiosk_parts(data, receipts, tables)]
        unsold = unsold_energy(journals, days)
        workbook = MonthWorkbook(tables, receipts, parts, unsold=unsold, missing=sales.missing)
        title = (seller and seller.operator) or name
        is_over = days.last is not None and days.last < today
        sheets = workbook.sheets(title=title if is_over else f"{title}, until {today}")

    output = output or Path(f"{name}-{days.first:%Y-%m}.xlsx")
    write_sheets(sheets, output)
    hint = "Amounts include taxes, apart from net. The workbook explains these lines."
    say(*_summary_lines(sheets[0]), "", hint, f"wrote {output}")
    _report(workbook)


def _town_parts(data: Path, sellers: Sequence[SalesFiles], receipts: MonthReceipts) -> list[Part]:
    """Return the part for the ledger, unless only the site's own kiosk has paid on that."""
    site = whole_site(data)
    has_sales = any(each.payment is PaymentWay.TOWN for each in receipts.movements)
    if site and site.has_own_ledger and not has_sales:
        return []
    dialogues: dict[str, str] = {}
    for each in sellers:
        if each.journal.is_file():
            with JournalReader(each.journal) as journal:
                dialogues |= journal.sales_by_transaction()
    keys = {pair.public_key: pair for each in sellers for pair in each.key_pairs}
    if not keys:
        why = "the seller's key cannot be read: run this command as the site's user"
        return [Part(PaymentWay.TOWN, BOOK, unchecked=why)]

    async def read(client: LedgerClient, _: Teller) -> SellerStatement:
        for pair in keys.values():
            client.prove(pair)
        treasuries = await treasury_keys(client, folder)
        return await read_statement(
            client, keys, treasuries=treasuries, sales=dialogues, receipts=receipts
        )

    try:
        network, folder = network_at(site.folder) if site else owner_at(data)[:2]
        statement = run_with_node(network.node, network.name, read)
    except (InputError, RefusedError, UnavailableError) as error:
        return [Part(PaymentWay.TOWN, BOOK, unchecked=str(error))]
    return [town_part(statement, receipts, dialogues)]


def _kiosk_parts(data: Path, receipts: MonthReceipts, tables: AccountTables) -> list[Part]:
    """Return the parts for members and cards, if the seller has a kiosk that has run."""
    beside = sorted((data if data.is_dir() else data.parent).glob("*.toml"))
    site = whole_site(data)
    path = data if site else next(filter(kiosk_folder, beside), None)
    folder = site.kiosk_data if site else path and kiosk_folder(path)
    if path is None or folder is None or not (folder / "journal.db").is_file():
        why = "the kiosk's journal is not here: name the site's folder, or restore it"
        ways = (each for each in PaymentWay if each is not PaymentWay.TOWN)
        return [Part(each, "", unchecked=why) for each in ways if receipts.revenue(each)]

    from tangleway.accounting.month_end.kiosk_parts import KioskParts  # The kiosk is an add-on.
    from tangleway.cli.kiosk.desk import kiosk_settings

    kiosk = KioskParts(kiosk_settings(path), receipts)
    return list(filter(None, (kiosk.members(tables), kiosk.prepaid_cards(), kiosk.bank_cards())))


def _summary_lines(summary: SalesTable) -> Iterator[str]:
    """Yield the first sheet without its explanations, and with each part's name only once."""
    rows = [summary.head[:-1]]
    before = ""
    for part, *cells, _ in summary.rows:
        rows.append(tuple(visible(str(each)) for each in ("" if part == before else part, *cells)))
        before = str(part)
    yield from table_lines(rows, numbers=summary.head[2:])


def _report(workbook: MonthWorkbook) -> None:
    """Name each difference, and each part that was not checked, and fail if there is one."""
    for way, each in workbook.differences:
        say(visible(f"{way}, {each.item}: {each.explanation}"))
    for name, why in workbook.unchecked:
        say(visible(f"{name}, not checked: {why}"))
    if workbook.differences:
        raise CheckFailedError(f"the month has {workbook.result}: show each to your accountant")
    if workbook.unchecked:
        raise UnavailableError(f"{workbook.result}: fix the cause, and repeat this command")
