"""An emulated charging station: `tangleway fake` as a process, which obeys typed commands."""

import asyncio
import re
import sys
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Self

from tangleway.runtime import end_tasks

METER = re.compile(r"connector (\d+): (\d+) Wh, (\d+) W")
"""Format of the line that the command `meter` prints."""


class EmulatedStation:
    """A station with OCPP 1.6, its outlets and its card reader; see `open`."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._awaited_readings: dict[int, asyncio.Future[tuple[int, int]]] = {}

    @classmethod
    @asynccontextmanager
    async def open(cls, name: str, *, url: str, outlets: int, power_w: int) -> AsyncIterator[Self]:
        """Run a station for the duration of an `async with` block.

        Args:
            name: The station's OCPP identity.
            url: The site's address for stations.
            outlets: The number of its outlets.
            power_w: The power of each outlet. [W]
        """
        process = await asyncio.create_subprocess_exec(
            *(
                sys.executable,
                "-P",
                "-m",
                "tangleway",
                "fake",
                "ocpp16",
                "--name",
                name,
                "--url",
                url,
            ),
            *("--power", str(power_w), "--set", f"connectors={outlets}"),
            stdin=PIPE,
            stdout=PIPE,
        )
        station = cls(process)
        reading = asyncio.create_task(station._read())
        try:
            yield station
        finally:
            await end_tasks(reading)
            if process.returncode is None:
                process.terminate()
                await process.wait()

    def type(self, *words: object) -> None:
        """Type a command, for example `plug 1 11000`."""
        assert self._process.stdin is not None, "it was started with a pipe"
        self._process.stdin.write(" ".join(map(str, words)).encode() + b"\n")

    async def meter(self, outlet: int) -> tuple[int, int]:
        """Return an outlet's energy register and its current power. [Wh, W]"""
        if outlet not in self._awaited_readings:
            self._awaited_readings[outlet] = asyncio.get_running_loop().create_future()
            self.type("meter", outlet)
        return await self._awaited_readings[outlet]

    async def _read(self) -> None:
        assert self._process.stdout is not None, "it was started with a pipe"
        async for line in self._process.stdout:
            if found := METER.match(line.decode()):
                outlet, energy_wh, power_w = map(int, found.groups())
                self._awaited_readings.pop(outlet).set_result((energy_wh, power_w))
