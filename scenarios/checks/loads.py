"""What a charging site has drawn, by quarter hours."""

import msgspec

QUARTER_S = 900


class QuarterLoad(msgspec.Struct, frozen=True, array_like=True):
    """One quarter hour at a site."""

    quarter: int
    """Its number, from the scenario's first midnight."""
    energy_wh: int
    limit_w: int
    """What the site might draw: the higher of the limits at its start and its end. [W]"""
    price: int | None = None
    """What the site asked for a kWh; None if it was offline, or was not read. [base units]"""
    fed_wh: int = 0
    """The energy that it has taken from cars. [Wh]"""
