"""`ledger run` on one of a town's machines.

The broker and the town's watch run while the database confirms that this machine's node has the
ledger's lock. So they also stop beside a frozen node, and on a machine that is disconnected.
"""

import asyncio
import random
import time
from collections.abc import Callable
from contextlib import AsyncExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from ledger_core import InputError, TanglewayError, UnavailableError
from tangleway.alerts.alert import fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.basics.extra_libraries import import_problem
from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.basics.service_manager import report_started
from tangleway.dashboard.model import RUNNER, Model
from tangleway.node import NodeSettings
from tangleway.node.operators import serve_machines
from tangleway.node.store import (
    SERVES,
    SILENT_S,
    PostgresDatabase,
    awaited_validators,
    clear_doubts,
)
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.machines.database_poller import DatabasePoller
from tangleway.operations.machines.machine import DATABASE, TownMachine, store_of
from tangleway.operations.machines.machine_alerts import MachineAlerts
from tangleway.operations.machines.machine_node import MachineNode
from tangleway.operations.machines.presence import (
    MachineReport,
    TownView,
    read_view,
    send_clock,
    send_report,
)
from tangleway.operations.machines.shared_files import LOCK, exchange_files, revision_of
from tangleway.operations.networks.accepting import known_losses
from tangleway.operations.networks.alert_service import AlertService, serving_metrics
from tangleway.operations.networks.copy_alerts import CopyAlert
from tangleway.operations.networks.dialing import AT_ONCE_MAX, TIMEOUT_S
from tangleway.operations.networks.known_sellers import KnownSellers
from tangleway.operations.networks.town_services import (
    announce_opening,
    check_broker,
    run_broker,
    watch_town,
)
from tangleway.operations.processes.part_runner import emit, warn
from tangleway.runtime import SystemClock, end_tasks, is_loopback, run_until_first_done
from tangleway.runtime.disk_watch import unusable_disk
from tangleway.runtime.links import shakes_hands
from tangleway.settings import load
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import Recipient
from tangleway.supervision.runner_faults import RunnerFaults

if TYPE_CHECKING:
    from tangleway.operations.machines.own_database import OwnDatabase

POLL_INTERVAL_S = 0.1

DIAL_INTERVAL_S = 3.0
"""Pause between two rounds of handshakes with silent sellers. [s]"""

RETRY_S = 5.0
"""Pause after the broker has failed to start. [s]"""


