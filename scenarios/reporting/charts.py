"""Simple charts in SVG: an area with two axes and marks.

Colours are CSS classes, so that charts fit light and dark pages; every series also has its own
shape or line style. The `title` of a mark is its tooltip.
"""

from collections.abc import Iterable, Sequence

from scenarios.reporting.axes import Axis
from scenarios.reporting.words import safe

# Default size of a chart; the page scales it to the available width. [px]
WIDTH = 520
HEIGHT = 240

# Margins for labels. [px]
LEFT = 44
RIGHT = 14
TOP = 12
BOTTOM = 40

LABEL = 56
"""Width that a tick's label needs. If there is too little space for it at the right edge, the label
ends at its tick instead of being centred below it. [px]"""

DOT = 5.0
"""Half the size of a mark. [px]"""

Place = tuple[float, float]
"""A point of a chart: its values on the horizontal and the vertical axis."""


class Chart:
    """One chart.

    Args:
        name: The chart's description for screen readers.
        x: The horizontal axis.
        y: The vertical axis; None if marks are positioned in pixels.
        height: The chart's height. [px]
        left: Left margin for labels. [px]
        width: The chart's width. [px]
    """

    def __init__(
        self,
        name: str,
        x: Axis,
        y: Axis | None,
        *,
        height: int = HEIGHT,
        left: int = LEFT,
        width: int = WIDTH,
    ) -> None:
        self._name = name
        self._x = x
        self._y = y
        self._height = height
        self._width = width
        self._left = left
        self._behind: list[str] = []
        self._parts: list[str] = []

    def x(self, value: float) -> float:
        """Return the horizontal position of a value. [px]"""
        return round(self._left + self._x.share(value) * (self._width - self._left - RIGHT), 1)

    def y(self, value: float) -> float:
        """Return the vertical position of a value. [px]"""
        share = 0.0 if self._y is None else self._y.share(value)
        return round(self._height - BOTTOM - share * (self._height - TOP - BOTTOM), 1)

    def band(self, since: float, until: float, *, look: str, title: str) -> None:
        """Shade a time span in the background."""
        x = self.x(since)
        width = max(round(self.x(until) - x, 1), 1.5)
        self._behind.append(
            f'<rect class="{look}" x="{x}" y="{TOP}" width="{width}"'
            f' height="{self._height - TOP - BOTTOM}"><title>{safe(title)}</title></rect>'
        )

    def rule(self, value: float, text: str) -> None:
        """Draw a horizontal line at a limit, with the limit's name."""
        y = self.y(value)
        self._parts.append(
            f'<line class="limit" x1="{self._left}" x2="{self._width - RIGHT}" y1="{y}" y2="{y}"/>'
            f'<text class="limit-name" x="{self._width - RIGHT}" y="{y - 4}"'
            f' text-anchor="end">{safe(text)}</text>'
        )

    def line(self, places: Sequence[Place], *, look: str) -> None:
        """Draw a line through points."""
        if len(places) > 1:
            points = " ".join(f"{self.x(x)},{self.y(y)}" for x, y in places)
            self._parts.append(f'<polyline class="line {look}" points="{points}"/>')

    def steps(self, places: Sequence[Place], *, look: str, filled: bool = False) -> None:
        """Draw a line with steps: each value stays the same until the next one."""
        corners: list[Place] = []
        for at, (x, y) in enumerate(places):
            if at:
                corners.append((x, places[at - 1][1]))
            corners.append((x, y))
        if filled and corners:
            ends = ((corners[0][0], 0.0), *corners, (corners[-1][0], 0.0))
            area = " ".join(f"{self.x(x)},{self.y(y)}" for x, y in ends)
            self._parts.append(f'<polygon class="area {look}" points="{area}"/>')
        self.line(corners, look=look)

    def bars(self, places: Iterable[Place], *, wide: float, look: str, unit: str) -> None:
        """Draw a bar for each value, from zero to the value.

        `wide` is the width of a bar on the horizontal axis.
        """
        for x, y in places:
            left = self.x(x)
            top = self.y(y)
            width = max(round(self.x(x + wide) - left - 0.6, 1), 0.8)
            self._parts.append(
                f'<rect class="bar {look}" x="{left}" y="{top}" width="{width}"'
                f' height="{round(self.y(0) - top, 1)}"><title>{y:g} {safe(unit)}</title></rect>'
            )

    def dot(self, place: Place, *, look: str, title: str) -> None:
        """Draw a point with the shape of its series."""
        x, y = self.x(place[0]), self.y(place[1])
        self._parts.append(f"<g><title>{safe(title)}</title>{shape(x, y, look)}</g>")

    def text(
        self, x: float, y: float, words: str, *, look: str = "", anchor: str = "start"
    ) -> None:
        """Write text at a given position in pixels."""
        self._parts.append(
            f'<text class="{look}" x="{x}" y="{y}" text-anchor="{anchor}">{safe(words)}</text>'
        )

    def block(
        self, since: float, until: float, top: float, *, tall: float, look: str, title: str
    ) -> None:
        """Draw a block over a time span, with top and height in pixels."""
        x = self.x(since)
        width = max(round(self.x(until) - x, 1), 2.0)
        self._parts.append(
            f'<rect class="block {look}" x="{x}" y="{top}" width="{width}" height="{tall}" rx="2">'
            f"<title>{safe(title)}</title></rect>"
        )

    def sign(self, at: float, top: float, *, look: str, title: str) -> None:
        """Draw a symbol at a given time.

        Args:
            at: The time, a value on the horizontal axis.
            top: The symbol's distance from the chart's top. [px]
            look: The kind of symbol, as a CSS class.
            title: The text that appears under the mouse pointer.
        """
        self._parts.append(f"<g><title>{safe(title)}</title>{shape(self.x(at), top, look)}</g>")

    def svg(self) -> str:
        """Return the chart as SVG."""
        return (
            f'<svg viewBox="0 0 {self._width} {self._height}" role="img"'
            f' aria-label="{safe(self._name)}">{"".join(self._behind)}{self._draw_axes()}'
            f"{''.join(self._parts)}</svg>"
        )

    def _draw_axes(self) -> str:
        """Return both axes as SVG."""
        floor = self._height - BOTTOM
        parts = [f'<path class="axis" d="M{self._left} {floor}H{self._width - RIGHT}"/>']
        for value, label in self._x.ticks:
            x = self.x(value)
            anchor = "end" if x > self._width - LABEL / 2 else "middle"
            parts.append(f'<path class="axis" d="M{x} {floor}v4"/>')
            parts += [
                f'<text class="tick{" quiet" * (row > 0)}" x="{x}" y="{floor + 16 + 14 * row}"'
                f' text-anchor="{anchor}">{safe(line)}</text>'
                for row, line in enumerate(label.split("\n"))
            ]

        for value, label in () if self._y is None else self._y.ticks:
            y = self.y(value)
            parts.append(
                f'<path class="grid" d="M{self._left} {y}H{self._width - RIGHT}"/>'
                f'<text class="tick" x="{self._left - 6}" y="{y + 4}" text-anchor="end">'
                f"{safe(label)}</text>"
            )
        return "".join(parts)


def shape(x: float, y: float, look: str) -> str:
    """Return the SVG mark of one event; each kind has its own shape for colour-blind readers.

    Args:
        x: Centre. [px]
        y: Centre. [px]
        look: The kind, as a CSS class.
    """
    d = DOT
    match look.split()[0]:
        case "park":
            return (
                f'<rect class="dot {look}" x="{x - d:.1f}" y="{y - d:.1f}" width="{2 * d}"'
                f' height="{2 * d}"/>'
            )
        case "toll":
            path = f"M{x - d:.1f} {y + d:.1f}L{x:.1f} {y - d:.1f}L{x + d:.1f} {y + d:.1f}Z"
        case "bad" | "fault" | "death":
            path = f"M{x - d:.1f} {y - d:.1f}l{2 * d} {2 * d}m0 {-2 * d}l{-2 * d} {2 * d}"
            return f'<path class="cross {look}" d="{path}"/>'
        case "alarm" | "lie":
            path = f"M{x:.1f} {y - d:.1f}l{d} {d}l{-d} {d}l{-d} {-d}Z"
        case _:
            return f'<circle class="dot {look}" cx="{x}" cy="{y}" r="{d}"/>'
    return f'<path class="dot {look}" d="{path}"/>'
