"""A car park whose barriers read number plates."""

import asyncio
from collections.abc import Awaitable
from typing import TypeVar

from parking_agent import BarrierSettings, SensorSetup
from parking_agent.cameras import APPROACH_S, PASS_S
from parking_agent.passes.barrier import DRIVE_OFF_S
from parking_agent.settings import CameraSettings
from tangleway.negotiation import DialogueEnd, Needs, Terms
from tangleway.negotiation.messages import ENTRY_OPENS
from tangleway.runtime import MemoryJournal, end_tasks
from tests.support.parking.loop_gate import RELAY_GATE
from tests.support.parking.park_bench import DAY_S, SensedPark

T = TypeVar("T")

ANNA, BEN, CARL = "KA-NN 100", "HH-XY 4711", "M-CR 963"

UNREAD = ""

CAMERA = CameraSettings(driver=f"{__name__}:Camera")

BARRIER = BarrierSettings(driver=RELAY_GATE, camera=CAMERA, opens_on_fault=False)


class Camera:
    """Reads what a test shows it, once."""

    def __init__(self, _setup: SensorSetup) -> None:
        self.is_online, self.plate = True, ""

    async def open(self) -> None:
        """Do nothing: there is no connection."""

    async def close(self) -> None:
        """Do nothing: there is no connection."""

    def take_plate(self) -> str:
        plate, self.plate = self.plate, ""
        return plate


class CameraPark(SensedPark):
    """A car park with a relay, a loop and a camera at each barrier."""

    def __init__(self, journal: MemoryJournal | None = None, **changes: object) -> None:
        super().__init__(journal, **({"entry": BARRIER, "exit": BARRIER} | changes))
        self._numbers = iter(range(1, 200))

    def camera(self, lane: str) -> Camera:
        return (
            self.backend._barriers.entry_cameras._lanes | self.backend._barriers.exit_cameras._lanes
        )[lane].camera

    def openings(self, lane: str = "exit") -> int:
        return self.backend.gates[lane].pulses

    async def waits(self, seconds: float) -> None:
        for _ in range(round(seconds)):
            await self.clock.advance(1)

    async def meanwhile(self, work: Awaitable[T]) -> T:
        """Let time pass until some work is done."""
        task = asyncio.ensure_future(work)
        while not task.done():
            await self.waits(1)
        return await task

    async def skips(self, seconds: float) -> None:
        """Let a long time pass, in which no car comes and the cameras need not be asked."""
        cameras = (self.backend._barriers.entry_cameras, self.backend._barriers.exit_cameras)
        for each in cameras:
            await each.close()
        await self.clock.advance(seconds)
        for each in cameras:
            await each.open()
        await self.waits(1)

    async def arrives(self, plate: str, lane: str = "exit", *, waits_s: float = 1) -> int:
        """Let a car come to a barrier and wait; return how often that has opened by then."""
        self.camera(lane).plate = plate
        self.backend.gates[lane].vehicle_comes()
        await self.waits(waits_s)
        return self.openings(lane)

    async def goes(self, lane: str = "exit") -> None:
        """Let the car at a barrier leave its sensor, some time before the next one comes."""
        self.backend.gates[lane].vehicle_leaves()
        await self.waits(max(APPROACH_S, DRIVE_OFF_S, PASS_S) + 1)

    async def buys(self) -> Terms:
        return await self.meanwhile(self.enter(next(self._numbers)))

    async def parks(self, plate: str) -> Terms:
        await self.arrives(plate, "entry")
        terms = await self.buys()
        await self.goes("entry")
        return terms

    async def parks_for_days(self, plate: str) -> Terms:
        """Return the terms of a debtor."""
        terms = await self.parks(plate)
        await self.backend.free(terms, DialogueEnd.FAILED)
        await self.skips(5 * DAY_S)
        return terms

    async def taps(self, terms: Terms, *, has_left: bool = False) -> Terms | str:
        """Let a driver ask for the exit again; after the stay, that is a second opening."""
        stay = b"" if has_left else terms.dialogue
        return await self.asks_to_leave(terms, next(self._numbers), stay=stay)

    async def asks_for_entry(self, terms: Terms) -> None:
        needs = Needs(time_s=60, is_at_entry=True)
        assert await self.asks(terms, 200, needs, stay=terms.dialogue) == ENTRY_OPENS
        await self.waits(1)

    async def tidies(self) -> None:
        watching = asyncio.create_task(self.backend.watch())
        await self.waits(1)
        await end_tasks(watching)

    @property
    def stays(self) -> list[bytes]:
        return [parked.stay for parked in self.backend.cars]
