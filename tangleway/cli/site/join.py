"""The verb `site join`: lets a site sell on a network's ledger, too."""

from pathlib import Path
from typing import Annotated

import tomlkit
import typer
from typer import Argument

from ledger_core import Currency, InputError, UnavailableError
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import say
from tangleway.node.operators import Invitation
from tangleway.operations.folders.in_use import is_journal_in_use
from tangleway.operations.folders.site_folder import JOURNAL
from tangleway.operations.networks.joining import (
    join_again,
    listen_line,
    network_tables,
    read_invitation,
    write_membership,
)
from tangleway.operations.sites import SITE_FILE
from tangleway.operations.sites.finding import find_layout
from tangleway.operations.sites.layout import NETWORK_KEYS
from tangleway.settings.editing import changed_text, read_text, replace_text

OWN_LEDGER_HINT = "# The site runs a ledger of its own."
"""The beginning of the last comment in a new site's file."""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway site join mill street/invitation.toml")
def join(
    folder: Annotated[Path, Argument(metavar="FOLDER", help="The folder of a stopped site.")],
    file: Annotated[Path, Argument(metavar="INVITATION", help="The network's invitation.")],
) -> None:
    """Let a site sell to the cars of a network.

    A site with a kiosk keeps its own ledger, and serves its visitors and members without the
    internet. After a change of the network's addresses or password, repeat this with the new
    invitation.
    """
    layout = find_layout(folder)
    invitation = read_invitation(file)
    check_currency(layout.currency, invitation)
    if any(is_journal_in_use(each / JOURNAL) for each in (layout.data, *layout.gate_folders)):
        raise UnavailableError(f"{folder} is running: stop it first")
    starting = command_line("site", "run", folder)
    earlier = Invitation.in_folder(layout.folder)
    if earlier and earlier.genesis == invitation.genesis and not layout.has_own_ledger:
        join_again(layout.file, invitation)
        say(f"the site has the new invitation: start it with {starting}")
        return
    if named := [key for key in NETWORK_KEYS if key in layout.table]:
        raise InputError(f"{layout.file} sets {' and '.join(named)}: delete that there, then join")

    text = read_text(layout.file)
    text = joined_text(text, invitation, has_listen="listen" in layout.table)
    try:
        write_membership(layout.folder, invitation)
    except OSError as error:
        raise InputError(f"cannot write {layout.folder}: {error.strerror}") from error
    replace_text(layout.file, text)
    say(f"the site has joined {invitation.network}: start it with {starting}")
    if "kiosk" not in layout.table:
        say("without a [kiosk], it gives up its own ledger: replace or refund its card files")


def check_currency(own: Currency, invitation: Invitation) -> None:
    if invitation.currency and own and own.code != invitation.currency:
        raise InputError(
            f"{invitation.network} counts in {invitation.currency}, not in {own.code}: a site must"
            " have its network's currency"
        )


def joined_text(text: str, invitation: Invitation, *, has_listen: bool = False) -> str:
    """Return the text of a site's file with the settings of a network."""
    head, _, rest = text.partition(OWN_LEDGER_HINT)
    kept = head if rest.count("\n") <= 2 else text  # The owner may have added tables below it.
    listen = tomlkit.parse("" if has_listen else listen_line(invitation))
    return changed_text(f"{kept.rstrip()}\n\n{network_tables(invitation)}", listen, name=SITE_FILE)
