"""Separates a building's load from that of its cars, phase by phase.

Each phase has its own fuse, so the busiest phase decides. Its power is multiplied by the number of
phases, so that it can be compared with the power of the connection.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple, Self

PHASES = 3


@dataclass(frozen=True, slots=True)
class PhasePowers:
    """A meter's value for each phase."""

    phases_w: Sequence[float]

    @classmethod
    def of(cls, value: "MeterPower") -> "PhasePowers":
        """Return the phases of a meter's value; a plain number has only one entry."""
        return value if isinstance(value, PhasePowers) else cls((value,))

    @property
    def busiest_w(self) -> float:
        """The power of the busiest phase, counted for all phases. [W]"""
        return len(self.phases_w) * max(self.phases_w)


MeterPower = float | PhasePowers
"""What a meter's driver reports: the sum of all phases, or each of them. [W]"""


class CarDraw(NamedTuple):
    """The power that one outlet draws."""

    power_w: float
    phases: tuple[int, ...] = (PHASES,)
    """The numbers of phases that its car may be using, the lowest first."""
    wires: tuple[int, ...] = ()
    """The meter's phases to which the outlet's are connected, from 0; empty if unknown."""


@dataclass(frozen=True)
class SiteDraw:
    """The power that all outlets draw."""

    cars: tuple[CarDraw, ...] = ()
    is_alone: bool = False
    """Whether only one outlet wants power, so that no other car can get a part of its share."""

    @cached_property
    def power_w(self) -> float:
        return sum(car.power_w for car in self.cars)

    @cached_property
    def load_w(self) -> float:
        """The load on the busiest phase if all cars use it, counted for all phases. [W]

        A car counts as using as many phases as it may: a guess must not look like an overload.
        """
        return sum(car.power_w * PHASES / car.phases[-1] for car in self.cars)

    @cached_property
    def uneven_load_w(self) -> float:
        """The same, but each car that may be using a single phase counts as doing so. [W]"""
        return sum(
            car.power_w * PHASES / (1 if 1 in car.phases else car.phases[-1]) for car in self.cars
        )


class OutletReading(NamedTuple):
    """What a site knows about its outlets at one moment."""

    measured: SiteDraw
    """What their meters show, which may be a minute old."""
    possible: SiteDraw
    """The most that they can be drawing: a car may use a new limit before its meter shows it."""
    has_offline: bool = False
    """Whether that includes the share of an outlet that is offline."""

    @classmethod
    def of(cls, power_w: float) -> Self:
        """Return the reading of outlets that have exact meters, and load all phases equally."""
        draw = SiteDraw((CarDraw(power_w),) if power_w else ())
        return cls(draw, draw)


def building_load_w(grid_w: Sequence[float], outlets: SiteDraw) -> float:
    """Return the building's load on its busiest phase, counted for all phases. [W]

    Args:
        grid_w: The power of each phase at the connection. With only a sum, the building counts as
            loading its phases equally. [W]
    """
    if len(grid_w) != PHASES:
        return len(grid_w) * max(grid_w) - outlets.power_w

    left_w = list(grid_w)
    for car in sorted(outlets.cars, key=lambda car: (not car.wires, -car.power_w)):
        # Without currents, the meter shows best how many phases a car uses.
        guesses = {count: _without_car(left_w, car, count) for count in reversed(car.phases)}
        count = min(guesses, key=lambda count: max(guesses[count]))
        if outlets.is_alone and len(outlets.cars) == 1:
            # It may add what the busiest phase has left, whichever phase it uses.
            return PHASES * (max(left_w) - car.power_w / count)
        left_w = guesses[count]
    return PHASES * max(left_w)


def _without_car(phases_w: Sequence[float], car: CarDraw, count: int) -> list[float]:
    """Subtract a car from its `count` phases; from the busiest ones if they are unknown. [W]"""
    wires = car.wires or sorted(range(PHASES), key=lambda wire: -phases_w[wire])
    return [
        power_w - car.power_w / count * (wire in wires[:count])
        for wire, power_w in enumerate(phases_w)
    ]
