"""The verb `ledger statement`: what the treasury owes to each seller and card holder."""

import asyncio
import datetime as dt
from functools import partial
from pathlib import Path
from typing import Annotated

import typer
from typer import Option

from ledger_core import InputError, Policy, RefusedError, format_money, log_key, parse_records
from tangleway.accounting.month_books import PRUNED, MonthBooks
from tangleway.accounting.sold_sessions import NEVER_US, Days
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.month_option import days_of_month
from tangleway.cli.arguments.options import Json
from tangleway.cli.ledger.credit import NetworkFolder
from tangleway.cli.ledger.statement_tables import Statement
from tangleway.cli.terminal.table_output import (
    PRINTED,
    TableFile,
    TableForm,
    TableFormat,
    format_of,
    write_sheets,
    write_table,
)
from tangleway.cli.wallet.node import run_with_node
from tangleway.node import LedgerClient
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.folders.network_folder import KnownNetwork, current_broker
from tangleway.operations.folders.owners_network import network_at
from tangleway.operations.folders.reader_keys import auditor_key
from tangleway.operations.folders.treasury_keys import treasury_keys
from tangleway.operations.networks.account_names import AccountKind, AccountNames
from tangleway.operations.networks.advertised_names import advertised_names
from tangleway.operations.networks.cash_out_book import CashOut, CashOutBook
from tangleway.operations.networks.current_keys import CurrentKeys
from tangleway.runtime import SystemClock
from tangleway.runtime.accounts import zone_named
from tangleway.wallet import Teller

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger statement street --month 2026-11 -o november.xlsx")
def statement(
    folder: NetworkFolder,
    *,
    month: Annotated[
        str | None, Option(metavar="YYYY-MM", help="The month; default: this one so far.")
    ] = None,
    time_zone: Annotated[
        str, Option(metavar="ZONE", help="Where the month begins; default: this machine's zone.")
    ] = "",
    top_ups: Annotated[
        bool, Option("--top-ups", help="List each top-up with its reference; in CSV, only those.")
    ] = False,
    output: TableFile = PRINTED,
    form: TableForm = None,
    json: Json = False,
) -> None:
    """List what each seller and card holder has got, paid and is owed.

    Asks the network's node, and counts only final payments. The cash-outs that are still due, of
    any month, are listed with their references, for your bank transfers.
    """
    if json and (form or output != PRINTED):
        raise InputError("--json is printed: leave out -o and --format")
    days = _days_of(month, time_zone)
    network, folder = network_at(folder)
    adopt_currency(network.currency)

    names = AccountNames(folder)
    books, cash_outs, unconfirmed = read_treasury(network, folder, month_us=days.times_us)
    if unnamed := {*map(books.current_key, books.sellers)} - names.all().keys():
        broker = current_broker(folder, network)
        try:
            names.add_advertised(asyncio.run(advertised_names(broker, network.name, only=unnamed)))
        except InputError as error:
            remark(f"tangleway: new sellers have no names: {error}")

    result = Statement(
        books,
        names.all(),
        network=network.name,
        days=days,
        cash_outs=cash_outs,
        unconfirmed=unconfirmed,
    )
    if json:
        say_json({"schema": "tangleway.ledger.statement/1", **result.facts()}, indent=2)
    elif (form or format_of(output)) is TableFormat.XLSX:
        sheets = [result.accounts_table(), result.cash_outs_table()]
        sheets += [result.top_ups_table()] if top_ups else []
        sheets += [result.unconfirmed_table()] if unconfirmed else []
        write_sheets([*sheets, result.due_table()], output)
    elif form or output != PRINTED:
        write_table(result.top_ups_table() if top_ups else result.accounts_table(), output, form)
    else:
        say(*result.lines(with_top_ups=top_ups))
    if unconfirmed and not json and (form or output != PRINTED):
        remark(f"tangleway: {result.confirmation_advice()}")
    if output != PRINTED:
        say(f"wrote {output}")


