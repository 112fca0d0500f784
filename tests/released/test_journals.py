"""Charging and parking sessions that were running in a release continue after an upgrade."""

import msgspec
import pytest

from tangleway.negotiation import Chunk, Reading, missing_chunks
from tangleway.negotiation.memory import DialogueState
from tangleway.runtime import SqlJournal
from tangleway.runtime.journal.reopening import open_dialogues
from tangleway.runtime.journal.writer import JournalWriter
from tests.released.releases import recorded
from tests.released.stored import put_back
from tests.support.town.cars import car
from tests.support.town.town import Town

LEFT = recorded("journals")
"""Recorded by `journals.py` with each release."""


async def bill_of(journal, dialogue):
    """Return the chunks that are stored with a dialogue."""
    return tuple(msgspec.convert(each.readings, Chunk) for each in await journal.chunks(dialogue))


@pytest.mark.parametrize("name", LEFT)
async def test_bill_saved_by_an_old_release_can_be_continued(name, tmp_path):
    """All billed and paid amounts are kept, also after a further chunk is written."""
    put_back(LEFT[name], tmp_path / "journal.db")
    journal, town = await SqlJournal.open(tmp_path / "journal.db"), Town()
    (entry,) = await journal.open_dialogues()
    before, vouchers = DialogueState.decode(entry.snapshot), await journal.vouchers(entry.dialogue)
    assert before.vouched
    assert await bill_of(journal, entry.dialogue) == before.bill.chunks

    ((memory, summary),) = await open_dialogues(journal, town.clock, before.role)
    async with town.runtime(car(), "vehicle", journal=journal) as runtime:
        writer = JournalWriter(
            journal, memory, summary, now_us=town.clock.now_us, telemetry=runtime.telemetry
        )
        last = memory.bill.chunks[-1].end
        end = Reading(at_us=last.at_us + 1, energy_wh=last.energy_wh, time_s=last.time_s)
        memory.bill = memory.bill.plus(Chunk(start=last, end=end, cost=0))
        await writer.save([])
    await journal.close()

    journal = await SqlJournal.open(tmp_path / "journal.db")
    (entry,) = await journal.open_dialogues()
    assert DialogueState.decode(entry.snapshot) == memory
    assert await bill_of(journal, entry.dialogue) == memory.bill.chunks
    assert await journal.vouchers(entry.dialogue) == vouchers
    assert not missing_chunks(entry.snapshot)
    await journal.close()
