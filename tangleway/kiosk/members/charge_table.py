"""The table of what members have charged on account, in the file of the kiosk's journal."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from sqlalchemy import ColumnElement, Connection, Executable, Row, func, inspect, select
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from tangleway.kiosk.members.member_file import name_key
from tangleway.runtime import Journal, JournalReader, SqlJournal


class _Row(SQLModel, registry=registry()):
    """The base class of tables that only a kiosk with members has."""


class MemberCharge(_Row, table=True):
    """One purchase of a member, or a refund of one, which counts for its own month."""

    __tablename__ = "member_charge"

    sale: str = Field(primary_key=True)
    """The sale's number. For a refund, `/` and the sum of its refunds so far follow."""
    member: str = Field(index=True)
    """The member's name."""
    month: str
    """The month of its receipt or credit note, such as `2026-03`."""
    reserved: int
    """The most that it can cost. [base units]"""
    cost: int | None = None
    """None while it runs. [base units]"""
    refunded: int = 0
    """[base units]"""
    dialogues: str = ""
    """The site's sales for it, hexadecimal and separated by spaces."""


CHARGES = _Row.metadata.tables["member_charge"]


class MemberCharges:
    """Writes the table, which is created when the first member charges."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._has_table = False

    async def get(self, sale: str) -> MemberCharge | None:
        """Return a sale's row; None if no member pays for it."""
        chosen = select(CHARGES).where(CHARGES.c.sale == sale)
        row = await (await self._file()).transact(lambda file: file.execute(chosen).first())
        return None if row is None else MemberCharge(**row._asdict())

    async def billed(self, member: str, month: str) -> int:
        """Return the cost of a member's ended charges of a month, less refunds. [base units]

        The file may have had another spelling of the name when they began.
        """
        row = CHARGES.c
        sums = select(row.member, func.sum(row.cost - row.refunded)).where(row.month == month)
        chosen = sums.group_by(row.member)
        found = await (await self._file()).transact(lambda file: file.execute(chosen).all())
        return sum(cost or 0 for name, cost in found if name_key(name) == name_key(member))

    async def running(self, member: str) -> dict[str, int]:
        """Return the most that each running charge of a member can cost, by sale. [base units]"""
        row = CHARGES.c
        chosen = select(row.sale, row.reserved).where(row.member == member, row.cost.is_(None))
        journal = await self._file()
        return await journal.transact(lambda file: dict(map(tuple, file.execute(chosen))))

    async def refunded(self, charge: MemberCharge) -> int:
        """Return the sum of a purchase's refunds. [base units]"""
        row = CHARGES.c
        is_refund = row.sale.startswith(f"{charge.sale}/", autoescape=True)
        later = await self._sum(row.refunded, row.member == charge.member, is_refund)
        # 0.2.0 has saved refunds in the purchase's own row, and its month's bill counts them there.
        return charge.refunded + later

    async def close(self, charge: MemberCharge, *, left: int) -> None:
        """Save an ended charge, and lower what the member's others can cost to what is `left`."""
        row = CHARGES.c
        ended = CHARGES.update().where(row.sale == charge.sale).values(charge.model_dump())
        others = CHARGES.update().where(
            row.member == charge.member, row.cost.is_(None), row.reserved > left
        )
        await self._execute(ended, others.values(reserved=left))

    async def add(self, charge: MemberCharge) -> None:
        await self._execute(CHARGES.insert().values(charge.model_dump()))

    async def change(self, sale: str, **values: object) -> None:
        await self._execute(CHARGES.update().where(CHARGES.c.sale == sale).values(**values))

    async def delete_if_unsold(self, sale: str) -> None:
        """Delete the row of a purchase for which no site has made a sale."""
        await self._execute(
            CHARGES.delete().where(CHARGES.c.sale == sale, CHARGES.c.dialogues == "")
        )

    async def _sum(self, amount: ColumnElement[int], *conditions: ColumnElement[bool]) -> int:
        chosen = select(func.sum(amount)).where(*conditions)
        return await (await self._file()).transact(lambda file: file.execute(chosen).scalar()) or 0

    async def _execute(self, *statements: Executable) -> None:
        def write(file: Connection) -> None:
            for each in statements:
                file.execute(each).close()

        await (await self._file()).transact(write)

    async def _file(self) -> SqlJournal:
        assert isinstance(self._journal, SqlJournal), "members need a journal in a file"
        if not self._has_table:
            await self._journal.transact(_Row.metadata.create_all)
            self._has_table = True
        return self._journal


def members_by_dialogue(journal: Path) -> dict[str, str]:
    """Return the member of each sale on account, by the sale's id at its site.

    Args:
        journal: The kiosk's journal; the kiosk may be running.

    Raises:
        JournalUnavailableError: The journal is missing or cannot be read.
    """

    def read(file: Connection) -> dict[str, str]:
        if not inspect(file).has_table(CHARGES.name):
            return {}
        rows = file.execute(select(CHARGES.c.member, CHARGES.c.dialogues))
        return {each: member for member, dialogues in rows for each in dialogues.split()}

    with JournalReader(journal) as reader:
        return reader.read(read)


def stored_member_charges(journal: Path) -> Sequence[Row[Any]]:
    """Return all rows, which have the fields of `MemberCharge`; see `members_by_dialogue`."""

    def read(file: Connection) -> Sequence[Row[Any]]:
        if not inspect(file).has_table(CHARGES.name):
            return []
        return file.execute(select(CHARGES)).all()

    with JournalReader(journal) as reader:
        return reader.read(read)
