"""Starts the ledger, broker, sellers and kiosk of a site in the right order.

`PartRunner` restarts any of these processes that dies or freezes.
"""

import asyncio
import dataclasses
import socket
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from urllib.parse import urlsplit

from ledger_core import TanglewayError, UnavailableError
from tangleway.basics.connections import listen_advice
from tangleway.basics.held_files import HeldFiles
from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.basics.service_manager import report_started
from tangleway.operations.folders.in_use import is_journal_in_use
from tangleway.operations.folders.network_folder import TREASURY
from tangleway.operations.folders.site_folder import JOURNAL
from tangleway.operations.processes.part_runner import PartRunner, emit, warn
from tangleway.operations.processes.runner_watch import RunnerWatch
from tangleway.operations.sites import local_ledger
from tangleway.operations.sites.barrier_uptime import record_uptime
from tangleway.operations.sites.broker_password import add_password
from tangleway.operations.sites.edits import edit_warnings, removed_sellers
from tangleway.operations.sites.emulation import emulated_lanes, emulated_stations
from tangleway.operations.sites.kiosk_money import KioskMoney
from tangleway.operations.sites.open_sales import OpenSales, open_sales
from tangleway.operations.sites.own_ledger import on_own_ledger
from tangleway.operations.sites.preparing import founding_seller, prepare, write_parts
from tangleway.operations.sites.removed_parts import write_removed_parts
from tangleway.operations.sites.site_file import PartSettings, read_parts
from tangleway.operations.sites.stored_data import check_stored_data
from tangleway.runtime import (
    BrokerUnavailableError,
    EndpointInUseError,
    SystemClock,
    end_tasks,
    local_broker,
)

LOCK = "lock"


def lock_site(site: PartSettings) -> ProcessLock:
    """Create the site's folders, and keep a second copy of it from starting."""
    for folder in (site.layout.data, site.layout.run_folder, site.layout.data / "logs"):
        folder.mkdir(mode=0o700, exist_ok=True)
    try:
        lock = ProcessLock(site.layout.run_folder / LOCK)
    except LockHeldError as error:
        raise UnavailableError(f"{site.common.name} is running already: stop it first") from error

    journals = [Path(each.journal) for each in site.sellers.values()]
    if site.kiosk:
        journals.append(Path(site.kiosk.data, JOURNAL))
    for journal in filter(is_journal_in_use, journals):
        lock.close()
        raise UnavailableError(f"another program uses {journal}: stop it first")
    return lock


def require_free_ports(site: PartSettings) -> None:
    """Keep emulated stations from calling another site, where they would replace its own."""
    for address in map(urlsplit, set(site.stations.values())):
        host = address.hostname or ""
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        try:
            socket.create_server((host, address.port or 0), family=family).close()
        except OSError as error:
            raise EndpointInUseError(
                f"cannot listen for stations at {address.netloc}: {listen_advice(host, error)} in"
                f" {site.layout.file}"
            ) from error


class SiteRunner:
    """Prepares a site, and runs its processes until a signal stops it.

    Args:
        on_open: Called once, when all processes are ready.
    """

    def __init__(
        self, site: PartSettings, *, on_open: Callable[[PartSettings], Awaitable[None]]
    ) -> None:
        self._on_open = on_open
        self._site = site
        self._watch = RunnerWatch(site)
        self._runner = PartRunner(
            site.layout.folder, logs=site.layout.data / "logs", observe=self._watch.observe
        )
        self._watch.frozen_s = self._runner.frozen_s

    async def run(self) -> int:
        """Return the exit code.

        Raises:
            TanglewayError: A part did not start.
        """
        try:
            code = await self._runner.run(self._serve)
        except TanglewayError as error:
            await self._watch.report_failed_start(error)
            raise
        emit(f"{self._site.common.name} has stopped")
        self._name_customers()
        return code

    def _name_customers(self) -> None:
        journals = (Path(each.journal) for each in self._site.sellers.values())
        with suppress(TanglewayError):  # A seller reports a journal that cannot be read.
            if left := sum(map(open_sales, journals), OpenSales()):
                warn(f"it still has {left}: start it again soon, so that these customers go on")

    async def _serve(self, running: AsyncExitStack) -> None:
        """Start everything, and leave it on a stack that stops it in the reverse order."""
        files = HeldFiles()
        files.add_lock(self._site.layout.run_folder / LOCK)
        await running.enter_async_context(self._watch.open())
        await self._watch.wait_for_space()
        check_stored_data(self._site, is_thorough=False)
        founder = founding_seller(self._site)  # Afterwards, a new seller has a key, too.
        site = prepare(on_own_ledger(self._site) or self._site)
        self._site = site
        data = site.layout.data

        for warning in (*site.settings_warnings(), *edit_warnings(site, is_starting=True)):
            warn(warning)
        removed = removed_sellers(site)
        self._watch.report_removed(removed)
        for key, problem in site.shared_relays().items():
            warn(f"{key}: {problem}")
        if site.layout.has_own_ledger:
            await self._runner.start(running, [local_ledger.node_part(data)])
            await local_ledger.check_against_ledger(site.sellers[founder], folder=data)
            if await add_password(site):
                site = read_parts(dataclasses.replace(site.layout))
                self._site = site
        parts = write_parts(site)  # A kiosk moves only to a ledger that has started.
        parts += write_removed_parts(site, removed)
        await self._start_broker(running)

        money = None
        if site.kiosk is not None:
            treasury = data / TREASURY if site.layout.has_own_ledger else None
            money = KioskMoney(site.kiosk, treasury=treasury, warn=warn)
            await money.check()
        if site.layout.has_own_ledger and "toll_gate" in site.sellers:
            await local_ledger.begin(site.sellers["toll_gate"], data)
        if site.is_emulated:
            await running.enter_async_context(emulated_lanes(site))
            await running.enter_async_context(emulated_stations(site))
        await self._runner.start(running, parts)
        running.callback(self._watch.expect_stop)

        if site.barriers:
            uptime = record_uptime(data, self._watch.barrier_states, clock=SystemClock())
            running.push_async_callback(end_tasks, asyncio.create_task(uptime))

        await self._on_open(site)
        report_started()
        running.push_async_callback(
            end_tasks, asyncio.create_task(self._watch.send_heartbeats(site))
        )
        self._watch.money = money
        self._watch.is_starting = False
        async with files.watching(SystemClock().sleep):
            await (money.keep() if money else asyncio.Event().wait())  # Until a signal cancels it.

    async def _start_broker(self, running: AsyncExitStack) -> None:
        """Start a broker, unless the site's file names one that somebody else runs."""
        layout = self._site.layout
        broker = self._site.common.broker
        if "broker" not in layout.table:
            login = (broker.user, broker.password or "") if broker.user else None
            await running.enter_async_context(local_broker(broker.port, login=login))
        elif self._site.starts_broker:
            try:
                await running.enter_async_context(local_broker(broker.port))
            except BrokerUnavailableError:
                emit(f"the site uses the broker that runs at {broker.place}")
