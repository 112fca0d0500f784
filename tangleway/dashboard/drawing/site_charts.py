"""The charts of a site's overview: power against the limit, planned starts, and prices."""

import math
import time
from collections import defaultdict
from collections.abc import Sequence
from itertools import chain, groupby
from typing import NamedTuple, Self

from charger_agent.staff import MINUTE_US, OutletView
from ledger_core.units import US_PER_S, W_PER_KW
from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.bar import MINUTES, clock
from tangleway.dashboard.drawing.bars import PATTERNS, draw_bar
from tangleway.dashboard.drawing.canvas import DOWN, LEFT, RIGHT, UP, Canvas
from tangleway.dashboard.drawing.signs import Sign, Signs
from tangleway.dashboard.drawing.site_day import DayColumn, SiteDay
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, width
from tangleway.dashboard.model import tokens

AXIS = 5
"""Width of the scale to the left of a chart. [columns]"""

CARS = Tone.OK
BUILDING = Tone.EDGE
PLANNED = Tone.INFO
LIMIT = Tone.WARN

EXPORT = Tone.MARK
OVERLOAD = Tone.ERROR

LIMIT_NAMES = {
    "connection": "grid connection",
    "operator": "grid operator",
    "booked": "booked capacity",
    "meter": "meter is silent",
}

NOW_LINE = Sign("┊", "|", Tone.DIM)

LOWEST_BAR = 0.25
"""The share of the chart's height that the lowest price has; from zero, prices would look flat."""

TICK_COLUMNS = 8
"""Smallest distance between two times on the axis."""

TICKS_MINUTES = (1, 2, 5, 10, 15, 30, 60, 120, 180, 240, 360, 720, 1_440)

STARTS_LABELLED_MAX = 4
NAME_COLUMNS = 10


class PowerScale(NamedTuple):
    """The rows of the power chart. A row's label is the value at its lower edge."""

    top_w: float
    export_w: float
    row_w: float
    zero: int
    """The lowest row of positive power; exports are below it."""

    @classmethod
    def of(cls, day: SiteDay, rows: int) -> Self:
        """Return the finest scale for all values. The top row is for the highest limit's line."""
        top_w = max(W_PER_KW, *(max(each.total_w, each.limit_w or 0) for each in day.columns))
        export_w = max(each.export_w for each in day.columns)
        row_w, zero = min(
            (max(top_w / zero, export_w / max(1, rows - 1 - zero)), zero)
            for zero in range(1, rows - bool(export_w))
        )
        return cls(top_w, export_w, row_w, zero)

    def row_above(self, power_w: float) -> int:
        return self.zero - math.ceil(round(power_w / self.row_w, 1))


def power_chart(
    day: SiteDay, outlets: Sequence[OutletView], signs: Signs, *, rows: int
) -> list[Line]:
    """Return the cars stacked on the building, their limit and exports, and then a time axis."""
    canvas = Canvas(AXIS + len(day.columns), max(3, rows - 1), signs)
    scale = PowerScale.of(day, canvas.rows)

    _draw_scale(canvas, scale)
    for row in range(canvas.rows):
        canvas.write((AXIS + day.past, row), signs.of(NOW_LINE), NOW_LINE.tone)
    for index, each in enumerate(day.columns):
        tone = CARS if index < day.past else PLANNED
        _draw_power(canvas, AXIS + index, each, scale=scale, tone=tone)
    _draw_limit(canvas, day, scale)
    for index, each in enumerate(day.columns):
        if each.is_overloaded:
            _draw_overload(canvas, AXIS + index, each, scale=scale)
    _name_lower_limits(canvas, day)
    _label_starts(canvas, day, outlets)
    return [*canvas.lines(), _time_axis(day, signs)]


def power_legend(day: SiteDay, signs: Signs, *, columns: int) -> Line:
    """Return the meaning of the chart's colours or patterns; the most obvious may not fit."""
    parts = (
        ("overload", OVERLOAD, any(each.is_overloaded for each in day.columns)),
        ("cars", CARS, True),
        ("building", BUILDING, any(each.building_w > 0 for each in day.columns)),
        ("export", EXPORT, any(each.export_w for each in day.columns)),
        ("planned", PLANNED, any(each.cars_w for each in day.columns[day.past :])),
    )
    entries = {name: _swatch(tone, signs) for name, tone, is_drawn in parts if is_drawn}
    entries["limit"] = Span(signs.box[LEFT | RIGHT], LIMIT)
    for obvious in ("limit", "cars", "planned", "building", "export", "overload"):
        spans = ((Span("  "), swatch, Span(f" {name}")) for name, swatch in entries.items())
        if width(line := tuple(chain.from_iterable(spans))[1:]) <= columns:
            return line
        entries.pop(obvious, None)
    return ()


