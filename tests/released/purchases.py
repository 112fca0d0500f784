"""Records a purchase that waits for its cable, and a station that has ignored its limits.

Copy this file, `stations.py` and `debts.py` into a release's source, and run
`python -m tests.released.purchases FILE` there. Each case stops as if site and kiosk were killed.
"""

import json
import sys
from pathlib import Path

from tests.released.debts import KilledError, kill, until
from tests.released.stations import KINDS, Forecourt, in_virtual_time


class LateCable:
    """Remembers a remote start until a cable is plugged in."""

    has_cable = False
    request = None

    async def begin(self, plug, request):
        self.request = request
        if self.has_cable:
            await super().begin(plug, request)

    async def plug_in(self):
        self.has_cable = True
        await self.report_state(
            self.plug, "Preparing" if self.protocol == "ocpp1.6" else "Occupied"
        )
        if self.request:
            await super().begin(self.plug, self.request)


def forecourt(case):
    version, state = case.split(", ")
    habits = (LateCable,) if state == "waits for its cable" else ()
    return Forecourt(f"{version}, any profile", habits=habits)


async def wait_for_cable(court, at, card):
    await at.kiosk.begin("first", card, await at.kiosk.quote("mill", "left"))
    await court.town.clock.sleep(30)
    assert court.left.plug.transaction is None
    return {"request": court.left.request}


async def ignore_limits(court, at, card):
    court.left.plug.obeys = False
    live = await court.charge(at, "first", card)
    await until(court.town, lambda: not court.left.plug.is_on)
    await court.town.clock.sleep(60)
    live.stop()
    await live.is_over.wait()
    assert "drew more than the site had" in court.seller.overview.faults["left"]
    return {}


STATES = {"waits for its cable": wait_for_cable, "is suspected": ignore_limits}


async def purchase(case):
    court = forecourt(case)
    await court.town.grant("mill")
    async with court.open() as at:
        await court.town.clock.sleep(60)
        facts = await STATES[case.partition(", ")[2]](court, at, await at.card())
        try:
            kill(court.town)
        except KilledError as killed:
            return killed.args[0] | facts | {"stations": court.saved_stations()}


if __name__ == "__main__":
    cases = [f"{version}, {state}" for version in KINDS for state in STATES]
    lines = [json.dumps([case, in_virtual_time(purchase(case))]) for case in cases]
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
