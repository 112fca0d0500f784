"""A town that resumes from the data of a release."""

from base64 import b64decode
from operator import methodcaller

import msgspec

from ledger_core import parse_records
from tangleway.runtime import Entry, JournalChunk, JournalVoucher, MemoryJournal
from tests.support.old_journals import convert_all, plant
from tests.support.town.town import Town

Session = tuple[Entry, list[JournalChunk], list[JournalVoucher]]


async def town_of(left: dict, town: Town, *, outage_s: float) -> Town:
    """Put the ledger and journals that `kill` has recorded into a new town, and convert them."""
    for record, at_us in left["records"][1:]:  # Each town has the same genesis.
        town.ledger._judge(parse_records(b64decode(record)), at=at_us)
    assert len(town.ledger.records) == len(left["records"])

    for agent, saved in left["journals"].items():
        journal = town.journals[agent] = MemoryJournal()
        journal._boots = saved["boots"]
        await plant(journal, msgspec.convert(saved["notes"], dict[str, bytes]))
        await journal.write_tables(methodcaller("executescript", saved.get("tables", "")))
        for entry, chunks, vouchers in msgspec.convert(saved["sessions"], list[Session]):
            await journal.save(entry, chunks=chunks, vouchers=vouchers)

    await town.clock.advance((left["now_us"] - town.clock.now_us()) / 1_000_000 + outage_s)
    await convert_all(town)
    return town
