"""What the page of a parked car shows beside its state: entry, sums, next price and deadline."""

from typing import NamedTuple

from ledger_core.units import US_PER_HOUR
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.sales.parked_cost import ParkedCost
from tangleway.kiosk.sales.saved_sales import StaySale, VisitorSale
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.price_steps import PriceStep, next_step, next_step_of_debt
from tangleway.kiosk.web.price_texts import rate_text
from tangleway.kiosk.web.sale_states import exit_waits_until_us
from tangleway.negotiation import ElementKind

SAME_DAY_US = 12 * US_PER_HOUR
"""An earlier entry is shown with its date. [µs]"""


class StayValues(NamedTuple):
    """The values of `parked.html`. Sums are in base units."""

    entered: str = ""
    """The time of the entry; empty for a lost ticket."""
    cost: int | None = None
    """The cost of a running sale so far."""
    named: int = 0
    """The sum for the button that ends a running sale."""
    step: PriceStep | None = None
    rate: str = ""
    """The step's price by the hour."""
    exit_until_us: int = 0
    """Until when a paid exit waits for the car. [µs since the Unix epoch]"""


def stay_values(
    kiosk: Kiosk, sale: VisitorSale, words: Wording, *, way_out: ShownPrice | None
) -> StayValues:
    """Return the values for a sale; empty ones unless it is for parking."""
    if not isinstance(sale, StaySale):
        return StayValues()
    now_us = kiosk.now_us()
    speed = kiosk.clock.speed
    sales = kiosk.sales.of_visit(sale)
    entry = sales[0]
    entered = words.time_of_day(entry.began_us, entry.quote.zone)
    if entry.began_us < now_us - SAME_DAY_US:
        entered = words.day_and_time(entry.began_us)

    step = None
    if (parked := ParkedCost.of(kiosk.live(sale.number), kiosk.clock)) is not None:
        step = next_step(parked.tariff, stayed_s=parked.stayed_s, now_us=now_us, speed=speed)
    elif way_out is not None and not (way_out.is_paid_later or entry.quote.stay):
        paid = sum(each.cost for each in sales)
        step = next_step_of_debt(way_out, entry, paid=paid, speed=speed)
    return StayValues(
        entered="" if entry.quote.stay else entered,
        cost=None if parked is None else parked.now,
        named=0 if parked is None else parked.to_name,
        step=step,
        rate=rate_text(ElementKind.TIME, step.per_hour, words) if step else "",
        exit_until_us=exit_waits_until_us(sale),
    )
