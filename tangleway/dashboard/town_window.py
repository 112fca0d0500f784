"""The dashboard on a town in virtual time: `tangleway simulate --watch`, and `town.show()`."""

import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

from textual.binding import Binding, BindingType

from ledger_core import currency_in_use, using_currency
from tangleway.dashboard.terminal import SIGNALLED, DashboardApp, prepare_state_folder, show
from tangleway.dashboard.town_viewer import SteppedTown, TownViewer
from tangleway.runtime import SystemClock

INTERRUPTED = SIGNALLED + signal.SIGINT
"""The window's exit code after Ctrl+C."""


class TownApp(DashboardApp):
    """The dashboard of a town whose time the user controls.

    Args:
        state: The folder for exports and crash reports; None writes none.
    """

    CSS_PATH = "dashboard.tcss"

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("full_stop", "seek(1)", "Step", show=False),
        # The line of keys keeps the order of inherited ones, so this one names the step.
        Binding("right_square_bracket", "seek(1)", "Step", key_display="."),
        Binding("left_parenthesis", "hurry(-1)", "Slower", key_display="("),
        Binding("right_parenthesis", "hurry(1)", "Faster", key_display=")"),
        Binding("question_mark", "help", "Help"),
        Binding("q", "quit", "Leave"),
        Binding("ctrl+c", "interrupt", "Stop", show=False, priority=True),
    ]

    OWN_HELP: ClassVar[dict[str, str]] = {
        "Time": "Space pauses the town   . steps 1 min   ( ) slower, faster",
        "Replay": "",
        "Run": "n next purchase  } 10 min on  Ctrl+End to the end  t chart range",
        "Leave": "q: the simulation continues without the dashboard   Ctrl+C stops",
    }

    def __init__(self, viewer: TownViewer, *, state: Path | None = None) -> None:
        super().__init__(viewer, state=state)
        viewer.on_arrival = self._show_new_data

    def action_interrupt(self) -> None:
        """Close the dashboard, and stop the program that has opened it."""
        self.exit(INTERRUPTED)


def show_town(
    town: SteppedTown, *, finish: Callable[[], object], speed: float, is_playing: bool
) -> None:
    """Run the dashboard on a town until the user leaves it; see `TownViewer` for the arguments.

    Raises:
        KeyboardInterrupt: The user has pressed Ctrl+C.
        SystemExit: A signal has ended the dashboard, or it has crashed.
    """
    with using_currency(currency_in_use()):  # The dashboard switches to the town's.
        viewer = TownViewer(
            town, clock=SystemClock(), finish=finish, speed=speed, is_playing=is_playing
        )
        code = show(TownApp(viewer, state=prepare_state_folder(os.environ)))
    if code == INTERRUPTED:
        raise KeyboardInterrupt
    if code:
        raise SystemExit(code)
