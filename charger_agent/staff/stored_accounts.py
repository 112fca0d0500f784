"""Keeps the energy accounts of a site's outlets, and its waivers, in the file of its journal."""

from sqlalchemy import Connection, select
from sqlmodel import Field

from charger_agent.sale.energy_accounts import SavedAccount
from charger_agent.sale.waivers import Waiver
from charger_agent.staff.events import StaffRow
from charger_agent.staff.outlet_states import delivered_wh
from charger_agent.staff.running_site import RunningSite
from tangleway.negotiation import DialogueState


class AccountRow(StaffRow, table=True):
    """The `SavedAccount` of an outlet."""

    __tablename__ = "site_energy_account"

    outlet: str = Field(primary_key=True)
    register_wh: float
    skipped_wh: float
    moved_at_us: int
    balance_wh: float
    dialogue: bytes
    billed_wh: int


class WaiverRow(StaffRow, table=True):
    """The `Waiver` of a sale."""

    __tablename__ = "site_waiver"

    dialogue: bytes = Field(primary_key=True)
    payer: str
    energy_wh: int
    at_us: int
    tried_outlet: str


ACCOUNTS = StaffRow.metadata.tables["site_energy_account"]
WAIVERS = StaffRow.metadata.tables["site_waiver"]


class StoredAccounts:
    """Loads and saves the accounts. Save them in one commit with the events of their records."""

    def __init__(self, site: RunningSite) -> None:
        self._journal = site.journal
        self._accounts = site.seller.energy.by_outlet
        self._waivers = site.seller.waivers

    async def open(self) -> None:
        """Continue the accounts of the last run."""
        query = select(ACCOUNTS)
        for name, *values in await self._journal.transact(lambda file: file.execute(query).all()):
            if account := self._accounts.get(name):
                account.restore(saved := SavedAccount(*values))
                if (energy_wh := await self._final_wh(saved.dialogue)) > saved.billed_wh:
                    account.bill(saved.dialogue, energy_wh)  # A crash has come before its save.

        rows = await self._journal.transact(lambda file: file.execute(select(WAIVERS)).all())
        stored = {dialogue: Waiver(*values) for dialogue, *values in rows}
        self._waivers.by_sale = stored | self._waivers.by_sale

    async def _final_wh(self, dialogue: bytes) -> int:
        """Return the energy of a sale whose delivery is over; otherwise 0."""
        entry = await self._journal.session(dialogue.hex())
        if entry is None or entry.ended:
            return entry.quantity if entry else 0
        sale = DialogueState.decode(entry.snapshot)
        return delivered_wh(sale) if sale.final else 0

    @property
    def is_due(self) -> bool:
        return not all(each.is_saved for each in self._accounts.values())

    async def save(self) -> None:
        """Store the accounts that have changed."""
        rows = []
        for name, account in self._accounts.items():
            if not account.is_saved and (saved := account.saved) is not None:
                rows.append({"outlet": name, **saved._asdict()})
            account.is_saved = True
        if rows:
            statement = ACCOUNTS.insert().prefix_with("OR REPLACE")
            await self._journal.transact(lambda file: file.execute(statement, rows).close())
        self._waivers.update()
        if not self._waivers.is_saved:
            await self._save_waivers()

    async def _save_waivers(self) -> None:
        self._waivers.is_saved = True
        rows = [{"dialogue": key, **each._asdict()} for key, each in self._waivers.by_sale.items()]

        def write(file: Connection) -> None:
            file.execute(WAIVERS.delete())
            file.execute(WAIVERS.insert(), rows)

        await self._journal.transact(write)
