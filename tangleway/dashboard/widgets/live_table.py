"""A table for constantly changing data: only changed rows are repainted."""

from collections.abc import Callable, Iterable
from typing import Any, ClassVar

from rich.style import Style
from textual import events
from textual.binding import Binding, BindingType
from textual.geometry import Region, Size
from textual.message import Message
from textual.scroll_view import ScrollView
from textual.scrollbar import ScrollBarRender
from textual.strip import Strip

from tangleway.dashboard.drawing.spans import Line, Span
from tangleway.dashboard.drawing.table import SortedTable
from tangleway.dashboard.widgets.painted import Lined

MARGIN: Line = (Span(" "),)
"""Space before every row, to align tables with other lines."""


class _WholeCellBar(ScrollBarRender):
    """A scroll bar without the block characters that ASCII lacks."""

    VERTICAL_BARS: ClassVar[list[str]] = [" "] * len(ScrollBarRender.VERTICAL_BARS)


class LiveTable(Lined, ScrollView, can_focus=True):
    """Shows a table; `update_content` updates it.

    Args:
        table: The table's columns, order and cursor.
        rows: Returns all current rows.
        source: Where the rows come from, if they become stale when that is silent.
    """

    class Moved(Message):
        """The user has selected a row."""

    DEFAULT_CSS = "LiveTable { height: 1fr; overflow: hidden auto; scrollbar-size-vertical: 1; }"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)", "Up", show=False),
        Binding("down,j", "move(1)", "Down", show=False),
        Binding("pageup", "page(-1)", "Page up", show=False),
        Binding("pagedown", "page(1)", "Page down", show=False),
        Binding("home", "move(-1000000)", "First", show=False),
        Binding("end", "move(1000000)", "Last", show=False),
        Binding("less_than_sign", "sort(-1)", "Sort by the previous column", show=False),
        Binding("greater_than_sign", "sort(1)", "Sort"),
        Binding("r", "reverse", "Reverse", show=False),
        Binding("f", "follow", "Follow", show=False),
    ]

    def __init__(
        self,
        table: SortedTable[Any],
        rows: Callable[[], Iterable[Any]],
        *,
        id: str | None = None,  # noqa: A002 (Textual calls it so)
        source: str = "",
    ) -> None:
        super().__init__(id=id, classes=source and f"from-{source}")
        self.table = table
        self.follows = False
        """Whether the table scrolls to keep the selected row visible."""
        self.head_rows = 1
        """0 to hide the heading."""
        self._rows = rows
        self._lines: dict[int, Line] = {}
        self._room = 0
        self._height = 0
        self._measured: object = None
        self._columns = 0
        """Width including the scroll bar. Textual would copy each shorter line to pad it."""
        self._painted: dict[int, object] = {}
        """What each line of the screen shows, to repaint only what has changed."""

    def on_mount(self) -> None:
        """Choose a scroll bar that the terminal can show."""
        if self.table.signs.is_ascii:
            self.vertical_scrollbar.renderer = _WholeCellBar  # type: ignore[misc]  # as documented

    def update_content(self) -> None:
        """Update the table and repaint what has changed."""
        self.table.update_rows(self._rows())
        size = Size(0, len(self.table.order) + self.head_rows)
        if size != self.virtual_size:
            self.virtual_size = size
        if self.follows:
            self._scroll_to_cursor()
        self._discard_lines()
        self._measure()
        self._repaint_changes()

    @property
    def room(self) -> int:
        """Width between the margin and the scroll bar."""
        bar = self.scrollbar_size_vertical * self.show_vertical_scrollbar
        return max(1, self.size.width - bar - len(MARGIN))

    @property
    def visible_range(self) -> str:
        """The visible rows, such as `1-10 of 16`; empty if all are visible."""
        top = self.scroll_offset.y
        total = len(self.table.order)
        rows = self.size.height - self.head_rows
        return f"{top + 1}-{min(total, top + rows)} of {total}" if 0 < rows < total else ""

    def render_line(self, y: int) -> Strip:
        """Return one visible line: the heading, then rows."""
        brush = self.brush
        columns = self._columns
        if y < self.head_rows:
            head = (*MARGIN, *self.table.head(self._room))
            return brush.on(brush.palette.head).paint(head, columns)
        place = y + self.scroll_offset.y - self.head_rows
        self._painted[y] = self._appearance(place)
        line = (*MARGIN, *self._cached_line(place))
        if self._has_cursor(place) and self.has_focus:  # in one tone that is readable on the cursor
            text = Span("".join(span.text for span in line))
            return brush.on(brush.palette.cursor).paint((text,), columns)
        if self._has_cursor(place):
            brush = brush.on(Style(bold=True))
        return brush.paint(line, columns)

    def render_lines(self, crop: Region) -> list[Strip]:
        """Return the visible lines."""
        if self.room != self._room:
            self._discard_lines()
        if self._measured != (self.scroll_offset.y, self.size):
            self._measure()
        return super().render_lines(crop)

    def action_move(self, rows: int) -> None:
        """Move the cursor."""
        self.table.move(rows)
        self.post_message(self.Moved())
        self._scroll_to_cursor()
        self._repaint_changes()

    def action_page(self, pages: int) -> None:
        """Move the cursor by a page."""
        self.action_move(pages * max(1, self.size.height - 2))

    def action_sort(self, columns: int) -> None:
        """Sort by another column."""
        self.table.turn_sort(columns, self.room)
        self._update_all()

    def action_reverse(self) -> None:
        """Reverse the order."""
        self.table.descending = not self.table.descending
        self._update_all()

    def action_follow(self) -> None:
        """Switch whether the selected row stays visible."""
        self.follows = not self.follows
        self._update_all()

    def filter(self, text: str) -> None:
        """Only show matching rows."""
        self.table.wanted = text
        self._update_all()

    async def on_click(self, event: events.Click) -> None:
        """Sort by a clicked heading, or select a row; a double click opens its page."""
        if event.y < self.head_rows:
            at = len(MARGIN)
            for index, columns in self.table.layout(self.room):
                if at <= event.x <= at + columns:
                    self.table.sort_by(index)
                    break
                at += columns + 1
            self._update_all()
            return
        place = event.y + self.scroll_offset.y - self.head_rows
        if place < len(self.table.order):
            self.table.cursor = self.table.order[place]
            self.post_message(self.Moved())
            self._repaint_changes()
            if event.chain > 1:
                await self.run_action("app.open")

    def on_resize(self, event: events.Resize) -> None:
        """Keep the selected row visible when the table becomes shorter."""
        if event.size.height < self._height:
            self._scroll_to_cursor()
        self._height = event.size.height

    def watch_has_focus(self, has_focus: bool) -> None:
        """Show whether the table has the keyboard focus."""
        super().watch_has_focus(has_focus)
        self.refresh()

    def _update_all(self) -> None:
        """Update everything, including the heading."""
        self.update_content()
        self.refresh()

    def _has_cursor(self, place: int) -> bool:
        """Return whether the cursor is in this row."""
        order = self.table.order
        return 0 <= place < len(order) and order[place] == self.table.cursor

    def _appearance(self, place: int) -> object:
        """Return a row's appearance, for comparison."""
        is_chosen = self._has_cursor(place)
        return (self._cached_line(place), is_chosen, is_chosen and self.has_focus)

    def _cached_line(self, place: int) -> Line:
        """Return a row as of the last update."""
        line = self._lines.get(place)
        if line is None:
            line = self.table.line(place, self._room)
            self._lines[place] = line
        return line

    def _discard_lines(self) -> None:
        """Discard all cached rows, for example after a change of the width."""
        self._lines = {}
        self._room = self.room
        self._columns = self.size.width

    def _measure(self) -> None:
        """Fit the columns to the texts of the visible rows."""
        top = self.scroll_offset.y
        before = self.table.layout(self._room)
        self._measured = top, self.size
        self.table.measure(range(top, top + self.size.height), self._room)
        if self.table.layout(self._room) != before:
            self._discard_lines()
            self.refresh()

    def _repaint_changes(self) -> None:
        """Repaint the rows that have changed."""
        columns, rows = self.size
        top = self.scroll_offset.y
        changed = [
            Region(0, y, columns, 1)
            for y in range(self.head_rows, rows)
            if self._painted.get(y) != self._appearance(y + top - self.head_rows)
        ]
        if not rows:
            self.refresh()  # hidden: old content must not reappear
        if changed:
            self.refresh(*changed)

    def _scroll_to_cursor(self) -> None:
        """Scroll as little as possible to show the cursor."""
        place = self.table.place
        rows = self.size.height - self.head_rows
        top = self.scroll_offset.y
        if rows > 0 and not top <= place < top + rows:
            above = place if place < top else place - rows + 1
            self.scroll_to(y=above, animate=False)
