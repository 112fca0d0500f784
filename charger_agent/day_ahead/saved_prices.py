"""Keeps a site's day-ahead prices in the file of its journal, so that they survive a restart."""

import hashlib
from collections.abc import Mapping
from functools import partial

from sqlalchemy import Connection, select
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel
from structlog.typing import FilteringBoundLogger

from charger_agent.day_ahead.known_prices import KnownPrices
from ledger_core import TanglewayError
from tangleway.capacity import QUARTERS_A_DAY
from tangleway.runtime import SqlJournal

QUARTERS_SAVED = 21 * QUARTERS_A_DAY
"""The past week and two more. Only a file reaches further, and it is read again at a start."""


class _Row(SQLModel, registry=registry()):
    """A base class with its own registry, so that only sites with such prices get the table."""


class _PriceRow(_Row, table=True):
    __tablename__ = "day_ahead_price"

    start_s: int = Field(primary_key=True)
    per_kwh: float
    """As the source states it, without taxes and margin."""
    source_hash: str


_PRICES = _Row.metadata.tables["day_ahead_price"]


class SavedPrices:
    """The saved copy of a source's prices.

    Args:
        source: All settings that decide what is read. Prices from other settings are not restored.
    """

    def __init__(self, prices: KnownPrices, journal: SqlJournal, *, source: str) -> None:
        self._prices = prices
        self._journal = journal
        self._source_hash = hashlib.sha256(source.encode()).hexdigest()[:16]  # It may be secret.

    async def restore(self) -> None:
        self._prices.start_with(await self._journal.transact(self._read))

    async def keep_saving(self, log: FilteringBoundLogger) -> None:
        """Save each new version, until cancelled."""
        while True:
            await self._prices.changed.wait()
            self._prices.changed.clear()
            try:
                await self._journal.transact(partial(self._replace, self._prices.confirmed))
            except TanglewayError as error:
                log.warning("cannot save the energy prices", reason=str(error))

    def _read(self, file: Connection) -> dict[int, float]:
        _Row.metadata.create_all(file)
        rows = file.execute(select(_PRICES).filter_by(source_hash=self._source_hash))
        return {row.start_s: row.per_kwh for row in rows}

    def _replace(self, prices: Mapping[int, float], file: Connection) -> None:
        rows = [
            {"start_s": start_s, "per_kwh": price, "source_hash": self._source_hash}
            for start_s, price in sorted(prices.items())[:QUARTERS_SAVED]
        ]
        file.execute(_PRICES.delete())
        if rows:
            file.execute(_PRICES.insert(), rows)
