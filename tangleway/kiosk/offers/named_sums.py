"""The sum that a button names for a parked car. A tap takes at most that sum.

A price by the minute grows while the driver reads, so the sum includes the next minutes. A *step*,
such as the next band or started hour, is never included: after it, the page asks again.
"""

from ledger_core.units import S_PER_MINUTE
from tangleway.negotiation import Element, ElementKind, Tariff, Usage

SUM_HOLDS_S = 4 * S_PER_MINUTE
"""How long the sum on a button holds at a price by the minute. [real s]"""

TAP_TO_BILL_S = 3
"""How long a car park may need from a tap until it has made the bill. [real s]"""

EXIT_BOOKING_S = 60
"""The further time that a way out must cover at a car park without `exit_for_debt` in its advert.
[simulated s]"""


def stay_usage(stayed_s: int, *, booked_s: int) -> Usage:
    """Return the usage of a stay, whose time after the booked one is overstay."""
    return Usage(time_s=min(stayed_s, booked_s), idle_s=max(0, stayed_s - booked_s))


def prices_by_minute(tariff: Tariff) -> list[Element]:
    """Return the prices of time that are billed in steps of at most a minute."""
    timed = {ElementKind.TIME, ElementKind.PARKING_TIME}
    return [each for each in tariff.elements if each.kind in timed and each.step <= S_PER_MINUTE]


def cost_without_steps(tariff: Tariff, now: Usage, later: Usage) -> int:
    """Return a later cost without the steps until then. A free stay stays free. [base units]"""
    if not (cost := tariff.cost(now)):
        return 0
    growth = sum(each.cost(later) - each.cost(now) for each in prices_by_minute(tariff))
    return min(cost + growth, tariff.cost(later))


def way_out_cost(tariff: Tariff, *, in_s: int) -> int:
    """Return `cost_without_steps` for a way out, whose further time may be overstay.

    Args:
        in_s: The time since the car park's offer. [simulated s]
    """
    usages = (Usage(time_s=in_s), Usage(idle_s=in_s))
    return max(cost_without_steps(tariff, Usage(), each) for each in usages)


def way_out_sum(tariff: Tariff, *, speed: float, exit_for_debt: bool) -> int:
    """Return the sum for the button of a way out. [base units]

    Args:
        exit_for_debt: Whether the car park opens for a payer who covers only the debt.
    """
    holds_s = round(SUM_HOLDS_S * speed)
    if exit_for_debt:
        return way_out_cost(tariff, in_s=holds_s)
    covered = tariff.cost(Usage(time_s=EXIT_BOOKING_S))
    return max(covered, way_out_cost(tariff, in_s=holds_s + EXIT_BOOKING_S))
