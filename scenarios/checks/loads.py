"""What a charging site has drawn, by quarter hours."""

import msgspec

from charger_agent.policy import Pricing, present_tariff
from tangleway.negotiation import ElementKind

QUARTER_S = 900


class QuarterLoad(msgspec.Struct, frozen=True, array_like=True):
    """One quarter hour at a site."""

    quarter: int
    """Its number, from the scenario's first midnight."""
    energy_wh: int
    limit_w: int
    """What the site might draw: the highest of the limits at its start, its end and its
    changes. [W]"""
    price: int | None = None
    """What the site asked for a kWh; None if it was offline, or was not read. [base units]"""
    fed_wh: int = 0
    """The energy that it has taken from cars. [Wh]"""


def quarter_price(pricing: Pricing, quarter: int) -> int:
    """Return what a site's settings ask for a kWh in a quarter hour. [base units]"""
    if not pricing.hours:
        return pricing.tariff.price(ElementKind.ENERGY)
    tariff = present_tariff(pricing, load=0.0, at_s=(quarter + 0.5) * QUARTER_S)
    return tariff.price(ElementKind.ENERGY)
