"""The verb `ledger run`: keeps a network's node and broker running."""

import asyncio
import shutil
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Annotated

import typer
from typer import Argument

from ledger_core import InputError, UnavailableError
from tangleway.basics.private_files import FOLDER_MODE
from tangleway.cli.in_use import is_ledger_in_use
from tangleway.cli.ledger.operators import OwnBroker, node_folder, with_broker, write_invitation
from tangleway.cli.lines import say
from tangleway.cli.linux_only import check_system
from tangleway.cli.local_ledger import node_part
from tangleway.cli.network_folder import AGENTS, POLICY, write_broker
from tangleway.cli.part_runner import PartRunner, tell
from tangleway.cli.site_folder import NODE_SETTINGS
from tangleway.node import NodeSettings
from tangleway.node.cosigning import read_changes, save_change
from tangleway.node.operators import INVITATION, Invitation
from tangleway.runtime import BrokerSettings, is_loopback, local_broker, set_up_logging
from tangleway.settings import load

INVITATION_INTERVAL_S = 2.0
"""Interval for checking whether the broker has a new password. [s]"""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger run street")
def run(
    folder: Annotated[
        Path, Argument(metavar="[DIR]", help="The folder from `ledger new` or `ledger take-over`.")
    ] = Path(),
    *,
    broker: OwnBroker = None,
) -> int:
    """Run a network's node and broker.

    Each is restarted if it dies, and Ctrl+C stops both. If other machines use the network, install
    mosquitto, or name a broker of your own once.
    """
    check_system("node")
    set_up_logging()
    try:
        invitation = _prepare(folder, broker)
    except PermissionError as error:
        raise InputError(
            f"cannot use {error.filename} ({error.strerror}): run this as the owner of {folder}"
        ) from error
    inner = node_folder(folder).absolute()
    runner = PartRunner(inner, logs=inner / "logs")

    async def serve(running: AsyncExitStack) -> None:
        await runner.start(running, [node_part(inner)])
        place = BrokerSettings(url=invitation.operators[0].broker)
        greet: Callable[[], None] = partial(_welcome, folder, invitation, place)
        while True:
            async with nullcontext() if invitation.own_broker else _broker_at(place):
                greet()
                place = await _next_login(inner, place)
            greet = partial(tell, "the broker has its new password")

    code = asyncio.run(runner.run(serve))
    tell(f"{invitation.network} has stopped")
    return code


def _broker_at(place: BrokerSettings) -> AbstractAsyncContextManager[str]:
    login = (place.user, place.password or "") if place.user else None
    return local_broker(place.port, login=login, is_shared=not is_loopback(place.host))


async def _next_login(folder: Path, present: BrokerSettings) -> BrokerSettings:
    """Wait until `ledger password` has changed the invitation, and return its broker."""
    while True:
        await asyncio.sleep(INVITATION_INTERVAL_S)
        with suppress(InputError, ValueError):  # Somebody is editing the file.
            found = BrokerSettings(url=Invitation.read(folder / INVITATION).operators[0].broker)
            if found != present:
                return found


def _prepare(folder: Path, broker: str | None) -> Invitation:
    """Bring the files for a network's members up to date with those of its node."""
    inner = node_folder(folder)
    if not (inner / NODE_SETTINGS).exists():
        raise InputError(f"{folder} has no node: name the folder that tangleway ledger new made")
    settings = load(inner / NODE_SETTINGS, NodeSettings)
    if is_ledger_in_use(Path(settings.data)):
        raise UnavailableError(f"{settings.network} is running already: stop it first")

    invitation = write_invitation(folder)
    if broker is not None:
        first = invitation.operators[0]
        first = with_broker(first, broker, login_of=first.broker)
        invitation = write_invitation(folder, first=first, own_broker=True)
    if inner != folder:
        for name in (AGENTS, POLICY):
            shutil.copyfile(inner / name, folder / name)
        for note in read_changes(inner):
            save_change(folder, note)
    write_broker(inner, BrokerSettings(url=invitation.operators[0].broker))
    (inner / "logs").mkdir(mode=FOLDER_MODE, exist_ok=True)
    return invitation


def _welcome(folder: Path, invitation: Invitation, broker: BrokerSettings) -> None:
    validators = ", ".join(key.name for key in invitation.trusted.validators)
    say(
        "",
        f"{invitation.network} is open. Ctrl+C stops it.",
        f"  node        {invitation.operators[0].node}",
        f"  broker      {broker.place}{' (your own)' if invitation.own_broker else ''}",
        f"  validators  {validators or 'none, so nobody can take over from this node'}",
        f"  invitation  {folder / INVITATION}",
        "",
    )
