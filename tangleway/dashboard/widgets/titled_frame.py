"""A frame whose title has the key of the screen that shows more."""

from typing import TYPE_CHECKING

from rich.text import Text
from textual import events
from textual.containers import Vertical
from textual.message import Message
from textual.widget import Widget

from tangleway.dashboard.drawing.spans import Line, Span, Tone, width
from tangleway.dashboard.widgets.painted import Painted, palette_of

if TYPE_CHECKING:
    from tangleway.dashboard.screens.pane import Dashboard


class TitledFrame(Vertical):
    """A frame around one part of the first screen.

    Args:
        leads_to: The screen that a click on the title opens.
    """

    class Resized(Message):
        """The frame has a new size."""

    def __init__(self, dashboard: "Dashboard", inside: Widget, *, leads_to: str, id: str) -> None:  # noqa: A002
        super().__init__(inside, id=id, classes="ascii" if dashboard.signs.is_ascii else None)
        self._dashboard = dashboard
        self._leads_to = leads_to
        self._shown: object = None

    @property
    def inside(self) -> Painted:
        """The lines in the frame."""
        return self.query_one(Painted)

    def label(self, title: str, *notes: str, foot: Line = ()) -> None:
        """Show a title with the first of the notes that fits, and a line in the lower edge."""
        key = self._dashboard.key_of(self._leads_to)
        head: Line = (Span(f"[{key}] ", Tone.MARK), Span(title, Tone.STRONG))
        room = self.size.width - width(head) - 2  # A title has a space on both sides.
        head += tuple(Span(f" {note}", Tone.DIM) for note in notes if len(note) < room)[:1]
        if (shown := (head, foot, self.app.theme)) != self._shown:
            self._shown = shown
            self.border_title, self.border_subtitle = self._text(head), self._text(foot)

    def on_resize(self) -> None:
        """Ask the screen for content of the new size."""
        self.post_message(self.Resized())

    def on_click(self, event: events.Click) -> None:
        """Open the frame's screen after a click on its title."""
        if event.screen_y == self.region.y:
            self._dashboard.action_go(self._leads_to)

    def _text(self, line: Line) -> Text:
        return Text.assemble(*((span.text, palette_of(self).style(span.tone)) for span in line))
