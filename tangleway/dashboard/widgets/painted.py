"""Common parts of our own widgets: lines with styles, which are drawn again only after a change."""

from itertools import groupby

from rich.segment import Segment
from rich.style import Style
from textual import events
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from tangleway.dashboard.drawing.spans import Line, Span, Tone, link_at
from tangleway.dashboard.plain_text import plain
from tangleway.dashboard.themes import Palette

Look = tuple[Tone, bool, bool, Tone | None]
"""A piece's tone, whether it is a link, whether it is on water, and its background."""

LINK = Style(underline=True)
"""The style of links."""


def palette_of(widget: Widget) -> Palette:
    """Return the styles of the active theme, cached for each theme."""
    app = widget.app
    known: tuple[str, Palette] | None = getattr(app, "_palette", None)
    if known is None or known[0] != app.theme:
        has_shades = app.is_headless or app.console.color_system in {"256", "truecolor"}
        known = (app.theme, Palette(app.get_css_variables(), has_shades=has_shades))
        setattr(app, "_palette", known)  # noqa: B010 (the app belongs to no single widget)
    return known[1]


class Brush:
    """Adds colours to lines that have the same background.

    Args:
        palette: The theme's styles.
        ground: The background.
    """

    def __init__(self, palette: Palette, ground: Style) -> None:
        self.palette = palette
        self.ground = ground
        self._styles: dict[Look, Style] = {}

    def on(self, ground: Style) -> "Brush":
        """Return a copy of this brush with another background, drawn over the current one."""
        return Brush(self.palette, self.ground + ground)

    def paint(self, line: Line, columns: int) -> Strip:
        """Return a line as Textual paints it, with exactly this width.

        All text from the network passes here, so control characters are removed here. Neighbouring
        pieces with the same style are joined, because each piece costs time later.
        """
        segments = []
        for look, spans in groupby(line, _style_key):
            text = "".join([span.text for span in spans])
            if text:
                clean = text if text.isprintable() else plain(text, len(text))
                segments.append(Segment(clean, self._style(look)))
        return Strip(segments).adjust_cell_length(columns, self.ground)

    def _style(self, look: Look) -> Style:
        """Return the style for a tone on this background; cached."""
        style = self._styles.get(look)
        if style is None:
            tone, is_link, is_on_water, back = look
            style = self.ground + self.palette.style(tone)
            if is_on_water:
                style += self.palette.water
            if back is not None:
                style += Style(bgcolor=self.palette.style(back).color)
            style = style + LINK if is_link else style
            self._styles[look] = style
        return style


def _style_key(span: Span) -> Look:
    """Return the properties that determine a piece's style."""
    return span.tone, span.link is not None, span.is_on_water, span.back


class Lined(Widget):
    """A widget that paints styled lines, and computes its colours once for each frame."""

    _brush: Brush | None = None

    @property
    def brush(self) -> Brush:
        """A brush for the widget's own background."""
        if self._brush is None:
            self._brush = Brush(palette_of(self), self.rich_style)
        return self._brush

    def render_lines(self, crop: Region) -> list[Strip]:
        """Return the visible lines."""
        self._brush = None  # theme and styles may have changed
        return super().render_lines(crop)


class Painted(Lined):
    """A widget that shows styled lines; `show` repaints those that have changed.

    It is blank until it has a size.
    """

    DEFAULT_CSS = "Painted { height: 1fr; }"

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:  # noqa: A002
        super().__init__(id=id, classes=classes)
        self._lines: list[Line] = []

    def show(self, lines: list[Line]) -> None:
        """Replace the lines.

        Args:
            lines: The lines, from top to bottom; those that do not fit are hidden.
        """
        old, self._lines = self._lines, lines
        columns, rows = self.size
        changed = [
            y
            for y in range(rows)
            if (old[y] if y < len(old) else None) != (lines[y] if y < len(lines) else None)
        ]
        if not rows:
            self.refresh()  # hidden: old content must not reappear
        if changed:
            self.refresh(*(Region(0, y, columns, 1) for y in changed))

    def render_line(self, y: int) -> Strip:
        """Return one visible line."""
        line = self._lines[y] if y < len(self._lines) else ()
        return self.brush.paint(line, self.size.width)

    def on_click(self, event: events.Click) -> None:
        """Open the page of a clicked link."""
        link = link_at(self._lines[event.y], event.x) if event.y < len(self._lines) else None
        if link is not None:
            self.call_later(self.run_action, f"app.open_page({link.page!r}, {link.name!r})")

    def text(self) -> str:
        """Return the lines as plain text."""
        return "\n".join("".join(span.text for span in line).rstrip() for line in self._lines)
