"""The charts of a report, each with a title and an explanation."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from itertools import accumulate

from ledger_core import currency_in_use
from ledger_core.units import S_PER_HOUR, US_PER_MS, W_PER_KW
from scenarios.reporting.axes import linear_axis, log_axis
from scenarios.reporting.figures import Figure, chart_over_time, seconds
from scenarios.reporting.picture import Picture
from scenarios.reporting.words import tokens
from tangleway.basics.quantity_text import kw_text
from tangleway.dashboard.headless import count
from tangleway.negotiation import SERVICES, Service

TOKEN = 1_000_000
BINS = 60
"""Maximum number of bars in a chart over time."""

BIN_STEPS_S = (0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 3600)
"""Possible widths of a bar. [s]"""


def figures(picture: Picture) -> list[Figure]:
    """Return the charts for which there is data, in the page's order."""
    makers: list[Callable[[Picture], Figure | None]] = [
        under_way,
        power,
        *(_price_maker(service) for service in SERVICES),
        exposure,
        latency,
        finality,
        ledger_rate,
    ]
    return [figure for make in makers if (figure := make(picture)) is not None]


def under_way(picture: Picture) -> Figure | None:
    """Return the chart of open sessions over time."""
    lines = {
        service: _totals_over_time(
            (session.opened_us, session.closed_us, 1.0)
            for session in picture.sessions
            if session.row.service == service
        )
        for service in SERVICES
    }
    total = _totals_over_time(
        (session.opened_us, session.closed_us, 1.0) for session in picture.sessions
    )
    if not total:
        return None

    peak = max(value for _, value in total)
    chart = chart_over_time("Sessions in progress", picture, max(peak, 1.0))
    chart.steps(_chart_points(picture, total), look="all", filled=True)
    for service, places in lines.items():
        chart.steps(_chart_points(picture, places), look=service)

    numbers = ", ".join(
        count(
            sum(session.row.service == service for session in picture.sessions),
            about.noun,
        )
        for service, about in SERVICES.items()
        if lines[service]
    )
    return Figure(
        "Sessions in progress",
        f"{count(len(picture.sessions), 'session')} ({numbers}), at most {peak:.0f} at a time. The"
        " shaded area is all of them.",
        chart.svg(),
        tuple((service, about.noun) for service, about in SERVICES.items() if lines[service]),
    )


def power(picture: Picture) -> Figure | None:
    """Return the chart of power delivered by all chargers, from their meters."""
    pieces = [
        (piece.from_us, piece.until_us, piece.energy_wh * S_PER_HOUR / 1000 / piece.time_s)
        for session in picture.sessions
        for piece in session.pieces
        if piece.energy_wh > 0 and piece.time_s > 0
    ]
    fed = [(point.at_us, -point.value / W_PER_KW) for point in picture.fed_w]
    if not pieces and not fed:
        return None

    places = _totals_over_time(pieces)
    highest_kw = max((value for _, value in places), default=0.0)
    energy_kwh = sum(p.energy_wh for session in picture.sessions for p in session.pieces) / 1000

    upwards = linear_axis(highest_kw, low=min((value for _, value in fed), default=0.0))
    chart = chart_over_time("Power delivered", picture, upwards)
    chart.steps(_chart_points(picture, places), look="charge", filled=True)
    if fed:
        chart.steps(_chart_points(picture, fed), look="capacity", filled=True)
    sold = " Below zero is the power that cars have sold." if fed else ""
    return Figure(
        "Power delivered [kW]",
        f"{energy_kwh:,.1f} kWh by the sellers' meters, at most"
        f" {kw_text(highest_kw * W_PER_KW)} kW at a time."
        f" Between two readings, the chart shows the average.{sold}",
        chart.svg(),
    )


