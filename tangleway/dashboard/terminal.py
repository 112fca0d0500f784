"""Runs the dashboard in a terminal, and restores the terminal afterwards.

However the program ends (a key, a fault, SIGTERM, a lost connection), the terminal is restored, and
the exit code tells the reason.
"""

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from tangleway.basics.encodable_text import is_unicode
from tangleway.basics.platforms import HANGUP_SIGNALS
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.recording import Recorder, Recording, recording_of_run
from tangleway.dashboard.run_files import state_folder
from tangleway.dashboard.terminal_check import check_terminal
from tangleway.dashboard.viewer import OpeningViewer, Viewer

__all__ = [
    "SIGNALLED",
    "DashboardApp",
    "OpeningViewer",
    "Recorder",
    "Recording",
    "Viewer",
    "check_terminal",
    "prepare_state_folder",
    "recording_of_run",
    "show",
]

SIGNALLED = 128
"""After a signal, the exit code is the signal's number plus this number, as in shells."""

SIGNALS = (signal.SIGINT, signal.SIGTERM, *HANGUP_SIGNALS)
"""Signals that end the program: a request to stop, or the end of its terminal. Ctrl+C does not send
one here, because the dashboard reads it as a key."""

LEAVING_S = 5.0
"""How long the program may take to restore its terminal after a signal. If the terminal is closed,
Textual can otherwise wait forever for its output to be read. [s]"""


def show(app: DashboardApp, *, mouse: bool = True) -> int:
    """Run a dashboard until it is closed, and return the exit code.

    Args:
        app: The dashboard.
        mouse: Whether the dashboard uses the mouse; if not, the terminal can select text with it.

    Raises:
        TanglewayError: An input is invalid, or a required service is offline.
    """
    if not (app.signs.is_ascii or is_unicode(sys.stderr.encoding)):
        app.signs = Signs(ascii=True, has_colour=not app.no_color, encoding=sys.stderr.encoding)
    if sys.platform != "win32":
        # Our driver needs a private part of Textual. If a release changes that, Textual's own runs.
        with suppress(ImportError):
            from tangleway.dashboard.terminal_driver import TerminalDriver, can_replace

            if can_replace(app.driver_class):
                app.driver_class = TerminalDriver
    return asyncio.run(_run_app(app, mouse=mouse))


async def _run_app(app: DashboardApp, *, mouse: bool) -> int:
    """Run a dashboard in an event loop that handles signals."""
    with _ending_on_signals(app, asyncio.get_running_loop()):
        code = await app.run_async(mouse=mouse)
    if app.fault is not None:
        raise app.fault
    return app.return_code or code or 0


@contextmanager
def _ending_on_signals(app: DashboardApp, loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """End the dashboard on a signal, even if its event loop is blocked."""

    def leave(number: int, _: object) -> None:
        code = SIGNALLED + number
        deadline = threading.Timer(LEAVING_S, os._exit, (code,))
        deadline.daemon = True
        deadline.start()
        loop.call_soon_threadsafe(app.exit, code)

    before = {number: signal.signal(number, leave) for number in SIGNALS}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def prepare_state_folder(environment: Mapping[str, str]) -> Path | None:
    """Create the folder for crash reports and exports; return None if that is impossible."""
    folder = state_folder(environment)
    try:
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    except OSError:
        return None
    return folder
