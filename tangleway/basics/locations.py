"""Places on the earth, and the distances and directions between them."""

import math
from typing import Annotated, Literal

import msgspec

from ledger_core.units import M_PER_DEGREE

Location = tuple[
    Annotated[float, msgspec.Meta(ge=-90, le=90)], Annotated[float, msgspec.Meta(ge=-180, le=180)]
]
"""Latitude and longitude. [degrees]"""

Heading = Annotated[float, msgspec.Meta(ge=0, le=360)]
"""A direction of travel: 0 is north, and 90 is east. [degrees]"""

BarrierKind = Literal["gate", "entry", "exit"]


class BarrierLocation(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Where a barrier is, as its seller advertises it."""

    kind: BarrierKind
    location: Location
    heading: Heading | None = None
    """The direction in which cars drive through; None for any."""


class GantryLocation(msgspec.Struct, frozen=True, kw_only=True):
    """Where a gantry is, as its seller advertises it."""

    location: Location
    heading: Heading
    """The direction of the cars that pay."""


def distance_m(start: Location, end: Location) -> float:
    """Return the distance between two places in the same region."""
    return math.hypot(*east_and_north_m(start, end))


def heading_to(start: Location, end: Location) -> float:
    """Return the direction from one place to another nearby. [degrees]"""
    return math.degrees(math.atan2(*east_and_north_m(start, end))) % 360


def angle_between(first: float, second: float) -> float:
    """Return how much two headings differ, from 0 to 180. [degrees]"""
    return abs((first - second + 180) % 360 - 180)


def east_and_north_m(start: Location, end: Location) -> tuple[float, float]:
    east = (end[1] - start[1] + 180) % 360 - 180
    narrowing = math.cos(math.radians((start[0] + end[0]) / 2))
    return east * narrowing * M_PER_DEGREE, (end[0] - start[0]) * M_PER_DEGREE
