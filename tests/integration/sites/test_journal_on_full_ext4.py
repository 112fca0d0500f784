"""A journal goes on saving after root has filled an ext4 disk, where freeing space does not help.

Only the test's own process can see the disk, so this module runs as a program.
"""

import asyncio
import random
import sys
from pathlib import Path

import pytest

from tangleway.runtime import SqlJournal
from tangleway.runtime.disk_reserve import PART_BYTES, RESERVE_BYTES, RESERVE_FILE, DiskReserve
from tangleway.runtime.disk_watch import SAMPLES_NOTE
from tests.integration.support.full_disk import fill_roots_share, on_own_ext4


async def save_on_full_disk(disk, saves, size_bytes):
    chance = random.Random(1)
    notes = {SAMPLES_NOTE + str(number): chance.randbytes(size_bytes) for number in range(saves)}
    DiskReserve(disk).adjust()
    journal = await SqlJournal.open(disk / "journal.db")
    fill_roots_share(disk)

    for name, content in notes.items():
        DiskReserve(disk).adjust()
        await journal.note(name, content)
    await journal.close()

    assert (disk / RESERVE_FILE).stat().st_size >= RESERVE_BYTES - PART_BYTES - 1
    assert DiskReserve(disk).was_used
    (disk / "other").unlink()
    journal = await SqlJournal.open(disk / "journal.db")
    assert await journal.notes(SAMPLES_NOTE) == notes
    await journal.close()


@pytest.mark.parametrize(
    ("saves", "size_bytes"), [(24, 500_000), pytest.param(1_000, 1_500, marks=pytest.mark.slow)]
)
def test_journal_goes_on_saving_and_the_reserve_is_not_given_away(tmp_path, saves, size_bytes):
    module = "tests.integration.sites.test_journal_on_full_ext4"
    on_own_ext4(tmp_path, module, str(saves), str(size_bytes))


if __name__ == "__main__":
    asyncio.run(save_on_full_disk(Path(sys.argv[1]), *map(int, sys.argv[2:])))
