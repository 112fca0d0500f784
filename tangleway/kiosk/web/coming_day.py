"""The prices of the coming day on an outlet's page, and the choice of when the car is ready."""

import datetime as dt
from collections.abc import Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ledger_core import InputError
from ledger_core.units import US_PER_DAY, US_PER_HOUR, US_PER_S
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.web.charge_estimates import charge_estimate
from tangleway.kiosk.web.forms import OldFormError
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.price_texts import rate_text
from tangleway.negotiation import ElementKind

# The size of the chart without its axis; `coming_day.html` has the same. [units of the SVG]
WIDTH = 288
HEIGHT = 48

TICK_HOURS = 6
"""The chart's axis names the hours that are multiples of this."""

LABEL_WIDTH = 52
"""The room for an hour's name on the axis. [units of the SVG]"""

LABEL_HEIGHT = 11
"""The room for a price on the other axis. [units of the SVG]"""

ENERGIES_WH = {str(kwh): kwh * 1_000 for kwh in (10, 20, 30, 40, 50, 60, 80, 100)}
"""The energies that a visitor can name, by their value in the form."""


class PriceRow(NamedTuple):
    begins: str
    rate: str


class ComingDay(NamedTuple):
    """The values of `coming_day.html`."""

    outline: str
    """The chart, as the path of an SVG."""
    ticks: list[tuple[int, str]]
    """The position and name of some hours."""
    rows: list[PriceRow]
    lowest: PriceRow
    highest: PriceRow
    levels: list[tuple[int, str]]
    """The height and name of the prices on the chart's axis."""
    from_us: int
    cheaper: PriceRow | None
    """The lowest price, unless it holds now."""

    def x_of(self, at_us: int) -> int:
        """Return the position of a time in the chart; an earlier time is at its start."""
        return max(0, at_us - self.from_us) * WIDTH // US_PER_DAY


class ReadyChoices(NamedTuple):
    """The values of `ready_by.html`."""

    hours: list[tuple[str, str]]
    """The times by which a car can be ready: the value for the form, and its name."""
    energies: list[tuple[str, str]]
    """The same for the energy that it needs."""


def coming_day(quote: ShownPrice, words: Wording, *, now_us: int) -> ComingDay | None:
    """Return the prices of the next 24 hours; None if they do not change."""
    prices = quote.tariff.kwh_prices(now_us, now_us + US_PER_DAY)
    zone = quote.zone
    amounts = [price for _, price in prices]
    if min(amounts) == (highest := max(amounts)):
        return None

    def x_of(at_us: int) -> int:
        return (at_us - now_us) * WIDTH // US_PER_DAY

    def y_of(price: int) -> int:
        return HEIGHT - price * HEIGHT // highest

    rows = [
        PriceRow(words.time_of_day(at_us, zone), rate_text(ElementKind.ENERGY, price, words))
        for at_us, price in prices
    ]
    steps = (f"H{x_of(at_us)}V{y_of(price)}" for at_us, price in prices)
    lowest = min(amounts)
    has_room = LABEL_HEIGHT <= y_of(lowest) <= HEIGHT - LABEL_HEIGHT
    levels = (highest, lowest, 0) if has_room else (highest, 0)
    return ComingDay(
        outline=f"M0 {HEIGHT}{''.join(steps)}H{WIDTH}V{HEIGHT}Z",
        ticks=[
            (x_of(at_us), words.time_of_day(at_us, zone))
            for at_us, local in _coming_hours(now_us, zone).items()
            if not local.hour % TICK_HOURS and x_of(at_us) <= WIDTH - LABEL_WIDTH
        ],
        rows=rows,
        lowest=rows[amounts.index(lowest)],
        highest=rows[amounts.index(highest)],
        levels=[(y_of(price), words.price(price)) for price in levels],
        from_us=now_us,
        cheaper=rows[amounts.index(lowest)] if amounts[0] > lowest else None,
    )


def ready_choices(quote: ShownPrice, words: Wording, *, now_us: int) -> ReadyChoices:
    """Return the times and energies from which a visitor can choose."""
    hours = _coming_hours(now_us, quote.zone).items()
    return ReadyChoices(
        hours=[(f"{local:%H:%M}", words.time_of_day(at_us, quote.zone)) for at_us, local in hours],
        energies=[(kwh, words.energy(wh, "0")) for kwh, wh in ENERGIES_WH.items()],
    )


def _coming_hours(now_us: int, zone: dt.tzinfo | None) -> dict[int, dt.datetime]:
    """Return the local time of each full hour of the coming day. [µs since the Unix epoch]"""

    def local(at_us: int) -> dt.datetime:
        return dt.datetime.fromtimestamp(at_us // US_PER_S, zone)

    hour_us = round(local(now_us).replace(minute=0, second=0).timestamp()) * US_PER_S
    hours_us = range(hour_us + US_PER_HOUR, hour_us + US_PER_DAY, US_PER_HOUR)
    return {at_us: local(at_us) for at_us in hours_us}


def with_chosen_request(quote: ShownPrice, fields: Mapping[str, object]) -> ShownPrice:
    """Return a price with the time and the energy that the visitor has chosen in its form, if any.

    Raises:
        OldFormError: The form has no such time.
    """
    ready_by = str(fields.get("ready_by", ""))
    may_wait = quote.tariff.schedule is not None or quote.waits_for_sun
    if not (ready_by and may_wait and quote.accepts_ready_by):
        return quote
    try:
        return quote.with_wish(ready_by, energy_wh=ENERGIES_WH.get(str(fields.get("kwh")), 0))
    except InputError as error:
        raise OldFormError(Reason.OLD_PAGE) from error


def check_ready_by(quote: ShownPrice, fields: Mapping[str, object], *, now_us: int) -> None:
    """Refuse a time that has passed, or that cannot be met unless the form has said so.

    Raises:
        InputError: The visitor must look at the form again.
    """
    if not quote.ready_by_us:
        return
    if (estimate := charge_estimate(quote, now_us=now_us)) is None:
        raise InputError(Reason.TIME_PASSED)
    if estimate.reachable_wh is not None and fields.get("warned") != fields.get("ready_by"):
        raise InputError(Reason.TIME_TOO_SHORT)


def estimate_values(
    quote: ShownPrice,
    fields: Mapping[str, object],
    *,
    balance: int | None,
    now_us: int,
) -> dict[str, object]:
    """Return the values of `ready_by.html` for the choices in a form, or in a page's address.

    Args:
        balance: The balance of the visitor's card, if the phone knows it. [base units]
    """
    estimate = None
    ready_by = str(fields.get("ready_by", ""))
    if any(ready_by == f"{each:%H:%M}" for each in _coming_hours(now_us, quote.zone).values()):
        at_most = min(quote.at_most, balance or quote.at_most)
        chosen = with_chosen_request(replace(quote, at_most=at_most, shown_us=now_us), fields)
        estimate = charge_estimate(chosen, now_us=now_us)
    return {"estimate": estimate, "ready_by": ready_by, "kwh": str(fields.get("kwh", ""))}
