"""The result of `tangleway.compare`."""

import html
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from textwrap import wrap
from typing import TYPE_CHECKING

from ledger_core import InputError
from ledger_core.units import QUARTERS_PER_HOUR
from scenarios.result_files import write_file
from tangleway.basics.text_table import table_lines
from tangleway.basics.visible_text import visible
from tangleway.scripting.comparisons import wording
from tangleway.scripting.comparisons.differences import PairedRuns
from tangleway.scripting.comparisons.page import comparison_page
from tangleway.scripting.comparisons.summary import FigureScope
from tangleway.scripting.comparisons.trends import Trends
from tangleway.scripting.frames import Row, data_frame
from tangleway.scripting.plotting import plot_power

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from pandas import DataFrame  # type: ignore[import-untyped]  # it has no types

COLUMNS: Mapping[str, Mapping[str, type]] = {
    "rows": {
        **dict.fromkeys(("case", "figure"), str),
        **dict.fromkeys(("mean", "difference", "low", "high"), float),
        "unit": str,
        "seeds": int,
    },
    "failures": {"case": str, "seed": int, "error": str, "traceback": str},
}

WIDTH = 96
"""The longest line of a sentence below the table. [characters]"""


class Comparison:
    """The figures of several cases, and their differences from the first one."""

    def __init__(self, paired: PairedRuns, trends: Trends, failures: Sequence[Row]) -> None:
        self._paired = paired
        self._trends = trends
        self.rows: list[Row] = [it.row for each in paired.differences.values() for it in each]
        """A row for each case and figure."""
        self.failures: list[Row] = list(failures)
        """A row for each run that failed, with its `case`, `seed`, `error` and `traceback`."""
        self.cautions: list[str] = wording.cautions(paired)
        """The reasons to distrust the comparison, such as failed seeds or different demand."""

    def to_pandas(self, table: str = "rows") -> "DataFrame":
        """Return the `rows` or the `failures` as a DataFrame.

        Raises:
            InputError: There is no such table, or pandas is not installed.
        """
        if table not in COLUMNS:
            raise InputError(f"there is no table {table!r}: choose 'rows' or 'failures'")
        return data_frame(getattr(self, table), COLUMNS[table])

    def plot(self, ax: "Axes | None" = None, *, figure: str = "") -> "Axes":
        """Plot each case's mean load, or else one figure, and return the axes.

        Raises:
            InputError: There is no such figure, or matplotlib is not installed.
        """
        if figure:
            return self._trends.plot(figure, ax)
        period, loads_kw = self._paired.mean_loads_kw()
        return plot_power([each / QUARTERS_PER_HOUR for each in period], loads_kw, ax)

    def save_page(self, path: str | os.PathLike[str], *, title: str = "", notes: str = "") -> None:
        """Write a web page that leads with the answer. It is one file, and loads nothing else.

        Args:
            title: The page's heading, such as the question.
            notes: Your own text below it. An empty line begins a new paragraph.
        """
        page = comparison_page(self._paired, self._trends, title=str(title), notes=str(notes))
        write_file(Path(path), page.encode(errors="replace"))

    def __repr__(self) -> str:
        """Return a table for each case, and what it rests on."""
        paired = self._paired
        tables = [line for case in paired.others or [paired.base] for line in self._table(case)]
        sentences = map(visible, [wording.method_text(paired), *self.cautions])
        return "\n".join([*tables, *(line for each in sentences for line in wrap(each, WIDTH))])

    def _repr_html_(self) -> str:
        page = html.escape(comparison_page(self._paired, self._trends, title="", notes=""))
        return (
            f'<iframe title="Comparison" sandbox srcdoc="{page}"'
            ' style="width: 100%; height: 720px; border: 0"></iframe>'
        )

    def _table(self, case: str) -> Iterator[str]:
        paired = self._paired
        heads = ["", visible(paired.base), visible(case), "difference", "95 % interval", " "]
        rows = [
            [
                visible(wording.heading_of(each.kind)),
                wording.mean_text(each.kind, each.base_values),
                wording.mean_text(each.kind, each.values),
                wording.difference_text(each),
                wording.interval_text(each),
                wording.MAY_BE_CHANCE if each.may_be_chance else "",
            ]
            for each in wording.shown_figures(paired, case, FigureScope.TOWN, FigureScope.SELLER)
        ]
        yield from table_lines([heads, *rows], numbers=heads[1:-1])
        yield ""
