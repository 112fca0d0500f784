"""The dashboard on a town in virtual time: `tangleway simulate --watch`, and `town.show()`."""

import gc
import os
import signal
import time
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import ClassVar

from textual.binding import Binding, BindingType
from textual.events import Event, Key, MouseDown

from ledger_core import currency_in_use, using_currency
from tangleway.dashboard.terminal import SIGNALLED, DashboardApp, prepare_state_folder, show
from tangleway.dashboard.themes import DARK
from tangleway.dashboard.town_viewer import TownViewer

INTERRUPTED = SIGNALLED + signal.SIGINT
"""The window's exit code after Ctrl+C."""

BUSY_UPDATE_S = 0.75
"""While the town computes all the time, the screen is updated only after so much processor time,
so that drawing slows it down little. [s]"""

NEW_OBJECTS_MAX = 5_000
"""The garbage collector runs after so many new objects, which takes a few milliseconds."""

NEVER = 2**30
"""A threshold that the garbage collector does not reach."""


class TownApp(DashboardApp):
    """The dashboard of a town whose time the user controls; `DashboardApp` has the arguments."""

    CSS_PATH = "dashboard.tcss"

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("q", "quit", "Leave"),
        Binding("ctrl+c", "interrupt", "Stop", show=False, priority=True),
    ]

    OWN_HELP: ClassVar[dict[str, str]] = {
        "Run": "n follows another purchase   Ctrl+End runs to the end",
        "Leave": "q: the simulation continues without the dashboard   Ctrl+C stops",
    }

    def __init__(
        self,
        viewer: TownViewer,
        *,
        state: Path | None = None,
        ascii: bool = False,  # noqa: A002 (that is its name)
        theme: str = DARK.name,
    ) -> None:
        super().__init__(viewer, state=state, ascii=ascii, theme=theme)
        self._town_viewer = viewer
        self._updated_s = 0.0
        viewer.on_arrival = self._show_new_data

    @property
    def can_replay(self) -> bool:
        """True, because the town is recorded."""
        return True

    @property
    def is_busy(self) -> bool:
        """Whether the town computes all the time."""
        return self._town_viewer.is_behind and not self._town_viewer.is_held

    async def on_event(self, event: Event) -> None:
        """Answer the user before the town computes again."""
        if isinstance(event, Key | MouseDown):
            self._town_viewer.give_way()
        await super().on_event(event)

    def post_display_hook(self) -> None:
        """Let the town compute again."""
        self._town_viewer.go_on()

    def update_content(self) -> None:
        """Update the visible parts, less often while the town is busy."""
        now_s = time.process_time()
        if not self.is_busy or now_s - self._updated_s >= BUSY_UPDATE_S:
            self._updated_s = now_s
            super().update_content()

    def action_interrupt(self) -> None:
        """Close the dashboard, and stop the program that has opened it."""
        self.exit(INTERRUPTED)


def show_town(viewer: TownViewer, *, ascii: bool, theme: str) -> None:  # noqa: A002
    """Run the dashboard on a town until the user leaves it.

    Raises:
        ThemeError: There is no such theme.
        KeyboardInterrupt: The user has pressed Ctrl+C.
        SystemExit: A signal has ended the dashboard, or it has crashed.
    """
    with (
        using_currency(currency_in_use()),  # The dashboard switches to the town's.
        warnings.catch_warnings(action="ignore", category=UserWarning),  # It shows them itself.
        no_full_collections(),
    ):
        state = prepare_state_folder(os.environ)
        code = show(TownApp(viewer, state=state, ascii=ascii, theme=theme))
    if code == INTERRUPTED:
        raise KeyboardInterrupt
    if code:
        raise SystemExit(code)


@contextmanager
def no_full_collections() -> Iterator[None]:
    """Keep the garbage collector from walking a whole town, for which a key would wait a second.

    It also empties its middle generation at every other run, so that this stays small.
    """
    young, middle, old = gc.get_threshold()
    gc.set_threshold(NEW_OBJECTS_MAX, 0, NEVER)
    try:
        yield
    finally:
        gc.set_threshold(young, middle, old)
