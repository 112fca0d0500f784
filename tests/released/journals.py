"""Records the agents' journals while one car charges and another one is parked.

Run `python -m tests.released.journals FILE` in a release's source.
"""

import asyncio
import importlib
import json
import sys
import tempfile
from pathlib import Path

from tests.released.stored import written
from tests.support.town.shopper import CHARGE, PARK, Service, shopper
from tests.support.town.shops import car_park, charger, open_shop
from tests.support.town.town import Town

SESSIONS = {
    "charge": (charger("mill"), Service.CHARGE, type(CHARGE)(energy_wh=20_000), 22_000),
    "stay": (car_park("mill"), Service.PARK, PARK, 0),
}
"""For each service, its seller and the car's needs."""


CHUNKS = 3
"""How many parts of the bill are paid."""


async def copied(journal, dialogue, file):
    """Return one dialogue of an in-memory journal, in the form that this version stores.

    Its messages are left out: nothing is continued from them.
    """
    for runtime in ("tangleway.runtime", "agent_runtime"):
        try:
            kept = await importlib.import_module(runtime).SqlJournal.open(file)
            break
        except ModuleNotFoundError:
            continue
    (entry,) = [each for each in await journal.sessions() if each.dialogue == dialogue]
    await kept.save(
        entry,
        chunks=await journal.chunks(dialogue),
        vouchers=await journal.vouchers(dialogue),
    )
    await kept.close()
    return written(file)


async def half_done(name, folder):
    """Return the journals of both sides when half of the service is delivered."""
    shop, service, needs, demand_w = SESSIONS[name]
    town, lines = Town(), []
    for each in ("anna", "mill"):
        await town.grant(each)

    async def case():
        async with open_shop(town, shop), shopper(town) as anna:
            session = await anna.agree(service, needs)
            assert await session.begin(demand_w)
            while session.memory.vouched < CHUNKS:
                await town.clock.sleep(0.05)
            for side in ("anna", "mill"):
                file = Path(folder) / f"{name}-{side}.db"
                text = await copied(town.journals[side], session.memory.dialogue.hex(), file)
                lines.append(json.dumps([f"{name} {side}", text]))
            await session.stop("enough")

    await town.play(case())
    return lines


async def main(output):
    """Record all journals."""
    with tempfile.TemporaryDirectory() as folder:
        lines = [line for name in SESSIONS for line in await half_done(name, folder)]
    output.write_text("\n".join(lines) + "\n", "utf-8")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
