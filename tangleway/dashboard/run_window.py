"""The dashboard that a run opens on its own terminal, as a separate process.

`python -m tangleway.dashboard.run_window FOLDER PROGRAM`, where PROGRAM is the runner's own file.
It is the viewer of `tangleway dashboard`, except for its keys: `q` closes it and the run continues,
Ctrl+C stops the run. To stop the run, it ends with a special exit code, and the runner then stops
everything. Because it is a separate process, its faults cannot harm the run.
"""

import asyncio
import os
import signal
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import ClassVar

from textual.binding import Binding, BindingType
from textual.events import Event, InputEvent

from tangleway.dashboard.run_files import RECORDING_FILE
from tangleway.dashboard.screens.overview import OverviewPane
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

RECORDED_AFTER_S = 1.5
"""How long after the end of a run the runner may need to complete its recording. [s]"""

LAST_LOOK_S = 60.0
"""How long the dashboard stays open after the end of a run. If no key is pressed in this time, it
closes, so that scripts can continue. [s]"""


class RunWindowApp(DashboardApp):
    """The dashboard of the run that has opened it."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("q", "quit", "Leave"),
        Binding("x", "kill", "Kill a process"),
        Binding("ctrl+c", "stop_run", "Stop", key_display="^c", priority=True),
    ]

    _runner = os.getppid()
    _is_touched = False
    """Whether a key was pressed after the end of the run."""

    def __init__(self, viewer: Viewer, folder: Path, *, state: Path | None = None) -> None:
        super().__init__(viewer, state=state)
        self._folder = folder

    @property
    def can_replay(self) -> bool:
        """Whether the run is over."""
        return super().can_replay or bool(self.viewer.shown.run.ended_us)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Return whether a key works now. An old picture's process ids may belong to others."""
        if action == "kill":
            return not self.can_replay and not self.viewer.is_paused
        return super().check_action(action, parameters)

    async def on_event(self, event: Event) -> None:
        """Record whether the user is active."""
        self._is_touched |= bool(self.viewer.shown.run.ended_us) and isinstance(event, InputEvent)
        await super().on_event(event)

    def action_kill(self) -> None:
        """Kill the process of the selected agent, or of the seller in the shown purchase.

        The run restarts it, which demonstrates that a crash costs nobody money.
        """
        overview = self.screen_stack[0].query_one(OverviewPane)
        selected = "" if self.pane is overview else self.pane.agent
        name = selected or (session.seller if (session := overview.purchase) else "")
        process = self.viewer.shown.run.processes.get(name)
        if process is None or process.state != "ready":
            self.notify(
                f"{name} is not running now: try again" if name else "select an agent first"
            )
            return
        with suppress(ProcessLookupError):  # It has just ended.
            os.kill(process.process_id, signal.SIGKILL)
        if self.pane is not overview:  # which tells it anyway
            self.notify(f"{name} is killed (kill -9). It restarts and continues from its journal.")

    async def action_replay(self) -> None:
        """Play the finished run again, from its recording."""
        from tangleway.dashboard.headless import Recording, RecordingError, ReplayViewer
        from tangleway.runtime import SystemClock

        if not self.viewer.shown.replayed:
            over_s = (self.viewer.shown.now_us - self.viewer.shown.run.ended_us) / 1e6
            await asyncio.sleep(RECORDED_AFTER_S - over_s)
        try:
            recording = Recording(self._folder / RECORDING_FILE)
        except RecordingError as error:
            self.notify(str(error), severity="error", markup=False)
            return
        await self._replace_viewer(ReplayViewer(recording, clock=SystemClock()))
        self.update_view()

    def action_stop_run(self) -> None:
        """Close the dashboard, and ask the runner to stop."""
        self.exit(STOP_THE_RUN)

    def update_content(self) -> None:
        """Update everything; if the runner has ended, close the dashboard."""
        if os.getppid() == self._runner:
            super().update_content()
            run = self.viewer.shown.run
            now_us = self.viewer.shown.now_us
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
        return show(RunWindowApp(viewer, folder, state=prepare_state_folder(os.environ)))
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
