"""What a planner asks of a simulation first: load against limit, waits, and missing energy."""

from collections import Counter
from collections.abc import Iterator, Mapping
from statistics import mean

from ledger_core import TOKEN, currency_in_use
from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, W_PER_KW
from scenarios.checks.loads import QUARTER_S, QuarterLoad
from scenarios.checks.result import sold_energy
from scenarios.reporting.axes import linear_axis
from scenarios.reporting.change_marks import mark_changes
from scenarios.reporting.charts import Chart
from scenarios.reporting.figures import Figure, seconds, time_axis
from scenarios.reporting.picture import Picture
from scenarios.reporting.rows import Row, missing_energies, price_in, step_rows
from scenarios.reporting.town_totals import town_load_figure
from scenarios.reporting.words import safe
from tangleway.basics.quantity_text import kw_text
from tangleway.dashboard.headless import count

PRICE_CHART_HEIGHT = 130

SITES_MAX = 6
"""The most sites that get a chart: those nearest to their limits."""

REACHED_SHARE = 0.98
"""A quarter hour with this part of a limit has reached it: sites follow a fall early."""

SHARING_SITES = "the sites that share a limit"


def answers(picture: Picture) -> str:
    """Return a line of HTML for each question that the scenario has."""
    rows = step_rows(picture)
    sold = sold_energy(session.row for session in picture.sessions) if rows else ""
    lines = {
        "Load": _load_text(picture),
        "Shared limit": _shared_text(picture),
        "Waits": _waits_text([row for row in rows if row["kind"] in {"charge", "park"}]),
        "Missing energy": _energy_text(picture, [row for row in rows if row["kind"] == "charge"]),
        "Sold by cars": f"{safe(sold)}." if sold else "",
    }
    return "".join(f"<p><b>{name}:</b> {text}</p>" for name, text in lines.items() if text)


def town_figures(picture: Picture) -> Iterator[Figure]:
    """Yield the load of all sites together, and that under a shared limit."""
    sites = _busiest_sites(picture)
    if sites[1:]:
        yield town_load_figure(picture)
    charts = {SHARING_SITES: shared} if (shared := _shared_loads(picture)) else {}
    yield from _load_figures(picture, charts)
    if len(sites) == 1:
        yield from _load_figures(picture, {sites[0]: picture.loads[sites[0]]})


def site_figures(picture: Picture) -> Iterator[Figure]:
    """Yield a chart for each of the busiest sites, if the town has several."""
    if len(sites := _busiest_sites(picture)) > 1:
        yield from _load_figures(picture, {name: picture.loads[name] for name in sites[:SITES_MAX]})


def _load_figures(picture: Picture, charts: Mapping[str, list[QuarterLoad]]) -> Iterator[Figure]:
    """Yield a chart of load, limit and prices for each name."""
    midnight_s = seconds(picture, picture.story_us)
    last_s = seconds(picture, picture.until_us)

    def x(quarter: int) -> float:
        return min(last_s, max(0.0, midnight_s + quarter * QUARTER_S / picture.speed))

    for name, loads in charts.items():
        shown = [each for each in loads if x(each.quarter) < x(each.quarter + 1)] or loads
        lines = {
            "capacity": [(x(each.quarter), _kw(each)) for each in shown],
            "limit": [(x(each.quarter), each.limit_w / W_PER_KW) for each in shown],
        }
        powers_kw = [1.05 * kw for line in lines.values() for _, kw in line]
        upwards = linear_axis(max(powers_kw), low=min(0, *powers_kw))
        chart = Chart("Load and limit", time_axis(picture), upwards)
        for look, line in lines.items():
            chart.steps([*line, (last_s, line[-1][1])], look=look, filled=look == "capacity")
        marks = mark_changes(chart, picture, name)
        prices = [(x(quarter), price / TOKEN) for quarter, price in _prices(picture, name, shown)]
        lowest_kw = min(map(_kw, loads))
        fed = (
            f" Below zero, cars sell energy: up to {kw_text(-lowest_kw * W_PER_KW)} kW."
            if lowest_kw < 0
            else ""
        )
        yield Figure(
            f"Load and limit of {name} [kW]",
            f"Means of quarter hours, by the meters: at most"
            f" {kw_text(max(0, *map(_kw, loads)) * W_PER_KW)} kW." + fed,
            chart.svg() + _price_chart(picture, prices),
            (("limit", "limit"), ("capacity", "load"), *marks),
        )


