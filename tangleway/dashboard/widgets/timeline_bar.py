"""The timeline above the line of keys. A click goes to the time under the mouse."""

from textual import events

from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.timeline import MARGIN, axis_of, timeline_lines
from tangleway.dashboard.playback import PlaybackPosition
from tangleway.dashboard.widgets.painted import Painted


class TimelineBar(Painted):
    """Shows the day of a watched town or a recording; it is hidden for live data."""

    def __init__(self) -> None:
        super().__init__(id="timeline")
        self._timeline: PlaybackPosition | None = None

    def update_content(self, timeline: PlaybackPosition | None, signs: Signs) -> None:
        """Show a timeline."""
        self._timeline = timeline
        self.display = timeline is not None
        if timeline is not None:
            self.show(timeline_lines(timeline, signs, columns=self.app.size.width))

    async def on_mouse_up(self, event: events.MouseUp) -> None:
        """Go to the minute that was clicked."""
        if self._timeline is not None:
            axis = axis_of(self._timeline, self.size.width)
            time_s = axis.time_at(max(0, min(axis.columns, event.x - MARGIN + 0.5)))
            await self.run_action(f"app.go_to_time({round(time_s / 60) * 60})")
