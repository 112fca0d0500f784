"""Keeps the processes of a site or a ledger running, and tells their owner what happens."""

import asyncio
import signal
import time
from collections.abc import Callable, Coroutine
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from pathlib import Path

from tangleway.basics.heartbeat import FROZEN_S
from tangleway.basics.terminal_lines import say
from tangleway.runtime import run_until_first_done
from tangleway.supervision.child import Part
from tangleway.supervision.errors import ProcessFailedError
from tangleway.supervision.events import ProcessDied, ProcessEvent, ProcessReady
from tangleway.supervision.forking import ForkServer
from tangleway.supervision.keeper import Keeper, is_hopeless
from tangleway.supervision.part_logs import PartLog

LOG_INTERVAL_S = 1.0
"""Interval between two looks at the parts' logs. [s]"""

STOP_S = 20.0
"""How long a part may take to stop; a site's three steps fit into systemd's minute. [s]"""

EXIT_CODES = {signal.SIGINT: 130, signal.SIGTERM: 0, signal.SIGHUP: 0}
"""The signals that stop all parts, with the exit code."""


class PartRunner:
    """Runs processes until a signal stops them.

    Args:
        folder: Their working folder.
        logs: The folder for their logs.
        observe: Also receives their events.
    """

    def __init__(
        self, folder: Path, *, logs: Path, observe: Callable[[ProcessEvent], None] = lambda _: None
    ) -> None:
        self._observe = observe
        self._folder = folder
        self._log_folder = logs
        self._logs: dict[str, PartLog] = {}
        self._started: set[str] = set()
        self._keepers: dict[str, Keeper] = {}
        self._server: ForkServer | None = None

    def frozen_s(self, name: str) -> float:
        """Return for how long a part has sent no heartbeat."""
        return self._keepers[name].frozen_s if name in self._keepers else 0.0

    def restart(self, name: str) -> None:
        """Kill a part, and start it again at once."""
        self._keepers[name].strike(0)

    async def run(self, serve: Callable[[AsyncExitStack], Coroutine[None, None, None]]) -> int:
        """Return the exit code.

        Args:
            serve: Starts everything, and runs until it is cancelled. What it leaves on the stack is
                stopped in the reverse order.

        Raises:
            TanglewayError: A part did not start.
        """
        signals = asyncio.Queue[signal.Signals]()
        has_nohup = signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
        ignored = {signal.SIGHUP} if has_nohup else set()
        for number in EXIT_CODES.keys() - ignored:
            asyncio.get_running_loop().add_signal_handler(number, signals.put_nowait, number)
        code = 0

        async def until_stopped() -> None:
            nonlocal code
            code = EXIT_CODES[await signals.get()]

        async with AsyncExitStack() as running:
            self._server = ForkServer.of_command()
            if self._server is not None:
                running.push_async_callback(self._server.close)
            try:
                await run_until_first_done(
                    serve(running), self._pass_on_warnings(), until_stopped()
                )
            except ProcessFailedError as failure:
                if failure.code > 0:
                    failure.exit_code = failure.code  # type: ignore[misc] # as the part has ended
                raise
        return code

    async def start(self, running: AsyncExitStack, parts: list[Part]) -> None:
        """Start processes together, and wait until all are ready."""
        keepers = list[Keeper]()
        for part in parts:
            keeper = Keeper(
                replace(part, has_heartbeat=True),
                folder=self._folder,
                tell=self._report,
                server=self._server,
                forks_restarts=False,  # A restart loads a driver or a version that has changed.
            )
            keeper.log_path = self._log_folder / f"{part.name}.log"
            self._logs[part.name] = PartLog(part.name, keeper.log_path)
            self._keepers[part.name] = keeper
            keepers.append(keeper)

        async def stop() -> None:
            # A stopping car park bills the time so far, and needs the kiosk to pay for that.
            kiosks = [self._keepers[each.name] for each in parts if each.role == "kiosk"]
            for group in ([each for each in keepers if each not in kiosks], kiosks):
                await asyncio.gather(*(each.stop(STOP_S) for each in group))

        running.push_async_callback(stop)
        try:
            async with asyncio.TaskGroup() as group:
                for keeper in keepers:
                    group.create_task(keeper.start())
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from None

    async def _pass_on_warnings(self) -> None:
        while True:
            await asyncio.sleep(LOG_INTERVAL_S)
            for log in self._logs.values():
                for line in log.new_warnings():
                    emit(line)

    def _report(self, event: ProcessEvent) -> None:
        self._observe(event)
        match event:
            case ProcessReady(name, process_id):
                again = " again" if name in self._started else ""
                self._started.add(name)
                emit(f"{name} runs{again} (process {process_id})")
            case ProcessDied(name, _, last_line) if is_hopeless(event):
                warn(f"{name} has stopped, and a restart would not help: {last_line}")
            case ProcessDied(name) if event.was_killed and self.frozen_s(name) >= FROZEN_S:
                warn(f"{name} has been frozen for {FROZEN_S:.0f} s; restarting it")
            case ProcessDied(name):
                warn(f"{name} has died ({event.explanation}); restarting it")


def emit(line: str) -> None:
    """Print a line with the time."""
    with suppress(OSError):  # The parts go on if the terminal or pipe is closed.
        say(f"{time.strftime('%H:%M:%S')} {line}")


def warn(line: str) -> None:
    """Print a warning with the time."""
    emit(f"warning: {line}")
