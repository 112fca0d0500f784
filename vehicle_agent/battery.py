"""The battery: its energy, its charging power, and the time to charge.

Energy is counted in whole Wh, like on meters. The charging power falls as the battery fills. The
settings contain points of that curve, joined by straight lines. Between two points dE/dt is linear
in E, so the time to charge can be computed without a simulation.
"""

import math
from itertools import pairwise
from typing import Annotated

import msgspec

from ledger_core.units import S_PER_HOUR

POWER_W_MAX = 1_000_000
"""Highest valid charging power: a megawatt, the most that trucks are built for today. [W]"""

CAPACITY_WH_MEANT = 250
"""Smallest plausible capacity in the settings, that of a bicycle's battery. A smaller number was
probably meant in kilowatt-hours. [Wh]"""

Percent = Annotated[float, msgspec.Meta(ge=0, le=100)]
"""Share of the capacity. [%]"""

FULL_PERCENT = 100
"""State of charge of a full battery. [%]"""

FLAT_W = 1e-6
"""Largest difference between two powers on the charging curve that count as equal. For such small
differences, the formula for a sloping line would be inaccurate. [W]"""


class CurvePoint(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The charging power at one state of charge."""

    percent: Percent
    """State of charge. [%]"""
    power_w: Annotated[int, msgspec.Meta(gt=0, le=POWER_W_MAX)]
    """The highest charging power at this state of charge. [W]"""


class BatteryModel(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The properties of a type of battery; the defaults are those of a compact car.

    Raises:
        ValueError: The curve does not rise from 0 % to 100 %.
    """

    capacity_wh: Annotated[
        int, msgspec.Meta(gt=0, le=2_000_000, extra={"doubted_below": CAPACITY_WH_MEANT})
    ] = 58_000
    """Energy when full. [Wh]"""
    curve: tuple[CurvePoint, ...] = (
        CurvePoint(0, 110_000),
        CurvePoint(35, 125_000),
        CurvePoint(60, 80_000),
        CurvePoint(80, 50_000),
        CurvePoint(100, 8_000),
    )
    """Charging power by state of charge, from 0 % to 100 %; straight lines between the points."""

    def __post_init__(self) -> None:
        shares = [point.percent for point in self.curve]
        if len(shares) < 2 or shares[0] != 0 or shares[-1] != FULL_PERCENT:
            raise ValueError("a charging curve must start with a point at 0 % and end at 100 %")
        if any(after <= before for before, after in pairwise(shares)):
            raise ValueError("the points of a charging curve must have rising percentages")

    @property
    def power_w_max(self) -> int:
        """The highest charging power. [W]"""
        return max(point.power_w for point in self.curve)

    def power_w(self, energy_wh: float) -> float:
        """Return the charging power of a battery that contains this energy; 0 if it is full. [W]"""
        if energy_wh >= self.capacity_wh:
            return 0.0
        percent = max(0.0, 100 * energy_wh / self.capacity_wh)
        pairs = pairwise(self.curve)
        low, high = next(pairs)
        while high.percent <= percent and high.percent < FULL_PERCENT:
            low, high = next(pairs)
        share = (percent - low.percent) / (high.percent - low.percent)
        return low.power_w + share * (high.power_w - low.power_w)

    def lowest_power_w(self, *, until_wh: float) -> int:
        """Return the lowest charging power at any level up to this energy. [W]"""
        percent = 100 * until_wh / self.capacity_wh
        corners_w = (point.power_w for point in self.curve if point.percent <= percent)
        return int(min(self.power_w(until_wh), *corners_w))

    def time_to_charge_s(self, *, from_wh: float, to_wh: float, power_w_limit: float) -> float:
        """Return how long charging takes at the highest power that battery and charger allow.

        Args:
            from_wh: Energy at the start. [Wh]
            to_wh: Energy at the end, limited to the battery's capacity. [Wh]
            power_w_limit: The charger's highest power; with 0, charging never ends. [W]

        Returns:
            The time. [simulated s]
        """
        to_wh = min(to_wh, self.capacity_wh)
        if from_wh >= to_wh:
            return 0.0
        if power_w_limit <= 0:
            return math.inf
        corners = [self.capacity_wh * point.percent / 100 for point in self.curve]
        hours = 0.0
        for (low_wh, low), (high_wh, high) in pairwise(zip(corners, self.curve, strict=True)):
            begin_wh = max(low_wh, from_wh)
            end_wh = min(high_wh, to_wh)
            if begin_wh < end_wh:
                slope = (high.power_w - low.power_w) / (high_wh - low_wh)
                begin_w = low.power_w + slope * (begin_wh - low_wh)
                end_w = low.power_w + slope * (end_wh - low_wh)
                hours += _charging_hours((begin_w, end_w), end_wh - begin_wh, limit_w=power_w_limit)
        return hours * S_PER_HOUR


def _charging_hours(powers_w: tuple[float, float], energy_wh: float, *, limit_w: float) -> float:
    """Return how long charging takes within one straight part of the charging curve. [h]

    Args:
        powers_w: The charging power at both ends of this part. [W]
        energy_wh: The energy between them. [Wh]
        limit_w: The charger's highest power. [W]
    """
    low_w, high_w = sorted(powers_w)
    if high_w - low_w < FLAT_W or limit_w <= low_w:  # The power is constant.
        return energy_wh / min(low_w, limit_w)
    if limit_w >= high_w:  # The power follows the curve.
        return energy_wh * math.log(high_w / low_w) / (high_w - low_w)
    # The power follows the curve where that is below the charger's limit, and is constant above.
    below_wh = energy_wh * (limit_w - low_w) / (high_w - low_w)
    below_hours = below_wh * math.log(limit_w / low_w) / (limit_w - low_w)
    return below_hours + (energy_wh - below_wh) / limit_w


class Battery:
    """A battery with its current energy.

    Args:
        energy_wh: The energy at the start; between 0 and the capacity. [Wh]
    """

    def __init__(self, model: BatteryModel, *, energy_wh: int) -> None:
        assert 0 <= energy_wh <= model.capacity_wh
        self.model = model
        self._energy_wh = energy_wh

    @property
    def energy_wh(self) -> int:
        """The current energy. [Wh]"""
        return self._energy_wh

    @property
    def percent(self) -> float:
        """State of charge. [%]"""
        return 100 * self._energy_wh / self.model.capacity_wh

    @property
    def demand_w(self) -> int:
        """The charging power that is possible now, rounded down; 0 if the battery is full. [W]"""
        return int(self.model.power_w(self._energy_wh))

    def charge(self, energy_wh: int) -> int:
        """Add energy, at most until the battery is full, and return the added energy. [Wh]"""
        assert energy_wh >= 0
        added_wh = min(energy_wh, self.model.capacity_wh - self._energy_wh)
        self._energy_wh += added_wh
        return added_wh

    def drive(self, energy_wh: int) -> int:
        """Remove energy, at most until the battery is empty, and return the removed energy. [Wh]"""
        assert energy_wh >= 0
        removed_wh = min(energy_wh, self._energy_wh)
        self._energy_wh -= removed_wh
        return removed_wh

    def missing_wh(self, percent: float) -> int:
        """Return the energy needed to reach a state of charge, rounded up. [Wh]"""
        return max(0, math.ceil(self.model.capacity_wh * percent / 100) - self._energy_wh)

    def time_to_charge_s(self, energy_wh: int, *, power_w_limit: float) -> float:
        """Return the time to charge an amount of energy at a charger's power. [simulated s]"""
        return self.model.time_to_charge_s(
            from_wh=self._energy_wh,
            to_wh=self._energy_wh + energy_wh,
            power_w_limit=power_w_limit,
        )
