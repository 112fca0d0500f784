"""How the price of a parked car goes on: its next step, or its price by the hour."""

from bisect import bisect_right
from typing import NamedTuple

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, US_PER_S, ceil_div
from tangleway.kiosk.offers.named_sums import prices_by_minute
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.sales.saved_sales import VisitorSale
from tangleway.negotiation import ElementKind, Tariff, Usage
from tangleway.negotiation.long_tariffs import complete_until_s

LOOK_AHEAD_S = 12 * S_PER_HOUR
"""A later step is not shown, because its time of day could be misread. [simulated s]"""


class PriceStep(NamedTuple):
    """The next rise of a price. Sums are in base units."""

    at_us: int
    """0 if the price is rising now. [µs since the Unix epoch]"""
    amount: int
    """What is due after a step; 0 if the price rises by the minute."""
    per_hour: int = 0


def next_step(tariff: Tariff, *, stayed_s: int, now_us: int, speed: float) -> PriceStep | None:
    """Return the next rise of a stay's price; None if there is none soon."""

    def cost(length_s: int) -> int:
        return tariff.cost(Usage(time_s=length_s))

    lengths_s = range(stayed_s, int(min(stayed_s + LOOK_AHEAD_S, complete_until_s(tariff))))
    in_s = bisect_right(lengths_s, cost(stayed_s), key=cost)
    if in_s == len(lengths_s):
        return None

    rises_s = stayed_s + in_s
    at_us = now_us + round((in_s - 1) * US_PER_S / speed)
    per_hour = sum(
        each.price
        for each in prices_by_minute(tariff)
        if each.kind is ElementKind.TIME and each.begins_s < rises_s <= each.ends_s
    )
    if cost(rises_s) - cost(stayed_s) > ceil_div(per_hour * S_PER_MINUTE, S_PER_HOUR):
        return PriceStep(at_us, cost(rises_s))
    return PriceStep(0 if in_s <= S_PER_MINUTE else at_us, 0, per_hour)


def next_step_of_debt(
    way_out: ShownPrice, entry: VisitorSale, *, paid: int, speed: float
) -> PriceStep | None:
    """Return the next rise of what a car owes at the exit.

    Args:
        entry: The first sale of the stay.
        paid: What the stay's sales have paid. [base units]
    """
    now_us = way_out.shown_us
    step = next_step(way_out.tariff, stayed_s=0, now_us=now_us, speed=speed)
    if step is None or not step.amount or step.at_us > now_us:
        return step

    # With one price for each started hour, the offer does not say when the paid hour ends.
    tariff = entry.quote.tariff
    stayed_s = int((now_us - entry.began_us) * speed / US_PER_S)
    if tariff.cost(Usage(time_s=max(0, stayed_s))) != paid + way_out.tariff.cost(Usage()):
        return None
    step = next_step(tariff, stayed_s=stayed_s, now_us=now_us, speed=speed)
    return step._replace(amount=step.amount - paid) if step and step.amount else step
