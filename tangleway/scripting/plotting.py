"""Plots the power of a simulation or replay. matplotlib is optional."""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

from ledger_core.units import QUARTERS_PER_HOUR
from tangleway.scripting.frames import optional_module

if TYPE_CHECKING:
    from matplotlib.axes import Axes

LEGEND_ENTRIES_MAX = 10
"""With more curves, matplotlib repeats its colours, and a legend would mislead."""


def plot_power(
    starts: Sequence[float] | Sequence[datetime],
    curves_kw: Mapping[str, Sequence[float]],
    ax: "Axes | None" = None,
) -> "Axes":
    """Draw a step curve for each label, and return the axes.

    Args:
        starts: The start of each quarter hour, in hours or as a datetime.
        curves_kw: The mean power in each of those quarter hours, by label.
        ax: The axes to draw on; None for a new figure.
    """
    ax = ax or new_axes()
    edges: list[Any] = list(starts)
    has_dates = bool(edges) and isinstance(edges[0], datetime)
    if edges:
        quarter_h = 1 / QUARTERS_PER_HOUR
        edges.append(edges[-1] + (timedelta(hours=quarter_h) if has_dates else quarter_h))
        for label, values_kw in curves_kw.items():
            ax.step(edges, [*values_kw, values_kw[-1]], where="post", label=plain_label(label))

    if has_dates:
        dates = optional_module("matplotlib.dates", "plot")
        zone = edges[0].tzinfo
        ax.xaxis.set_major_formatter(dates.ConciseDateFormatter(ax.xaxis.get_major_locator(), zone))
    ax.set(xlabel="time" if has_dates else "hour", ylabel="power (kW)")
    ax.update_datalim([(0, 0)], updatex=False)
    ax.autoscale_view()
    ax.grid(visible=True, alpha=0.3)
    if 0 < len(ax.get_legend_handles_labels()[1]) <= LEGEND_ENTRIES_MAX:
        ax.legend()
    return ax


def new_axes() -> "Axes":
    """Return the axes of a new figure."""
    pyplot = optional_module("matplotlib.pyplot", "plot")
    ax: Axes = pyplot.subplots(figsize=(8, 3.5), layout="constrained")[1]
    return ax


def plain_label(text: str) -> str:
    """Escape dollar signs, between which matplotlib would expect a formula."""
    return text.replace("$", r"\$")
