"""How a figure depends on the one or two parameters of a sweep, as a plot and as a chart."""

from collections.abc import Mapping, Sequence
from numbers import Real
from typing import TYPE_CHECKING

from ledger_core import InputError
from scenarios.reporting import Axis, Chart, linear_axis
from tangleway.scripting.comparisons.differences import FigureDifference, PairedRuns
from tangleway.scripting.comparisons.intervals import mean_interval
from tangleway.scripting.comparisons.summary import FigureKind, FigureScope
from tangleway.scripting.comparisons.wording import heading_of, listed, value_text
from tangleway.scripting.plotting import new_axes, plain_label

if TYPE_CHECKING:
    from matplotlib.axes import Axes

TICKS_MAX = 6

Curve = list[tuple[float, FigureDifference]]


class Trends:
    """The first parameter is the horizontal axis, and each value of a second one is a curve.

    Args:
        points: The parameters' values in each case, by the case's name.
    """

    def __init__(self, paired: PairedRuns, points: Mapping[str, Mapping[str, object]]) -> None:
        self._paired = paired
        self._points = {case: list(points[case].values()) for case in paired.runs}
        self.parameter, *self._others = points[paired.base]
        firsts = [values[0] for values in self._points.values()]
        self.is_numeric = all(isinstance(it, Real) and not isinstance(it, bool) for it in firsts)
        labels = list(dict.fromkeys(map(str, firsts)))
        self._places = {
            str(each): float(each) if self.is_numeric else float(labels.index(str(each)))  # type: ignore[arg-type]  # it is Real
            for each in firsts
        }

    @property
    def curve_names(self) -> list[str]:
        return list(dict.fromkeys(map(self._curve_name, self._points)))

    def plot(self, figure: str, ax: "Axes | None") -> "Axes":
        """Plot a figure's means with their 95 % intervals, and return the axes.

        Raises:
            InputError: There is no such figure, or matplotlib is not installed.
        """
        kind = self._kind_named(figure)
        ax = ax or new_axes()
        for name, curve in self._curves(kind).items():
            means = [each.mean for _, each in curve]
            margins = [(mean_interval(it.values) or (it.mean,))[-1] - it.mean for _, it in curve]
            style = "o-" if self.is_numeric else "o"
            places = [place for place, _ in curve]
            ax.errorbar(places, means, margins, fmt=style, capsize=3, label=plain_label(name))
        if not self.is_numeric:
            ax.set_xticks(list(self._places.values()), list(map(plain_label, self._places)))
        ax.set(xlabel=plain_label(self.parameter), ylabel=plain_label(heading_of(kind)))
        ax.grid(visible=True, alpha=0.3)
        if self._others:
            ax.legend()
        return ax

    def chart(self, kind: FigureKind, looks: Sequence[str]) -> str:
        """Return a figure's means as SVG, with as many curves as there are looks."""
        curves = list(self._curves(kind).items())[: len(looks)]
        means = [each.mean for _, curve in curves for _, each in curve]
        ticks = sorted((place, label) for label, place in self._places.items())
        step = -(-len(ticks) // TICKS_MAX)
        room = (ticks[-1][0] - ticks[0][0]) / 20 or 1
        across = Axis(ticks[0][0] - room, ticks[-1][0] + room, tuple(ticks[::step]))
        upwards = linear_axis(max([*means, 0]) or 1, low=min([*means, 0]))

        chart = Chart(f"{kind.name} by {self.parameter}", across, upwards)
        for look, (_, curve) in zip(looks, curves, strict=False):
            chart.line([(place, each.mean) for place, each in curve], look=look)
            for place, each in curve:
                title = f"{each.case}: {value_text(kind, each.mean)}"
                chart.dot((place, each.mean), look=look, title=title)
        return chart.svg()

    def _kind_named(self, name: str) -> FigureKind:
        kinds = {kind.name: kind for kind in self._paired.kinds}
        if name not in kinds:
            names = [repr(it) for it, kind in kinds.items() if kind.scope is FigureScope.TOWN]
            raise InputError(f"there is no figure {name!r}: the main ones are {listed(names)}")
        return kinds[name]

    def _curves(self, kind: FigureKind) -> dict[str, Curve]:
        curves: dict[str, Curve] = {name: [] for name in self.curve_names}
        for case, values in self._points.items():
            place = self._places[str(values[0])]
            figures = (each for each in self._paired.differences[case] if each.kind == kind)
            curves[self._curve_name(case)] += [(place, each) for each in figures]
        return {name: sorted(curve, key=lambda it: it[0]) for name, curve in curves.items()}

    def _curve_name(self, case: str) -> str:
        return f"{self._others[0]}={self._points[case][1]}" if self._others else ""
