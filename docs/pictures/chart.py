"""A chart for the manual: a small SVG file that is the same each time, and fits a phone.

It has its own white background, so it reads the same on light and dark pages.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import matplotlib as mpl
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import MultipleLocator

from tests.ordinary.nights.plan import time_of_day

CARS = ("#0072b2", "#e69f00", "#009e73", "#cc79a7")
"""Colours that colour-blind readers can tell apart (Okabe and Ito)."""

BUILDING, LINE = "#b8bec6", "#222222"

STYLE = {
    "font.size": 11,
    "svg.fonttype": "none",
    "svg.hashsalt": "tangleway",
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.xmargin": 0,
    "legend.frameon": False,
    "legend.handlelength": 1.2,
    "legend.columnspacing": 1,
    "legend.handletextpad": 0.4,
}


@contextmanager
def chart(name: str, units: Sequence[str], *, tick_h: float) -> Iterator[list[Axes]]:
    """Yield a panel for each unit, over the time of day, and then write `chart_NAME.svg`."""
    with mpl.rc_context(STYLE):
        figure = Figure(figsize=(5, 2.2 + 0.8 * len(units)), layout="constrained")
        heights = [1] * (len(units) - 1) + [2]
        panels = figure.subplots(len(units), sharex=True, squeeze=False, height_ratios=heights)
        for panel, unit in zip(panels.flat, units, strict=True):
            panel.set_ylabel(unit)
            panel.xaxis.set_major_locator(MultipleLocator(tick_h))
            panel.xaxis.set_major_formatter(lambda hour, _: time_of_day(hour))
        yield list(panels.flat)
        figure.legend(loc="outside upper center", ncols=5)
        file = Path(__file__).with_name(f"chart_{name}.svg")
        figure.savefig(file, metadata={"Date": None, "Creator": None})


def stack(
    panel: Axes, hours: Sequence[float], areas: dict[str, Sequence[float]], *, colors: Sequence[str]
) -> None:
    """Draw values on top of each other. Each value holds until the next one."""
    rows = list(zip(*areas.values(), strict=True))
    kept = [at for at, row in enumerate(rows) if at in {0, len(rows) - 1} or row != rows[at - 1]]
    values = zip(*(rows[at] for at in kept), strict=True)
    times = [hours[at] for at in kept]
    panel.stackplot(times, *values, labels=list(areas), colors=colors, step="post", linewidth=0)
