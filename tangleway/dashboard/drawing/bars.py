"""Bar charts over time that start at zero, so that a steady rate has a steady height."""

from collections.abc import Sequence

from ledger_core.units import ceil_div
from tangleway.dashboard.drawing.canvas import LEFT, RIGHT, Canvas
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, spans_of

PATTERNS = {
    Tone.OK: "#",
    Tone.BAR: "#",
    Tone.EDGE: ":",
    Tone.SHADE: ":",
    Tone.INFO: "+",
    Tone.MARK: "v",
    Tone.ERROR: "!",
}
"""The characters that stand for a bar's colours in ASCII, or without colour."""


def draw_bar(
    canvas: Canvas,
    column: int,
    height: float,
    *,
    tone: Tone,
    base: float = 0.0,
    bottom: int | None = None,
) -> None:
    """Draw one column of a bar chart.

    Args:
        height: The height of the whole bar; any positive one is visible. [rows]
        base: The height of its lower part, which is grey. [rows]
        bottom: The row in which it starts; by default, the canvas's last.
    """
    signs = canvas.signs
    bottom = canvas.rows - 1 if bottom is None else bottom
    steps = 1 if signs.uses_patterns else len(signs.bars) - 1
    all_steps = max(int(height > 0), round(height * steps))
    base_steps = round(base * steps)
    for row in range(min(canvas.rows, ceil_div(all_steps, steps))):
        cell = (column, bottom - row)
        filled, lower = (max(0, min(steps, each - row * steps)) for each in (all_steps, base_steps))
        main = Tone.EDGE if 2 * lower > filled or base >= height else tone
        if signs.uses_patterns:
            canvas.write(
                cell, PATTERNS[main], Tone.DIM if main in {Tone.EDGE, Tone.SHADE} else main
            )
        elif 0 < lower < filled == steps:
            canvas.write(cell, signs.bars[lower], Tone.EDGE, back=tone)
        else:  # With the background, full cells join even if the font leaves gaps.
            canvas.write(cell, signs.bars[filled], main, back=main if filled == steps else None)


def bars(
    values: Sequence[float | None], *, columns: int, rows: int, signs: Signs, top: float = 0.0
) -> list[str]:
    """Return a bar chart as lines of text, from top to bottom.

    If there are more values than columns, each column shows its largest value. A column without
    values is blank.

    Args:
        values: The values, oldest first; None for missing values.
        columns: Width. [characters]
        rows: Height. [lines]
        signs: The characters of this terminal.
        top: The value of a bar that is as high as the chart. If any value is larger, it is used
            instead.
    """
    heights = _column_heights(values, columns)
    highest = max([top, *(value for value in heights if value is not None)], default=0.0)
    steps = len(signs.bars) - 1

    lines = []
    for row in range(rows - 1, -1, -1):
        cells = [_filled_steps(value, highest, row, rows=rows, steps=steps) for value in heights]
        lines.append("".join(signs.bars[cell] for cell in cells))
    return lines


def bars_below(
    values: Sequence[float | None],
    limits: Sequence[float | None],
    *,
    columns: int,
    rows: int,
    signs: Signs,
) -> list[Line]:
    """Return a bar chart with its limit as a line, from top to bottom.

    Args:
        values: The values, oldest first; None for missing ones.
        limits: The limit at the same times.
        columns: Width. [characters]
        rows: Height. [lines]
        signs: The characters of this terminal.
    """
    edges = _column_heights(limits, columns)
    highest = max((edge for edge in edges if edge), default=0.0)
    lines = bars(values, columns=columns, rows=rows - 1, signs=signs, top=highest)
    # A height of -1 is on no row: without a limit, no line is drawn.
    heights = [round(edge * (rows - 1) / highest) if edge else -1 for edge in edges]

    drawn = []
    for height, line in zip(range(rows - 1, -1, -1), [" " * columns, *lines], strict=True):
        marks = (
            (signs.box[LEFT | RIGHT], Tone.WARN)
            if edge == height and bar == " "
            else (bar, Tone.BAR)
            for edge, bar in zip(heights, line, strict=True)
        )
        drawn.append(spans_of(marks))
    return drawn


def gauge(
    value: float, total: float, *, columns: int, signs: Signs, tone: Tone = Tone.OK
) -> tuple[Span, Span]:
    """Return a progress bar.

    Args:
        value: The current value.
        total: The value of a full bar.
        columns: Width. [characters]
        signs: The characters of this terminal.
    """
    cells = min(columns, round(value * columns / total)) if total > 0 else 0
    full, empty = "#-" if signs.is_ascii else "■─"
    return Span(full * cells, tone), Span(empty * (columns - cells), Tone.EDGE)


def _column_heights(values: Sequence[float | None], columns: int) -> list[float | None]:
    """Return the highest value for each column of a bar chart, the newest on the right."""
    if columns <= 0:
        return []
    per_column = max(1, ceil_div(len(values), columns))
    groups: list[float | None] = []
    for end in range(len(values), 0, -per_column):
        known = [value for value in values[max(0, end - per_column) : end] if value is not None]
        groups.append(max(known) if known else None)
    shown = groups[:columns][::-1]
    return [None] * (columns - len(shown)) + shown


def _filled_steps(value: float | None, highest: float, row: int, *, rows: int, steps: int) -> int:
    """Return how many steps of this cell a bar fills; a positive value has at least one."""
    if not value or value < 0 or not highest:
        return 0
    filled = max(1, round(value / highest * rows * steps))
    return max(0, min(steps, filled - row * steps))
