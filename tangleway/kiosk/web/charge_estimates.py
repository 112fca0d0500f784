"""When a charge with a departure time would start and what it would cost, before its payment.

The start comes from the function with which a site plans, for a car that has the site to itself.
Where power can be short, other cars can bring it forward, so the estimate also has a highest cost.
"""

import math
from typing import NamedTuple

from msgspec.structs import replace

from charger_agent.drivers.plausibility import HIGH_VOLTAGE_PERCENT
from charger_agent.power.forecast import CarLoad, latest_starts_s, plan_starts
from charger_agent.power.planner import LARGE_CHARGE_WH, USUAL_POWER_W, with_time_to_share
from ledger_core.units import S_PER_HOUR, US_PER_S, WH_PER_KWH
from tangleway.capacity import QUARTER_S, QUARTERS_A_DAY
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.negotiation import ElementKind, Tariff, Usage
from tangleway.negotiation.exposure import THREE_PHASE_W
from tangleway.negotiation.terms import PERCENT

EXAMPLE_WH = 20_000
"""The energy whose cost is shown if the visitor names none: about 100 km. [Wh]"""


class ChargeEstimate(NamedTuple):
    """A charge that waits, beside the same one that starts at once."""

    energy_wh: int
    power_w: int
    """The power that the car is assumed to take. [W]"""
    ready_by_us: int
    start_us: int
    """When the car starts, or must at the latest if it waits for the sun; 0 for at once. [µs since
    the Unix epoch]"""
    waits_for_sun: bool
    cost: int
    """[base units]"""
    cost_now: int
    """The cost of charging at once. [base units]"""
    cost_max: int
    """The highest cost if other cars make the start earlier; 0 if they cannot raise the cost.
    [base units]"""
    reachable_wh: int | None
    """What the car gets in time, if that is less than the visitor has named. [Wh]"""


def charge_estimate(quote: ShownPrice, *, now_us: int) -> ChargeEstimate | None:
    """Return the estimate for a price with a departure time; None if it has none that is ahead."""
    if quote.ready_by_us <= now_us:
        return None
    power_w = quote.power_w * PERCENT // HIGH_VOLTAGE_PERCENT or USUAL_POWER_W
    if power_w in THREE_PHASE_W:
        power_w = min(power_w, USUAL_POWER_W)
    stays_s = (quote.ready_by_us - now_us) / US_PER_S
    planned_wh = min(quote.expected_wh or LARGE_CHARGE_WH, _affordable_wh(quote))
    wait_s = _wait_s(quote, CarLoad(power_w, planned_wh, stays_s, quote.place), now_us=now_us)
    start_us = now_us + math.ceil(wait_s * US_PER_S)

    energy_wh = quote.expected_wh or EXAMPLE_WH
    usage = Usage(energy_wh=energy_wh, time_s=energy_wh * S_PER_HOUR // power_w)
    lasts_us = usage.time_s * US_PER_S
    reachable_wh = int(power_w * stays_s / S_PER_HOUR)
    cost = quote.tariff.planned(start_us, lasts_us=lasts_us).cost(usage)
    cost_max = _cost_max(quote, usage, now_us=now_us) if wait_s and quote.may_be_short else 0
    return ChargeEstimate(
        energy_wh=energy_wh,
        power_w=power_w,
        ready_by_us=quote.ready_by_us,
        start_us=start_us + US_PER_S if wait_s else 0,  # Sites start a second after a new price.
        waits_for_sun=quote.waits_for_sun,
        cost=cost,
        cost_now=quote.tariff.planned(now_us, lasts_us=lasts_us).cost(usage),
        cost_max=cost_max if cost_max > cost else 0,
        reachable_wh=reachable_wh if reachable_wh < quote.expected_wh else None,
    )


def awaited_price_us(tariff: Tariff, start_us: int) -> int:
    """Return the time of the price that a car waits for. [µs since the Unix epoch]

    A car that is short of time starts a little before that price.
    """
    prices = tariff.kwh_prices(start_us, start_us + QUARTER_S * US_PER_S)
    at_us, _ = min(prices, key=lambda each: each[1])
    return at_us


def short_of_money_wh(quote: ShownPrice, limit: int) -> int | None:
    """Return what a limit buys, if a charge with a departure time may need more. [Wh]"""
    affordable_wh = _affordable_wh(replace(quote, at_most=limit))
    is_short = quote.ready_by_us and affordable_wh < (quote.expected_wh or LARGE_CHARGE_WH)
    return int(affordable_wh) if is_short else None


def _cost_max(quote: ShownPrice, usage: Usage, *, now_us: int) -> int:
    """Return the cost of a charge that lasts until the departure, at the highest price until then.

    The cost of charging at once is no limit: a car that shares the power can get more of its energy
    in an expensive hour.
    """
    prices = quote.tariff.kwh_prices(now_us, quote.ready_by_us - 1)
    saving = quote.tariff.price(ElementKind.ENERGY) - max(price for _, price in prices)
    longest = replace(usage, time_s=(quote.ready_by_us - now_us) // US_PER_S)
    return min(quote.at_most, quote.tariff.fixed(saving=saving).cost(longest))


def _affordable_wh(quote: ShownPrice) -> float:
    """Return the most energy that a purchase pays for; a site plans no more. [Wh]"""
    if not (price := quote.tariff.lowest_kwh_price):
        return math.inf
    return max(1, (quote.at_most - quote.tariff.cost(Usage())) * WH_PER_KWH / price)


def _wait_s(quote: ShownPrice, car: CarLoad, *, now_us: int) -> float:
    if quote.waits_for_sun:
        return latest_starts_s([car], [car.outlet], dict).get(car.outlet, 0)

    car = with_time_to_share(car) if quote.may_be_short else car
    quarter_us = QUARTER_S * US_PER_S
    first_us = now_us // quarter_us * quarter_us
    middles_us = (first_us + (2 * each + 1) * quarter_us // 2 for each in range(QUARTERS_A_DAY))
    prices = [quote.tariff.kwh_prices(at_us, at_us)[0][1] for at_us in middles_us]
    left_s = (first_us + quarter_us - now_us) / US_PER_S
    plan = plan_starts([car], {car.outlet: prices}, left_s=left_s, shares_w=dict)
    return plan.starts_s.get(car.outlet, 0)
