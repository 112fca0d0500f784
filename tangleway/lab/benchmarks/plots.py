"""The chart of benchmark results and their targets, drawn as SVG.

Each row shows how many times better than its target a result is, on a logarithmic scale. To the
right of the line, the target is met, so colours are not needed to read the chart. A dot is the
median ratio, and the bar behind it reaches from the worst round to the best.
"""

import math
from collections.abc import Mapping
from html import escape
from typing import NamedTuple

# Dimensions of the chart. [px]
WIDTH = 860
ROW = 24
LEFT = 280
RIGHT = 110
TOP = 34

DECADES = 1.0
"""Length of the chart's scale on either side of the target, in powers of ten."""

GOOD = "#0b7285"
BAD = "#c92a2a"
QUIET = "#868e96"

STYLE = (
    "text{font:12px system-ui,sans-serif;fill:#343a40}"
    "@media(prefers-color-scheme:dark){text{fill:#ced4da}}"
)


class Shortfalls(NamedTuple):
    """The factors by which a result misses its target; 1 or less if it is met."""

    median: float
    extremes: tuple[float, ...]
    """Those of its lowest and highest ratio; empty if they are not known."""


def draw_bars(shortfalls: Mapping[str, Shortfalls]) -> str:
    """Return the chart as an SVG document.

    Args:
        shortfalls: Those of each result, by its name.
    """
    height = TOP + ROW * len(shortfalls) + 10
    marks = "".join(_draw_mark(share, height) for share in (0.1, 0.5, 1, 2, 10))
    drawn = "".join(
        _draw_row(name, factors, TOP + ROW * number)
        for number, (name, factors) in enumerate(shortfalls.items())
    )
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" role="img">'
        f"<title>Each figure beside its target</title><style>{STYLE}</style>"
        f"{marks}{drawn}</svg>\n"
    )


def _position_px(share: float) -> float:
    """Return the horizontal position of a ratio. [px]"""
    power = math.log10(share) if share > 0 else -DECADES
    part = (min(max(power, -DECADES), DECADES) + DECADES) / (2 * DECADES)
    return round(LEFT + part * (WIDTH - LEFT - RIGHT), 1)


def _draw_mark(share: float, height: int) -> str:
    x = _position_px(share)
    dash = "" if share == 1 else ' stroke-dasharray="2 4"'
    label = "target" if share == 1 else f"{share:g}x"
    return (
        f'<line x1="{x}" y1="{TOP - 12}" x2="{x}" y2="{height - 8}" stroke="{QUIET}"{dash}/>'
        f'<text x="{x}" y="{TOP - 18}" text-anchor="middle">{label}</text>'
    )


def _share(shortfall: float) -> float:
    return 1 / shortfall if shortfall else math.inf


def _draw_row(name: str, shortfalls: Shortfalls, top: int) -> str:
    share = _share(shortfalls.median)
    y = top + ROW // 2
    colour = GOOD if share >= 1 else BAD
    word = "met" if share >= 1 else "missed"
    bar = ""
    if shortfalls.extremes:
        left, right = sorted(_position_px(_share(each)) for each in shortfalls.extremes)
        bar = f'<path d="M{left} {y}H{right}" stroke="{colour}" stroke-width="4" opacity="0.5"/>'
    return (
        f'<text x="{LEFT - 12}" y="{y + 4}" text-anchor="end">{escape(name)}</text>{bar}'
        f'<circle cx="{_position_px(share)}" cy="{y}" r="5" fill="{colour}"/>'
        f'<text x="{WIDTH - RIGHT + 14}" y="{y + 4}">{share:.2g}x, {word}</text>'
    )
