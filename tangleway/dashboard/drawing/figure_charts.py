"""Draws one of a town's figures over its day, with its limit, the present, and the marks."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from tangleway.dashboard.drawing.canvas import DOWN, LEFT, RIGHT, UP, Canvas
from tangleway.dashboard.drawing.signs import Sign, Signs
from tangleway.dashboard.drawing.spans import Line, Tone, cut
from tangleway.dashboard.drawing.timeline import MARKS, TICK_COLUMNS, TimeAxis
from tangleway.dashboard.model.figures import QUARTER_S, TimeMark

SCALE = 6
"""Width of the scale to the left of a chart. [columns]"""

LIMIT = Tone.WARN

SHADES = (Tone.SHADE, Tone.BAR, Tone.OK)
"""The colours of the load, from the bottom of its highest bar to the top."""

OVERLOAD = 1.1
"""A load of this share of the limit is an overload, as on a site's overview."""

FAR_LIMIT = 6
"""A limit of so many times the highest load is not drawn, because it would flatten the bars."""

MARK_LINE = Sign("┊", ":", Tone.MARK)

BELOW_LEVEL = Sign("░", ":", Tone.DIM)

LABEL_COLUMNS = 30
"""The most room that the text of a mark takes."""


@dataclass(frozen=True, kw_only=True)
class FigureChart:
    """A figure by quarter hours."""

    values: Mapping[int, float]
    text: Callable[[float], str]
    """Formats a value of the scale."""
    tones: Sequence[Tone] = SHADES
    """The bars' colours, from the bottom to the top."""
    limits: Mapping[int, float] = field(default_factory=dict)
    top: float = 0.0
    """The height of the chart, unless a value is higher."""
    is_level: bool = False
    """Whether it is a level, such as a price, so that only the top of a bar is solid."""


