"""Counts the crossings of a toll gate that cost nothing, and so are no sales.

Anybody can ask for them, so each quarter hour and class has only one row.
"""

from sqlalchemy import Connection, func, inspect, select
from sqlalchemy.dialects.sqlite import insert
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from ledger_core.units import S_PER_HOUR, US_PER_S

QUARTER_US = S_PER_HOUR * US_PER_S // 4
"""The time that one row covers. Each zone's day begins with a quarter hour. [µs]"""


class _Row(SQLModel, registry=registry()):
    """The base class of the table, which only a toll gate's journal has."""


class _QuarterRow(_Row, table=True):
    __tablename__ = "free_crossing"

    start_us: int = Field(primary_key=True)
    vehicle_class: str = Field(primary_key=True)
    crossings: int


QUARTERS = _Row.metadata.tables["free_crossing"]


def add_free_crossing(file: Connection, *, vehicle_class: str, at_us: int) -> None:
    _Row.metadata.create_all(file)
    start_us = at_us // QUARTER_US * QUARTER_US
    first = insert(QUARTERS).values(start_us=start_us, vehicle_class=vehicle_class, crossings=1)
    file.execute(first.on_conflict_do_update(set_={"crossings": QUARTERS.c.crossings + 1})).close()


def free_crossings(file: Connection, *, since_us: int, until_us: int) -> dict[str, int]:
    """Return the number of free crossings by class; any journal may be asked."""
    if not inspect(file).has_table(QUARTERS.name):
        return {}
    row = QUARTERS.c
    is_within = row.start_us.between(since_us // QUARTER_US * QUARTER_US, until_us - 1)
    sums = select(row.vehicle_class, func.sum(row.crossings)).where(is_within)
    return {each[0]: each[1] for each in file.execute(sums.group_by(row.vehicle_class))}
