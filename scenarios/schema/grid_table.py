"""A scenario's table `grid`: one limit for several charging sites."""

import math
from collections.abc import Collection
from statistics import fmean
from typing import Annotated

import msgspec

from ledger_core.units import S_PER_DAY, S_PER_MINUTE
from scenarios.errors import ScenarioError
from scenarios.schema.finding import suggestion

Watts = Annotated[int, msgspec.Meta(ge=0, le=10_000_000_000)]

MINUTES_A_DAY = S_PER_DAY // S_PER_MINUTE

SAMPLE_S = 900
"""The longest interval between the values of a mean limit. [simulated s]"""


class GridTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A limit that several charging sites share, such as that of their transformer.

    It needs no feeder and no money, and only works in a simulation.

    Raises:
        ValueError: The values do not divide a day into whole minutes.
    """

    limit_w: Watts | tuple[Watts, ...]
    """The most that the cars at these sites draw together. A list divides each day into equal
    parts from midnight on, such as 24 hours or 96 quarter hours. [W]"""
    sites: tuple[str, ...] = ()
    """The names of the charging sites; by default all."""

    def __post_init__(self) -> None:
        if not self.powers_w or MINUTES_A_DAY % len(self.powers_w):
            raise ValueError(
                f"limit_w has {len(self.powers_w)} values, which do not divide a day into whole"
                " minutes: give one for each hour or quarter hour"
            )

    @property
    def powers_w(self) -> tuple[int, ...]:
        """The limit in equal parts of a day. [W]"""
        return (self.limit_w,) if isinstance(self.limit_w, int) else self.limit_w

    @property
    def step_s(self) -> float:
        """How long each value lasts; infinite if there is only one. [simulated s]"""
        return S_PER_DAY / len(self.powers_w) if self.powers_w[1:] else math.inf

    def power_w(self, at_s: float) -> int:
        """Return the limit at a time after the scenario's first midnight. [W, simulated s]"""
        return self.powers_w[int(at_s % S_PER_DAY // self.step_s)]

    def mean_w(self, from_s: float, lasts_s: float) -> int:
        """Return the mean limit in a period, of which a day counts at most. [W, simulated s]"""
        times_s = range(0, math.ceil(min(lasts_s, S_PER_DAY)), int(min(self.step_s, SAMPLE_S)))
        return round(fmean(self.power_w(from_s + each) for each in times_s))

    def with_sites(self, chargers: Collection[str]) -> "GridTable":
        """Return the table with all of a scenario's chargers, unless it names some.

        Raises:
            ScenarioError: It names something else, or there is no charger.
        """
        if not chargers:
            raise ScenarioError("grid: the scenario has no charging site: add one, or delete grid")
        for name in self.sites:
            if name not in chargers:
                raise ScenarioError(
                    f"grid.sites: there is no charger {name!r}; allowed: {', '.join(chargers)}"
                    f"{suggestion(name, chargers)}"
                )
        return msgspec.structs.replace(self, sites=tuple(dict.fromkeys(self.sites or chargers)))
