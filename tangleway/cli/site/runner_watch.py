"""The alerts of `site run` itself: trouble that the charger cannot see, or does not survive.

`site run` posts them, and names them on a socket, through which the site's screens show them.
"""

import asyncio
import shutil
import time
from collections import defaultdict, deque
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path

import msgspec
import structlog

from charger_agent.staff import (
    ENDED,
    UNSENT,
    Notifier,
    SiteAlert,
    SiteEvent,
    SiteEventKind,
    runner_socket,
    site_socket,
)
from ledger_core import TanglewayError
from tangleway.basics.whole_files import write_whole
from tangleway.cli.part_runner import warn
from tangleway.cli.site.kiosk_money import KioskMoney
from tangleway.cli.site.site_file import PartSettings
from tangleway.cli.site_folder import LEDGER
from tangleway.node.process import clock_doubt
from tangleway.runtime import SystemClock, end_tasks, serve_operator_socket
from tangleway.supervision.events import ProcessDied, ProcessEvent
from tangleway.supervision.keeper import is_hopeless

DEATHS_ALERTED, DEATHS_WITHIN_S = 3, 3_600.0
"""A part keeps dying if it has died so often within so many seconds."""

STABLE_MIN_S = 60.0
"""Its alert ends when it has run for twice `notify_after_s`, but at least this long. [s]"""

FULL_BYTES = 2_000_000
"""With less free space, the disk counts as full: the parts need about that much to start."""

DISK_INTERVAL_S = 1.0
"""Interval between two looks at a full disk before the start. [s]"""

START = "start"
"""The subject of the alert about a site that did not start."""


class RunnerWatch:
    """Watches a site's processes, disk and clock from outside its parts."""

    def __init__(self, site: PartSettings) -> None:
        self._settings, self._layout, self._clock = site.charger, site.layout, SystemClock()
        self._log = structlog.get_logger()
        self._notifier = Notifier(site.charger, clock=self._clock, log=self._log, record=self._save)
        self._file = site.layout.run_folder / "alerts.json"
        self._events: dict[str, SiteEvent] = {}  # The latest one of each alert.
        with suppress(OSError, msgspec.DecodeError):
            self._events = msgspec.json.decode(self._file.read_bytes(), type=dict[str, SiteEvent])
        self._is_saved = True
        self._deaths: dict[str, ProcessDied] = {}  # The latest one of each part.
        self._death_times_s = defaultdict[str, deque[float]](lambda: deque(maxlen=DEATHS_ALERTED))
        self.money: KioskMoney | None = None
        self.is_starting = True

    @asynccontextmanager
    async def open(self) -> AsyncIterator[None]:
        """Post and name alerts during a `with` block."""

        async def answer(_question: bytes, _user: int) -> bytes:
            return msgspec.json.encode(self.faults())

        path = runner_socket(site_socket(Path(self._settings.journal), self._settings.name))
        async with AsyncExitStack() as stack:
            with suppress(TanglewayError):  # The charger reports a folder that takes no socket.
                server = serve_operator_socket(path, answer, clock=self._clock, log=self._log)
                await stack.enter_async_context(server)
            if self._settings.notify:
                stack.push_async_callback(end_tasks, asyncio.create_task(self._post_alerts()))
            yield

    def faults(self) -> dict[str, str]:
        """Return the present problems by subject."""
        layout = self._layout
        problems = {
            "disk space": self._disk_problem(),
            "date": clock_doubt(layout.data / LEDGER) if layout.has_own_ledger else "",
            "kiosk's money": self.money.problem if self.money else "",
            **{f"{name} process": self._process_problem(name) for name in self._deaths},
        }
        return {name: text for name, text in problems.items() if text} | self._notifier.faults

    def observe(self, event: ProcessEvent) -> None:
        """Count the deaths of each part."""
        if isinstance(event, ProcessDied):
            self._deaths[event.name] = event
            self._death_times_s[event.name].append(time.monotonic())

    async def wait_for_space(self) -> None:
        """Wait while the disk is full."""
        if problem := self._disk_problem():
            warn(problem)
        while self._disk_problem():
            await self._clock.sleep(DISK_INTERVAL_S)

    async def post_failed_start(self, error: TanglewayError) -> None:
        """Post why the site does not start: once, however often systemd tries again."""
        if not self._settings.notify:
            return
        if START not in self._events:
            text, kind = f"the site does not open: {error}", SiteEventKind.ALERT
            now_us = self._clock.now_us()
            self._save(SiteEvent(at_us=now_us, kind=kind, code=UNSENT, target=START, text=text))
        if self._is_saved:  # Otherwise each attempt would post it.
            self._notifier.restore(self._events.values())
            await self._notifier.update({}, is_starting=True)

    async def _post_alerts(self) -> None:
        self._notifier.restore(self._events.values())
        alerts: dict[str, SiteAlert] = {}
        while True:
            now_us = self._clock.now_us()
            since_us = {name: each.since_us for name, each in alerts.items()}
            alerts = {
                name: SiteAlert(about=(name,), text=text, since_us=since_us.get(name, now_us))
                for name, text in self.faults().items()
            }
            await self._notifier.update(alerts, is_starting=self.is_starting)
            if not self._is_saved:
                self._write()
            await self._clock.sleep(self._notifier.interval_s)

    def _disk_problem(self) -> str:
        folder = self._layout.data
        try:
            is_full = shutil.disk_usage(folder).free < FULL_BYTES
        except OSError as error:
            return f"{folder} cannot be used ({error.strerror}): check its disk"
        return (
            f"the disk with {folder} is full, so the site cannot sell: delete files"
            if is_full
            else ""
        )

    def _process_problem(self, name: str) -> str:
        death, times_s = self._deaths[name], self._death_times_s[name]
        if is_hopeless(death):
            return f"it has stopped ({death.last_line}): correct that, and restart the site"
        is_often = len(times_s) == DEATHS_ALERTED and times_s[-1] - times_s[0] < DEATHS_WITHIN_S
        lasts_s = max(STABLE_MIN_S, 2 * self._settings.notify_after_s)
        if not is_often or time.monotonic() - times_s[-1] > lasts_s:
            return ""
        return f"it keeps dying ({death.how}): see {self._layout.data}/logs/{name}.log"

    def _save(self, event: SiteEvent) -> None:
        if event.code == ENDED:
            del self._events[event.target]
        else:
            self._events[event.target] = event
        self._write()

    def _write(self) -> None:
        self._is_saved = False
        with suppress(OSError):  # On a full disk, the next check tries again.
            write_whole(self._file, msgspec.json.encode(self._events))
            self._is_saved = True