def chart_lines(
    chart: FigureChart,
    axis: TimeAxis,
    signs: Signs,
    *,
    rows: int,
    marks: Sequence[TimeMark],
    is_labelled: bool = False,
) -> list[Line]:
    """Return a chart with its scale; if there is room, the last row is a time axis.

    Args:
        axis: The period, and the columns to the right of the scale.
        is_labelled: Whether the marks have lines and texts.
    """
    has_axis = rows >= 4 and axis.columns >= 2 * TICK_COLUMNS
    canvas = Canvas(SCALE + axis.columns, max(1, rows - 1 if has_axis else rows), signs)
    quarters = _highest_quarters(chart.values, axis)
    highest = max((abs(chart.values[each]) for each in quarters.values()), default=0)
    limits = {at: chart.limits[it] for at, it in quarters.items() if it in chart.limits}
    if highest and min(limits.values(), default=0) > FAR_LIMIT * highest:
        limits = {}
    top = max(chart.top, highest, *limits.values(), 0) or 1
    # The highest limit has a row of its own, above its value.
    height = canvas.rows - 1 if limits and canvas.rows > 1 else canvas.rows

    _draw_scale(canvas, chart, top=top, height=height)
    above = {
        at: canvas.rows - 1 - math.ceil(round(it / top * height, 1)) for at, it in limits.items()
    }
    _draw_limit(canvas, above)
    tallest = max(1, math.ceil(highest / top * height))
    last = len(chart.tones) - 1
    shades = [
        chart.tones[min(last, (2 * row + 1) * (last + 1) // (2 * tallest))] for row in range(height)
    ]
    for column, quarter in quarters.items():
        value = chart.values[quarter]
        tones = shades if value >= 0 else [Tone.MARK] * height
        if value > OVERLOAD * chart.limits.get(quarter, math.inf):
            tones = [Tone.ERROR] * height
        bar = abs(value) / top * height
        _draw_column(canvas, SCALE + column, bar, tones=tones, is_level=chart.is_level)
    _draw_marks(canvas, axis, marks, is_labelled=is_labelled)
    return [*canvas.lines(), _axis_line(axis, signs)] if has_axis else canvas.lines()


def sparkline(values: Mapping[int, float], axis: TimeAxis, signs: Signs) -> str:
    """Return a figure as one row of bars."""
    heights = {at: abs(values[it]) for at, it in _highest_quarters(values, axis).items()}
    top = max(heights.values(), default=0) or 1
    steps = len(signs.bars) - 1
    shares = (heights.get(column, 0) / top for column in range(axis.columns))
    return "".join(signs.bars[math.ceil(share * steps)] for share in shares)


def _highest_quarters(values: Mapping[int, float], axis: TimeAxis) -> dict[int, int]:
    """Return the quarter hour with the highest value in each column that has one."""
    quarters = {}
    for column in range(axis.columns):
        first = math.floor(axis.time_at(column) / QUARTER_S + 1e-6)
        following = math.floor(axis.time_at(column + 1) / QUARTER_S + 1e-6)
        if known := [it for it in range(first, max(first + 1, following)) if it in values]:
            quarters[column] = max(known, key=lambda each: abs(values[each]))
    return quarters


def _draw_scale(canvas: Canvas, chart: FigureChart, *, top: float, height: int) -> None:
    """Write the highest value, zero, and round values between them if there is room."""
    labels = {canvas.rows - 1: "0"}
    least = max(1, 3 * top / height)
    decade = 10 ** math.floor(math.log10(least))
    step = next(decade * each for each in (1, 2, 5, 10) if decade * each >= least)
    for number in range(1, math.ceil(top / step)):
        row = canvas.rows - 1 - math.floor(number * step / top * height)
        if row > 1 and canvas.rows > 6:
            labels[row] = chart.text(number * step)
    labels[0] = chart.text(top)
    for row, text in labels.items():
        canvas.write((0, row), cut(text, SCALE - 1).rjust(SCALE - 1), Tone.DIM)


def _draw_limit(canvas: Canvas, rows: Mapping[int, int]) -> None:
    """Draw a line through a row of each column, with each step in the lower of its two columns."""
    for column, own in rows.items():
        for side, step in ((LEFT, -1), (RIGHT, 1)):
            other = rows.get(column + step, own)
            canvas.lead((SCALE + column, min(own, other)), side, LIMIT)
            for row in range(other, own):
                canvas.lead((SCALE + column, row), DOWN, LIMIT)
                canvas.lead((SCALE + column, row + 1), UP, LIMIT)


def _draw_column(
    canvas: Canvas, column: int, height: float, *, tones: Sequence[Tone], is_level: bool
) -> None:
    """Draw a bar with a tone for each row; any positive height is visible. [rows]"""
    signs = canvas.signs
    steps = len(signs.bars) - 1
    all_steps = max(1, round(height * steps)) if height else 0
    for row in range(math.ceil(all_steps / steps)):
        filled = min(steps, all_steps - row * steps)
        tone = tones[row]
        sign = signs.bars[filled]
        if signs.uses_patterns and tone is Tone.ERROR:
            sign = "!"
        elif is_level and (row + 1) * steps < all_steps:
            sign = signs.of(BELOW_LEVEL)
        # With the background, full cells join even if the font leaves gaps.
        back = tone if sign == signs.bars[-1] and not signs.uses_patterns else None
        canvas.write((column, canvas.rows - 1 - row), sign, tone, back=back)


def _draw_marks(
    canvas: Canvas, axis: TimeAxis, marks: Sequence[TimeMark], *, is_labelled: bool
) -> None:
    signs = canvas.signs
    by_column: dict[int, TimeMark] = {}
    for mark in sorted(marks, key=lambda each: each.kind):  # Changes come first.
        if axis.begin_s <= (time_s := axis.clock.time_s(mark.at_us)) <= axis.end_s:
            by_column.setdefault(SCALE + axis.column_at(time_s), mark)
    for column, mark in by_column.items():
        sign = MARKS[mark.kind]
        for row in range(1, canvas.rows) if is_labelled else ():
            if mark.kind == "change" and canvas.is_blank((column, row), 1):
                canvas.write((column, row), signs.of(MARK_LINE), MARK_LINE.tone)
        if is_labelled or canvas.is_blank((column, 0), 1):
            canvas.write((column, 0), signs.of(sign), sign.tone)
    for column, mark in by_column.items() if is_labelled else ():
        if mark.kind == "change":
            _label_mark(canvas, column, signs.plain(mark.text))


def _label_mark(canvas: Canvas, column: int, text: str) -> None:
    """Write a text beside a mark's line, in the highest row that has room."""
    text = cut(text, LABEL_COLUMNS)
    for row in range(canvas.rows):
        for first in (column + 1, column - len(text) - 2):
            if first >= SCALE and canvas.is_blank((first, row), len(text) + 2):
                canvas.write((first + 1, row), text, Tone.MARK)
                return


def _axis_line(axis: TimeAxis, signs: Signs) -> Line:
    canvas = Canvas(SCALE + axis.columns, 1, signs)
    for column, text in axis.ticks():
        if canvas.is_blank((SCALE + column, 0), len(text)):
            canvas.write((SCALE + column, 0), text, Tone.DIM)
    return canvas.lines()[0]
