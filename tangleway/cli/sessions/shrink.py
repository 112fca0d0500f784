"""The verb `sessions shrink`: packs the journals and receipts of agents that are not running."""

import asyncio
import os
import sys
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Option

from ledger_core import InputError
from ledger_core.units import BYTES_PER_MB
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.operations.audit_progress import AuditProgress
from tangleway.operations.folders.own_sales import sales_files
from tangleway.runtime import shrink_journal

verbs = typer.Typer(rich_markup_mode=None)


class Shrunk(msgspec.Struct, frozen=True, kw_only=True):
    """The result for one journal."""

    journal: str
    sessions: int
    """The number of sessions that were shrunk now."""
    bytes_before: int
    """The size of the journal and its receipts."""
    bytes_after: int


@verbs.command(epilog="Example: tangleway sessions shrink --data site.toml")
def shrink(
    *,
    data: Annotated[
        Path, Option(metavar="PATH", help="An agent's settings file or folder, or a journal.")
    ],
    json: Json = False,
) -> None:
    """Shrink journals and receipts that are not packed yet.

    A running agent does this by itself. Bills, exports and what receipts prove stay the same. The
    command can be interrupted and repeated.
    """
    found = sales_files(data)
    results = [_shrink(each.journal, each.receipts) for each in found if each.journal.is_file()]

    if json:
        shrunk = msgspec.to_builtins(results)
        say_json({"schema": "tangleway.sessions.shrink/1", "journals": shrunk})
        return
    for each in results:
        before_mb = each.bytes_before / BYTES_PER_MB
        after_mb = each.bytes_after / BYTES_PER_MB
        say(
            f"{each.journal}: {each.sessions} sessions shrunk; with its receipts, it had"
            f" {before_mb:,.1f} MB and now has {after_mb:,.1f} MB"
        )


def _shrink(journal: Path, receipts: Path) -> Shrunk:
    if sys.platform != "win32" and journal.stat().st_uid != os.geteuid():
        raise InputError(
            f"{journal} belongs to another user, who could not read the new receipts: run this as"
            " that user"
        )

    before = _size(journal, receipts)
    progress = AuditProgress("shrunk", of="sessions")
    count = asyncio.run(shrink_journal(journal, receipts, report=progress))
    after = _size(journal, receipts)
    return Shrunk(journal=str(journal), sessions=count, bytes_before=before, bytes_after=after)


def _size(journal: Path, receipts: Path) -> int:
    """Return the size of a journal and its receipts. [bytes]"""
    files = [journal, journal.with_name(f"{journal.name}-wal"), *receipts.glob("*.json")]
    return sum(file.stat().st_size for file in files if file.exists())
