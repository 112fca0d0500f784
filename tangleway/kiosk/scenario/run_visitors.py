"""The program that plays a site's visitors."""

import asyncio
import sys
from collections.abc import Iterable
from pathlib import Path

import msgspec

from scenarios.schema.visits import (
    VISITORS_ROLE,
    VISITS_FILE,
    PlannedVisit,
    VisitorsSettings,
    VisitResult,
)
from tangleway.kiosk.scenario.emulated_station import EmulatedStation
from tangleway.kiosk.scenario.visitor import Forecourt, Visitor
from tangleway.runtime import AgentKind, Runtime


class Visitors:
    """The visitors of a charging site, and the station that they use.

    Args:
        settings: What the visitors do.
        runtime: The clock, and the connection to the broker.
    """

    def __init__(self, settings: VisitorsSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime

    async def run(self) -> None:
        """Play all visits, and save the results."""
        settings = self._settings
        outlets = sorted({visit.outlet for visit in settings.visits})
        # The station's outlets are numbered from 1, so the highest number is also their number.
        opening = EmulatedStation.open(
            settings.station, url=settings.stations, outlets=outlets[-1], power_w=settings.power_w
        )
        async with opening as station, self._runtime.further_link() as link:
            forecourt = Forecourt(settings, self._runtime, station, link)
            queues = [
                play([visit for visit in settings.visits if visit.outlet == outlet], forecourt)
                for outlet in outlets
            ]
            results = [result for queue in await asyncio.gather(*queues) for result in queue]
        file = Path(settings.journal).with_name(VISITS_FILE)
        file.write_bytes(msgspec.json.encode(results))


async def play(visits: Iterable[PlannedVisit], forecourt: Forecourt) -> list[VisitResult]:
    """Play the visits at one outlet, one after the other."""
    return [await Visitor(visit, forecourt).come() for visit in visits]


KIND = AgentKind(
    role=VISITORS_ROLE, settings_type=VisitorsSettings, agent_type=Visitors, ends_by_itself=True
)

if __name__ == "__main__":
    sys.exit(KIND.run())
