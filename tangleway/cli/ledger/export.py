"""The commands `ledger export` and `ledger import`, which convert a ledger to files and back."""

import asyncio
import sys
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import typer
from typer import Argument, Option

from ledger_core import InputError
from tangleway.basics.private_files import public_files
from tangleway.cli.arguments.options import Directory, Json, PolicyFile
from tangleway.cli.terminal.check_output import log_to_stderr, read_trusted_policy, say_facts
from tangleway.node import exports, read_genesis
from tangleway.node.audit import find_ledger
from tangleway.operations.audit_progress import AuditProgress


class ExportFormat(StrEnum):
    RECORDS = "records"
    """One binary file of 256-byte records, with times and payloads in other files."""
    JSONL = "jsonl"
    """A JSON object for each record."""
    TILES = "tiles"
    """Static files for a web server (C2SP tlog-tiles)."""


Output = Annotated[
    Path,
    Option(
        "-o",
        "--output",
        metavar="F",
        help="Output file, or output folder for tiles; use - to print JSON lines.",
    ),
]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger export data -o ledger.bin --format records")
def export(
    directory: Directory,
    *,
    output: Output,
    form: Annotated[ExportFormat, Option("--format", help="What to write.")],
    first: Annotated[int, Option("--from", metavar="N", min=0, help="First position.")] = 0,
    stop: Annotated[
        int | None, Option("--to", metavar="N", min=0, help="Last position, exclusive.")
    ] = None,
    json: Json = False,
) -> None:
    """Write a stored ledger as files.

    Works while the node runs. Files are written completely or not at all. Earlier exports of tiles
    are continued.
    """
    log_to_stderr()
    is_printed = str(output) == "-"
    if is_printed and (form is not ExportFormat.JSONL or json):
        raise InputError(
            "only --format jsonl can be printed, and without --json: name a file with -o"
        )
    if form is ExportFormat.TILES and (first or stop is not None):
        raise InputError("tiles contain the whole log: leave out --from and --to")

    data = find_ledger(directory)
    progress = AuditProgress("written")
    positions = exports.Range(first=first, stop=stop)
    match form:
        case ExportFormat.TILES:
            with public_files():
                exported = exports.export_tiles(data, output, progress=progress)
        case ExportFormat.RECORDS:
            exported = exports.export_records(data, output, positions, progress=progress)
        case ExportFormat.JSONL:
            target = sys.stdout.buffer if is_printed else output
            exported = exports.export_lines(data, target, positions, progress=progress)

    if is_printed:
        return
    facts: dict[str, Any] = {
        "format": str(form),
        "output": str(output),
        "first": exported.first,
        "records": exported.count,
    }
    files = {} if exported.files is None else {"files": exported.files}
    say_facts(facts | files, as_json=json)


@verbs.command(
    "import", epilog="Example: tangleway ledger import ledger.bin --data copy --genesis genesis"
)
def import_(
    source: Annotated[
        Path,
        Argument(
            metavar="F",
            help="Export to read: a file of records or JSON lines, or a folder of tiles.",
        ),
    ],
    *,
    data: Annotated[Path, Option(metavar="DIR", help="The new data directory.")],
    genesis: Annotated[
        Path, Option(metavar="FILE", help="The file with the network's genesis transaction.")
    ],
    policy: PolicyFile = None,
    json: Json = False,
) -> None:
    """Make a data directory from an export.

    Every transaction is checked again. The directory must be new or empty; it is only created if
    everything is valid.
    """
    log_to_stderr()
    first = read_genesis(genesis)
    trust = read_trusted_policy(policy)
    progress = AuditProgress("judged")
    opened = exports.open_source(source)
    found = asyncio.run(
        exports.import_ledger(
            opened,
            data,
            genesis=first,
            policy=trust,
            engine="auto",
            progress=lambda done: progress(done, opened.count),
        )
    )

    facts = {
        "format": opened.form,
        "data": str(data),
        "records": found.size,
        "payloads": found.payloads,
        "checked": [finding.text for finding in found.findings if finding.is_checked],
        "unchecked": [finding.text for finding in found.findings if not finding.is_checked],
    }
    say_facts(facts, as_json=json)
