"""The part of a town that a map shows, true to scale: its zoom, its centre and its scale bar."""

import math
from collections.abc import Iterable
from typing import NamedTuple

from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.streets import Position

ROW_COLUMNS = 2
"""How many times as high as wide a terminal's cell is."""

MARGINS = (3, 1)
"""Free columns and rows on each side of a whole town."""

EXTENT_MIN_M = 100.0
"""The least width and height of a map, and the width at which zooming in ends. [m]"""

PAN_SHARE = 1 / 4
"""How far a key moves the map, as a share of its size."""

MIDDLE_SHARE = 0.6
"""A followed car stays in this middle part of the map. Each move draws all roads again."""

SCALE_COLUMNS_MAX = 16


class MapFrame(NamedTuple):
    """Converts between metres and the cells of a map that is true to scale."""

    centre: Position
    column_m: float
    """The width of a cell. [m]"""
    columns: int
    rows: int

    def exact_cell(self, position: Position) -> tuple[float, float]:
        """Return the row and the column of a position; a cell's middle has whole numbers."""
        row = (self.centre[1] - position[1]) / (ROW_COLUMNS * self.column_m)
        column = (position[0] - self.centre[0]) / self.column_m
        return (self.rows - 1) / 2 + row, (self.columns - 1) / 2 + column

    def cell(self, position: Position) -> tuple[int, int]:
        """Return the row and the column of a position, which may be outside the map."""
        row, column = self.exact_cell(position)
        return math.floor(row + 0.5), math.floor(column + 0.5)

    def shows(self, position: Position, share: float = 1.0) -> bool:
        """Return whether a position is on the map, or in a share of it around its centre."""
        across_m, up_m = self.size_m
        is_across = abs(position[0] - self.centre[0]) < share * across_m / 2
        return is_across and abs(position[1] - self.centre[1]) < share * up_m / 2

    @property
    def size_m(self) -> Position:
        """The map's width and height. [m]"""
        return self.columns * self.column_m, self.rows * ROW_COLUMNS * self.column_m

    def scale_bar(self, signs: Signs) -> str:
        """Return a line of a round length, followed by that length."""
        longest_m = self.column_m * max(3, min(SCALE_COLUMNS_MAX, self.columns // 4))
        decade_m = 10 ** math.floor(math.log10(longest_m))
        length_m = max(
            each * decade_m for each in (1, 2, 5) if each * decade_m <= longest_m * 1.001
        )
        first, line, last = "|-|" if signs.is_ascii else "├─┤"
        between = line * (round(length_m / self.column_m) - 1)
        words = f"{length_m / 1000:g} km" if length_m >= 1000 else f"{length_m:g} m"
        return f"{first}{between}{last} {words}"


class MapCamera:
    """What the user has chosen to see of a town. It never leaves the town."""

    def __init__(self) -> None:
        self.zoom = 1
        """How many times larger the map is than one that shows the whole town."""
        self._centre: Position | None = None
        self._frame = MapFrame((0.0, 0.0), 1.0, 0, 0)

    def frame(self, corners: tuple[Position, Position], *, columns: int, rows: int) -> MapFrame:
        """Return the present frame for a town between two corners, and a map of this size."""
        (west_m, south_m), (east_m, north_m) = corners
        extents_m = (max(EXTENT_MIN_M, east_m - west_m), max(EXTENT_MIN_M, north_m - south_m))
        room = (
            max(1, columns - 1 - 2 * MARGINS[0]),
            max(1, rows - 1 - 2 * MARGINS[1]) * ROW_COLUMNS,
        )
        column_m = max(extents_m[0] / room[0], extents_m[1] / room[1]) / self.zoom

        middle = ((west_m + east_m) / 2, (south_m + north_m) / 2)
        centre = []
        for axis, wanted_m in enumerate(self._centre or middle):
            reach_m = max(0.0, extents_m[axis] - room[axis] * column_m) / 2
            centre.append(max(middle[axis] - reach_m, min(middle[axis] + reach_m, wanted_m)))
        self._frame = MapFrame((centre[0], centre[1]), column_m, columns, rows)
        return self._frame

    def zoom_in(self, towards: Position | None) -> bool:
        """Double the size of everything; return False if the map is at its largest."""
        if self._frame.size_m[0] < 2 * EXTENT_MIN_M:
            return False
        self.zoom *= 2
        self._centre = towards or self._frame.centre
        self._frame = self._frame._replace(centre=self._centre, column_m=self._frame.column_m / 2)
        return True

    def zoom_out(self) -> bool:
        """Halve the size of everything; return False if the whole town is shown already."""
        if self.zoom == 1:
            return False
        self.zoom //= 2
        return True

    def pan(self, *, down: int, right: int) -> None:
        """Move the view by some steps."""
        east_m, north_m = self._frame.centre
        across_m, up_m = self._frame.size_m
        self._centre = (east_m + right * PAN_SHARE * across_m, north_m - down * PAN_SHARE * up_m)

    def keep_in_view(self, position: Position) -> None:
        """Centre the map on a position, unless that is near the centre already."""
        if not self._frame.shows(position, MIDDLE_SHARE):
            self._centre = position


def corners_of(points: Iterable[Position]) -> tuple[Position, Position]:
    """Return the south-western and the north-eastern corner of the area around some points."""
    easts_m, norths_m = zip(*(list(points) or [(0.0, 0.0)]), strict=True)
    return (min(easts_m), min(norths_m)), (max(easts_m), max(norths_m))
