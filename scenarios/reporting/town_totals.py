"""The figures of a whole simulated town, with which its page begins."""

from collections import Counter
from collections.abc import Iterable

from ledger_core import TOKEN, currency_in_use
from ledger_core.units import M_PER_KM, S_PER_HOUR, US_PER_S, W_PER_KW, WH_PER_KWH
from scenarios.checks.loads import QUARTER_S
from scenarios.checks.result import earnings
from scenarios.reporting.axes import linear_axis
from scenarios.reporting.figures import Figure, chart_over_time, clock_text, seconds
from scenarios.reporting.picture import Picture
from scenarios.reporting.traffic import crossings
from tangleway.basics.quantity_text import kw_text

PLATEAU_SHARE = 0.999
"""A load of this share of the highest one counts as reaching it: a full connection stays at its
limit for hours, and only the meters' rounding differs."""


def town_tiles(picture: Picture) -> str:
    """Return the totals of a simulation that are not 0, as HTML."""
    if not picture.steps:
        return ""
    rows = [session.row for session in picture.sessions]
    energy_wh = sum(piece.energy_wh for each in picture.sessions for piece in each.pieces)
    peak_w, peak_time = _peak(picture)
    paid = earnings(rows).total() / TOKEN
    km = sum(step.driven_m for step in picture.steps) / M_PER_KM
    passed = crossings(picture).total()
    cars = len({step.vehicle for step in picture.steps})
    tiles = (
        (cars, "cars", f"{cars:,}", ""),
        (energy_wh, "energy", f"{energy_wh / WH_PER_KWH:,.1f}", "kWh"),
        (peak_w, "highest load", kw_text(peak_w), f"kW, {peak_time}"),
        (paid, "paid", f"{paid:,.2f}", currency_in_use().unit),
        (km, "distance", f"{km:,.0f}", "km"),
        (passed, "crossings of gates", f"{passed:,}", ""),
    )
    return tiles_html((name, text, unit) for value, name, text, unit in tiles if value)


def tiles_html(tiles: Iterable[tuple[str, str, str]]) -> str:
    """Return large numbers, each with its name and unit."""
    cells = (
        f"<div><dt>{name}</dt><dd>{value} <small>{unit}</small></dd></div>"
        for name, value, unit in tiles
    )
    return f'<dl class="tiles">{"".join(cells)}</dl>'


def town_load_figure(picture: Picture) -> Figure:
    """Return the chart of the load of all charging sites together."""
    loads_w = _loads_w(picture)
    last_s = seconds(picture, picture.until_us)
    places = [
        (min(last_s, max(0.0, seconds(picture, _quarter_us(picture, at)))), loads_w[at] / W_PER_KW)
        for at in range(min(loads_w), max(loads_w) + 2)
    ]
    powers_kw = [1.05 * kw for _, kw in places]
    chart = chart_over_time("Load", picture, linear_axis(max(powers_kw), low=min(powers_kw)))
    chart.steps(places, look="capacity", filled=True)
    peak_w, peak_time = _peak(picture)
    caption = f"Means of quarter hours, by the meters: at most {kw_text(peak_w)} kW ({peak_time})."
    return Figure("Load of all charging sites [kW]", caption, chart.svg())


def _loads_w(picture: Picture) -> Counter[int]:
    loads_w = Counter[int]()
    for load in (each for loads in picture.loads.values() for each in loads):
        loads_w[load.quarter] += (load.energy_wh - load.fed_wh) * S_PER_HOUR // QUARTER_S
    return loads_w


def _peak(picture: Picture) -> tuple[int, str]:
    """Return the highest load of a quarter hour, and the time at which it is first reached. [W]"""
    loads_w = _loads_w(picture)
    peak_w = max(loads_w.values(), default=0)
    least_w = min(peak_w, PLATEAU_SHARE * peak_w)  # It is negative if cars only sell.
    quarter = min((at for at, each in loads_w.items() if each >= least_w), default=0)
    return max(0, peak_w), clock_text(picture, _quarter_us(picture, quarter))


def _quarter_us(picture: Picture, quarter: int) -> float:
    return picture.story_us + quarter * QUARTER_S * US_PER_S / picture.speed
