"""The homes of a scenario's energy community. They are no agents: only their readings exist.

The scenario's day is a sunny day in June. A *roof* is a home's solar plant. A home's use follows
mealtimes, a roof follows the sun, and both vary by the scenario's seed.
"""

import datetime as dt
import math
import random

import numpy as np

from scenarios.schema.actor_settings import StreetTable
from tangleway.extras.community.months import QUARTERS_A_DAY
from tangleway.extras.community.shares import Quarters

DAY = dt.date(2026, 6, 15)
"""The date of a scenario's first day on its bills."""

# When a roof begins and ends to deliver. [h]
SUNRISE_H = 6.5
SUNSET_H = 19.5

BASE_W = 200
"""What a home uses at all times. [W]"""

MEALS = ((7.0, 500), (12.5, 300), (19.0, 700))
"""The hour and the additional power of each peak in a home's use. [h, W]"""


def net_use_wh(street: StreetTable, seed: int) -> Quarters:
    """Return each home's energy in each quarter hour of the day; below 0, it feeds in. [Wh]"""
    chance = random.Random(f"{seed}/street")  # noqa: S311  (no secret is drawn from it)

    def power_w(hour: float, *, has_roof: bool) -> float:
        # Each meal is a bell curve around its hour; the sun's height is between 0 and 1.
        use_w = BASE_W + sum(peak_w * math.exp(-((hour - at) ** 2)) for at, peak_w in MEALS)
        height = max(0.0, math.sin(math.pi * (hour - SUNRISE_H) / (SUNSET_H - SUNRISE_H)))
        sun_w = has_roof * street.roof_w * height**2
        return use_w * chance.uniform(0.5, 1.5) - sun_w * chance.uniform(0.92, 1.05)

    hours = [(quarter + 0.5) / 4 for quarter in range(QUARTERS_A_DAY)]
    return np.array(
        [
            [round(power_w(hour, has_roof=home < street.roofs) / 4) for hour in hours]
            for home in range(street.homes)
        ]
    )
