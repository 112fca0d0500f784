"""Records marked sales, running and ended, and all the quirks that a site can learn of a station.

Copy this file and `tests/integration/support/marked_sale.py` into a release's source, and run
`python -m tests.released.marked_sales FILE` there.
"""

import asyncio
import json
import sys
import tempfile
from pathlib import Path

from structlog import get_logger

from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.ocpp.learned_quirks import NOTE, LearnedQuirksStore
from tests.integration.support.marked_sale import store_marked_sale
from tests.released.debts import KilledError, kill
from tests.released.stations import KINDS, Forecourt, in_virtual_time
from tests.released.stored import written

OUTAGE_S = 1_200
"""Long enough to mark a sale."""

QUIRKS = {
    "way": 3,
    "is_way_proven": True,
    "is_way_confirmed": True,
    "loses_limit_at_resume": True,
    "delays_start": True,
    "dates_default": True,
    "refuses_default": True,
    "loses_default": True,
    "takes_unlisted_limits": True,
    "least_a": 6,
    "takes_no_limits": True,
    "starts_without_profile": True,
    "starts_once": True,
    "tells_few_keys": True,
}

DEVICE = "Maker Model 1.0"


async def running_sale(version):
    """Return the town and the stations, five minutes after a long power cut."""
    court = Forecourt(f"{version}, any profile")
    await court.town.grant("mill")
    async with court.open() as at:
        await court.town.clock.sleep(60)
        await court.charge(at, "first", await at.card())
        await court.town.clock.sleep(120)
        court.left.go_dark(OUTAGE_S)
        await court.town.clock.sleep(OUTAGE_S + 300)
        try:
            kill(court.town)
        except KilledError as killed:
            return killed.args[0] | {"stations": court.saved_stations()}


async def journal_with_ended_sale():
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "journal.db"
        await store_marked_sale(file)
        return written(file)


async def quirk_notes():
    notes = MemoryNotes()
    store = LearnedQuirksStore("CP1", notes=notes, log=get_logger())
    await store.load(DEVICE)
    await store.learn(**QUIRKS)
    return {name: value.hex() for name, value in (await notes.notes(NOTE)).items()}


if __name__ == "__main__":
    cases = {f"running, {version}": in_virtual_time(running_sale(version)) for version in KINDS}
    cases["ended"] = asyncio.run(journal_with_ended_sale())
    cases["quirks"] = asyncio.run(quirk_notes())
    Path(sys.argv[1]).write_text("".join(json.dumps(each) + "\n" for each in cases.items()))
