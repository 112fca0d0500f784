"""Records the direction of a building's meter, and the marks of a ledger that may be an old copy.

Copy this file into a release's source, and run `python -m tests.released.marks FILE` there.
"""

import asyncio
import json
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from tangleway.capacity import MeterSettings
from tangleway.capacity.meter_checks import FOLLOWS
from tangleway.capacity.meter_reading import CheckedReading
from tangleway.capacity.saved_direction import SavedDirection
from tangleway.node.store.copy_mark import CopyMark, Doubt, DoubtReason
from tangleway.node.store.data_directory import DataDirectory
from tangleway.runtime import MemoryJournal

METER = MeterSettings(driver="tests.released.marks:OwnMeter")

CONNECTION_W = 17_250

DOUBTS = {
    "copied": Doubt(DoubtReason.COPIED),
    "shorter": Doubt(DoubtReason.SHORTER, "north", 465),
}


class OwnMeter:
    """A driver whose values the test passes to the `BuildingMeter` itself."""

    def __init__(self, setup):
        pass

    async def run(self, receive):
        await asyncio.Event().wait()


async def direction_notes():
    """Return the journal's notes once a meter has followed the cars."""
    reading = CheckedReading(CONNECTION_W, start_w=4_140, counts_outlets=True)
    reading.direction.score = FOLLOWS
    await SavedDirection(reading, journal := MemoryJournal(), METER).save()
    return {name: value.decode() for name, value in (await journal.notes("")).items()}


def marked_files(doubt):
    with tempfile.TemporaryDirectory() as name, closing(DataDirectory(Path(name))) as directory:
        directory.confirm_latest()  # as a node does at its first start
        CopyMark(directory).add(doubt)
        return {each.name: each.read_text() for each in sorted(Path(name).glob("home*"))}


if __name__ == "__main__":
    cases = {"direction": asyncio.run(direction_notes())}
    cases |= {name: marked_files(doubt) for name, doubt in DOUBTS.items()}
    Path(sys.argv[1]).write_text("".join(json.dumps(each) + "\n" for each in cases.items()))
