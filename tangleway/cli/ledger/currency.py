"""The verb `ledger currency`: gives an existing network a currency."""

from typing import Annotated

import typer
from typer import Argument

from ledger_core import InputError
from tangleway.basics.terminal_lines import say
from tangleway.cli.ledger.credit import NetworkFolder
from tangleway.operations.folders.network_currency import (
    AGENTS,
    add_currency,
    named_currency,
    settings_currency,
)
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.operations.machines.changing import changing_town
from tangleway.operations.machines.machine import is_machine
from tangleway.operations.networks.operators import write_invitation

NODE_FILE = "node.toml"

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger currency street EUR")
def currency(
    folder: NetworkFolder,
    code: Annotated[str, Argument(metavar="CODE", help="The currency's code, like EUR.")],
) -> None:
    """Give an existing network a currency.

    An amount of 1 then means one unit of that currency, such as one euro; nothing on the ledger
    changes. DIR is a network's folder, the node's folder, or the folder of a site that runs its own
    ledger (--with-ledger).
    """
    chosen = named_currency(code)
    network = KnownNetwork.read(folder)
    candidates = [
        place / name for place in (folder, folder / "node") for name in (AGENTS, NODE_FILE)
    ]
    files = [file for file in candidates if file.exists()]
    for file in files:
        if (known := settings_currency(file)) and known != chosen:
            raise InputError(
                f"{file} says that {network.name} counts in {known.code}, and changing that would"
                f" change what everybody owns: make a new network for {chosen.code}"
            )

    with changing_town(folder):
        for file in files:
            if not settings_currency(file):
                add_currency(file, chosen)
        if is_machine(folder):  # The other machines adopt it from there.
            write_invitation(folder)

    has_node = any(file.name == NODE_FILE for file in files)
    say(
        f"{network.name} counts in {chosen.code}: balances and prices keep their numbers",
        "restart the node, then the sites and kiosks; existing cards keep working"
        if has_node
        else "run this for the node's folder too, then restart the node, the sites and the kiosks",
        f'to write prices like "0.49 {chosen.code}", add currency = "{chosen.code}" to [ledger] in'
        " a site's settings",
    )
