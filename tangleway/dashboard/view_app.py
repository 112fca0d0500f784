"""Commands for every view: pause, seek, change the charts' range, and export."""

import asyncio
import contextlib
import datetime as dt
import math
from abc import abstractmethod
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

from textual.app import App
from textual.binding import Binding, BindingType

from ledger_core import TOKENS, TanglewayError, use_currency
from tangleway.dashboard.export import write_view
from tangleway.dashboard.screens.pane import Pane
from tangleway.dashboard.steering import Ability
from tangleway.dashboard.viewer import OpeningViewer, Viewer

WINDOWS_S = (60, 300, 900)
"""Ranges of the charts; the longest one shows all stored values. [s]"""

TO_THE_END_S = 1_000_000
"""A distance that reaches the end of every recording. [s]"""

SHOWN_S = 10.0
"""How long the path of an exported file stays on the screen. [s]"""

NEWER_EVERY_S = 1.0
"""How often the dashboard looks for a newer run, after the run that it shows has ended. [s]"""


class ViewApp(App[int]):
    """The part of the app with the commands for the view, such as pause and seek.

    Args:
        viewer: The source of all data.
        exports: The folder for exported files, or None.
        newer: Returns a viewer for a newer run to show instead, or None.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("space", "pause", "Pause"),
        Binding("r", "replay", "Replay"),
        Binding("left_square_bracket", "seek(-1)", "1 s back", show=False),
        Binding("right_square_bracket", "seek(1)", "1 s on", show=False),
        Binding("left_curly_bracket", "seek(-10)", "10 s back", show=False),
        Binding("right_curly_bracket", "seek(10)", "10 s on", show=False),
        Binding("end,ctrl+end", f"seek({TO_THE_END_S})", "To the end", show=False),
        Binding("left_parenthesis", "hurry(-1)", "Slower", show=False),
        Binding("right_parenthesis", "hurry(1)", "Faster", show=False),
        Binding("t", "window", "Time", show=False),
        Binding("e", "export", "Export", show=False),
    ]

    def __init__(
        self,
        viewer: Viewer,
        *,
        exports: Path | None = None,
        newer: Callable[[], Viewer | None] | None = None,
    ) -> None:
        super().__init__()
        self.viewer = viewer
        self.window_s = WINDOWS_S[0]
        """Time covered by charts. [s]"""
        self.fault: Exception | None = None
        """The error that has ended the feeds."""
        self._exports = exports
        self._newer = newer
        self._viewer_task: asyncio.Task[None] | None = None

    def on_mount(self) -> None:
        """Connect to the sources."""
        self._viewer_task = asyncio.create_task(self._run_viewer())
        if self._newer is not None:
            self.set_interval(NEWER_EVERY_S, self._switch_to_newer_run)

    @property
    @abstractmethod
    def pane(self) -> Pane:
        """The visible screen."""

    @abstractmethod
    def update_view(self) -> None:
        """Update what is visible, even while the display is frozen."""

    @property
    def can_replay(self) -> bool:
        """Whether a key plays the run again from its beginning."""
        return self.viewer.shown.replayed

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Return whether a key works now, and is therefore shown."""
        return action != "replay" or self.can_replay

    async def action_replay(self) -> None:
        """Play a recording from its beginning."""
        if self.viewer.is_paused:
            self.viewer.toggle_pause()
        self._finish_seek(is_done=self.viewer.seek(-math.inf))

    def action_pause(self) -> None:
        """Freeze the display, or continue it.

        New data is processed even while the display is frozen.
        """
        self.viewer.toggle_pause()
        self.update_view()
        if self.viewer.is_paused:
            self.is_refused(Ability.PAUSE)

    def action_seek(self, seconds: int) -> None:
        """Move to another time in a recording.

        If live data is frozen, moving forwards continues it.
        """
        self._finish_seek(
            is_done=self.viewer.seek(math.inf if seconds == TO_THE_END_S else seconds)
        )

    def action_hurry(self, steps: int) -> None:
        """Play a recording faster, or slower."""
        if not self.is_refused(Ability.SPEED):
            self.viewer.hurry(steps)
            self.update_view()

    def is_refused(self, ability: Ability) -> bool:
        """Return whether the viewer cannot do something now; if so, tell the user why."""
        if reason := self.viewer.steering.refusal(ability):
            self.notify(reason, markup=False)
        return bool(reason)

    def action_window(self) -> None:
        """Switch the charts to the next longer range; after the longest comes the shortest."""
        self.window_s = WINDOWS_S[(WINDOWS_S.index(self.window_s) + 1) % len(WINDOWS_S)]
        self.update_view()
        self.notify(f"charts show the last {self.window_s // 60} min")

    def action_export(self) -> None:
        """Export what is visible, with its filter and order."""
        if self._exports is None:
            self.notify("there is no folder to write to", severity="warning")
            return
        name = f"{self.pane.NAME}-{dt.datetime.now(dt.UTC):%Y%m%dT%H%M%S.%f}"
        try:
            path = write_view(self._exports / name, self.pane.view())
        except OSError as error:
            self.notify(f"not written: {error.strerror} ({error.filename})", severity="error")
            return
        self.notify(f"{path}, and .csv and .xlsx beside it", timeout=SHOWN_S, markup=False)

    async def _run_viewer(self) -> None:
        """Process data forever; an error that ends it is reported at the end of the program."""
        try:
            if isinstance(self.viewer, OpeningViewer):
                painted = asyncio.Event()
                self.call_after_refresh(painted.set)
                await painted.wait()  # Its imports would compete with the first picture.
                self.viewer = await asyncio.to_thread(self.viewer.open)
            await self.viewer.run()
        except asyncio.CancelledError:
            raise
        except (TanglewayError, OSError) as error:  # The command shows it, with its exit code.
            self.fault = error
            self.exit(getattr(error, "exit_code", 1))
        except Exception as error:  # noqa: BLE001 (it is reported as a crash)
            self._handle_exception(error)

    async def _switch_to_newer_run(self) -> None:
        """Show a newer run, if the current one is over and the user is not reading a page."""
        if not self.is_running:  # the clock continues while the screens are removed
            return
        shown = self.viewer.shown
        is_over = shown.replayed or bool(shown.run.ended_us)
        is_page_open = self.pane.tab != self.pane.NAME
        if self._newer is None or not is_over or is_page_open:
            return

        newer = self._newer()
        if newer is not None:
            await self._replace_viewer(newer)

    async def _replace_viewer(self, viewer: Viewer) -> None:
        await self._stop_viewer()
        use_currency(TOKENS)  # until the new run names its own
        self.viewer = viewer
        self._viewer_task = asyncio.create_task(self._run_viewer())

    async def on_unmount(self) -> None:
        """Disconnect from the sources."""
        await self._stop_viewer()

    async def _stop_viewer(self) -> None:
        """Cancel the task that receives data."""
        if self._viewer_task is not None:
            self._viewer_task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._viewer_task

    def _finish_seek(self, *, is_done: bool) -> None:
        """Show a recording at its new position.

        Args:
            is_done: Whether the position has changed. If not, the user is informed that only
                recordings can be rewound.
        """
        if is_done:
            self.update_view()
        else:
            self.is_refused(Ability.SEEK)
