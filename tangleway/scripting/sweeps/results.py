"""The table that a sweep returns: the rows of all cases, each with its parameters.

A notebook shows its first and last rows and the number of failures; `print` shows all. Its empty
DataFrame has columns, unless a `rows` function returns dicts of its own.
"""

import html
import os
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from ledger_core import InputError
from tangleway.basics.text_table import table_lines
from tangleway.scripting.frames import (
    PowerCurve,
    Row,
    data_frame,
    over_common_period,
    power_curves,
)
from tangleway.scripting.sweeps.case import CaseResult
from tangleway.scripting.sweeps.compared_cases import ComparedCases
from tangleway.scripting.sweeps.grid import COMPARED_CASES_MAX, Grid, short_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from pandas import DataFrame  # type: ignore[import-untyped]  # it has no types

    from tangleway.scripting.comparisons.comparison import Comparison

SHOWN_ROWS = 3
"""A display shows this many rows from each end."""

SHOWN_COLUMNS_MAX = 24


class SweepRows(list[Row]):
    """The rows of a sweep: a list of dicts that suits pandas and `csv.DictWriter`."""

    failures: list[Row]
    """A row for each case that failed, with its parameters, `seed`, `error` and `traceback`."""

    def __init__(self, rows: Iterable[Row] = ()) -> None:
        super().__init__(rows)
        self.failures = []
        self._case_count = 0
        self._case_columns: Mapping[str, type] = {}
        self._result_columns: dict[str, type] = {}
        self._curves: list[tuple[Row, PowerCurve]] = []
        self._compared: ComparedCases | None = None

    @classmethod
    def joined(cls, grid: Grid, outcomes: Mapping[int, CaseResult]) -> "SweepRows":
        """Return the table for the outcomes of a grid's cases, by their numbers."""
        table = cls()
        table._case_count = len(grid)
        table._compared = ComparedCases(grid, outcomes) if grid.is_compared else None
        table._case_columns = grid.column_types
        for number in sorted(outcomes):
            columns = grid[number].columns
            outcome = outcomes[number]
            table.extend(_named(columns, row) for row in outcome.rows)
            if outcome.error:
                failure = {"error": outcome.error, "traceback": outcome.traceback}
                table.failures.append(_named(columns, failure))
            if layout := outcome.layout:
                table._result_columns |= layout.columns
                curves = power_curves(outcome.rows, layout.sites) if layout.sites else ()
                table._curves += [(columns, curve) for curve in curves]
        return table

    def to_pandas(self, table: str = "rows") -> "DataFrame":
        """Return the `rows` or the `failures` as a DataFrame, which has columns even if empty.

        With `rows="power"`, all cases and sites cover the same period, with zeros.

        Raises:
            InputError: There is no such table, or pandas is not installed.
        """
        if table == "failures":
            columns = _named(self._case_columns, {"error": str, "traceback": str})
            return data_frame(self.failures, columns)
        if table != "rows":
            raise InputError(
                f"there is no table {table!r}: choose 'rows' or 'failures', or pass rows={table!r}"
                " to the sweep"
            )

        rows: list[Row] = self
        if self._curves:
            cases, curves = zip(*self._curves, strict=True)
            filled = zip(cases, over_common_period(curves), strict=True)
            rows = [_named(columns, row) for columns, curve in filled for row in curve.rows]
        return data_frame(rows, _named(self._case_columns, self._result_columns))

    def plot(self, ax: "Axes | None" = None, *, figure: str = "") -> "Axes":
        """Plot a figure against the first parameter, with a curve for each value of a second one.

        Args:
            figure: Its name; by default the first number that `rows` returns, or the energy.

        Raises:
            InputError: The sweep has no such figure, or matplotlib is not installed.
        """
        return self.compared().plot(ax, figure=figure or self._cases().main_figure)

    def save_page(self, path: str | os.PathLike[str], *, title: str = "", notes: str = "") -> None:
        """Write a web page that compares each combination of parameters with the first one."""
        self.compared().save_page(path, title=title, notes=notes)

    def compared(self, *, is_exact: bool = False) -> "Comparison":
        """Return the comparison of each combination of parameters with the first one.

        Args:
            is_exact: Whether chance plays no part in the cases, so that one seed is enough.
        """
        return self._cases().comparison(self.failures, is_exact=is_exact)

    def _cases(self) -> ComparedCases:
        if self._compared is None:
            raise InputError(
                f"only a sweep over one or two parameters, with up to {COMPARED_CASES_MAX:,} cases,"
                " has a plot and a page: use to_pandas()"
            )
        return self._compared

    def __str__(self) -> str:
        """Return all rows, as for any list."""
        return super().__repr__()

    def __repr__(self) -> str:
        """Return the first and last rows, because a notebook would show them all."""
        cells = self._shown_cells()
        lines = table_lines(cells, numbers=cells[0]) if self else []
        return "\n".join([f"<Sweep: {self._summary}>", *lines])

    def _repr_html_(self) -> str:
        head, *body = ([html.escape(cell) for cell in row] for row in self._shown_cells())
        lines = ["".join(f"<th>{cell}</th>" for cell in head)]
        lines += ["".join(f"<td>{cell}</td>" for cell in row) for row in body]
        rows = "".join(f"<tr>{line}</tr>" for line in lines)
        return f"<table>{rows}</table><p>{self._summary}</p>"

    @property
    def _summary(self) -> str:
        rows = len(self)
        cases = self._case_count
        return (
            f"{rows:,} row{'s' * (rows != 1)} from {cases:,} case{'s' * (cases != 1)},"
            f" {len(self.failures):,} failed"
        )

    def _shown_cells(self) -> list[list[str]]:
        """Return the headings, then the first and last rows."""
        is_cut = len(self) > 2 * SHOWN_ROWS + 1
        rows = [*self[:SHOWN_ROWS], *self[-SHOWN_ROWS:]] if is_cut else self
        names = list(dict.fromkeys(name for row in rows for name in row))
        more = ["..."] * (len(names) > SHOWN_COLUMNS_MAX)
        del names[SHOWN_COLUMNS_MAX:]

        cells = [[_cell(row.get(name, "")) for name in names] + more for row in rows]
        if is_cut:
            cells.insert(SHOWN_ROWS, ["..."] * len(cells[0]))
        return [[*map(_cell, names), *more], *cells]


def _named(own: Mapping[str, object], row: Mapping[str, object]) -> Row:
    """Put the case's columns first; a result with the name of one of them gets a suffix."""
    return {**own, **{f"{key}_result" if key in own else key: value for key, value in row.items()}}


def _cell(value: object) -> str:
    return f"{value:.6g}" if isinstance(value, float) else short_text(value, str)
