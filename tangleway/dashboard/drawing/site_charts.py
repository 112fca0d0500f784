"""The charts of a site's overview: power against the limit, planned starts, and prices."""

import math
import time
from collections import defaultdict
from collections.abc import Sequence
from itertools import groupby

from charger_agent.staff import QUARTER_US, OutletView
from ledger_core.units import US_PER_HOUR, US_PER_S, W_PER_KW
from tangleway.dashboard.drawing.bar import MINUTES, clock
from tangleway.dashboard.drawing.bars import PATTERNS, draw_bar
from tangleway.dashboard.drawing.canvas import DOWN, LEFT, RIGHT, UP, Canvas
from tangleway.dashboard.drawing.signs import Sign, Signs
from tangleway.dashboard.drawing.site_day import SiteDay
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, width
from tangleway.dashboard.model import tokens

AXIS = 4
"""Width of the scale to the left of a chart. [columns]"""

CARS, BUILDING, PLANNED, LIMIT = Tone.OK, Tone.EDGE, Tone.INFO, Tone.WARN

LIMIT_NAMES = {
    "connection": "grid connection",
    "operator": "grid operator",
    "booked": "booked capacity",
    "meter": "meter is silent",
}

NO_HISTORY = "The chart fills while the site runs."

NOW_LINE = Sign("┊", "|", Tone.DIM)

LOWEST_BAR = 0.25
"""The share of the chart's height that the lowest price has; from zero, prices would look flat."""

TICK_COLUMNS = 8
"""Smallest distance between two times on the axis."""

STARTS_LABELLED_MAX, NAME_COLUMNS = 4, 10


def power_chart(
    day: SiteDay, outlets: Sequence[OutletView], signs: Signs, *, rows: int
) -> list[Line]:
    """Return the cars stacked on the building, below the limit, and then a time axis."""
    canvas = Canvas(AXIS + len(day.columns), max(2, rows - 1), signs)
    top_w = max(W_PER_KW, *(max(each.total_w, each.limit_w or 0) for each in day.columns))
    row_w = top_w / (canvas.rows - 1)  # The top row is for the line of the highest limit.

    _draw_scale(canvas, row_w)
    for row in range(canvas.rows):
        canvas.write((AXIS + day.past, row), signs.of(NOW_LINE), NOW_LINE.tone)
    for index, each in enumerate(day.columns):
        tone = CARS if index < day.past else PLANNED
        draw_bar(
            canvas, AXIS + index, each.total_w / row_w, tone=tone, base=each.building_w / row_w
        )
    _draw_limit(canvas, day, row_w)
    _name_lower_limits(canvas, day)
    _label_starts(canvas, day, outlets)
    if all(each.limit_w is None for each in day.columns[: len(NO_HISTORY) + 2]):
        canvas.write((AXIS + 1, canvas.rows // 2), NO_HISTORY, Tone.DIM)
    return [*canvas.lines(), _time_axis(day, signs)]


def power_legend(day: SiteDay, signs: Signs, *, columns: int) -> Line:
    """Return the meaning of the colours or patterns that the power chart uses."""
    parts = (
        ("cars", CARS, True),
        ("building", BUILDING, any(each.building_w for each in day.columns)),
        ("planned", PLANNED, any(each.cars_w for each in day.columns[day.past :])),
    )
    line: Line = ()
    for name, tone, is_drawn in parts:
        if is_drawn:
            line += (_swatch(tone, signs), Span(f" {name}  "))
    line += (Span(signs.box[LEFT | RIGHT], LIMIT), Span(" limit"))
    tight = tuple(each._replace(text=each.text.replace("  ", " ")) for each in line)
    return next((each for each in (line, tight) if width(each) <= columns), tight[:-2])


def price_chart(day: SiteDay, signs: Signs, *, rows: int, unit: str) -> list[Line]:
    """Return the price of a kWh; the hours in which cars are planned have their colour."""
    canvas = Canvas(AXIS + len(day.columns), rows, signs)
    prices = {index: it.price for index, it in enumerate(day.columns) if it.limit_w is not None}
    lowest, highest = min(prices.values(), default=0), max(prices.values(), default=0)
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
    texts = (tokens(round(price), digits=digits).removeprefix("0") for digits in (2, 1, 0))
    return next((each for each in texts if len(each) < AXIS), "")


def _write_on_scale(canvas: Canvas, row: int, text: str) -> None:
    canvas.write((0, row), text.rjust(AXIS - 1), Tone.DIM)


def _draw_scale(canvas: Canvas, row_w: float) -> None:
    """Write round numbers of kW at least two rows apart, and the highest value."""
    bottom, row_kw = canvas.rows - 1, row_w / W_PER_KW
    decade = 10 ** max(0, math.floor(math.log10(2 * row_kw)))
    steps = (int(factor * decade) for factor in (1, 2, 2.5, 5, 10))
    step_kw = next(each for each in steps if each >= 2 * row_kw)
    for power_kw in range(0, max(1, math.ceil((bottom - 1.5) * row_kw)), step_kw):
        _write_on_scale(canvas, bottom - round(power_kw / row_kw), str(power_kw))
    _write_on_scale(canvas, 0, f"{bottom * row_kw:.0f}")


def _draw_limit(canvas: Canvas, day: SiteDay, row_w: float) -> None:
    """Draw the limit in the row above its value, with each step in the lower of its two columns."""
    rows = {
        AXIS + index: canvas.rows - 1 - math.ceil(round(each.limit_w / row_w, 1))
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
        end, name = start + len(list(group)), LIMIT_NAMES.get(source, "")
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
        fits = column + len(text) <= canvas.columns
        for below in range(row + 1, canvas.rows):
            if canvas.is_blank((column, below), 1):
                canvas.lead((column, below), UP | DOWN, PLANNED)
        canvas.write((column, row), canvas.signs.box[DOWN | (RIGHT if fits else LEFT)], PLANNED)
        canvas.write((column + 1 if fits else column - len(text), row), text, PLANNED)


def _time_axis(day: SiteDay, signs: Signs) -> Line:
    canvas = Canvas(AXIS + len(day.columns), 1, signs)
    canvas.write((min(AXIS + day.past - 2, canvas.columns - len("now")), 0), "now", Tone.STRONG)
    least_h = TICK_COLUMNS * day.step_us / US_PER_HOUR
    every_h = next((each for each in (1, 2, 3, 4, 6, 12) if each >= least_h), 24)

    end_us = day.first_us + len(day.columns) * day.step_us
    for at_us in range(day.first_us + -day.first_us % QUARTER_US, end_us, QUARTER_US):
        local, left = time.localtime(at_us // US_PER_S), AXIS + day.column_at(at_us) - MINUTES // 2
        is_tick = not local.tm_min and not local.tm_hour % every_h
        if is_tick and canvas.is_blank((left - 1, 0), MINUTES + 2):
            canvas.write((left, 0), clock(at_us)[:MINUTES], Tone.DIM)
    return canvas.lines()[0]
