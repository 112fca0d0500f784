"""A car's position from gpsd, which sends one JSON object on each line: see `man gpsd_json`."""

import asyncio
from contextlib import closing, suppress
from typing import Annotated

import msgspec

from ledger_core.units import KMH_PER_M_PER_S, US_PER_S
from tangleway.basics.locations import Heading
from tangleway.runtime import Runtime
from vehicle_agent.drivers.signals import NO_DATA, NO_DATA_S, CarSignals

WATCH = b'?WATCH={"enable":true,"json":true}\n'

FIX_MODE_MIN = 2
"""The lowest `mode` of a report that has a position."""

SILENCE_S = 60.0
"""How long gpsd may be silent before the connection counts as broken. [s]"""

RECONNECT_S = 2.0

NO_RECEIVER = f"{NO_DATA}, because gpsd has no receiver: connect one"


class _Report(msgspec.Struct):
    kind: str = msgspec.field(name="class")
    mode: int = 0
    lat: Annotated[float, msgspec.Meta(ge=-90, le=90)] | None = None
    lon: Annotated[float, msgspec.Meta(ge=-180, le=180)] | None = None
    speed: float | None = None
    """[m/s]"""
    track: Heading | None = None
    devices: tuple[object, ...] = ()
    """In `DEVICES`, which gpsd sends on each connection: its receivers."""


class GpsdReceiver:
    """Reports the positions of the gpsd at `address`, which is `host:port`."""

    def __init__(self, address: str, signals: CarSignals, runtime: Runtime) -> None:
        self._address = address
        self._signals = signals
        self._clock = runtime.clock
        self._log = runtime.log
        self._has_warned = False
        self._no_receiver_since_us = 0

    async def run(self) -> None:
        """Receive positions until cancelled, and connect again after each failure."""
        while True:
            with suppress(OSError, ValueError):  # A `ValueError` is a line without an end.
                await self._receive()
            if not self._has_warned:
                self._has_warned = True
                self._log.warning(
                    "gpsd sends no position: check that it runs, and has a receiver",
                    address=self._address,
                )
            await self._clock.sleep(RECONNECT_S)

    async def _receive(self) -> None:
        host, _, port = self._address.rpartition(":")
        self._signals.receiver_problem = f"gpsd does not answer at {self._address}: start it"
        async with self._clock.timeout(SILENCE_S):
            reader, writer = await asyncio.open_connection(host.strip("[]"), int(port))
        self._report_receiver()
        with closing(writer):
            writer.write(WATCH)
            while not reader.at_eof():
                async with self._clock.timeout(SILENCE_S):
                    self.take(await reader.readline())

    def _report_receiver(self) -> None:
        """Report a missing receiver. One without a fix is no problem, as in a garage."""
        is_missing = 0 < self._no_receiver_since_us <= self._clock.now_us() - NO_DATA_S * US_PER_S
        self._signals.receiver_problem = NO_RECEIVER if is_missing else ""

    def take(self, line: bytes) -> None:
        """Report the position in one of gpsd's lines; ignore all other lines."""
        try:
            fix = msgspec.json.decode(line, type=_Report)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            return
        if fix.kind == "TPV" or fix.devices:
            self._no_receiver_since_us = 0
        elif fix.kind == "DEVICES" and not self._no_receiver_since_us:
            self._no_receiver_since_us = self._clock.now_us()
        self._report_receiver()

        has_fix = fix.kind == "TPV" and fix.mode >= FIX_MODE_MIN
        if not has_fix or fix.lat is None or fix.lon is None:
            return
        self._has_warned = False
        speed_kmh = None if fix.speed is None else fix.speed * KMH_PER_M_PER_S
        self._signals.report_motion((fix.lat, fix.lon), speed_kmh=speed_kmh, heading=fix.track)
