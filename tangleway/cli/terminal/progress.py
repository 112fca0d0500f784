"""The display of a run in progress: the dashboard on a terminal, plain lines elsewhere.

Lines go to standard error, so standard output only has the report. The dashboard is a separate
process on the same terminal. While it is open, no lines are written. If it fails, the run
continues.
"""

import asyncio
import os
import signal
import sys
import termios
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from scenarios import RunEvent, ScenarioBegan
from tangleway.basics.terminal_lines import remark
from tangleway.cli.terminal.run_lines import RunLines

STOP_THE_RUN = 128 + signal.SIGINT
"""Exit code of the dashboard after Ctrl+C. It means that the run must stop too."""

CLOSING_S = 3.0
"""How long the dashboard may take to restore the terminal before it is killed. [s]"""

PLAIN_SCREEN = "\x1b[<u\x1b[?1000;1003;1015;1006;1004;2004l\x1b[?7h\x1b[?1049l\x1b[?25h"
"""Control codes that restore the terminal if the dashboard was killed: they reset the keyboard, the
mouse, focus and paste reports, the screen and the cursor."""


class EventLines:
    """Prints a run's events as lines with their time, unless the dashboard uses the terminal."""

    def __init__(self) -> None:
        self.is_silent = False
        """Whether nothing is printed, because the dashboard uses the terminal."""
        self._lines = RunLines()
        self._began_s = time.monotonic()

    def take(self, happening: RunEvent) -> None:
        """Print the lines for an event."""
        for line in self._lines.take(happening):
            self.say(line)

    def say(self, line: str) -> None:
        """Print one line."""
        if not self.is_silent:
            at_s = time.monotonic() - self._began_s
            remark(f"{at_s:6.1f} s  {line}")


class Window:
    """The dashboard on a run's terminal, from the start of the run until it is closed.

    Args:
        progress: Prints the events of the run, except while the dashboard is open.
    """

    def __init__(self, progress: EventLines) -> None:
        self._progress = progress
        self._shown: asyncio.Task[None] | None = None
        self._is_over = False

    def take(self, happening: RunEvent) -> None:
        """Print the lines for an event, and open the dashboard as soon as the run has a folder."""
        self._progress.take(happening)
        if isinstance(happening, ScenarioBegan):
            self._progress.say("the dashboard opens: q closes it, Ctrl+C stops the run")
            self._progress.is_silent = True
            self._shown = asyncio.create_task(self._show(happening.folder))

    async def wait_until_closed(self) -> None:
        """Wait until the user closes the dashboard after the end of the run."""
        self._is_over = True
        if self._shown is not None:
            await self._shown

    async def close(self) -> None:
        """If the dashboard is open, close it and restore the terminal."""
        if self._shown is not None:
            self._shown.cancel()
            with suppress(asyncio.CancelledError):
                await self._shown

    async def _show(self, folder: Path) -> None:
        """Show the dashboard until it is closed, then print lines again."""
        try:
            code = await _run_dashboard(folder)
        except (OSError, termios.error) as error:
            code = 1
            remark(f"tangleway: the dashboard cannot start ({error})")
        finally:
            self._progress.is_silent = False
        if self._is_over:
            return
        if code == STOP_THE_RUN:
            self._progress.say("stopping all processes")
            signal.raise_signal(signal.SIGINT)  # as the key would have done without a dashboard
        else:
            self._progress.say("the run continues; Ctrl+C stops it")


async def _run_dashboard(folder: Path) -> int:
    """Run the dashboard on this terminal until it ends, and return its exit code."""
    modes = termios.tcgetattr(sys.stdin)
    with _delayed_signal(signal.SIGINT):
        process = await asyncio.create_subprocess_exec(
            *(
                sys.executable,
                "-P",
                "-m",
                "tangleway.dashboard.run_window",
                str(folder),
                sys.argv[0],
            ),
            env={"TEXTUAL_FPS": "120", **os.environ},  # a key's effect appears in the next frame
        )

    try:
        return await process.wait()
    finally:
        if process.returncode is None:
            process.terminate()
            try:
                await asyncio.wait_for(process.wait(), CLOSING_S)
            except TimeoutError:
                process.kill()
                await process.wait()
        if process.returncode is not None and process.returncode < 0:
            sys.stderr.write(PLAIN_SCREEN)
            sys.stderr.flush()
            termios.tcsetattr(sys.stdin, termios.TCSANOW, modes)


@contextmanager
def _delayed_signal(number: signal.Signals) -> Iterator[None]:
    """Delay a signal until the end of a `with` block; processes started there never receive it.

    Until the dashboard reads the keyboard itself, Ctrl+C sends a signal to it, too. Only the runner
    must react to that.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {number})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
