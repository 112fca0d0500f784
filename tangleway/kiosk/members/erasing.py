"""Replaces a former member's name in the journal of a stopped kiosk."""

from pathlib import Path

from sqlalchemy import Connection, bindparam, inspect, select

from ledger_core import InputError, RefusedError
from tangleway.kiosk.members.charge_table import CHARGES
from tangleway.kiosk.members.member_file import name_key, names_and_badges
from tangleway.kiosk.sales.sale_store import SaleStatement
from tangleway.kiosk.sales.sale_tables import SALES
from tangleway.kiosk.sales.saved_sales import MEMBER_PAYER
from tangleway.runtime import SqlJournal

_RENAME_PAYER = SaleStatement(
    SALES.update()
    .where(SALES.c.payer == bindparam("old"))
    .values(payer=bindparam("new"))
    .returning(SALES.c.number)
)


def refuse_if_listed(name: str, members: Path) -> None:
    """Refuse a member whom the members' file still lists."""
    try:
        names = names_and_badges(members)[0] if members.is_file() else set()
    except OSError as error:
        raise InputError(f"cannot read {members} ({error}): correct that file") from error
    if name_key(name) in map(name_key, names):
        raise RefusedError(f"{name} is still in {members}: delete those rows first")


async def rename_member(journal: SqlJournal, name: str, *, to: str) -> int:
    """Return the number of changed sales and rows.

    Raises:
        RefusedError: The member has an open sale.
    """
    row = CHARGES.c

    def rename(file: Connection) -> int:
        if not inspect(file).has_table(CHARGES.name):
            return 0
        if file.execute(select(row.sale).where(row.member == name, row.cost.is_(None))).first():
            return -1
        return file.execute(CHARGES.update().where(row.member == name).values(member=to)).rowcount

    if (rows := await journal.transact(rename)) < 0:
        raise RefusedError(f"{name} has an open sale: run the site until that has ended")
    payers = {"old": MEMBER_PAYER + name, "new": MEMBER_PAYER + to}
    return rows + len(await journal.write_tables(lambda file: _RENAME_PAYER.run(file, **payers)))
