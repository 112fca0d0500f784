"""Turns the outcomes of a sweep over one or two parameters into a comparison."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from numbers import Real
from typing import TYPE_CHECKING

from ledger_core import InputError
from tangleway.scripting.comparisons.differences import PairedRuns
from tangleway.scripting.comparisons.summary import FigureKind, RunSummary
from tangleway.scripting.frames import Row
from tangleway.scripting.sweeps.case import CaseResult
from tangleway.scripting.sweeps.grid import Grid, short_text

if TYPE_CHECKING:
    from tangleway.scripting.comparisons.comparison import Comparison


class ComparedCases:
    """The figures of each combination of parameters, by seed."""

    def __init__(self, grid: Grid, outcomes: Mapping[int, CaseResult]) -> None:
        self._seeds = grid.seeds
        self._runs: dict[str, dict[int, RunSummary]] = {}
        self._points: dict[str, Row] = {}
        for first in range(0, len(grid), len(grid.seeds)):
            point = {key: it for key, it in grid[first].columns.items() if key != "seed"}
            name = _name_of(point)
            name += f" ({len(self._runs) + 1})" if name in self._runs else ""
            self._points[name] = {
                key: it if isinstance(it, Real) else short_text(it, str)
                for key, it in point.items()
            }
            self._runs[name] = {
                seed: _with_own_figures(outcomes[number])
                for number, seed in enumerate(grid.seeds, start=first)
                if number in outcomes and not outcomes[number].error
            }
        own = (name for outcome in outcomes.values() for name, _ in _own_figures(outcome))
        self.main_figure = next(own, "energy")

    def comparison(self, failures: Sequence[Row], *, is_exact: bool) -> "Comparison":
        """Return the comparison of each combination with the first one.

        Raises:
            InputError: The cases have no figures.
            CheckFailedError: No seed has succeeded in all combinations.
        """
        # Most sweeps are never drawn.
        from tangleway.scripting.comparisons.comparison import Comparison
        from tangleway.scripting.comparisons.trends import Trends

        paired = PairedRuns(self._runs, self._seeds, is_exact=is_exact)
        if not paired.kinds:
            raise InputError("this sweep has no figures: let rows return one dict of numbers")
        return Comparison(paired, Trends(paired, self._points), failures)


def _own_figures(outcome: CaseResult) -> Iterator[tuple[str, float]]:
    """Yield the numbers of a case for which the user's function has returned a single row."""
    if outcome.layout is None and len(outcome.rows) == 1:
        for name, value in outcome.rows[0].items():
            if isinstance(value, Real) and math.isfinite(value):
                yield str(name), float(value)


def _with_own_figures(outcome: CaseResult) -> RunSummary:
    """Return a case's summary. The user's figure replaces one of ours that has its name."""
    summary = outcome.summary or RunSummary(figures={}, load_kw={}, demand=(0, 0))
    own = dict(_own_figures(outcome))
    figures = {kind: value for kind, value in summary.figures.items() if kind.name not in own}
    figures |= {FigureKind(name, is_sum=False): value for name, value in own.items()}
    return replace(summary, figures=figures)


def _name_of(point: Row) -> str:
    (name, value), *others = point.items()
    if isinstance(value, str) and not others and name == "case":
        return value
    return ", ".join(f"{name}={short_text(value, str)}" for name, value in point.items())
