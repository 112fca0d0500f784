"""The verb `ledger run`: keeps a network's node and broker running."""

import asyncio
import shutil
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Annotated

import structlog
import typer
from typer import Argument

from ledger_core import InputError, UnavailableError
from tangleway.basics.alerts import NOTIFY_AFTER_S
from tangleway.basics.private_files import FOLDER_MODE
from tangleway.cli.arguments.alert_options import (
    Notify,
    NotifyAfter,
    Prometheus,
    check_alert_options,
)
from tangleway.cli.arguments.linux_only import check_system
from tangleway.cli.files.in_use import is_ledger_in_use
from tangleway.cli.files.network_folder import AGENTS, POLICY, write_broker
from tangleway.cli.files.site_folder import NODE_SETTINGS
from tangleway.cli.ledger.operators import OwnBroker, node_folder, with_broker, write_invitation
from tangleway.cli.ledger.town_watch import TownWatch
from tangleway.cli.running.local_ledger import node_part
from tangleway.cli.running.part_runner import PartRunner, tell
from tangleway.cli.terminal.lines import say
from tangleway.cli.watching.alert_service import AlertService, serving_metrics
from tangleway.dashboard.headless import BrokerTarget, LedgerTarget, Targets
from tangleway.node import NodeSettings
from tangleway.node.cosigning import read_changes, save_change
from tangleway.node.operators import INVITATION, Invitation
from tangleway.runtime import (
    BrokerSettings,
    SystemClock,
    is_loopback,
    local_broker,
    run_until_first_done,
    set_up_logging,
)
from tangleway.settings import load
from tangleway.supervision.notifier import Recipient
from tangleway.supervision.post_book import PostBook
from tangleway.supervision.runner_faults import RunnerFaults

INVITATION_INTERVAL_S = 2.0
"""Interval for checking whether the broker has a new password. [s]"""

NODE_START_S = 60.0
"""How long the node may take to start before the watch begins, and misses it. [s]"""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger run street")
def run(
    folder: Annotated[
        Path, Argument(metavar="[DIR]", help="The folder from `ledger new` or `ledger take-over`.")
    ] = Path(),
    *,
    broker: OwnBroker = None,
    notify: Notify = "",
    notify_after: NotifyAfter = NOTIFY_AFTER_S,
    prometheus: Prometheus = "",
) -> int:
    """Run a network's node and broker.

    Each is restarted if it dies or freezes, and Ctrl+C stops both. It also watches the town: a
    seller or validator that is silent, or a seller that cars cannot reach, raises an alert. If
    other machines use the network, install mosquitto, or name a broker of your own once.
    """
    check_system("node")
    check_alert_options(notify, notify_after)
    set_up_logging()
    try:
        invitation = _prepare(folder, broker)
    except OSError as error:
        is_denied = isinstance(error, PermissionError)
        advice = f"run this as the owner of {folder}" if is_denied else "check its disk"
        raise InputError(f"cannot use {error.filename} ({error.strerror}): {advice}") from error
    inner = node_folder(folder).absolute()
    data = Path(load(inner / NODE_SETTINGS, NodeSettings).data)
    faults = RunnerFaults(inner, ledger=data, notify_after_s=notify_after)
    runner = PartRunner(inner, logs=inner / "logs", observe=faults.observe)
    recipient = Recipient(invitation.network, notify, notify_after)
    service = AlertService(recipient, PostBook(folder, "town"), SystemClock())
    is_open = asyncio.Event()

    async def serve(running: AsyncExitStack) -> None:
        running.enter_context(serving_metrics(prometheus, [service]))
        watch = _watch_town(folder, service, faults, is_open=is_open)
        await run_until_first_done(run_parts(running), watch)

    async def run_parts(running: AsyncExitStack) -> None:
        await runner.start(running, [node_part(inner)])
        place = BrokerSettings(url=invitation.operators[0].broker)
        greet: Callable[[], None] = partial(_welcome, folder, invitation, place)
        while True:
            async with nullcontext() if invitation.own_broker else _broker_at(place):
                greet()
                is_open.set()
                place = await _next_login(inner, place)
            greet = partial(tell, "the broker has its new password")

    code = asyncio.run(runner.run(serve))
    tell(f"{invitation.network} has stopped")
    return code


async def _watch_town(
    folder: Path, service: AlertService, faults: RunnerFaults, *, is_open: asyncio.Event
) -> None:
    """Watch until cancelled, with the broker's present password. No failure ends the node."""
    inner = node_folder(folder)

    async def until_new_password(url: str) -> None:
        await _next_login(inner, BrokerSettings(url=url))

    with suppress(TimeoutError):
        async with asyncio.timeout(NODE_START_S):
            await is_open.wait()
    while True:
        try:
            own = Invitation.read(inner / INVITATION)
            first, key = own.operators[0], own.trusted.log.public_key
            targets = Targets(
                ledger=LedgerTarget(endpoint=first.node, node_key=key, policy_file=inner / POLICY),
                broker=BrokerTarget(url=first.broker, network=own.network, hears_findings=False),
            )
            watch = TownWatch(folder, targets, service=service, faults=faults, clock=SystemClock())
            await run_until_first_done(watch.run(), until_new_password(first.broker))
        except Exception:  # noqa: BLE001 (it is logged)
            structlog.get_logger().exception("background task failed; restarting it")
            await asyncio.sleep(NODE_START_S)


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
