"""Draws lines and street names into the cells of a map that is true to scale."""

import math
from collections.abc import Iterable, Iterator
from statistics import fmean

from tangleway.dashboard.drawing.canvas import BRAILLE, BRAILLE_DOTS
from tangleway.dashboard.drawing.map_camera import ROW_COLUMNS, MapFrame
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.streets import Position

Segment = tuple[Position, Position]
"""The two ends of a straight line. [m]"""

Point = tuple[float, float]
"""A row and a column with their fractions, counted from the map's upper left corner."""

ASCII_LINES = "-\\|/"
"""The characters for a line's direction, from horizontal on, turning clockwise."""

STEEPNESS_MIN = 2.5
"""A street that is this many times as high as wide is named from top to bottom."""

UPRIGHT_SHARE = 0.4
"""A name from top to bottom takes at most this share of the rows; a longer one is not legible."""

NAME_TRIES = 12
"""At how many places along a street its name is tried."""


def line_marks(
    frame: MapFrame, segments: Iterable[Segment], signs: Signs
) -> dict[tuple[int, int], str]:
    """Return the character of each cell that some lines cross: fine dots, or strokes in ASCII."""
    if signs.is_ascii:
        strokes: dict[tuple[int, int], str] = {}
        for begin, end in _visible(frame, segments):
            angle = math.atan2(ROW_COLUMNS * (end[0] - begin[0]), end[1] - begin[1])
            stroke = ASCII_LINES[round(angle / (math.pi / 4)) % len(ASCII_LINES)]
            for cell in _steps(begin, end):
                is_crossing = {strokes.get(cell), stroke} in ({"-", "|"}, {"+", stroke})
                strokes[cell] = "+" if is_crossing else stroke
        return strokes

    dots: dict[tuple[int, int], int] = {}
    for begin, end in _visible(frame, segments):
        for y, x in _steps(begin, end, down=4, across=2):
            cell = (y // 4, x // 2)
            dots[cell] = dots.get(cell, 0) | BRAILLE_DOTS[y % 4][x % 2]
    return {cell: chr(BRAILLE + bits) for cell, bits in dots.items()}


def crossed_cells(frame: MapFrame, segments: Iterable[Segment]) -> Iterator[tuple[int, int]]:
    """Yield the map's cells along some lines."""
    for begin, end in _visible(frame, segments):
        yield from _steps(begin, end)


def name_places(
    frame: MapFrame, streets: Iterable[tuple[str, Iterable[Segment]]]
) -> Iterator[tuple[str, list[list[tuple[int, int]]]]]:
    """Yield each name that its visible street is long enough for, the longest street first.

    With a name come the places that it could take along its street, the best first: each is one
    cell for each character. They are beside the street, so that its cars cover no letter.
    """
    visible = ((name, list(_visible(frame, segments))) for name, segments in streets)
    lengths = [(sum(_length(*each) for each in parts), name, parts) for name, parts in visible]
    for length, name, parts in sorted(lengths, reverse=True):
        if length < max(1, len(name)):
            continue
        high = sum(ROW_COLUMNS * abs(end[0] - begin[0]) for begin, end in parts)
        wide = sum(abs(end[1] - begin[1]) for begin, end in parts)
        is_upright = high > STEEPNESS_MIN * wide
        if is_upright and len(name) > min(high / ROW_COLUMNS, UPRIGHT_SHARE * frame.rows):
            continue
        cells = sorted({cell for begin, end in parts for cell in _steps(begin, end)})
        middle = (fmean(row for row, _ in cells), fmean(column for _, column in cells))
        cells.sort(key=lambda cell: _length(cell, middle))
        reach = range(-(len(name) // 2), len(name) - len(name) // 2)
        tried = cells[:: max(1, len(cells) // NAME_TRIES)][:NAME_TRIES]
        yield (
            name,
            [
                [(row + at, column + 2) if is_upright else (row - 1, column + at) for at in reach]
                for row, column in tried
            ],
        )


def _length(begin: Point, end: Point) -> float:
    """Return the length of a line. [columns]"""
    return math.hypot(ROW_COLUMNS * (end[0] - begin[0]), end[1] - begin[1])


def _steps(
    begin: Point, end: Point, *, down: int = 1, across: int = 1
) -> Iterator[tuple[int, int]]:
    """Yield the points of a line on a grid that divides each cell this many times."""
    y = int(begin[0] * down)
    x = int(begin[1] * across)
    high = int(end[0] * down) - y
    wide = int(end[1] * across) - x
    steps = max(abs(high), abs(wide), 1)
    for step in range(steps + 1):
        yield y + round(high * step / steps), x + round(wide * step / steps)


def _visible(frame: MapFrame, segments: Iterable[Segment]) -> Iterator[tuple[Point, Point]]:
    """Yield the part of each line that is on the map, after Liang and Barsky."""
    ends = (frame.rows - 1e-6, frame.columns - 1e-6)
    for segment in segments if frame.rows and frame.columns else ():
        begin, end = ([at + 0.5 for at in frame.exact_cell(each)] for each in segment)
        first = 0.0
        last = 1.0
        for start, stop, limit in zip(begin, end, ends, strict=True):
            if not (max(start, stop) >= 0 and min(start, stop) <= limit):
                last = -1.0
            elif start != stop:
                enters, leaves = sorted((-start / (stop - start), (limit - start) / (stop - start)))
                first = max(first, enters)
                last = min(last, leaves)
        if first <= last:
            high = end[0] - begin[0]
            wide = end[1] - begin[1]
            yield (
                (begin[0] + first * high, begin[1] + first * wide),
                (begin[0] + last * high, begin[1] + last * wide),
            )
