"""Records how full a car park is, so that a dashboard that opens late has the whole day."""

import contextlib
from collections.abc import Callable
from functools import partial

from sqlalchemy import Connection, select
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from ledger_core import TanglewayError
from ledger_core.units import S_PER_MINUTE, US_PER_DAY, US_PER_S
from tangleway.runtime import Clock, Journal, SqlJournal, confirmed_us

QUARTER_US = 15 * S_PER_MINUTE * US_PER_S

KEPT_US = 2 * US_PER_DAY
"""How long a quarter hour is kept: longer than any day, even one with a change of clocks. [µs]"""

COUNT_INTERVAL_S = 1.0
"""Interval at which the cars are counted. [real s]"""


class _Row(SQLModel, registry=registry()):
    """The base class of the table, which only a car park's journal has."""


class _QuarterRow(_Row, table=True):
    __tablename__ = "parking_occupancy"

    start_us: int = Field(primary_key=True)
    cars: int
    """The most cars that were inside."""


QUARTERS = _Row.metadata.tables["parking_occupancy"]


class OccupancyLog:
    """The most cars in each quarter hour.

    Args:
        count_cars: Returns the number of cars inside.
        journal: Stores the counts, unless it is only in memory.
    """

    def __init__(self, count_cars: Callable[[], int], *, clock: Clock, journal: Journal) -> None:
        self._count_cars = count_cars
        self._clock = clock
        self._journal = journal
        self._cars: dict[int, int] = {}

    @property
    def quarters(self) -> list[tuple[int, int]]:
        """The start of each quarter hour with its count, the oldest first."""
        return sorted(self._cars.items())

    async def run(self) -> None:
        """Count the cars until cancelled."""
        while True:
            await self._count()
            await self._clock.sleep(COUNT_INTERVAL_S)

    async def _count(self) -> None:
        start_us = self._clock.now_us() // QUARTER_US * QUARTER_US
        cars = self._count_cars()
        if start_us in self._cars and cars <= self._cars[start_us]:
            return
        old_us = confirmed_us(self._clock) // QUARTER_US * QUARTER_US - KEPT_US
        self._cars = {at: each for at, each in self._cars.items() if at > old_us}
        self._cars[start_us] = cars
        if isinstance(self._journal, SqlJournal):
            with contextlib.suppress(TanglewayError):  # A full disk has its own alert.
                self._cars |= await self._journal.transact(
                    partial(_store, start_us, cars, old_us=old_us)
                )


def _store(start_us: int, cars: int, file: Connection, *, old_us: int) -> dict[int, int]:
    """Store a count, unless an earlier run has a higher one; return all counts."""
    _Row.metadata.create_all(file)
    file.execute(QUARTERS.delete().where(QUARTERS.c.start_us <= old_us))
    stored = {row.start_us: row.cars for row in file.execute(select(QUARTERS))}
    stored[start_us] = max(cars, stored.get(start_us, 0))
    row = {"start_us": start_us, "cars": stored[start_us]}
    file.execute(QUARTERS.insert().prefix_with("OR REPLACE"), row)
    return stored
