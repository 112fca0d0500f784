"""A charge point simulator that nobody here wrote: the command of the npm package `ocpp-ws-cli`.

The other foreign stations are libraries that a test makes a station of. This one decides by itself
what a station does: it has a meter that moves by a step with each value that it tells, answers a
request to tell it a second and a half later, accepts limits without obeying them, and needs two
seconds between two sessions. It lives in real time.
"""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.support.processes.foreign_station import foreign_package
from tests.support.processes.servers import PATIENCE_S

STEP_WH = 14
"""How far its meter moves with each value. [Wh]"""

SCREEN_BYTES = 65_536
"""More than it shows at once."""


@dataclass(frozen=True)
class Reported:
    """What it reports when it ends."""

    energy_wh: float
    """What its meter showed at last; it began at 0. [Wh]"""
    happened: list[str]
    """Its log."""


@dataclass
class SimulatedStation:
    """The simulator's process."""

    process: asyncio.subprocess.Process
    folder: Path

    async def until_shown(self, words: str) -> None:
        """Read its screen until it has shown some words."""
        assert self.process.stdout is not None
        screen = b""
        async with asyncio.timeout(PATIENCE_S):
            while words.encode() not in screen:
                shown = await self.process.stdout.read(SCREEN_BYTES)
                assert shown, f"it ended without {words!r}: {screen.decode()}"
                screen = screen[-SCREEN_BYTES:] + shown

    async def watch(self) -> None:
        """Look at its screen to its end, so that it can go on writing there."""
        assert self.process.stdout is not None
        while await self.process.stdout.read(SCREEN_BYTES):
            pass

    async def switch_off(self) -> Reported:
        """Press its key for the end, and return what it has to report."""
        assert self.process.stdin is not None
        self.process.stdin.write(b"q")
        self.process.stdin.close()
        async with asyncio.timeout(PATIENCE_S):
            await self.process.wait()
        (report,) = self.folder.glob("ocpp-simulate-report-*.json")
        reported = json.loads(report.read_text(encoding="utf-8"))
        energy_wh = float(reported["metrics"]["finalEnergy"].removesuffix(" Wh"))
        return Reported(energy_wh, [each["msg"] for each in reported["logs"]])


@asynccontextmanager
async def simulated_station(url: str, folder: Path) -> AsyncIterator[SimulatedStation]:
    """Run it for the length of a block, as station CP1 that speaks 1.6.

    Where node or the package is missing the test is skipped, and on CI it fails.
    """
    node, package = foreign_package("ocpp-ws-cli")
    process = await asyncio.create_subprocess_exec(
        node, package / "dist" / "index.js", "simulate", "--endpoint", url, "--identity", "CP1",
        "--id-tag", "CARD", "--protocol", "ocpp1.6", "--report", "json", "--report-dir", folder,
        stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE,
    )  # fmt: skip
    station = SimulatedStation(process, folder)
    try:
        await station.until_shown("BootNotification Accepted")
        watching = asyncio.create_task(station.watch())
        yield station
        await watching
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()
