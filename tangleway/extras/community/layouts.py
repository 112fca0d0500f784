"""Finds the columns of each meter in a table, with their units and qualities.

A *wide* table has a column for each meter. A *long* table has a row for each reading, a column that
names the meter, and perhaps others that name a direction, tariff or unit.
"""

import re
from functools import cached_property
from itertools import chain

import numpy as np

from tangleway.extras.community import headings
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.headings import direction_in, grade_of, is_unit, means_zero, unit_in
from tangleway.extras.community.known_meters import KnownMeters
from tangleway.extras.community.quarter_tables import Indexes, QuarterTable, Values, option_hint
from tangleway.extras.community.settings import MeterFileOptions, OwnFileOptions, meter_key
from tangleway.extras.community.sheets import cell_text
from tangleway.extras.community.value_columns import HOME_KWH_MAX, ValueColumn

IDS_MAX = 100_000
"""A column with more different cells has values, and no ids."""

DESCRIPTIONS_MAX = 30
"""A column with more different cells names no directions, tariffs, units or qualities."""


class TableLayout:
    """What the columns of a wide or long table are. Throughout, `at` is a column's index."""

    def __init__(self, table: QuarterTable, meters: KnownMeters, options: MeterFileOptions) -> None:
        self._table = table
        self._meters = meters
        self._options = options
        height, width = table.body.codes.shape
        self._all_rows = np.arange(height)
        self._others = [at for at in range(width) if at not in table.time_columns]
        self._statuses: dict[tuple[int, ...], tuple[Values, Values]] = {}
        self.unknown: list[str] = []
        """Meters in the table that are not in the settings; known after `columns`."""

    def columns(self) -> list[ValueColumn]:
        """Return all columns of numbers, for each meter."""
        return self._wide_columns() or self._long_columns()

    @cached_property
    def status_columns(self) -> list[int]:
        """The columns that tell the quality of values."""
        return [
            at
            for at in self._others
            if (cells := self._few_texts(at))
            and (
                headings.QUALITY_HEADING.search(self._table.heading(at))
                or any(map(means_zero, cells))
                or all(re.fullmatch("L[123]", cell) for cell in cells)
            )
        ]

    @cached_property
    def _numeric(self) -> list[int]:
        return [at for at in self._others if self._table.has_numbers(at)]

    def _few_texts(self, at: int) -> list[str]:
        """Return the different cells of a column that may describe values; none for any other."""
        if self._table.has_numbers(at) and not direction_in(self._first_text(at)):
            return []
        cells = self._table.body.distinct(at)
        return list(filter(None, map(cell_text, cells))) if len(cells) <= DESCRIPTIONS_MAX else []

    def _first_text(self, at: int) -> str:
        return cell_text(self._table.body.cells[self._table.body.codes[0, at]])

    def _wide_columns(self) -> list[ValueColumn]:
        """Return the columns of a table whose headings name meters; none for any other table."""
        table = self._table
        for count in range(1, min(len(table.head), 3) + 1):  # Units may stand below the ids.
            top, *below = table.head[-count:]
            found = {}
            name = ""
            for at in self._others:
                lower = " ".join(row[at] for row in below)
                # One id may stand above several columns, such as those of both directions.
                is_continued = not top[at] and headings.describes_values(lower)
                name = name if is_continued else top[at]
                found[at] = self._meters.find(f"{name} {lower}".strip())
            found = {at: found[at] for at in self._numeric}
            if any(meter for meter, _ in found.values()):
                self.unknown += [label for meter, label in found.values() if not meter]
                return [
                    ValueColumn(
                        meter,
                        re.sub(r"\s+(-\s+(?=-))?", " ", label).strip("- "),
                        at,
                        self._all_rows,
                    )
                    for at, (meter, label) in found.items()
                    if meter
                ]
        return []

    def _long_columns(self) -> list[ValueColumn]:
        """Return the values of each meter in a table with a row for each reading.

        A table without a column of meters is read in the same way, as that of a single meter.
        """
        table = self._table
        id_column = self._id_column()
        describing = [at for at in self._others if at != id_column and self._is_describing(at)]
        numeric = [at for at in self._numeric if at not in {id_column, *describing}]
        if not numeric:
            raise CommunityError("it has no numbers beside its times: export it again")

        columns = []
        for (meter_id, *beside), rows in self._groups(id_column, describing):
            meter = meter_key(meter_id)
            if id_column is not None and meter not in self._meters.directions:
                self.unknown.append(meter_id)
                continue
            columns += [
                ValueColumn(meter, table.heading(at), at, rows, tuple(filter(None, beside)))
                for at in numeric
            ]
        return columns

    def _groups(
        self, id_column: int | None, describing: list[int]
    ) -> list[tuple[list[str], Indexes]]:
        """Return the rows that have the same id and descriptions, each group with these texts."""
        body = self._table.body
        ids = np.zeros_like(body.codes[:, 0]) if id_column is None else body.codes[:, id_column]
        if np.count_nonzero(ids) * 2 < len(ids):  # An id stands only in the first of its rows.
            ids = ids[np.maximum.accumulate(self._all_rows * (ids > 0))]
        keys = np.array([ids, *(body.codes[:, at] for at in describing)])
        order = np.lexsort(keys)
        groups = np.split(order, np.flatnonzero(np.diff(keys[:, order]).any(axis=0)) + 1)
        return [
            ([cell_text(body.cells[code]) for code in keys[:, rows[0]]], rows)
            for rows in sorted(groups, key=lambda rows: int(rows[0]))
        ]

    def _is_describing(self, at: int) -> bool:
        """Return whether a column names the direction, tariff or unit of each row."""
        cells = [] if at in self.status_columns else self._few_texts(at)
        named = {name.casefold() for name in chain(*self._options.columns.values())}
        if named & {cell.casefold() for cell in cells}:
            return True
        if cells == ["W"]:  # It also marks true values, so it is the unit only if no other is.
            has_unit = self._title_unit or any(
                unit_in(self._table.heading(n)) for n in self._numeric
            )
            return not has_unit or bool(headings.UNIT_HEADING.search(self._table.heading(at)))
        fitting = [cell for cell in cells if cell != "W" and headings.describes_values(cell)]
        others = [cell for cell in cells if headings.NOT_ENERGY.search(cell)]
        return bool(fitting) and len({*fitting, *others}) * 2 >= len(cells)

    def _id_column(self) -> int | None:
        """Return the column that names the meters, or None; never the only one with numbers."""
        proportions = {}
        for at in self._others:
            if self._numeric != [at] and len(cells := self._table.body.distinct(at)) <= IDS_MAX:
                keys = {meter_key(cell_text(cell)) for cell in cells}
                if known := keys & self._meters.directions.keys():
                    proportions[at] = len(known) / len(keys)
        # Values may be equal to short ids by chance, so the highest proportion of ids wins.
        return max(proportions, key=proportions.__getitem__, default=None)

    @cached_property
    def _title_unit(self) -> str:
        return headings.unit_in_title(self._table.title)

    def status(self, position: int) -> tuple[Values, Values]:
        """Return for each row the quality of a column's value, and 0 if an empty cell means 0."""
        has_own = position + 1 in self.status_columns
        own = (position + 1,) if has_own else tuple(self.status_columns)
        if not own:
            return (np.broadcast_to(np.nan, len(self._all_rows)),) * 2
        if own not in self._statuses:
            body = self._table.body
            grades = [body.mapped(at, lambda cell: grade_of(cell_text(cell))) for at in own]
            unused = [body.mapped(at, lambda c: means_zero(cell_text(c))) for at in own]
            zeros = np.where(np.any(unused, axis=0), 0, np.nan)
            self._statuses[own] = np.max(grades, axis=0), zeros
        return self._statuses[own]

    def remark_columns(self, position: int) -> list[int]:
        """Return the columns whose cells may say that a column's zeros are no readings."""
        found = [at for at in self._remark_columns if at != position]
        return [position + 1] if position + 1 in found else found

    @cached_property
    def _remark_columns(self) -> list[int]:
        table = self._table
        return [
            at
            for at in self._others
            if at in self.status_columns
            or (
                (
                    re.search("(?i)status|qualit", heading := table.heading(at))
                    or headings.REMARK_HEADING.search(heading)
                    or (
                        headings.TYPE_HEADING.search(heading)
                        and any(map(headings.is_about_reading, self._few_texts(at)))
                    )
                )
                and not headings.unit_in(heading)
                and len(table.body.distinct(at)) <= DESCRIPTIONS_MAX
            )
        ]

    def unit(self, column: ValueColumn) -> str:
        """Return the unit that is stated for a column; empty if kWh has to be assumed."""
        options = self._options
        table = self._table
        above = (row[column.position] for row in table.title[::-1])
        stated = (
            column.unit,
            *map(unit_in, (table.unit, column.label)),
            *(unit_in(each) for each in above if is_unit(each) and each != "W"),
            self._title_unit,
        )
        given = options.unit if isinstance(options, OwnFileOptions) else None
        if unit := next(filter(None, (given, *stated, options.unit)), ""):
            return unit

        if (column.values > HOME_KWH_MAX).any() and not (column.values % 1 > 0).any():
            raise CommunityError(f"its whole numbers may be Wh or kWh: {option_hint('unit')}")
        if headings.POWER.search(column.label):
            raise CommunityError(f"{column.label!r} may be W, kW or kWh: {option_hint('unit')}")
        return ""
