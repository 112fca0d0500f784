"""Plans a car's charging: it charges in the cheapest quarter hours of its stay that have capacity.

The function is pure: from the price and capacity of each quarter hour, it computes a power for
each.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple


class Quarter(NamedTuple):
    """A quarter hour of a stay, or the part in which the car is present."""

    price: float
    """Price of a kilowatt-hour."""
    hours: float
    """How long the car is present. [h]"""
    room_w: int
    """Available power. [W]"""


def plan_charging(energy_wh: float, quarters: Sequence[Quarter]) -> list[int]:
    """Return the power for each quarter hour, chosen so that charging costs the least.

    Args:
        energy_wh: Energy that the car needs before it leaves. If there is too little capacity, the
            car gets less. [Wh]
        quarters: The quarter hours of the car's stay, in order. If two have the same price, the
            earlier one is used, because a car may leave early.

    Returns:
        The power for each quarter hour. [W]
    """
    plan_w = [0] * len(quarters)
    for at in sorted(range(len(quarters)), key=[each.price for each in quarters].__getitem__):
        _, hours, room_w = quarters[at]
        if energy_wh <= 0:
            break
        if hours > 0:
            plan_w[at] = min(room_w, math.ceil(energy_wh / hours))
            energy_wh -= plan_w[at] * hours
    return plan_w
