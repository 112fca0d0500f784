"""All sales in a kiosk's journal, for tests that look at them or turn them into old notes."""

import msgspec

from tangleway.kiosk.sales.sale_store import SaleQuery
from tangleway.kiosk.sales.sale_tables import METADATA
from tangleway.kiosk.sales.saved_sales import VisitorSale

_ALL = SaleQuery(VisitorSale)


def saved_sales(journal) -> list[VisitorSale]:
    """Return all saved sales, the oldest first."""
    return _ALL.read(journal)[::-1]


def all_sales(kiosk) -> list[VisitorSale]:
    """Return the running sales of a kiosk, and then the ended ones, the latest first."""
    return [
        each for each in kiosk.sales._find(_ALL) if each.stage == "ended" or kiosk.live(each.number)
    ]


async def take_sale_notes(journal) -> dict[str, bytes]:
    """Delete the tables, and return the sales with the names and fields of format 4's notes."""

    def drop(file):
        for table in METADATA.tables:
            file.execute(f"DROP TABLE {table}")

    notes = {f"kiosk sale/{it.number}": msgspec.to_builtins(it) for it in saved_sales(journal)}
    await journal.write_tables(drop)
    return {name: msgspec.json.encode(fields) for name, fields in notes.items()}
