"""The paid tolls whose cars have not passed yet, and their table in a toll gate's journal."""

from dataclasses import dataclass
from enum import StrEnum

from sqlalchemy import Connection, delete, inspect, select
from sqlalchemy.dialects.sqlite import insert
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from ledger_core.units import S_PER_MINUTE, US_PER_S
from parking_agent.plates import Plate

VALID_US = 15 * S_PER_MINUTE * US_PER_S
"""How long a paid toll opens the gate: as long as a paid exit does by default. [µs]"""


class PassStage(StrEnum):
    """How far the car of a paid toll has got."""

    QUEUED = "queued"
    """It is at the gate or in its queue, so the gate opens in turn."""
    KEPT = "kept"
    """It has paid too early, or has backed off. The gate waits for a tap, or for its plate."""
    OPENED = "opened"
    """The gate has opened, and the sensor has not seen the vehicle leave."""
    OPENED_UNSEEN = "opened_unseen"
    """The gate has opened on a tap, although the sensor saw no vehicle."""
    DOUBTFUL = "doubtful"
    """It may have passed. Like `KEPT`, but if the queue empties, it has passed."""
    UNUSED = "unused"
    """Its time is over, and its refund is due."""


@dataclass(kw_only=True, eq=False)
class TollPass:
    """A paid toll, which is good for one passage."""

    session: bytes
    payer: bytes
    amount: int
    """The toll, without any debt that was paid with it. [base units]"""
    paid_us: int
    """[µs since 1970]"""
    plate_mark: bytes = b""
    """The payer's `CarDetails.plate_mark`; empty if the pass is good for any vehicle."""
    stage: PassStage = PassStage.QUEUED
    openings: int = 0
    was_lent: bool = False
    """Whether a vehicle with another plate has passed on it. That may have been the payer with a
    dirty plate, so the pass is not refunded, and opens only for its own plate."""

    is_tapped: bool = False
    """Whether its holder claims to be the vehicle that is at the gate now. This is not saved."""
    is_open_for_other_plate: bool = False
    """Whether a camera doubts the vehicle of its latest opening. This is not saved."""
    opened_for: tuple[Plate, ...] = ()
    """The different plates that a camera has read at its openings. This is not saved."""

    @property
    def until_us(self) -> int:
        """When the pass expires. [µs since 1970]"""
        return self.paid_us + VALID_US


class _Row(SQLModel, registry=registry()):
    """The base class of the table, which only a toll gate's journal has."""


class _PassRow(_Row, table=True):
    __tablename__ = "toll_pass"

    session: bytes = Field(primary_key=True)
    payer: bytes
    amount: int
    paid_us: int
    plate_mark: bytes
    stage: str
    openings: int
    was_lent: bool


PASSES = _Row.metadata.tables["toll_pass"]


def save_pass(file: Connection, *, toll: TollPass) -> None:
    _Row.metadata.create_all(file)
    values = {column.name: getattr(toll, column.name) for column in PASSES.columns}
    file.execute(insert(PASSES).values(values).on_conflict_do_update(set_=values)).close()


def delete_pass(file: Connection, *, session: bytes) -> None:
    if inspect(file).has_table(PASSES.name):
        file.execute(delete(PASSES).where(PASSES.c.session == session)).close()


def saved_passes(file: Connection) -> list[TollPass]:
    """Return the passes in the order of their payments."""
    if not inspect(file).has_table(PASSES.name):
        return []
    rows = file.execute(select(PASSES).order_by(PASSES.c.paid_us)).mappings()
    return [TollPass(**{**row, "stage": PassStage(row["stage"])}) for row in rows]
