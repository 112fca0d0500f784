"""The list of present alerts, each in full."""

from collections.abc import Callable, Sequence
from typing import ClassVar

from textual import events
from textual.binding import Binding, BindingType
from textual.strip import Strip

from tangleway.alerts.alert import Alert
from tangleway.dashboard.drawing.spans import Line, Span
from tangleway.dashboard.widgets.painted import Painted


class AlertList(Painted, can_focus=True):
    """Shows as many alerts as fit, around a cursor that stays on its alert.

    Args:
        on_move: Called when the cursor has moved, to draw the list again.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)", "Up", show=False),
        Binding("down,j", "move(1)", "Down", show=False),
        Binding("pageup", "move(-5)", "Page up", show=False),
        Binding("pagedown", "move(5)", "Page down", show=False),
        Binding("home", "move(-1000000)", "First", show=False),
        Binding("end", "move(1000000)", "Last", show=False),
    ]

    def __init__(self, on_move: Callable[[], None]) -> None:
        super().__init__(id="alert-list")
        self._after_move = on_move
        self.alerts: Sequence[Alert] = ()
        self.place = 0
        self._top = 0
        self.is_complete = True
        """Whether all alerts are visible."""
        self._places: list[int] = []  # The index of the alert in each line.

    @property
    def chosen(self) -> Alert | None:
        """The alert under the cursor."""
        return self.alerts[self.place] if self.alerts else None

    def choose_among(self, alerts: Sequence[Alert]) -> None:
        """Replace the alerts."""
        name = self.chosen.id if self.chosen and self.place else None  # At the top, it stays there.
        same = (place for place, each in enumerate(alerts) if name and each.id == name)
        self.alerts = alerts
        self.place = next(same, max(0, min(self.place, len(alerts) - 1)))

    def show_alerts(self, draw: Callable[[Alert], list[Line]], *, rows_max: int) -> int:
        """Draw the alerts, and return the number of lines that they take."""
        # Begin as late as the cursor needs, but not so late that rows stay empty.
        blocks = [draw(each) for each in self.alerts]
        self._top = min(self._top, self.place)
        while self._top and sum(map(len, blocks[self._top - 1 :])) <= rows_max:
            self._top -= 1
        while (
            self._top < self.place and sum(map(len, blocks[self._top : self.place + 1])) > rows_max
        ):
            self._top += 1

        self.is_complete = sum(map(len, blocks)) <= rows_max
        numbered = enumerate(blocks[self._top :], self._top)
        lines = [(place, line) for place, block in numbered for line in block][:rows_max]
        self._places = [place for place, _ in lines]
        self.show([line for _, line in lines])
        return len(lines)

    def render_line(self, y: int) -> Strip:
        """Return one visible line."""
        if not self.has_focus or self._places[y : y + 1] != [self.place] or self._is_continued(y):
            return super().render_line(y)
        text = Span("".join(span.text for span in self._lines[y]))  # Readable on the cursor.
        return self.brush.on(self.brush.palette.cursor).paint((text,), self.size.width)

    def _is_continued(self, y: int) -> bool:
        return y > 0 and self._places[y - 1] == self._places[y]

    def action_move(self, rows: int) -> None:
        """Move the cursor."""
        self.place = max(0, min(len(self.alerts) - 1, self.place + rows))
        self._after_move()
        self.refresh()

    def on_click(self, event: events.Click) -> None:
        """Choose the clicked alert."""
        if event.y < len(self._places):
            self.action_move(self._places[event.y] - self.place)

    def watch_has_focus(self, has_focus: bool) -> None:
        """Show the cursor only while the list has the keyboard focus."""
        super().watch_has_focus(has_focus)
        self.refresh()
