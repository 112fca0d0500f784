"""The verb `ledger password`: gives a network's broker a new password."""

from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import say
from tangleway.node.operators import INVITATION, with_login
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.machines.changing import changing_town
from tangleway.operations.machines.machine import no_node_advice
from tangleway.operations.networks.operators import new_login, node_folder, write_invitation
from tangleway.runtime import BrokerSettings
from tangleway.settings import read_password

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger password street")
def password(
    folder: Annotated[Path, Argument(metavar="DIR", help="The folder of `ledger run`.")],
    *,
    password_file: Annotated[
        Path | None,
        Option(metavar="FILE", help="File with the new password; default: a random one."),
    ] = None,
) -> None:
    """Give a network's broker a new password.

    A running `ledger run` uses it within seconds. Until members have the new invitation, cars find
    no sellers. Running charges go on.
    """
    if not (node_folder(folder) / NODE_SETTINGS).exists():
        raise InputError(f"{folder} has no node: {no_node_advice(folder)}")
    chosen = read_password(str(password_file)) if password_file else None
    try:
        with changing_town(folder):
            invitation = write_invitation(folder)
            if invitation.own_broker and chosen is None:
                raise InputError(
                    f"{invitation.network} uses your own broker: change the password there, then"
                    " name a file with it in --password-file"
                )
            first = invitation.operators[0]
            user = BrokerSettings(url=first.broker).user or invitation.network
            write_invitation(folder, first=with_login(first, of=new_login(user, chosen)))
    except OSError as error:
        raise InputError(
            f"cannot write {error.filename} ({error.strerror}): run this as the owner of {folder}"
        ) from error

    file = (folder / INVITATION).absolute()
    say(
        f"{folder / INVITATION} has the new password: give it to all members",
        "  gates, car parks and validators start again with --join",
        f"  sites stop, and run in their folder: {command_line('site', 'join', '.', file)}",
        f"  cards need {command_line('ledger', 'renew', folder, 'CARD')}",
    )
