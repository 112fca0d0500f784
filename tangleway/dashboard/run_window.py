"""The dashboard that a run opens on its own terminal, as a separate process.

`python -m tangleway.dashboard.run_window FOLDER PROGRAM`, where PROGRAM is the runner's own file.
It is the viewer of `tangleway dashboard`, except for its keys: `q` closes it and the run continues,
Ctrl+C stops the run. To stop the run, it ends with a special exit code, and the runner then stops
everything. Because it is a separate process, its faults cannot harm the run.
"""

import os
import signal
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import ClassVar

from textual.binding import Binding, BindingType
from textual.events import Event, InputEvent

from tangleway.dashboard.drawing.followed_deal import followed
from tangleway.dashboard.terminal import (
    SIGNALLED,
    DashboardApp,
    OpeningViewer,
    Viewer,
    prepare_state_folder,
    show,
)

STOP_THE_RUN = SIGNALLED + signal.SIGINT
"""Exit code that asks the runner to stop, as Ctrl+C does without a dashboard."""


LAST_LOOK_S = 60.0
"""How long the dashboard stays open after the end of a run. If no key is pressed in this time, it
closes, so that scripts can continue. [s]"""


class RunWindowApp(DashboardApp):
    """The dashboard of the run that has opened it."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("q", "quit", "Leave"),
        Binding("x", "kill", "Kill one"),
        Binding("ctrl+c", "stop_run", "Stop run", key_display="^c", priority=True),
    ]

    _runner = os.getppid()
    _is_touched = False
    """Whether a key was pressed after the end of the run."""

    async def on_event(self, event: Event) -> None:
        """Record whether the user is active."""
        self._is_touched |= bool(self.viewer.shown.run.ended_us) and isinstance(event, InputEvent)
        await super().on_event(event)

    def action_kill(self) -> None:
        """Kill the process of the selected agent, or of the seller in the shown purchase.

        The run restarts it, which demonstrates that a crash costs nobody money.
        """
        model = self.viewer.shown
        deal = followed(model)
        name = self.pane.agent or (deal.seller if deal else "")
        process = model.run.processes.get(name)
        if model.run.ended_us or process is None or process.state != "ready":
            self.notify(
                f"{name} is not running now: try again" if name else "select an agent first"
            )
            return
        with suppress(ProcessLookupError):  # It has just ended.
            os.kill(process.process_id, signal.SIGKILL)
        self.notify(f"{name} is killed (kill -9). It restarts and continues from its journal.")

    def action_stop_run(self) -> None:
        """Close the dashboard, and ask the runner to stop."""
        self.exit(STOP_THE_RUN)

    def update_content(self) -> None:
        """Update everything; if the runner has ended, close the dashboard."""
        if os.getppid() == self._runner:
            super().update_content()
            run, now_us = self.viewer.shown.run, self.viewer.shown.now_us
            if run.ended_us and not self._is_touched and now_us - run.ended_us > LAST_LOOK_S * 1e6:
                self.exit(0)
            return
        # Otherwise restoring the terminal would stop this process.
        signal.signal(signal.SIGTTOU, signal.SIG_IGN)
        self.exit(0)


def main(folder: Path) -> int:
    """Show a run until the dashboard is closed, and return the exit code."""
    viewer = OpeningViewer(partial(_open_run, folder))
    try:
        return show(RunWindowApp(viewer, state=prepare_state_folder(os.environ)))
    except Exception as error:
        from ledger_core import TanglewayError

        if not isinstance(error, TanglewayError):
            raise
        sys.stderr.write(f"tangleway: {error}\n")
        return error.exit_code


def _open_run(folder: Path) -> Viewer:
    """Return a viewer for a run."""
    from tangleway.dashboard.headless import LiveViewer, targets_of
    from tangleway.runtime import SystemClock

    return LiveViewer(targets_of(folder), clock=SystemClock())


if __name__ == "__main__":
    _, run_folder, program = sys.argv
    sys.argv[0] = program  # `command_name` then recommends commands as the user has typed them.
    sys.exit(main(Path(run_folder)))
