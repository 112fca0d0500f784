"""The prices of the coming day on an outlet's page, and the choice of when the car is ready."""

import datetime as dt
from typing import NamedTuple

from msgspec.structs import replace

from ledger_core import InputError
from ledger_core.units import S_PER_HOUR, US_PER_DAY, US_PER_S
from tangleway.basics.time_of_day import next_time_us
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.web.forms import OldFormError
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.price_texts import rate_text
from tangleway.negotiation import ElementKind

US_PER_HOUR = S_PER_HOUR * US_PER_S

WIDTH, HEIGHT = 288, 48
"""The size of the chart without its axis; `coming_day.html` has the same. [units of the SVG]"""

TICK_HOURS = 6
"""The chart's axis names the hours that are multiples of this."""

LABEL_WIDTH = 52
"""The room for an hour's name on the axis. [units of the SVG]"""


class PriceRow(NamedTuple):
    begins: str
    rate: str


class ComingDay(NamedTuple):
    """The values of `coming_day.html` and `ready_by.html`."""

    outline: str
    """The chart, as the path of an SVG."""
    ticks: list[tuple[int, str]]
    """The position and name of some hours."""
    rows: list[PriceRow]
    lowest: PriceRow
    highest: PriceRow
    hours: list[tuple[str, str]]
    """The times by which a car can be ready: the value for the form, and its name."""


def coming_day(quote: ShownPrice, words: Wording, *, now_us: int) -> ComingDay | None:
    """Return the prices of the next 24 hours; None if they do not change."""
    prices, zone = quote.tariff.kwh_prices(now_us, now_us + US_PER_DAY), quote.zone
    amounts = [price for _, price in prices]
    if min(amounts) == (highest := max(amounts)):
        return None

    def x_of(at_us: int) -> int:
        return (at_us - now_us) * WIDTH // US_PER_DAY

    def local(at_us: int) -> dt.datetime:
        return dt.datetime.fromtimestamp(at_us // US_PER_S, zone)

    rows = [
        PriceRow(words.time_of_day(at_us, zone), rate_text(ElementKind.ENERGY, price, words))
        for at_us, price in prices
    ]
    steps = (f"H{x_of(at_us)}V{HEIGHT - price * HEIGHT // highest}" for at_us, price in prices)
    hour_us = round(local(now_us).replace(minute=0, second=0).timestamp()) * US_PER_S
    hours_us = range(hour_us + US_PER_HOUR, hour_us + US_PER_DAY, US_PER_HOUR)
    return ComingDay(
        outline=f"M0 {HEIGHT}{''.join(steps)}H{WIDTH}V{HEIGHT}Z",
        ticks=[
            (x_of(at_us), words.time_of_day(at_us, zone))
            for at_us in hours_us
            if not local(at_us).hour % TICK_HOURS and x_of(at_us) <= WIDTH - LABEL_WIDTH
        ],
        rows=rows,
        lowest=rows[amounts.index(min(amounts))],
        highest=rows[amounts.index(highest)],
        hours=[(f"{local(at_us):%H:%M}", words.time_of_day(at_us, zone)) for at_us in hours_us],
    )


def with_ready_by(quote: ShownPrice, choice: str) -> ShownPrice:
    """Return a price with the time that the visitor has chosen in its form, if any.

    Raises:
        OldFormError: The form has no such choice.
    """
    if not choice or quote.tariff.schedule is None:
        return quote
    try:
        ready_by_us = next_time_us(choice, after_us=quote.shown_us, zone=quote.zone)
    except InputError as error:
        raise OldFormError(Reason.OLD_PAGE) from error
    return replace(quote, ready_by_us=ready_by_us)
