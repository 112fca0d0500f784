"""What a buyer will use of an offer, for comparing offers and for counting losses."""

from ledger_core.units import S_PER_HOUR
from tangleway.negotiation.messages import Needs
from tangleway.negotiation.terms import Terms, Usage

PHASES = 3

THREE_PHASE_W = range(10_000, 24_500)
"""The powers of outlets with three phases: 16 to 32 A, also at a high voltage. Weaker outlets have
one phase, and stronger ones direct current. [W]"""


def expected_power_w(terms: Terms, needs: Needs) -> int:
    """Return the most that a car draws at an offered outlet; 0 if that is unknown. [W]"""
    outlet_w = terms.limits.power_w_max
    if needs.phases and 0 < needs.phases < PHASES and outlet_w in THREE_PHASE_W:
        outlet_w = outlet_w * needs.phases // PHASES
    return min((each for each in (needs.power_w_max, outlet_w) if each > 0), default=0)


def expected_charge(
    terms: Terms, needs: Needs, *, battery_s: int = 0, stay_s: int = 0, free_s: int = 0
) -> Usage:
    """Return the energy, charging time and idle time of a charge that goes as planned.

    Args:
        battery_s: How long the battery needs, if it slows down. [story s]
        stay_s: How long the car keeps its outlet, even if it is full. [story s]
        free_s: The time until a "ready by" that the site accepts: none of it is idle. [story s]
    """
    power_w = expected_power_w(terms, needs)
    time_s = max(battery_s, needs.energy_wh * S_PER_HOUR // power_w if power_w else 0)
    idle_s = max(0, stay_s - max(time_s, free_s))
    return Usage(energy_wh=needs.energy_wh, time_s=time_s, idle_s=idle_s)
