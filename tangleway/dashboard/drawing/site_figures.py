"""The figures of a site's overview: power, price, today's sales, and the outlets by state."""

import datetime as dt
from collections import Counter
from collections.abc import Mapping, Sequence

from charger_agent.staff import QUARTER_US, SiteHistory, SiteView, kwh_text
from ledger_core.units import WH_PER_KWH
from tangleway.basics.quantity_text import kw_text
from tangleway.dashboard.drawing.bar import MINUTES, clock
from tangleway.dashboard.drawing.bars import gauge
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.site_charts import BUILDING, CARS, EXPORT, LIMIT_NAMES
from tangleway.dashboard.drawing.site_day import present_column
from tangleway.dashboard.drawing.site_lines import COUNTED, TONES
from tangleway.dashboard.drawing.spans import Line, Span, Tone, justified, width
from tangleway.dashboard.model import ShownSession, count, money, price, tokens
from tangleway.dashboard.model.amounts import money_unit

LABEL_COLUMNS = 8

WHOLE_KWH_FROM_WH = 100_000


def power_title(view: SiteView) -> Line:
    """Return the site's power, its limit, and how much is reserved and free."""
    now = present_column(view)
    total = Span(f"Power {kw_text(now.total_w)}", Tone.STRONG)
    if now.limit_w is None:
        return total, Span(" kW")
    reserved_w, free_w = _reserved_and_free_w(view)
    reserved = f"{kw_text(reserved_w)} reserved, " if reserved_w else ""
    free = Span(f"{kw_text(free_w)} kW free", Tone.STRONG)
    if now.is_overloaded:
        reserved = ""
        free = Span(f"{kw_text(now.total_w - now.limit_w)} kW too much", Tone.ERROR)
    return total, Span(f" of {kw_text(now.limit_w)} kW, {reserved}"), free


def _reserved_and_free_w(view: SiteView) -> tuple[float, float]:
    """Divide what cars could still draw, rounded so that the figures on the screen add up.

    A surplus of the building adds nothing, because it does not raise the outlets' limit.
    """
    now = present_column(view)
    drawn_w = now.cars_w + max(0, now.building_w)
    left_w = max(0, round(now.limit_w or 0, -2) - round(drawn_w, -2))
    reserved_w = min(left_w, round(view.reserved_w, -2))
    return reserved_w, left_w - reserved_w


def limit_note(view: SiteView) -> Line:
    """Return what sets the site's limit, or else the limit itself."""
    if name := LIMIT_NAMES.get(view.limit_source):
        tone = Tone.DIM if view.limit_source == "connection" else Tone.WARN
        return (Span(f"limit: {name}", tone),)
    return (Span(f"limit: {kw_text(view.capacity_w)} kW", Tone.DIM),) if view.capacity_w else ()


def now_lines(view: SiteView, signs: Signs, *, columns: int) -> list[Line]:
    """Return the power of cars and building, the reserved and the free, as parts of the limit."""
    now = present_column(view)
    reserved_w, free_w = _reserved_and_free_w(view)
    lines = []
    for name, power_w, tone in (
        ("Cars", view.power_w, CARS),
        ("Building", view.building_w, BUILDING if now.building_w >= 0 else EXPORT),
        (
            "Reserved",
            reserved_w if any(it.reserved_w is not None for it in view.outlets) else None,
            Tone.INFO,
        ),
        ("Free", None if now.limit_w is None else free_w, Tone.PLAIN),
    ):
        if power_w is not None:
            figure = _figure(name, kw_text(power_w), "kW  ")
            room = columns - width(figure) if now.limit_w else 0
            bar = gauge(abs(power_w), now.limit_w or 0, columns=room, signs=signs, tone=tone)
            lines.append((*figure, *bar))
    return lines


def price_title(view: SiteView) -> Line:
    if view.kwh_price is None:
        return ()
    unit = money_unit()
    return Span(f"Price {price(view.kwh_price)}", Tone.STRONG), Span(f" {unit}/kWh")