def price_chart(day: SiteDay, signs: Signs, *, rows: int, unit: str) -> list[Line]:
    """Return the price of a kWh; the hours in which cars are planned have their colour."""
    canvas = Canvas(AXIS + len(day.columns), rows, signs)
    prices = {index: it.price for index, it in enumerate(day.columns) if it.limit_w is not None}
    lowest, highest = day.price_range
    for index, price in prices.items():
        tone = (
            Tone.SHADE if index < day.past else PLANNED if day.columns[index].cars_w else Tone.BAR
        )
        share = LOWEST_BAR + (1 - LOWEST_BAR) * (price - lowest) / max(1, highest - lowest)
        if rows == 1 and signs.uses_patterns:  # A pattern would hide the height.
            canvas.write(
                (AXIS + index, 0), signs.bars[round(share * (len(signs.bars) - 1))], Tone.DIM
            )
        else:
            draw_bar(canvas, AXIS + index, share * rows, tone=tone)

    _write_on_scale(canvas, rows - 1, _short_price(lowest))
    _write_on_scale(canvas, 0, _short_price(highest) if rows > 1 else unit[: AXIS - 1])
    return canvas.lines()


def price_legend(day: SiteDay, signs: Signs) -> Line:
    """Return the meaning of the highlighted prices, if there are any."""
    if not any(each.cars_w for each in day.columns[day.past :]):
        return ()
    return _swatch(PLANNED, signs), Span(" charging planned", Tone.DIM)


def _swatch(tone: Tone, signs: Signs) -> Span:
    return Span(PATTERNS[tone] if signs.uses_patterns else "■", tone)


def _short_price(price: float) -> str:
    texts = (tokens(round(price), digits=digits) for digits in (2, 1, 0))
    short = (each.replace("-0.", "-.") for each in texts)
    return next((each for each in short if len(each) < AXIS), "")


def _write_on_scale(canvas: Canvas, row: int, text: str) -> None:
    canvas.write((0, row), text.rjust(AXIS - 1), Tone.DIM)


def _draw_scale(canvas: Canvas, scale: PowerScale) -> None:
    """Write round numbers of kW at least two rows apart, and the highest and lowest values."""
    row_kw = scale.row_w / W_PER_KW
    top = scale.row_above(scale.top_w)
    decade = 10 ** max(0, math.floor(math.log10(2 * row_kw)))
    steps = (int(factor * decade) for factor in (1, 2, 2.5, 5, 10))
    step_kw = next(each for each in steps if each >= 2 * row_kw)
    for power_kw in range(0, max(1, math.ceil((scale.zero - top - 1.5) * row_kw)), step_kw):
        _write_on_scale(canvas, scale.zero - round(power_kw / row_kw), str(power_kw))
    _write_on_scale(canvas, top, f"{scale.top_w / W_PER_KW:.0f}")
    if scale.export_w:
        lowest = max(scale.zero + 1, scale.zero + math.ceil(round(scale.export_w / scale.row_w, 1)))
        export_kw = scale.export_w / W_PER_KW
        _write_on_scale(canvas, lowest, f"-{export_kw:.{int(export_kw < 1)}f}")


