"""Passes the events of a run to the report, the terminal and a recording."""

import asyncio
import shutil
import time
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from ledger_core.units import NS_PER_US
from scenarios import AgentSaid, RunEvent, ScenarioBegan
from scenarios.reporting import Chronicle
from tangleway.basics.commands import command_line
from tangleway.cli.terminal.progress import EventLines, Window
from tangleway.dashboard import RECORDING_FILE
from tangleway.dashboard.headless import AgentNews, LiveViewer, Recorder, targets_of
from tangleway.runtime import SystemClock

LOOK_EVERY_S = 0.25
"""Interval at which a recorder checks the time, and whether the run is over. [s]"""

LAST_WORD_S = 2.0
"""How long a recorder waits at the end for the last event, which the runner writes into the run's
folder. [s]"""


class RunObservers:
    """Passes all events of a run to the report, the terminal and a recording.

    Args:
        chronicle: Records the events for the report.
        is_drawn: Whether the terminal shows the dashboard; if not, lines are printed.
        record: File for a second recording, besides the one in the run's folder; None for no second
            recording.

    Raises:
        RecordingError: The file cannot be written.
    """

    def __init__(self, chronicle: Chronicle, *, is_drawn: bool, record: Path | None) -> None:
        self._chronicle = chronicle
        self._progress = EventLines()
        self._window = Window(self._progress)
        self._shown = self._window if is_drawn else self._progress
        self._wanted_recorder = None if record is None else Recorder(record)
        self._recorder: Recorder | None = None
        self._recording: asyncio.Task[None] | None = None
        self._viewer: LiveViewer | None = None
        self._own_file = Path()

    def take(self, happening: RunEvent) -> None:
        """Pass on an event."""
        now_us = time.time_ns() // NS_PER_US
        self._chronicle.take(happening, now_us)
        self._shown.take(happening)
        if self._viewer is not None and isinstance(happening, AgentSaid):
            _pass_telemetry(self._viewer, happening, now_us)
        if isinstance(happening, ScenarioBegan):
            self._own_file = happening.folder / RECORDING_FILE
            self._recorder = self._wanted_recorder or Recorder(self._own_file)
            self._recording = asyncio.create_task(self._record(happening.folder, self._recorder))

    async def finish_recording(self) -> None:
        """Wait until the run's folder has the whole recording."""
        if self._recording is not None:
            recording, self._recording = self._recording, None
            with suppress(TimeoutError):
                await asyncio.wait_for(recording, LAST_WORD_S)

    async def wait_until_closed(self) -> None:
        """Keep the dashboard open at the end of the run until the user closes it."""
        await self._window.wait_until_closed()

    async def close(self) -> None:
        """Restore the terminal and finish the recording."""
        await self._window.close()
        await self.finish_recording()
        if self._recorder is None or self._wanted_recorder is None:
            return
        command = command_line("dashboard", "--replay", self._recorder.path)
        replay = f"{self._recorder.path}: replay it with `{command}`"
        self._progress.say(self._recorder.trouble or f"recorded in {replay}")

    async def _record(self, folder: Path, recorder: Recorder) -> None:
        """Record everything that the dashboard receives, until the run is over."""
        targets = targets_of(folder)
        if targets.broker is not None:
            targets = replace(targets, broker=replace(targets.broker, receives_telemetry=False))
        viewer = LiveViewer(targets, clock=SystemClock(), recorder=recorder)
        self._viewer = viewer
        feeding = asyncio.create_task(viewer.run())
        try:
            while not viewer.model.run.ended_us and not feeding.done():
                await asyncio.sleep(LOOK_EVERY_S)
                viewer.tick()
        finally:
            self._viewer = None
            feeding.cancel()
            with suppress(asyncio.CancelledError):
                await feeding
            if recorder is self._wanted_recorder:  # The dashboard replays the run's own file.
                with suppress(OSError):
                    shutil.copyfile(recorder.path, self._own_file)


def _pass_telemetry(viewer: LiveViewer, message: AgentSaid, at_us: int) -> None:
    """Pass on an agent's telemetry; the viewer reads states from the broker itself."""
    if message.kind != "state":
        viewer.take(
            AgentNews(
                at_us=at_us,
                role=message.role,
                agent=message.agent,
                kind=message.kind,
                fields=message.fields,
            )
        )
