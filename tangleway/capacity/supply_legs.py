"""The legs of a split-phase or 208 V supply, where each outlet lies between two of them.

For its outlets, such a site has one phase. But each leg has its own fuse, and the building may load
them unequally. So the busiest leg decides.
"""

import math
from collections.abc import Sequence

from tangleway.capacity.building_load import PHASES

# The voltages between the two legs of a split-phase supply, and between two of three legs. [V]
SPLIT_PHASE_V = (200, 240)
WYE_V = 208

UNUSED_W = 25
"""The most that a meter's channel shows if nothing is connected to it. [W]"""


class SupplyLegs:
    """Finds the legs among a meter's channels, at a site with one phase.

    Args:
        voltage_v: The voltage at an outlet. [V]
        has_direct_current: Whether DC stations, which use all legs, may have the supply's whole
            power. The site's power is otherwise that between two legs.
    """

    def __init__(self, voltage_v: int, *, has_direct_current: bool = False) -> None:
        self._voltage_v = voltage_v
        self._used: set[int] = set()
        self._car_legs = PHASES if has_direct_current and voltage_v == WYE_V else 2
        is_between_phases = voltage_v == WYE_V and not has_direct_current
        self._factor = math.sqrt(PHASES) if is_between_phases else self._car_legs

    def legs_w(self, channels_w: tuple[float, ...]) -> tuple[float, ...]:
        """Return the power of each leg; if the supply has no legs, the sum of the channels. [W]"""
        if self._voltage_v == WYE_V:
            return channels_w
        if self._voltage_v not in SPLIT_PHASE_V:
            return (sum(channels_w),)
        if len(channels_w) < PHASES:
            return channels_w

        # Elsewhere, 240 V lie between one phase and neutral, and two of three channels are unused.
        self._used |= {number for number, each in enumerate(channels_w) if abs(each) > UNUSED_W}
        used_w = tuple(each for number, each in enumerate(channels_w) if number in self._used)
        return used_w if len(used_w) > 1 else (sum(channels_w),)

    def load_w(self, legs_w: Sequence[float], cars_w: float) -> float:
        """Return the load on the busiest leg, as the power of an outlet with that current. [W]

        At 208 V, a car's current is out of phase with the legs' voltages, so a leg's power shows
        only 87 % of it. The cars' part is therefore counted separately.
        """
        if len(legs_w) == 1:
            return legs_w[0]
        return self._factor * (max(legs_w) - cars_w / self._car_legs) + cars_w