def _draw_power(
    canvas: Canvas, column: int, power: DayColumn, *, scale: PowerScale, tone: Tone
) -> None:
    """Draw what is taken from the grid above zero, and an export below it, in half rows."""
    height, base = (max(0, each) / scale.row_w for each in (power.total_w, power.building_w))
    draw_bar(canvas, column, height, tone=tone, base=base, bottom=scale.zero)

    halves = math.ceil(round(2 * power.export_w / scale.row_w, 1))
    for half in range(0, halves, 2):
        cell = (column, scale.zero + 1 + half // 2)
        is_full = half + 1 < halves
        if canvas.signs.uses_patterns:
            canvas.write(cell, PATTERNS[EXPORT], EXPORT)
        else:
            canvas.write(cell, "█" if is_full else "▀", EXPORT, back=EXPORT if is_full else None)


def _draw_overload(canvas: Canvas, column: int, power: DayColumn, *, scale: PowerScale) -> None:
    """Draw the part of a bar from the limit's line upwards; even a small excess covers the line."""
    line = scale.row_above(power.limit_w or 0)
    height = max(0.5, power.total_w / scale.row_w - (scale.zero - line))
    draw_bar(canvas, column, height, tone=OVERLOAD, bottom=line)


def _draw_limit(canvas: Canvas, day: SiteDay, scale: PowerScale) -> None:
    """Draw the limit in the row above its value, with each step in the lower of its two columns."""
    rows = {
        AXIS + index: scale.row_above(each.limit_w)
        for index, each in enumerate(day.columns)
        if each.limit_w is not None
    }
    for column, own in rows.items():
        for side, step in ((LEFT, -1), (RIGHT, 1)):
            other = rows.get(column + step, own)
            canvas.lead((column, min(own, other)), side, LIMIT)
            for row in range(other, own):
                canvas.lead((column, row), DOWN, LIMIT)
                canvas.lead((column, row + 1), UP, LIMIT)


def _name_lower_limits(canvas: Canvas, day: SiteDay) -> None:
    start = AXIS
    for source, group in groupby(each.limit_source for each in day.columns):
        end = start + len(list(group))
        name = LIMIT_NAMES.get(source, "")
        places = ((start - len(name) - 1, 1), (start + 1, 0), (end + 1, 1))
        free = [each for each in places if each[0] >= AXIS and canvas.is_blank(each, len(name) + 1)]
        if free and source != "connection":
            canvas.write(free[0], name, LIMIT)
        start = end


def _label_starts(canvas: Canvas, day: SiteDay, outlets: Sequence[OutletView]) -> None:
    """Put a flag on the next planned starts. Earlier flags are higher, so that none is crossed."""
    by_column = defaultdict[int, list[OutletView]](list)
    for each in sorted(outlets, key=lambda each: each.starts_at_us):
        if each.starts_at_us and day.column_at(each.starts_at_us) < len(day.columns):
            by_column[AXIS + max(day.past, day.column_at(each.starts_at_us))].append(each)

    flags = list(by_column.items())[: min(STARTS_LABELLED_MAX, canvas.rows // 2)]
    for row, (column, cars) in enumerate(flags, 1):
        name = f"outlet {cars[0].name}" if cars[0].name.isdigit() else cars[0].name
        who = cut(name, NAME_COLUMNS) if len(cars) == 1 else f"{len(cars)} cars"
        text = f" {who}: {clock(cars[0].starts_at_us)[:MINUTES]} "
        fits = column + cell_len(text) <= canvas.columns
        for below in range(row + 1, canvas.rows):
            if canvas.is_blank((column, below), 1):
                canvas.lead((column, below), UP | DOWN, PLANNED)
        canvas.write((column, row), canvas.signs.box[DOWN | (RIGHT if fits else LEFT)], PLANNED)
        canvas.write((column + 1 if fits else column - cell_len(text), row), text, PLANNED)


def _time_axis(day: SiteDay, signs: Signs) -> Line:
    canvas = Canvas(AXIS + len(day.columns), 1, signs)
    canvas.write((min(AXIS + day.past - 2, canvas.columns - len("now")), 0), "now", Tone.STRONG)
    for first, end, step_us in (
        (0, day.past, day.step_us),
        (day.past, len(day.columns), day.future_step_us),
    ):
        least = TICK_COLUMNS * step_us / MINUTE_US
        every = next((each for each in TICKS_MINUTES if each >= least), TICKS_MINUTES[-1])
        first_us = day.start_us(first)
        grid_us = math.gcd(every, 15) * MINUTE_US
        for at_us in range(first_us + -first_us % grid_us, day.start_us(end), grid_us):
            local = time.localtime(at_us // US_PER_S)
            left = AXIS + day.column_at(at_us)
            left -= MINUTES // 2
            is_tick = not (local.tm_hour * 60 + local.tm_min) % every
            if is_tick and canvas.is_blank((left - 1, 0), MINUTES + 2):
                canvas.write((left, 0), clock(at_us)[:MINUTES], Tone.DIM)
    return canvas.lines()[0]