def feeder_figures(picture: Picture) -> Iterator[Figure]:
    """Yield a chart of limit and load for each feeder."""
    for feeder in picture.feeders:
        if not feeder.loads_w:
            continue
        lines = {"limit": feeder.limits_w, "capacity": feeder.loads_w}
        highest_w = max(point.value for points in lines.values() for point in points)
        chart = chart_over_time("Limit and load", picture, highest_w / W_PER_KW * 1.05)
        for look, points in lines.items():
            places = [(seconds(picture, point.at_us), point.value / W_PER_KW) for point in points]
            chart.steps(places, look=look, filled=look == "capacity")

        pairs = zip(feeder.limits_w, feeder.loads_w, strict=True)
        above = sum(load.value > limit.value for limit, load in pairs)
        highest = max(point.value for point in feeder.loads_w) / W_PER_KW
        crossed = f"above the limit {above} times" if above else "never above the limit"
        yield Figure(
            f"Limit and load of {feeder.name} [kW]",
            f"Homes, firms and charging sites together: at most"
            f" {kw_text(highest * W_PER_KW)} kW, {crossed} in"
            f" {len(feeder.loads_w):,} measurements.",
            chart.svg(),
            (("limit", "limit"), ("capacity", "load")),
        )


def _price_maker(service: Service) -> Callable[[Picture], Figure | None]:
    """Return a function that draws the prices of a service."""

    def prices(picture: Picture) -> Figure | None:
        known = [
            (session, session.price / TOKEN)
            for session in picture.sessions
            if session.row.service == service and session.price is not None
        ]
        if not known:
            return None
        about = SERVICES[service]
        unit = f"{currency_in_use().unit} {about.price_unit}".rstrip()
        title = f"Price of {about.goods} [{unit}]"
        low = min(price for _, price in known)
        high = max(price for _, price in known)
        chart = chart_over_time(title, picture, high)
        by_seller: dict[str, list[tuple[float, float]]] = {}
        for session, price in known:
            place = (seconds(picture, session.opened_us), price)
            by_seller.setdefault(session.row.seller, []).append(place)
        is_one_price = service.on_hold  # A gate has a price for each class of vehicles.
        for places in by_seller.values() if is_one_price else ():
            chart.line(places, look=f"{service} faint")
        for session, price in known:
            dot_title = f"{session.row.buyer} with {session.row.seller}: {price:.6g}"
            chart.dot((seconds(picture, session.opened_us), price), look=service, title=dot_title)
        span = f"all at {low:.4g}" if low == high else f"from {low:.4g} to {high:.4g}"
        lines = " A line joins the prices of one seller." if is_one_price else ""
        return Figure(title, f"{count(len(known), about.noun)}, {span}.{lines}", chart.svg())

    return prices


def exposure(picture: Picture) -> Figure | None:
    """Return the chart of unpaid deliveries, in percent of one slice."""
    known = [session for session in picture.sessions if session.slice_amount > 0 and session.pieces]
    if not known:
        return None
    shares = [100 * session.open_max / session.slice_amount for session in known]

    chart = chart_over_time("Exposure", picture, linear_axis(max(100.0, *shares) * 1.05))
    chart.rule(100, "one slice")
    for session, share in zip(known, shares, strict=True):
        look = session.row.service
        text = (
            f"{session.row.buyer} with {session.row.seller}: at most {tokens(session.open_max)}"
            f" of a slice of {tokens(session.slice_amount)}"
        )
        place = (seconds(picture, session.closed_us), share)
        chart.dot(place, look=look if share <= 100 else "bad", title=text)

    above = sum(share > 100 for share in shares)
    text = f"{above} exceeded a slice" if above else "none exceeded a slice"
    return Figure(
        "Delivered but not paid [% of one slice]",
        f"Each mark shows the highest unpaid amount of one of {count(len(known), 'session')}, at"
        f" the session's end. The highest is {max(shares):.0f} % of a slice; {text}.",
        chart.svg(),
        tuple(
            (service, about.noun)
            for service, about in SERVICES.items()
            if any(session.row.service == service for session in known)
        ),
    )


