"""A frame with texts in its edges."""

from typing import TYPE_CHECKING

from rich.text import Text
from textual import events
from textual.containers import Vertical
from textual.message import Message
from textual.widget import Widget

from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.canvas import LEFT, RIGHT
from tangleway.dashboard.drawing.spans import Line, Span, Tone, width
from tangleway.dashboard.plain_text import plain
from tangleway.dashboard.widgets.painted import Painted, palette_of

if TYPE_CHECKING:
    from tangleway.dashboard.screens.pane import Dashboard

BORDERS = 2
"""The rows that a frame itself takes."""


class TitledFrame(Vertical):
    """A frame around one part of a screen.

    Args:
        leads_to: The screen that a click on the title opens.
    """

    class Resized(Message):
        """The frame has a new size."""

    def __init__(
        self,
        dashboard: "Dashboard",
        inside: Widget,
        *,
        leads_to: str = "",
        id: str,  # noqa: A002
    ) -> None:
        super().__init__(inside, id=id, classes="ascii" if dashboard.signs.is_ascii else None)
        self._dashboard = dashboard
        self._leads_to = leads_to
        self._shown: object = None

    @property
    def inside(self) -> Painted:
        """The lines in the frame."""
        return self.query_one(Painted)

    def show(self, lines: list[Line]) -> None:
        """Replace the lines in the frame."""
        self.inside.show(self._dashboard.signs.show(lines))

    def colour(self, tone: Tone) -> None:
        """Give the border the colour of an error or a warning; any other tone removes it."""
        for each in (Tone.ERROR, Tone.WARN):
            self.set_class(tone is each, each)

    def label(self, title: str, *notes: str, right: Line = (), foot: Line = ()) -> None:
        """Show a title with the first of the notes that fits, and a line in the lower edge."""
        key = self._leads_to and f"[{self._dashboard.key_of(self._leads_to)}] "
        head: Line = (Span(key, Tone.MARK), Span(title, Tone.STRONG))
        room = self.size.width - width(head) - 2  # A title has a space on both sides.
        head += tuple(Span(f" {note}", Tone.DIM) for note in notes if cell_len(note) < room)[:1]
        self.show_edges(head, right=right, foot=foot)

    def show_edges(self, head: Line, *, right: Line = (), foot: Line = ()) -> None:
        """Show texts at both ends of the upper edge, if they fit, and one in the lower edge."""
        gap = self.outer_size.width - width(head) - width(right) - len("+-    -+")
        if (shown := (head, right, foot, gap, self.app.theme)) == self._shown:
            return
        self._shown = shown
        title = self._text(head)
        if width(right) and gap >= 0:
            title.append(f" {self._dashboard.signs.box[LEFT | RIGHT] * gap} ")
            title.append(self._text(right))
        self.border_title = title
        self.border_subtitle = self._text(foot)

    def on_resize(self) -> None:
        """Ask the screen for content of the new size."""
        self.post_message(self.Resized())

    def on_click(self, event: events.Click) -> None:
        """Open the frame's screen after a click on its title."""
        if self._leads_to and event.screen_y == self.region.y:
            self._dashboard.action_go(self._leads_to)

    def _text(self, line: Line) -> Text:
        signs = self._dashboard.signs
        palette = palette_of(self)
        return Text.assemble(
            *((signs.plain(plain(it.text)), palette.style(it.tone)) for it in line)
        )