def _prices(picture: Picture, site: str, loads: list[QuarterLoad]) -> Iterator[tuple[int, int]]:
    """Yield each quarter hour in which a site was online, with its price. [base units]"""
    for load in loads:
        if (price := price_in(picture, site, load)) is not None:
            yield load.quarter, price


def _price_chart(picture: Picture, prices: list[tuple[float, float]]) -> str:
    """Return a site's prices on the time axis of its load; empty if they never change."""
    levels = {price for _, price in prices}
    unit = currency_in_use().unit
    if len(levels) <= 1:
        return ""
    across = time_axis(picture)
    upwards = linear_axis(max(levels), low=min(0, *levels), ticks=2)
    chart = Chart("Price", across, upwards, height=PRICE_CHART_HEIGHT)
    chart.steps([*prices, (across.high, prices[-1][1])], look="charge")
    return f"<h3>Its price [{unit} a kWh]</h3>{chart.svg()}"


def _kw(load: QuarterLoad) -> float:
    return (load.energy_wh - load.fed_wh) * S_PER_HOUR / QUARTER_S / W_PER_KW


def _share_of_limit(load: QuarterLoad) -> float:
    return abs(_kw(load)) * W_PER_KW / max(1, load.limit_w)


def _busiest_sites(picture: Picture) -> list[str]:
    peaks = {
        name: max(map(_share_of_limit, loads)) for name, loads in picture.loads.items() if loads
    }
    return sorted((name for name in peaks if peaks[name]), key=lambda name: -peaks[name])


def _load_text(picture: Picture) -> str:
    if not (sites := _busiest_sites(picture)):
        return ""
    peak = max(picture.loads[sites[0]], key=_share_of_limit)
    among = f", the nearest to its limit of {len(sites):,} sites in use" if sites[1:] else ""
    source = " from cars" if _kw(peak) < 0 else ""
    return (
        f"up to {kw_text(abs(_kw(peak)) * W_PER_KW)} of {kw_text(peak.limit_w)} kW{source} at"
        f" {safe(sites[0])}{among}."
    )


def _shared_loads(picture: Picture) -> list[QuarterLoad]:
    """Return what the cars under a shared limit have drawn, with its mean in each quarter hour."""
    if (grid := picture.grid) is None:
        return []
    energies_wh = Counter[int]()
    for load in (each for site in grid.sites for each in picture.loads.get(site, ())):
        energies_wh[load.quarter] += load.energy_wh

    return [
        QuarterLoad(quarter, energy_wh, grid.mean_w(quarter * QUARTER_S, QUARTER_S))
        for quarter, energy_wh in sorted(energies_wh.items())
    ]


def _shared_text(picture: Picture) -> str:
    if not (loads := _shared_loads(picture)):
        return ""
    full = sum(_share_of_limit(each) >= REACHED_SHARE for each in loads)
    reached = (
        f"reached for {full * QUARTER_S / S_PER_HOUR:g} h"
        if full
        else "not reached in any whole quarter hour"
    )
    return f"{reached}, with up to {kw_text(max(map(_kw, loads)) * W_PER_KW)} kW."


def _waits_text(visits: list[Row]) -> str:
    if not visits:
        return ""
    minutes = [row["wait_h"] * S_PER_HOUR / S_PER_MINUTE for row in visits]
    if not (waited := sum(each >= 1 for each in minutes)):
        return "no car waited for an outlet or a bay."
    return (
        f"{waited:,} of {count(len(visits), 'session')} began with a wait. The mean of all is"
        f" {mean(minutes):,.0f} min, the longest {max(minutes):,.0f} min."
    )


def _energy_text(picture: Picture, charges: list[Row]) -> str:
    if not charges:
        return ""
    wanted_kwh = sum(row["wanted_kwh"] for row in charges)
    missing_kwh = [kwh for _, kwh in missing_energies(picture, charges)]
    text = f"none of {wanted_kwh:,.1f} kWh."
    if short := len(missing_kwh):
        text = (
            f"{sum(missing_kwh):,.1f} of {wanted_kwh:,.1f} kWh; {short:,} of"
            f" {count(len(charges), 'charge')} ended short."
        )
    late = sum(row["late"] for row in charges)
    return (
        f"{text} {count(late, 'charge')} {'was' if late == 1 else 'were'} late." if late else text
    )