def latency(picture: Picture) -> Figure | None:
    """Return the chart that shows how long agents waited for the ledger and for gates."""
    tolls = [
        (session, session.toll_us / US_PER_MS) for session in picture.sessions if session.toll_us
    ]
    settles = [
        (session, session.settle_us / US_PER_MS)
        for session in picture.sessions
        if session.settle_us
    ]
    waits = [wait for _, wait in (*tolls, *settles)]
    if not waits:
        return None

    chart = chart_over_time("Latency", picture, log_axis(min(waits), max(waits)))
    for look, known in (("toll", tolls), ("charge", settles)):
        for session, wait in known:
            title = f"{session.row.buyer} with {session.row.seller}: {wait:.1f} ms"
            chart.dot((seconds(picture, session.closed_us), wait), look=look, title=title)

    medians = [
        f"{name} {_median([wait for _, wait in known]):,.0f} ms"
        for name, known in (
            ("toll gate: car to open gate", tolls),
            ("payment: sent to stored", settles),
        )
        if known
    ]
    return Figure(
        "Waiting times [ms]",
        f"Medians: {', '.join(medians)}. Each step up the scale is ten times longer.",
        chart.svg(),
        (("toll", "toll gate: car to open gate"), ("charge", "payment: sent to stored")),
    )


def finality(picture: Picture) -> Figure | None:
    """Return the chart of waits for the quorum."""
    known = [point for point in picture.finals if point.value > 0]
    if not known:
        return None
    values = [point.value for point in known]
    chart = chart_over_time("Finality", picture, log_axis(min(values), max(values)))
    for point in known:
        place = (seconds(picture, point.at_us), point.value)
        chart.dot(place, look="park", title=f"{point.value:.0f} ms")
    return Figure(
        "Stored to final [ms]",
        f"The latest transaction of each of {count(len(known), 'final checkpoint')}: median"
        f" {_median(values):,.0f} ms, at most {max(values):,.0f} ms.",
        chart.svg(),
    )


def ledger_rate(picture: Picture) -> Figure | None:
    """Return the chart of accepted records."""
    times_us = [at_us for at_us in picture.records_us if at_us >= picture.from_us]
    if not times_us:
        return None
    long_s = seconds(picture, picture.until_us)
    wide_s = next((step for step in BIN_STEPS_S if step * BINS >= long_s), long_s / BINS)
    numbers = Counter(int(seconds(picture, at_us) // wide_s) for at_us in times_us)
    rates = {at: number / wide_s for at, number in numbers.items()}
    chart = chart_over_time("Ledger rate", picture, max(rates.values()))
    places = [(at * wide_s, rate) for at, rate in sorted(rates.items())]
    chart.bars(places, wide=wide_s, look="all", unit="transactions/s")
    before = len(picture.records_us) - len(times_us)
    began = f" {before:,} more came before, to fund the wallets." if before else ""
    return Figure(
        "Transactions on the ledger [1/s]",
        f"{count(len(times_us), 'transaction')}, at most {max(rates.values()):,.3g} in a second;"
        f" each bar is {wide_s:g} s.{began}",
        chart.svg(),
    )


def _totals_over_time(spans: Iterable[tuple[int, int, float]]) -> list[tuple[int, float]]:
    """Add up values that each apply to one time span, and return the total after each change."""
    changes: Counter[int] = Counter()
    for since_us, until_us, value in spans:
        changes[since_us] += value  # type: ignore[assignment]
        changes[until_us] -= value  # type: ignore[assignment]
    times = sorted(changes)
    totals = accumulate(changes[at_us] for at_us in times)
    return [(at_us, max(0.0, total)) for at_us, total in zip(times, totals, strict=True)]


def _chart_points(picture: Picture, sums: list[tuple[int, float]]) -> list[tuple[float, float]]:
    """Convert values over time to a chart's points, which start and end at zero."""
    placed = [(seconds(picture, at_us), value) for at_us, value in sums]
    return [(placed[0][0], 0.0), *placed] if placed else []


def _median(values: list[float]) -> float:
    return sorted(values)[len(values) // 2]
