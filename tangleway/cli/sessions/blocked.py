"""The verb `sessions blocked`: lists the buyers that a seller has blocked, or removes one."""

import asyncio
from collections import Counter
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Option

from ledger_core import InputError, format_money
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.operations.folders.network_currency import adopt_currency, journals_currency
from tangleway.operations.folders.own_sales import sales_files
from tangleway.operations.networks.addresses import public_key
from tangleway.runtime import JournalReader, stopped_journal
from tangleway.runtime.journal.sql_journal import converted_errors
from tangleway.runtime.sessions import BLOCKED_NOTE, BlockedNote, Blocklist

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway sessions blocked --data site.toml")
def blocked(
    *,
    data: Annotated[
        Path, Option(metavar="PATH", help="A seller's settings file or folder, or its journal.")
    ],
    remove: Annotated[
        str | None, Option(metavar="KEY", help="Serve this buyer again; the list shows its key.")
    ] = None,
    json: Json = False,
) -> None:
    """List a seller's blocked buyers, or remove one.

    They have paid less than their vouchers, and get no offers. Stop the seller first.
    """
    buyer = None if remove is None else public_key(remove, option="--remove")
    journals = [each.journal for each in sales_files(data) if each.journal.is_file()]
    if not journals:
        raise InputError(f"{data} has no journal: name the seller's settings file or its journal")
    adopt_currency(journals_currency(journals))

    if buyer is not None:
        asyncio.run(_remove(journals, buyer))
    owed = _owed(journals)

    if json:
        buyers = [{"key": key, "owed": amount} for key, amount in owed.items()]
        say_json({"schema": "tangleway.sessions.blocked/1", "buyers": buyers})
        return
    for key, amount in owed.items():
        say(f"{key} owes {format_money(amount)}")
    if not owed:
        say("no buyer is blocked")


async def _remove(paths: list[Path], buyer: bytes) -> None:
    """Serve a buyer again.

    A site with a car park has two journals. Neither changes unless both sellers are stopped.
    """
    async with AsyncExitStack() as stack:
        blocklists = []
        for path in paths:
            journal = await stack.enter_async_context(stopped_journal(path, advice="stop it first"))
            blocklists.append(Blocklist(journal))
            await blocklists[-1].load()

        removals = [await each.remove(buyer) for each in blocklists]
        if not any(removals):
            raise InputError("this buyer is not blocked: run this without --remove for the list")


def _owed(paths: list[Path]) -> dict[str, int]:
    """Return what the blocked buyers owe, by key, without converting a journal. [base units]"""
    owed = Counter[str]()
    for path in paths:
        with converted_errors(path), JournalReader(path) as journal:
            for name, value in journal.named_notes(BLOCKED_NOTE).items():
                note = msgspec.json.decode(value, type=BlockedNote)
                owed[name.removeprefix(BLOCKED_NOTE)] += note.amount
    return owed
