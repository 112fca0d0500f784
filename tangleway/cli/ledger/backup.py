"""The verbs `ledger backup` and `ledger restore`."""

import asyncio
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError
from ledger_core.units import US_PER_S
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import Directory, Json
from tangleway.cli.terminal.check_output import log_to_stderr
from tangleway.node import NodeSettings
from tangleway.node.audit import find_ledger
from tangleway.node.exports import Backup, back_up, restore as give_back
from tangleway.operations.audit_progress import AuditProgress
from tangleway.operations.machines.machine import is_machine
from tangleway.settings import load

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger backup data -o /mnt/backup/street")
def backup(
    directory: Directory,
    *,
    output: Annotated[
        Path, Option("-o", "--output", metavar="FOLDER", help="Folder of the backup.")
    ],
    json: Json = False,
) -> None:
    """Copy a ledger into a folder; the next backup only copies what is new.

    Works while the node runs, also with a ledger on a PostgreSQL server. To copy the node's key and
    settings as well, use `tangleway backup`.
    """
    log_to_stderr()
    data = find_ledger(directory)
    _print_result(
        asyncio.run(back_up(data, output, progress=AuditProgress("copied"))), output, json=json
    )


@verbs.command(epilog="Example: tangleway ledger restore /mnt/backup/street --config node.toml")
def restore(
    source: Annotated[Path, Argument(metavar="FOLDER", help="The backup.")],
    *,
    config: Annotated[
        Path | None, Option(metavar="FILE", help="The settings of the restored node.")
    ] = None,
    data: Annotated[
        Path | None, Option(metavar="DIR", help="The new data directory, if you name no settings.")
    ] = None,
    json: Json = False,
) -> None:
    """Restore a node's ledger from a backup.

    Writes files or a PostgreSQL database, as the node's settings say. The data directory must be
    new or empty. Before the restored node starts, it asks its validators whether they know newer
    transactions.
    """
    log_to_stderr()
    if (config is None) == (data is None):
        raise InputError("name the node's settings with --config, or a new directory with --data")

    if config is not None and is_machine(config.parent):
        data = config.parent / "data"
        raise InputError(
            f"several machines restore into a new database: stop them, move {data} aside, restore"
            f" with --data {data}, then run"
            f" {command_line('ledger', 'new', 'NAME', '--from', config.parent)}"
        )

    settings = None if config is None else load(config, NodeSettings)
    place = data or Path(settings.data if settings else "")
    done = asyncio.run(
        give_back(
            source,
            place,
            store=None if settings is None else settings.store,
            schema="tangleway" if settings is None else settings.network,
            progress=AuditProgress("copied"),
        )
    )
    _print_result(done, place, json=json)
    if not json:
        remark(
            "now start the node: it serves once its validators have confirmed that no newer"
            " transactions exist"
        )


def _print_result(done: Backup, place: Path, *, json: bool) -> None:
    last = datetime.fromtimestamp(done.at_us / US_PER_S, UTC)
    until = last.isoformat(timespec="seconds") if done.at_us else None  # all were pruned
    if json:
        say_json({"place": str(place), "records": done.size, "new": done.added, "until": until})
        return
    end = f", until {until}" if until else ""
    say(f"{place} has {done.size} transactions, {done.added} of them new{end}")
