"""A meter that answers by HTTP leaves to the outlets what the building does not use."""

import asyncio
import json
import random
from collections.abc import AsyncIterator

import pytest
import structlog

from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity, MeterSettings
from tangleway.runtime import SystemClock, end_tasks
from tests.support.patience import until

PHASES_W = {"active_power_l1_w": 1_000, "active_power_l2_w": 4_000, "active_power_l3_w": -500}
"""Fields of HomeWizard's local API, version 1, at `/api/v1/data`."""


class Device:
    """A HomeWizard P1 meter."""

    status = "200 OK"

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer one request."""
        asked = await reader.readuntil(b"\r\n\r\n")
        assert asked.startswith(b"GET /api/v1/data ")
        text = json.dumps({"wifi_strength": 80, "active_power_w": 4_500, **PHASES_W})
        head = f"HTTP/1.1 {self.status}\r\nContent-Length: {len(text)}\r\nConnection: close\r\n\r\n"
        writer.write((head + text).encode())
        await writer.drain()
        writer.close()


@pytest.fixture
async def device() -> AsyncIterator[tuple[Device, str]]:
    """Return a device, and its address."""
    device = Device()
    async with await asyncio.start_server(device.answer, "127.0.0.1", 0) as server:
        yield device, f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/api/v1/data"


def connection(**options: object) -> tuple[BuildingMeter, ImportCapacity]:
    """Return a meter at a connection of 100 kW, and what it leaves."""
    clock = SystemClock()
    capacity = ImportCapacity(100_000, clock=clock)
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    settings = MeterSettings(driver="http", options=dict(options), silent_w=5_000)
    return BuildingMeter(settings, capacity, setup=setup, outlets_w=lambda: 0), capacity


async def test_available_power_follows_the_most_loaded_phase(device: tuple[Device, str]) -> None:
    """The other two carry as much in the worst case."""
    meter, capacity = connection(url=device[1], phase_paths=list(PHASES_W))
    assert capacity.power_w() == 5_000
    following = asyncio.create_task(meter.run())
    await until(lambda: capacity.power_w() == 100_000 - 3 * 4_000)
    await end_tasks(following)


@pytest.mark.heavy
async def test_http_403_is_logged_once_and_polling_continues(device: tuple[Device, str]) -> None:
    """An owner who has not enabled the local API learns so, and needs no restart."""
    device[0].status = "403 Forbidden"
    with structlog.testing.capture_logs() as reported:
        meter, capacity = connection(url=device[1], path="active_power_w", every_s=1)
        following = asyncio.create_task(meter.run())
        await until(lambda: any("answers 403" in each.get("reason", "") for each in reported))
        device[0].status = "200 OK"
        await until(lambda: capacity.power_w() == 100_000 - 4_500)
        await end_tasks(following)
    assert sum(each["event"] == "the meter does not answer" for each in reported) == 1
