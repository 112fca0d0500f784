"""What `ledger run` runs beside a serving node: the broker, and the town's watch."""

import asyncio
import socket
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, nullcontext, suppress
from functools import partial
from pathlib import Path

import structlog

from ledger_core import InputError
from tangleway.alerts.faults import Faults
from tangleway.basics.service_manager import report_started
from tangleway.basics.terminal_lines import say
from tangleway.dashboard.headless import BrokerTarget, LedgerTarget, Targets
from tangleway.node.operators import INVITATION, Invitation
from tangleway.node.process import clock_warning
from tangleway.node.store import awaited_validators
from tangleway.operations.backups.backup_history import backup_faults
from tangleway.operations.folders.network_folder import POLICY
from tangleway.operations.folders.site_folder import NODE_KEY
from tangleway.operations.networks.alert_service import AlertService
from tangleway.operations.networks.operators import node_folder
from tangleway.operations.networks.town_watch import TownWatch
from tangleway.operations.processes.heartbeat_sender import HeartbeatSender, is_node_serving
from tangleway.operations.processes.part_runner import emit
from tangleway.runtime import (
    BrokerSettings,
    SystemClock,
    is_loopback,
    local_broker,
    run_until_first_done,
)
from tangleway.runtime.disk_watch import unusable_disk
from tangleway.runtime.links import running_broker
from tangleway.runtime.tasks import keep_running
from tangleway.settings import read_key

INVITATION_INTERVAL_S = 2.0
"""Interval for checking whether the broker has a new password. [s]"""

OPEN_INTERVAL_S = 0.2
"""Interval for checking whether the node has opened. [s]"""

NODE_START_S = 60.0
"""How long the node may take to start before the watch begins, and misses it. [s]"""

# How long to wait for the broker of the machine that has served before to stop; and how often to
# check that. [s]
HANDOVER_S = 5.0
HANDOVER_INTERVAL_S = 0.2


async def run_broker(folder: Path, is_running: asyncio.Event, *, machine: int = 1) -> None:
    """Run the town's broker with its present password until cancelled, unless it has its own.

    Args:
        is_running: Set once the broker runs.
        machine: The number of this machine.
    """
    inner = node_folder(folder)
    invitation = Invitation.read(inner / INVITATION)
    broker = BrokerSettings(url=invitation.operators[0].broker)
    if not invitation.own_broker:
        with suppress(TimeoutError):
            async with asyncio.timeout(HANDOVER_S):
                while await running_broker(broker.alternatives):  # noqa: ASYNC110 (it is remote)
                    await asyncio.sleep(HANDOVER_INTERVAL_S)

    has_run = False
    while True:
        async with nullcontext() if invitation.own_broker else _broker_at(broker, machine):
            if has_run:
                emit("the broker has its new password")
            is_running.set()
            broker = await _next_login(inner, broker)
            has_run = True


async def announce_opening(
    folder: Path, data: Path, *, has_broker: asyncio.Event, is_single: bool = False
) -> None:
    """Print for which validators a started node waits, and the welcome once the town is open.

    Scripts may start the validators only after the words "is open". So only a restored town of
    several machines, which needs all of them, waits without these words.

    Args:
        data: The node's data directory.
        is_single: Whether the town has one machine.
    """
    await has_broker.wait()
    invitation = Invitation.read(node_folder(folder) / INVITATION)
    printed = list[str]()
    while (awaited := awaited_validators(data)) is not None:
        awaits_date = not (awaited or printed) and bool(clock_warning(data))
        if awaits_date:
            awaited = [key.name for key in invitation.trusted.validators]
        if awaited and awaited != printed:
            waits = "is open only to" if is_single or awaits_date else "waits for"
            emit(f"{invitation.network} {waits} its validators: {', '.join(printed := awaited)}")
        report_started("waiting for the validators or the clock")
        await asyncio.sleep(OPEN_INTERVAL_S)
    report_started()
    _welcome(folder, invitation)


async def check_broker(folder: Path, *, machine: int) -> None:
    """Start a machine's broker for a moment, so that a fault shows before a failover needs it.

    It gets another port, since devices must find only the serving machine's broker.

    Raises:
        BrokerUnavailableError: The machine has no working mosquitto.
    """
    invitation = Invitation.read(node_folder(folder) / INVITATION)
    broker = BrokerSettings(url=invitation.operators[0].broker)
    if invitation.own_broker or is_loopback(_place_of(broker, machine).host):
        return
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        port = unused.getsockname()[1]
    async with _broker_at(broker, machine, port=port):
        pass


async def watch_town(
    folder: Path,
    service: AlertService,
    faults: Callable[[], Faults],
    *,
    has_broker: asyncio.Event,
    heartbeat: str = "",
) -> None:
    """Watch until cancelled, with the broker's present password. No failure ends the node.

    Args:
        heartbeat: The address to fetch while the town is open.
    """
    inner = node_folder(folder)
    clock = SystemClock()
    sender = HeartbeatSender(heartbeat, clock)

    def problems() -> Faults:
        return Faults(faults(), backup_faults(inner, clock.now_us()), sender.faults)

    async def is_open(node: str, key: bytes) -> bool:
        return has_broker.is_set() and not unusable_disk(inner) and await is_node_serving(node, key)

    async def until_new_password(url: str) -> None:
        await _next_login(inner, BrokerSettings(url=url))

    async def watch_with_each_password() -> None:
        while True:
            own = Invitation.read(inner / INVITATION)
            first = own.operators[0]
            key = own.trusted.log.public_key
            auditor = read_key(inner / NODE_KEY)
            targets = Targets(
                ledger=LedgerTarget(
                    endpoint=first.node, node_key=key, policy_file=inner / POLICY, auditor=auditor
                ),
                broker=BrokerTarget(
                    url=first.broker, network=own.network, receives_findings=False, keys=(auditor,)
                ),
            )
            watch = TownWatch(folder, targets, service=service, faults=problems, clock=clock)
            beats = sender.run(
                partial(is_open, first.node, key),
                do_notifications_fail=lambda: service.notifier.is_failing,
            )
            await run_until_first_done(watch.run(), beats, until_new_password(first.broker))

    with suppress(TimeoutError):
        async with asyncio.timeout(NODE_START_S):
            await has_broker.wait()
    log = structlog.get_logger()
    await keep_running(
        watch_with_each_password, "watching", clock=clock, log=log, pause_s=NODE_START_S
    )


def _place_of(broker: BrokerSettings, machine: int) -> BrokerSettings:
    return broker.alternatives[machine - 1] if broker.alternatives else broker


def _broker_at(
    broker: BrokerSettings, machine: int, *, port: int | None = None
) -> AbstractAsyncContextManager[str]:
    place = _place_of(broker, machine)
    login = (place.user, place.password or "") if place.user else None
    return local_broker(port or place.port, login=login, is_shared=not is_loopback(place.host))


async def _next_login(folder: Path, present: BrokerSettings) -> BrokerSettings:
    """Wait until `ledger password` has changed the invitation, and return its broker."""
    while True:
        await asyncio.sleep(INVITATION_INTERVAL_S)
        with suppress(InputError, ValueError):  # Somebody is editing the file.
            found = BrokerSettings(url=Invitation.read(folder / INVITATION).operators[0].broker)
            if found != present:
                return found


def _welcome(folder: Path, invitation: Invitation) -> None:
    broker = BrokerSettings(url=invitation.operators[0].broker)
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
