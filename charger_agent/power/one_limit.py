"""Computes quickly when many cars have their energy, if they share a single limit equally.

Asking for all shares after each event takes quadratic time. But cars that ask for the same power
always get the same, so one counter of energy serves them all.
"""

import heapq
import math
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field

from ledger_core.units import S_PER_HOUR

MANY_CARS = 16
"""The number of cars from which this is faster than asking for their shares."""


@dataclass(slots=True, kw_only=True)
class CarNeed:
    """What is left of a charge. Its times count from now. [simulated s]"""

    power_w: int
    left_wh: float
    starts_s: float = 0.0
    leaves_s: float = math.inf


@dataclass(slots=True)
class _Alike:
    """The charging cars that ask for one power."""

    count: int = 0
    given_wh: float = 0.0
    """The energy of a car that has always been among them."""
    full_at_wh: list[tuple[float, str]] = field(default_factory=list)
    """A heap of the `given_wh` at which each car is full; it may include cars that have left."""


def ends_under_one_limit_s(needs: Mapping[str, CarNeed], limit_w: int) -> dict[str, float]:
    """Return when each charge ends, by outlet. The limit and all powers must be positive."""
    moves = [(need.starts_s, False, name) for name, need in needs.items()]
    moves += [(max(need.starts_s, need.leaves_s), True, name) for name, need in needs.items()]
    groups: dict[int, _Alike] = defaultdict(_Alike)
    ends_s: dict[str, float] = {}
    now_s = 0.0
    cars = 0

    for at_s, leaves, name in sorted(moves):
        while now_s < at_s and groups:
            shares = _shares_w(groups, limit_w, cars)
            step_s, full = min([_first_full(group, share_w, ends_s) for group, share_w in shares])
            for group, share_w in shares:
                group.given_wh += share_w * min(step_s, at_s - now_s) / S_PER_HOUR
            if step_s > at_s - now_s:
                break
            now_s += step_s
            ends_s[full] = now_s
            _remove_one(groups, needs[full].power_w)
            cars -= 1

        now_s = at_s
        need = needs[name]
        if not leaves:
            group = groups[need.power_w]
            group.count += 1
            cars += 1
            heapq.heappush(group.full_at_wh, (group.given_wh + need.left_wh, name))
        elif name not in ends_s:
            ends_s[name] = at_s
            _remove_one(groups, need.power_w)
            cars -= 1
    return ends_s


def _shares_w(groups: Mapping[int, _Alike], limit_w: int, cars: int) -> list[tuple[_Alike, float]]:
    left_w = float(limit_w)
    shares = []
    for power_w, group in sorted(groups.items()):
        share_w = min(power_w, left_w / cars)
        left_w -= share_w * group.count
        cars -= group.count
        shares.append((group, share_w))
    return shares


def _first_full(group: _Alike, share_w: float, ends_s: Mapping[str, float]) -> tuple[float, str]:
    """Return the time until the next car of a group is full, and its outlet."""
    while group.full_at_wh[0][1] in ends_s:
        heapq.heappop(group.full_at_wh)
    full_at_wh, name = group.full_at_wh[0]
    return max(0.0, full_at_wh - group.given_wh) * S_PER_HOUR / share_w, name


def _remove_one(groups: dict[int, _Alike], power_w: int) -> None:
    groups[power_w].count -= 1
    if not groups[power_w].count:
        del groups[power_w]
