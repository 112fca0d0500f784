"""The verb `ledger confirm-clock`: tells a node that this machine's date and time are right."""

from pathlib import Path
from typing import Annotated

import typer
from typer import Argument

from ledger_core import InputError
from tangleway.basics.terminal_lines import say
from tangleway.node import process
from tangleway.node.store import has_ledger
from tangleway.operations.folders.site_folder import LEDGER

PLACES = (".", LEDGER, "data", f"data/{LEDGER}", "node/data")
"""Where the folder of a site, a node or a network has its data directory."""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger confirm-clock mill")
def confirm_clock(
    folder: Annotated[
        Path, Argument(metavar="[DIR]", help="The folder of a site, a network or a node's data.")
    ] = Path(),
) -> None:
    """Tell a node that this machine's date and time are right.

    After a reboot without a time server, a node whose last payment is more than a day old waits for
    this. Check the date first: the ledger's time never goes back.
    """
    try:
        directory = next((folder / each for each in PLACES if _is_data(folder / each)), None)
        if directory is None:
            raise InputError(f"{folder} has no ledger: name the folder of the site or the node")
        process.confirm_clock(directory)
    except PermissionError as error:
        raise InputError(f"cannot write to {folder}: use the node's account, or sudo") from error
    say(f"confirmed: it is {process.local_time_text()}")


def _is_data(folder: Path) -> bool:
    """Return whether a folder is a data directory; with PostgreSQL, it has no ledger."""
    return has_ledger(folder) or any(
        (folder / each).is_file() for each in (process.NOTE_FILE, process.CLOCK_WARNING_FILE)
    )
