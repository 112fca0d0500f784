"""Pairs the runs of several cases by seed, and compares each figure with the first case."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from statistics import fmean

from ledger_core import CheckFailedError
from tangleway.scripting.comparisons.intervals import mean_interval
from tangleway.scripting.comparisons.summary import FigureKind, FigureScope, RunSummary
from tangleway.scripting.frames import Row

DIGITS = 9
"""Beyond this many decimals, two sums differ only by the order of their terms."""

HALF_A_CENT = 0.005


@dataclass(frozen=True, kw_only=True)
class FigureDifference:
    """One figure of one case, beside the first case."""

    case: str
    kind: FigureKind
    values: tuple[float, ...]
    """One for each seed in which the figure exists in this case and in the first one."""
    base_values: tuple[float, ...]
    """The first case's values for the same seeds; empty if that case lacks the figure."""
    difference: float | None
    interval: tuple[float, float] | None
    """None if one seed cannot tell."""

    @property
    def mean(self) -> float:
        return fmean(self.values)

    @property
    def base(self) -> float | None:
        return fmean(self.base_values) if self.base_values else None

    @property
    def is_same(self) -> bool:
        """Whether no seed shows a difference; for money, none of half a cent."""
        most = HALF_A_CENT if self.kind.is_money else 0
        ends = (self.difference or 0, *(self.interval or ()))
        return self.difference is not None and all(abs(each) <= most for each in ends)

    @property
    def may_be_chance(self) -> bool:
        """Whether there are several seeds, and they leave the direction open."""
        return not self.is_same and self.interval is not None and self._includes_zero

    @property
    def row(self) -> Row:
        low, high = self.interval or (None, None)
        return {
            "case": self.case,
            "figure": self.kind.name,
            "mean": self.mean,
            "difference": self.difference,
            "low": low,
            "high": high,
            "unit": self.kind.unit,
            "seeds": len(self.values),
        }

    @property
    def _includes_zero(self) -> bool:
        low, high = self.interval or (0, 0)
        return low <= 0 <= high


class PairedRuns:
    """The runs of several cases with the same seeds.

    A seed that has failed in one case is left out of all, so that each mean covers the same seeds.

    Args:
        runs: The summary of each case's successful runs, by seed. The first case is the base.
        seeds: All seeds that were tried.
        is_exact: Whether the cases are finished replays, in which chance plays no part.

    Raises:
        CheckFailedError: No seed has succeeded in the first case and in all others with a result.
    """

    def __init__(
        self,
        runs: Mapping[str, Mapping[int, RunSummary]],
        seeds: Sequence[int],
        *,
        is_exact: bool = False,
    ) -> None:
        self.base = next(iter(runs))
        self.is_exact = is_exact
        self.tried_seeds = list(dict.fromkeys(seeds))
        self.failed_seeds = {
            case: failed
            for case, by_seed in runs.items()
            if (failed := [seed for seed in self.tried_seeds if seed not in by_seed])
        }
        kept = {case: by_seed for case, by_seed in runs.items() if by_seed or case == self.base}
        self.seeds = [seed for seed in self.tried_seeds if all(seed in it for it in kept.values())]
        if not self.seeds:
            raise CheckFailedError(
                f"no seed has succeeded in {self.base!r} and in the other cases, so there is"
                " nothing to compare: see the warnings about the failures"
            )
        self.runs = {case: [by_seed[seed] for seed in self.seeds] for case, by_seed in kept.items()}

    @property
    def others(self) -> list[str]:
        return list(self.runs)[1:]

    @cached_property
    def kinds(self) -> list[FigureKind]:
        """All figures of any run: the town's, then the sellers', then the groups'."""
        order = [FigureScope.TOWN, FigureScope.SELLER, FigureScope.GROUP]
        kinds = {kind: None for runs in self.runs.values() for it in runs for kind in it.figures}
        return sorted(kinds, key=lambda kind: (order.index(kind.scope), kind.subject))

    @cached_property
    def differences(self) -> dict[str, list[FigureDifference]]:
        """The figures of each case, including the first one."""
        return {case: list(self._differences_of(case)) for case in self.runs}

    def mean_loads_kw(self) -> tuple[range, dict[str, list[float]]]:
        """Return a common period in quarter hours, and each case's mean load in them."""
        known = {at for runs in self.runs.values() for run in runs for at in run.load_kw}
        period = range(min(known, default=0), max(known, default=-1) + 1)
        return period, {
            case: [fmean(run.load_kw.get(at, 0) for run in runs) for at in period]
            for case, runs in self.runs.items()
        }

    def _differences_of(self, case: str) -> Iterator[FigureDifference]:
        for kind in self.kinds:
            own, base = (
                [run.figures.get(kind, 0 if kind.is_sum else None) for run in self.runs[each]]
                for each in (case, self.base)
            )
            pairs = [
                (a, b) for a, b in zip(own, base, strict=True) if a is not None and b is not None
            ]
            values = tuple(a for a, _ in pairs) or tuple(it for it in own if it is not None)
            steps = [round(a - b, DIGITS) + 0.0 for a, b in pairs]
            if values:
                yield FigureDifference(
                    case=case,
                    kind=kind,
                    values=values,
                    base_values=tuple(b for _, b in pairs),
                    difference=fmean(steps) if pairs else None,
                    interval=self._interval(steps),
                )

    def _interval(self, steps: Sequence[float]) -> tuple[float, float] | None:
        return (steps[0], steps[0]) if self.is_exact and steps else mean_interval(steps)
