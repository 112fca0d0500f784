"""Stores the sales that were billed after a doubtful gap, so that staff can refund that."""

from typing import NamedTuple, Self

from sqlalchemy import Connection, inspect, select
from sqlmodel import Field

from charger_agent.staff.events import StaffRow
from charger_agent.staff.wording import kwh_text
from ledger_core import format_sum
from ledger_core.units import US_PER_S
from tangleway.basics.quantity_text import compact_duration
from tangleway.negotiation.messages import CableGap


class MarkRow(StaffRow, table=True):
    """The `SaleMark` of a sale."""

    __tablename__ = "site_marked_sale"

    receipt: str = Field(primary_key=True)
    """The sale's id, hexadecimal."""
    from_us: int
    until_us: int
    energy_wh: int
    cost: int


MARKS = StaffRow.metadata.tables["site_marked_sale"]


class SaleMark(NamedTuple):
    """A sale's gap, and what has been billed since it began. [µs since 1970, Wh, base units]"""

    from_us: int
    until_us: int
    energy_wh: int
    cost: int

    @classmethod
    def of(cls, gap: CableGap, *, energy_wh: int, cost: int) -> Self:
        """Return the mark of a sale with this energy, and this cost without what is waived."""
        since = max(0, energy_wh - gap.energy_wh - gap.waived_wh), max(0, cost - gap.cost)
        return cls(gap.from_us, gap.until_us, *since)


def gap_text(gap: CableGap | None, *, energy_wh: int, cost: int) -> str:
    """Return what a sale has given away and billed since a doubtful gap; empty without one."""
    if gap is None or not gap.is_doubtful:
        return ""
    parts = [f"cable unseen for {compact_duration((gap.until_us - gap.from_us) / US_PER_S)}"]
    if gap.is_waiving or gap.waived_wh:
        parts.append(f"not billed: {kwh_text(gap.waived_wh)} kWh, {format_sum(gap.waived)}")
    if gap.is_marked:
        mark = SaleMark.of(gap, energy_wh=energy_wh, cost=cost)
        parts.append(f"billed since: {kwh_text(mark.energy_wh)} kWh, {format_sum(mark.cost)}")
    return ", ".join(parts)


def save_marks(file: Connection, marks: dict[str, SaleMark]) -> None:
    rows = [{"receipt": receipt, **mark._asdict()} for receipt, mark in marks.items()]
    file.execute(MARKS.insert().prefix_with("OR REPLACE"), rows).close()


def read_marks(file: Connection) -> dict[str, SaleMark]:
    """Return the marks by the ids of their sales; any journal may be asked."""
    if not inspect(file).has_table(MARKS.name):
        return {}
    return {receipt: SaleMark(*values) for receipt, *values in file.execute(select(MARKS)).all()}
