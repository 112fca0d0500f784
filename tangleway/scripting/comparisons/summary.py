"""What a comparison keeps of one run: plain values, which a worker can send back."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

CLOCK = "h"
"""The unit of a figure that is a time: hours since the first midnight."""


class FigureScope(Enum):
    TOWN = "town"
    GROUP = "group"
    SELLER = "seller"


class FigureKind(NamedTuple):
    """Something that is measured in each run."""

    measure: str
    unit: str = ""
    is_sum: bool = True
    """Whether it is 0 in a run that lacks its group or seller. Otherwise it is unknown there."""
    is_money: bool = False
    scope: FigureScope = FigureScope.TOWN
    subject: str = ""
    """The name of its group or seller."""

    @property
    def name(self) -> str:
        return f"{self.measure} ({self.subject})" if self.subject else self.measure


class RoadCount(NamedTuple):
    name: str
    cars: int


@dataclass(frozen=True, kw_only=True)
class TrafficMap:
    """A run's roads as SVG paths, in metres."""

    view_box: str
    all_roads: str
    used_roads: Mapping[str, RoadCount]
    """By the road's path, which is the same in all cases with that road."""
    credit: str


@dataclass(frozen=True, kw_only=True)
class RunSummary:
    """The figures of a simulation or replay."""

    figures: Mapping[FigureKind, float]
    load_kw: Mapping[int, float]
    """The load of all sites, by the quarter hour since the first midnight."""
    demand: tuple[int, float]
    """The number of cars or sessions, and the energy that they have requested. [kWh]"""
    warnings: tuple[str, ...] = ()
    settings: Mapping[str, str] = field(default_factory=dict)
    """Each setting as text, by its path; empty if only the finished run is known."""
    traffic: TrafficMap | None = None
