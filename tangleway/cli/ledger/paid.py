"""The verb `ledger paid`: records that the treasurer has paid cash-outs by bank."""

import datetime as dt
from collections.abc import Collection, Sequence
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError, RefusedError, format_money
from tangleway.accounting.sold_sessions import Days
from tangleway.basics.terminal_lines import say
from tangleway.cli.ledger.credit import NetworkFolder
from tangleway.cli.ledger.statement import read_treasury
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.folders.owners_network import network_at
from tangleway.operations.networks.cash_out_book import CashOut, CashOutBook
from tangleway.runtime import SystemClock

DAY = "%Y-%m-%d"

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger paid street 3f9a12c47b20")
def paid(
    folder: NetworkFolder,
    references: Annotated[
        list[str] | None,
        Argument(metavar="[REFERENCE]...", help="The cash-outs, as the statement lists them."),
    ] = None,
    *,
    until: Annotated[
        dt.datetime | None,
        Option(metavar="DAY", formats=[DAY], help="Instead, all that are due up to this day."),
    ] = None,
    on: Annotated[
        dt.datetime | None,
        Option(metavar="DAY", formats=[DAY], help="The day of the transfer; default: today."),
    ] = None,
    note: Annotated[str, Option(metavar="TEXT", help="A remark for the statement.")] = "",
    undo: Annotated[bool, Option("--undo", help="List them as due again.")] = False,
    confirm: Annotated[
        bool,
        Option(
            "--confirm",
            help="Instead, confirm after a restore that they are unpaid, so that they become due."
            " Without references: all, including future ones.",
        ),
    ] = False,
) -> None:
    """Record that you have paid cash-outs by bank.

    The statement then no longer lists them as due. The record stays in DIR, and no money moves.
    """
    if confirm and (until or on or note or undo):
        raise InputError("--confirm records no transfer: give it nothing but references")
    if not confirm and (bool(references) == bool(until) or (undo and until)):
        raise InputError("name the references from the statement, or record many with --until DAY")
    today = dt.datetime.now(dt.UTC).astimezone().date()
    if on and on.date() > today:
        raise InputError("--on is in the future: record a transfer after you have made it")
    network, folder = network_at(folder)
    adopt_currency(network.currency)
    _, cash_outs, unconfirmed = read_treasury(network, folder, month_us=None)

    book = CashOutBook(folder)
    now_us = SystemClock().now_us()
    if until:
        times_us = Days(last=until.date()).times_us
        chosen = [each for each in _due(cash_outs, unconfirmed) if each.at_us in times_us]
    elif references:
        chosen = _named(references, cash_outs, is_paid=undo)
    else:
        chosen = [each for each in cash_outs if each.reference in unconfirmed]
        book.give_all_clear(now_us=now_us)
    for each in chosen:
        if confirm:
            each.confirmed_us = now_us
        else:
            each.paid_on = None if undo else (on.date() if on else today)
            each.note = "" if undo else note
    book.save(chosen)
    if undo or unconfirmed:  # One that the ledger has lost does not become due.
        _, cash_outs, unconfirmed = read_treasury(network, folder, month_us=None)

    listed = {each.reference for each in cash_outs}
    for each in chosen:
        if each.paid_on:
            state = f"was paid on {each.paid_on}"
        elif each.reference in unconfirmed:
            state = "is unconfirmed"
        elif each.reference in listed:
            state = "is due" if confirm else "is due again"
        else:
            state = "is removed"
        say(f"the cash-out {each.reference} of {format_money(each.amount)} {state}")
    due = [each.amount for each in _due(cash_outs, unconfirmed)]
    say(f"still due: {format_money(sum(due))}" if due else "no cash-out is due")
    if unconfirmed:
        say(f"unconfirmed since a restore: {len(unconfirmed)}; the statement lists them")


def _due(cash_outs: Sequence[CashOut], unconfirmed: Collection[str]) -> list[CashOut]:
    return [each for each in cash_outs if not each.paid_on and each.reference not in unconfirmed]


def _named(typed: Sequence[str], cash_outs: Sequence[CashOut], *, is_paid: bool) -> list[CashOut]:
    """Return the cash-outs with some references, which must all be paid, or all be due."""
    known = {each.reference: each for each in cash_outs}
    chosen = []
    for reference in dict.fromkeys(each.strip().lower() for each in typed):
        if (found := known.get(reference)) is None:
            raise InputError(
                f"no final cash-out has the reference {reference!r}: copy it from the statement"
            )
        if found.paid_on and not is_paid:
            raise RefusedError(
                f"the cash-out {reference} was already paid on {found.paid_on}, so nothing was"
                " recorded: check that your bank has not paid it twice"
            )
        if is_paid and not found.paid_on:
            raise RefusedError(f"the cash-out {reference} is still due: there is nothing to undo")
        chosen.append(found)
    return chosen
