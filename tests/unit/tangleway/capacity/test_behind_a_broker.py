"""A meter and a relay contact behind an MQTT broker say what a site may draw."""

import asyncio
import random
from collections.abc import AsyncIterator
from typing import Any

import aiomqtt
import pytest

from tangleway.capacity import (
    BuildingMeter,
    ConnectionSetup,
    ImportCapacity,
    MeterSettings,
    OperatorLink,
    OperatorSettings,
)
from tangleway.lab.fakes import find_fake
from tangleway.runtime import BrokerSettings, SystemClock, embedded_broker, end_tasks
from tests.support.drivers.setups import fake_setup
from tests.support.patience import until


@pytest.fixture
async def broker() -> AsyncIterator[str]:
    """Return the address of a broker."""
    async with embedded_broker() as url:
        yield url


def made(options: dict[str, Any]) -> tuple[ImportCapacity, ConnectionSetup]:
    """Return a connection of 100 kW, and what a driver at it is made from."""
    clock = SystemClock()
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    return ImportCapacity(100_000, clock=clock), setup


@pytest.mark.parametrize("device", ["shelly", "tasmota"])
async def test_grid_operators_relay_contact_limits_site_power_over_mqtt(
    broker: str, device: str
) -> None:
    """The failsafe limit holds until the device has reported."""
    name = {"shelly": "prefix", "tasmota": "topic"}[device]
    options = {"broker": broker, name: "box", "limit_w": 20_000}
    capacity, setup = made(options)
    settings = {"shelly": {}, "tasmota": {"switch_mode": "16"}}[device]
    fake = find_fake(device).load()(fake_setup(broker, name="box", options=settings))
    link = OperatorLink(OperatorSettings(driver=device, options=options), capacity, setup=setup)
    assert capacity.power_w() == 4_200
    running = [asyncio.create_task(each.run()) for each in (fake, link)]
    await until(lambda: capacity.power_w() == 100_000, "an open contact")
    await fake.controls["contact"].act(["closed"])
    await until(lambda: capacity.power_w() == 20_000, "a closed one")
    await end_tasks(*running)


async def test_mqtt_meter_limits_the_outlets_to_what_the_building_does_not_use(broker: str) -> None:
    """Any topic works: here JSON in kilowatts, with negative values for imports."""
    options = {
        "broker": broker,
        "topic": "house/meter",
        "path": "grid.power",
        "unit": "kW",
        "inverted": True,
    }
    capacity, setup = made(options)
    settings = MeterSettings(options=options, silent_w=5_000)
    meter = BuildingMeter(settings, capacity, setup=setup, outlets_w=lambda: 10_000)
    assert capacity.power_w() == 5_000
    following = asyncio.create_task(meter.run())
    place = BrokerSettings(url=broker)
    async with aiomqtt.Client(place.host, place.port) as client:

        async def is_answering() -> bool:
            await client.publish("house/meter", '{"grid": {"power": -42.5}}')
            return capacity.power_w() == 100_000 - 42_500 + 10_000

        await until(is_answering)
        await client.publish("house/meter", f'{{"grid": {{"power": {10**400}}}}}')  # Beyond floats.
        await client.publish("house/meter", '{"grid": {"power": -52.5}}')
        await until(lambda: capacity.power_w() == 100_000 - 52_500 + 10_000)
    await end_tasks(following)
