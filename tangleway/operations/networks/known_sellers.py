"""What `ledger run` remembers: the sellers that should be there, and evidence of a wrong ledger."""

from collections.abc import Iterable
from pathlib import Path

from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel, select

from tangleway.operations.folders.network_folder import KNOWN_SELLERS
from tangleway.supervision.small_database import transaction

SELLERS_MAX = 1_000
"""Maximum number of sellers: whoever has the broker's password can advertise false ones."""


class _TownTables(SQLModel, registry=registry()):
    """The base class of this module's tables."""


class KnownSeller(_TownTables, table=True):
    """A seller, as its latest advert describes it."""

    __tablename__ = "seller"

    role: str = Field(primary_key=True)
    name: str = Field(primary_key=True)
    key: str
    """Its public key, hexadecimal."""
    endpoint: str
    silent_since_us: int = 0
    """0 while it runs."""


class KeptEvidence(_TownTables, table=True):
    """An alert about a wrong ledger."""

    __tablename__ = "evidence"

    subject: str = Field(primary_key=True)
    problem: str
    at_us: int


class KnownSellers:
    """The file in a network's folder. Its methods raise an `UnavailableError` if it is unusable."""

    def __init__(self, folder: Path) -> None:
        self.file = folder / KNOWN_SELLERS

    def all(self) -> list[KnownSeller]:
        if not self.file.exists():
            return []
        with transaction(self.file, _TownTables.metadata) as file:
            return list(file.exec(select(KnownSeller).order_by(KnownSeller.name)))

    def evidence(self) -> list[KeptEvidence]:
        """Return the evidence that nobody has cleared."""
        if not self.file.exists():
            return []
        with transaction(self.file, _TownTables.metadata) as file:
            return list(file.exec(select(KeptEvidence)))

    def save(self, rows: Iterable[KnownSeller | KeptEvidence]) -> None:
        """Add or replace rows."""
        with transaction(self.file, _TownTables.metadata) as file:
            for row in rows:
                file.merge(row)

    def remove(self, rows: Iterable[KnownSeller | KeptEvidence]) -> None:
        """Delete rows that were read from the file."""
        with transaction(self.file, _TownTables.metadata) as file:
            for row in rows:
                file.delete(row)