def _days_of(month: str | None, time_zone: str) -> Days:
    try:
        zone = zone_named(time_zone)
    except ValueError as error:
        raise InputError(f"--time-zone: {error}") from error
    return days_of_month(month, zone, default=dt.datetime.now(zone).date())


def read_treasury(
    network: KnownNetwork, folder: Path, *, month_us: range | None
) -> tuple[MonthBooks, list[CashOut], dict[str, int]]:
    """Return a month's books, the cash-outs of all months, and `CashOutBook.unconfirmed`.

    The cash-outs are saved in the folder.

    Args:
        month_us: None if only the cash-outs are needed.
    """
    names = AccountNames(folder).all()
    sellers = [key for key, each in names.items() if each.kind == AccountKind.SELLER]
    times_us = range(NEVER_US, NEVER_US) if month_us is None else month_us
    read = partial(_read_books, folder=folder, month_us=times_us, sellers=sellers)
    node = network.node.asked_by(auditor_key(folder))
    books, cash_outs = run_with_node(node, network.name, read)
    try:
        CashOutBook(folder).save(cash_outs, is_whole=True)
    except InputError as error:
        remark(f"tangleway: the due cash-outs are not saved: {error}")
    unconfirmed = CashOutBook(folder).unconfirmed(cash_outs, current_key=books.current_key)
    return books, cash_outs, unconfirmed


async def _read_books(
    client: LedgerClient, teller: Teller, *, folder: Path, month_us: range, sellers: list[bytes]
) -> tuple[MonthBooks, list[CashOut]]:
    """Add up the final records that the node has; see `read_treasury`."""
    await teller.network_number()
    info = await client.info()
    finality = await client.checkpoint()
    end = finality.final_size if finality.quorum else info.size
    snapshot = None
    complete_us = 0
    if info.first:
        signed = await client.snapshot(
            client.policy or Policy(log_key(info.network, client.node_key))
        )
        oldest = await client.log(info.first)
        if signed is None or (oldest[0].at_us if oldest else signed[0].at_us) >= month_us.start:
            raise RefusedError(PRUNED)
        snapshot = signed[0]
        complete_us = oldest[0].at_us if oldest else snapshot.at_us
        end = max(end, signed[0].size)

    treasuries = await treasury_keys(client, folder)
    books = MonthBooks(month_us, treasuries=treasuries, snapshot=snapshot, sellers=sellers)
    keys = CurrentKeys(client, AccountNames(folder))
    for key, successor in (await keys.successors()).items():
        if info.first and key not in treasuries:
            books.add_successor(key, successor)
    position = info.first
    unsigned = 0
    unsigned_us = NEVER_US
    while position < max(end, info.size) and (batches := await client.log(position)):
        for batch in batches:
            records = parse_records(batch.records)
            final = records[: max(0, end - batch.first)]
            books.add(final, first=batch.first, at_us=batch.at_us)
            unsigned += len(records) - len(final) if batch.at_us < month_us.stop else 0
            if len(final) < len(records):
                unsigned_us = min(unsigned_us, batch.at_us)
            position = batch.first + len(records)
    await keys.save_replaced(books.current_key)
    if unsigned:
        remark(
            "tangleway: transactions that the validators have not signed yet are left out:"
            f" {unsigned}"
        )
    book = CashOutBook(folder)
    final_us = range(complete_us + 1, unsigned_us)
    now_us = SystemClock().now_us()
    for each in book.note_lost(
        books.all_cash_outs, genesis_id=info.genesis_id, times_us=final_us, now_us=now_us
    ):
        remark(
            f"tangleway: the ledger has lost the cash-out {each.reference}, which was paid on"
            f" {each.paid_on}, so its account has {format_money(each.amount)} too much: deduct that"
            " from its next bank transfer, and then remove the lost one with `ledger paid --undo`"
        )
    return books, book.merged(
        books.all_cash_outs, genesis_id=info.genesis_id, complete_us=complete_us
    )