def lowest_price(history: SiteHistory) -> Line:
    """Return the lowest coming price, and when it starts; nothing if the price stays the same."""
    prices = history.coming_prices
    if len(set(prices)) <= 1:
        return ()
    ahead = prices.index(min(prices))
    at_us = (history.as_of_us // QUARTER_US + ahead) * QUARTER_US
    when = f" at {clock(at_us)[:MINUTES]}" if ahead else " now"
    return Span("lowest ahead ", Tone.DIM), Span(price(prices[ahead])), Span(when, Tone.DIM)


def today_lines(
    view: SiteView, history: SiteHistory | None, running: Sequence[ShownSession], *, columns: int
) -> list[Line]:
    """Return today's energy, revenue and success rate, as far as they are known."""
    sales = "" if view.sales_today is None else count(view.sales_today, "sale")
    pending = sum(each.cost for each in running)
    unit = money_unit()
    rows = [
        ("Revenue", tokens(view.sold_today), unit, sales),
        ("Pending", tokens(pending), unit, count(len(running), "open sale")),
    ]
    if history is not None:
        peak_w = history.peak_today_w if view.peak_w is None else view.peak_w
        peak = f"peak {kw_text(peak_w)} kW"
        rows.insert(0, ("Energy", _kwh(history.energy_today_wh), "kWh", peak))
        if history.solar_today_percent is not None:
            rows.insert(1, ("Solar", str(history.solar_today_percent), "%", "of the energy"))
        percent, started = _success(history)
        rows.append(("Success", percent, "%", started))
    return [justified(_figure(*row[:3]), (Span(row[3], Tone.DIM),), columns) for row in rows]


def today_line(
    view: SiteView, history: SiteHistory | None, running: Sequence[ShownSession]
) -> Line:
    """Return today's figures in one line, for a small terminal."""
    line: Line = (Span(" Today ", Tone.DIM), Span(money(view.sold_today), Tone.STRONG))
    if view.sales_today is not None:
        line += (Span(f" in {count(view.sales_today, 'sale')}"),)
    if running:
        line += (Span(f", {len(running)} open"),)
    if history is None:
        if view.outlets:
            return *line, Span("  "), *power_title(view)
        return () if view.sales_today is None else line
    line += (Span(f"  {_kwh(history.energy_today_wh)} kWh", Tone.STRONG), Span(" metered"))
    if history.solar_today_percent is not None:
        line += (Span(f"  {history.solar_today_percent}%", Tone.STRONG), Span(" solar"))
    if history.first_tries:
        percent, _ = _success(history)
        started = f"{history.started_at_first_try} of {history.first_tries}"
        line += (Span(f"  {percent}%", Tone.STRONG), Span(f" success ({started})"))
    return line


def revenue_lines(revenue: Mapping[dt.date, int], signs: Signs, *, columns: int) -> list[Line]:
    """Return the revenue of six days with a bar each, in two columns, the latest first."""
    days = sorted(revenue, reverse=True)
    half = (columns - 2) // 2
    sums = {day: tokens(revenue[day], group="") for day in days}
    digits = max(map(len, sums.values()))
    top = max(1, *revenue.values())

    def cell(day: dt.date) -> Line:
        figure = (Span(f"{day:%a} ", Tone.DIM), Span(f"{sums[day]:>{digits}} "))
        room = max(0, half - width(figure))
        return *figure, *gauge(max(0, revenue[day]), top, columns=room, signs=signs, tone=Tone.OK)

    pairs = zip(days[:3], days[3:], strict=True)
    return [(*cell(left), Span("  "), *cell(right)) for left, right in pairs]


def state_counts(view: SiteView, *, columns: int) -> Line:
    """Return the number of outlets in each state; the least urgent ones may not fit."""
    counts = Counter(each.state for each in view.outlets)
    line: Line = ()
    for state in (each for each in COUNTED if counts[each]):
        span = Span(f"{'  ' if line else ''}{counts[state]} {state}", TONES[state])
        if width((*line, span)) <= columns:
            line += (span,)
    return line


def _success(history: SiteHistory) -> tuple[str, str]:
    started = history.started_at_first_try
    attempts = history.first_tries
    if not attempts:
        return "-", "no attempts yet"
    return str(100 * started // attempts), f"{started} of {attempts} started"


def _figure(name: str, value: str, unit: str) -> Line:
    return Span(f"{name:{LABEL_COLUMNS}}", Tone.DIM), Span(f"{value:>7} ", Tone.STRONG), Span(unit)


def _kwh(energy_wh: int) -> str:
    return kwh_text(energy_wh) if energy_wh < WHOLE_KWH_FROM_WH else f"{energy_wh / WH_PER_KWH:.0f}"
