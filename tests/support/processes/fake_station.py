"""A fake station that lives for the length of a block."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from types import MappingProxyType

from tangleway.lab.fakes.ocpp16 import FakeOcpp16
from tangleway.lab.fakes.ocpp21 import FakeOcpp21
from tangleway.lab.fakes.ocpp201 import FakeOcpp201
from tangleway.runtime import Clock, SystemClock
from tests.support.drivers.setups import fake_setup

SPEED = 600.0
"""Simulated seconds in a real second: ten minutes of charging take a second."""

KINDS: dict[str, type[FakeOcpp16 | FakeOcpp201]] = {
    "ocpp1.6": FakeOcpp16,
    "ocpp2.0.1": FakeOcpp201,
    "ocpp2.1": FakeOcpp21,
}
"""The fakes by subprotocol."""


@asynccontextmanager
async def fake_station(
    protocol: str,
    url: str,
    *,
    name: str = "CP1",
    clock: Clock | None = None,
    power_w: int = 22_000,
    options: Mapping[str, object] = MappingProxyType({}),
) -> AsyncIterator[FakeOcpp16 | FakeOcpp201]:
    """Run a fake station; at the end of the block it vanishes, and what it said is checked."""
    setup = fake_setup(
        url,
        name=name,
        clock=clock or SystemClock(speed=SPEED),
        power_w=power_w,
        options={key: str(value) for key, value in options.items()},
    )
    station = KINDS[protocol](setup)
    running = asyncio.create_task(station.run())
    try:
        yield station
    finally:
        running.cancel()
        await asyncio.wait({running})
        if not running.cancelled():
            running.result()
    assert station.link.complaints == []