class MachineRunner:
    """Runs everything in a machine's folder.

    Args:
        accepts_copy: Whether to remove the ledger's copy mark once, when a node has taken the lock.
        heartbeat: The address to fetch while this machine serves.

    Raises:
        InputError: The folder is invalid, or a program that it needs cannot run here.
    """

    def __init__(
        self,
        folder: Path,
        machine: TownMachine,
        recipient: Recipient,
        *,
        accepts_copy: bool = False,
        heartbeat: str = "",
    ) -> None:
        self._heartbeat = heartbeat
        self._accepts_copy = accepts_copy
        self._folder = folder
        self._machine = machine
        self._recipient = recipient
        self._database = _own_database(folder, machine)  # First, since it may change the settings.
        self._settings = load(folder / NODE_SETTINGS, NodeSettings, environment={})
        self._store = store_of(folder)
        self._node = MachineNode(folder, machine)
        self._alerts = MachineAlerts(machine, now_s=time.monotonic())
        self._copy_alert = CopyAlert(folder, place=machine.name_of(machine.number))
        # The node's exits are not counted as faults: it exits whenever the database's primary
        # changes. A missing node has its own alert.
        self._faults = RunnerFaults(
            folder, ledger=Path(self._settings.data), notify_after_s=recipient.after_s
        )
        self._services = [self._alert_service("machine")]
        self._reaches_silent = False
        # The pollers' threads write these two.
        self._view: TownView | None = None
        self._revision = ""

    async def run(self, prometheus: str) -> int:
        """Run until a signal arrives, and return the exit code."""
        return await self._node.runner.run(partial(self._serve, prometheus=prometheus))

    async def _serve(self, running: AsyncExitStack, *, prometheus: str) -> None:
        machine = self._machine
        running.enter_context(serving_metrics(prometheus, self._services))
        try:
            nodes = ",".join(f"tcp://{each}" for each in machine.hosts)
            running.callback((await serve_machines(nodes, bind=self._settings.bind)).close)
        except OSError as error:
            raise UnavailableError(
                f"cannot listen ({error.strerror}): stop the ledger run or other program that does"
            ) from error
        await check_broker(self._folder, machine=machine.number)
        if self._database is not None:
            await self._database.start(running)
        running.enter_context(DatabasePoller(self._store, self._exchange_reports))
        files = running.enter_context(DatabasePoller(self._store, self._exchange_files))

        needs = ", which needs most of the machines (at first, all)" if self._database else ""
        emit(f"{machine.name_of(machine.number)} waits for the town's database{needs}")
        report_started()
        await run_until_first_done(
            self._node.keep_running(running, self._node_revision),
            self._follow_views(),
            self._follow_lock(),
            self._dial_silent_sellers(),
            self._report_as_standby(files),
        )

    def _exchange_reports(self, database: PostgresDatabase) -> None:
        own = MachineReport(
            number=self._machine.number,
            has_node=self._node.is_running,
            is_starting=self._node.is_starting,
            is_serving=self._is_serving(),
            has_disk=not unusable_disk(self._folder),
            reaches_silent=self._reaches_silent,
            revision=self._node.revision,
        )
        send_report(database, self._store, own)
        self._view = read_view(
            database, self._store, at_s=time.monotonic(), has_own_database=bool(self._database)
        )

    def _exchange_files(self, database: PostgresDatabase) -> None:
        send_clock(database, self._store, self._machine.number)
        if self._accepts_copy and self._view is not None and self._view.holder.startswith(SERVES):
            for warning in known_losses(clear_doubts(database)):
                warn(warning)
            self._accepts_copy = False
        with suppress(LockHeldError), closing(ProcessLock(self._folder / LOCK)):
            exchange_files(self._folder, database, schema=self._store.schema)
            self._revision = revision_of(self._folder)

    def _node_revision(self) -> str:
        """Return the revision of the node's files; empty while the node shall not run."""
        # With a wrong clock, the node would refuse every payer, and move the ledger's time.
        return "" if self._alerts.has_wrong_clock else self._revision

    def _is_serving(self) -> bool:
        view = self._view
        if view is None or time.monotonic() - view.at_s > SILENT_S:
            return False
        return self._node.has_lock(view)

    async def _follow_views(self) -> None:
        seen = None
        while True:
            await asyncio.sleep(POLL_INTERVAL_S)
            view = self._view
            if view is not None and view is not seen:
                seen = view
                self._alerts.observe(view)
                self._node.restart_if_replaced(view)

    async def _follow_lock(self) -> None:
        while True:
            await _until(self._is_serving)
            emit("this machine serves")
            await run_until_first_done(self._serve_town(), _until(lambda: not self._is_serving()))
            emit("this machine no longer serves")

    async def _serve_town(self) -> None:
        has_broker = asyncio.Event()
        service = self._alert_service("town")
        data = Path(self._settings.data)

        async def keep_broker() -> None:
            while True:
                try:
                    await run_broker(self._folder, has_broker, machine=self._machine.number)
                except (TanglewayError, OSError) as error:
                    warn(str(error))
                await asyncio.sleep(RETRY_S)

        def faults() -> Faults:
            doubts = self._view.doubts if self._view else ()
            awaited = awaited_validators(data)
            of_ledger = self._copy_alert.present(doubts, time.monotonic(), awaited=awaited)
            return Faults(self._faults.present(), self._alerts.of_town, of_ledger)

        self._services.append(service)
        broker = asyncio.create_task(keep_broker())
        welcome = asyncio.create_task(announce_opening(self._folder, data, has_broker=has_broker))
        try:
            await watch_town(
                self._folder, service, faults, has_broker=has_broker, heartbeat=self._heartbeat
            )
        finally:
            self._services.remove(service)
            await end_tasks(welcome, broker)  # Last, so that the watch can disconnect.

    async def _dial_silent_sellers(self) -> None:
        """Find out whether this machine reaches a seller that the serving one misses."""
        chance = random.SystemRandom()
        while True:
            await asyncio.sleep(DIAL_INTERVAL_S)
            with suppress(TanglewayError, ValueError):  # The watch reports a damaged file.
                silent = [
                    each
                    for each in KnownSellers(self._folder).all()
                    if each.silent_since_us and not is_loopback(urlsplit(each.endpoint).hostname)
                ]
                handshakes = [
                    shakes_hands(each.endpoint, bytes.fromhex(each.key), within_s=TIMEOUT_S)
                    for each in chance.sample(silent, min(len(silent), AT_ONCE_MAX))
                ]
                self._reaches_silent = any(await asyncio.gather(*handshakes))

    async def _report_as_standby(self, files: DatabasePoller) -> None:
        """Print and send the alerts that cannot be left to the serving machine."""
        model = Model()

        async def update() -> None:
            before = Faults()
            while True:
                await asyncio.sleep(1)
                now = Faults() if self._is_serving() else self._problems_of_standby()
                for about, problem in now.items() - before.items():
                    emit(f"alert: {about}: {problem}")
                    if files.trouble and not self._database:  # Its advice is not for Patroni.
                        warn(files.trouble)
                for about in before.keys() - now.keys():
                    emit(f"alert is over: {about}: {before[about]}")
                before = now
                model.own_findings = tuple(fault_alerts(now, RUNNER))

        await run_until_first_done(update(), self._services[0].run(model))

    def _problems_of_standby(self) -> Faults:
        causes = self._database.problems() if self._database else {}
        if not causes and self._database and self._database.awaits_promotion:
            return Faults()
        if causes:
            return Faults(causes)
        return self._alerts.of_standby(time.monotonic(), awaits_import=not self._node.has_ledger())

    def _alert_service(self, name: str) -> AlertService:
        return AlertService(self._recipient, NotificationBook(self._folder, name), SystemClock())


def _own_database(folder: Path, machine: TownMachine) -> "OwnDatabase | None":
    if not (folder / DATABASE).exists():
        return None
    try:
        from tangleway.operations.machines.own_database import OwnDatabase
    except ImportError as error:
        raise InputError(
            import_problem(error, "postgres", if_missing="several machines need the extra postgres")
        ) from error
    return OwnDatabase(folder, machine)


async def _until(holds: Callable[[], bool]) -> None:
    while not holds():  # noqa: ASYNC110 (it depends on the time, and on another thread)
        await asyncio.sleep(POLL_INTERVAL_S)
