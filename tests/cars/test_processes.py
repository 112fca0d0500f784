"""Cars at sellers that are real processes, with signals from a real gpsd and a real Mosquitto."""

import asyncio
import os
import sys
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from datetime import UTC, datetime
from functools import reduce
from operator import xor

import aiomqtt
import pytest
import pytest_asyncio

import tangleway as tw
from tangleway.cli.example import examples_folder
from tangleway.lab.street import EmulatedStreet, location_at
from tangleway.runtime import SystemClock
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.processes.servers import free_port

pytestmark = [pytest.mark.heavy, pytest.mark.asyncio(loop_scope="module")]

PLATE, CLOCK = "M-AN 4711", SystemClock()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def street(tmp_path_factory):
    """Its site advertises a port of a router, which counts the connections that it forwards."""
    inside, forwarded = free_port(), []

    async def copy(reader, writer):
        with closing(writer), suppress(OSError):
            while data := await reader.read(4_096):
                writer.write(data)

    async def forward(from_car, to_car):
        from_site, to_site = await asyncio.open_connection("127.0.0.1", inside)
        forwarded.append(to_site)
        await asyncio.gather(copy(from_car, to_site), copy(from_site, to_car))

    async with await asyncio.start_server(forward, "127.0.0.1", 0) as router:
        mill = {
            "listen": f"tcp://127.0.0.1:{inside}",
            "public_endpoint": f"tcp://127.0.0.1:{router.sockets[0].getsockname()[1]}",
        }
        runs, settings = tmp_path_factory.mktemp("street"), examples_folder() / "drive"
        async with EmulatedStreet.open(settings, runs=runs, changes={"mill": mill}) as street:
            street.forwarded = forwarded
            yield street


async def until(condition):
    async with asyncio.timeout(90):
        while not condition():
            await CLOCK.sleep(0.1)


@asynccontextmanager
async def running(*words):
    process = await asyncio.create_subprocess_exec(
        *map(str, words), stdin=asyncio.subprocess.DEVNULL, stdout=asyncio.subprocess.PIPE
    )
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        await process.communicate()


async def test_python_api_buys_a_charge_from_a_site_behind_a_forwarded_port(street):
    async with tw.Vehicle.open(card=await street.new_card("stack"), sellers=street.sellers) as car:
        street.plug_in(3)
        bought = await car.charge("mill", energy="10 Wh")
    street.unplug(3)
    assert (bought.place, bought.receipt.is_file()) == ("3", True)
    assert bought.paid in {0.0036, 0.004}, "the stop is timed, and the meter counts whole Wh"
    assert street.forwarded


def nmea(place, *, knots):
    """Return a receiver's sentences about a car that heads east."""
    now = datetime.now(UTC)
    north, east = (int(each) * 100 + each % 1 * 60 for each in place)
    time, position = f"{now:%H%M%S.%f}"[:9], f"{north:010.5f},N,{east:011.5f},E"
    bodies = (
        f"GPGGA,{time},{position},1,08,0.9,500.0,M,46.9,M,,",
        f"GPRMC,{time},A,{position},{knots},90.0,{now:%d%m%y},,,A",
    )
    return "".join(f"${each}*{reduce(xor, each.encode()):02X}\r\n" for each in bodies).encode()


async def test_car_with_generated_settings_pays_a_toll_from_gpsd_positions(street, server_program):
    file, port, gate = street.folder / "car.toml", free_port(), street.barriers["gate"]
    command = (sys.executable, "-m", "tangleway", "vehicle", file)
    options = ("--from-card", await street.new_card("owner"), "--seller", "bridge")
    async with running(*command, *options, "--plate", PLATE) as writing:
        assert await writing.wait() == 0
        printed = os.fsdecode(await writing.stdout.read())
    assert "remove the # before it" in printed
    assert all(each in printed for each in street.sellers)
    text = file.read_text()
    assert [f'# "{each}",' in text for each in sorted(street.sellers)] == [False, True, True]
    file.write_text(text.replace(":2947", f":{port}"))

    async def receiver(_, writer):
        with closing(writer):
            while not writer.is_closing():
                writer.write(nmea(gate, knots=0))
                await CLOCK.sleep(0.3)

    async with AsyncExitStack() as stack:
        enter = stack.enter_async_context
        device = (await enter(await asyncio.start_server(receiver, "127.0.0.1", 0))).sockets[0]
        source = f"tcp://127.0.0.1:{device.getsockname()[1]}"
        await enter(running(server_program("gpsd"), "-N", "-n", "-b", "-S", port, source))
        await street.see({PLATE: gate})
        car = await enter(running(*command))
        async with asyncio.timeout(90):
            assert b"The car is ready" in await car.stdout.readline()
            assert "Paid 2.50 € for the toll at bridge" in os.fsdecode(await car.stdout.readline())
        await until(lambda: street.is_open("gate"))
    assert car.returncode == 0


async def test_live_teslamate_messages_trigger_purchases_but_retained_ones_do_not(
    street, server_program
):
    lines, entry = [], street.barriers["entry"]
    async with AsyncExitStack() as stack:
        broker = stack.enter_context(MosquittoServer(server_program("mosquitto")))
        mqtt = await stack.enter_async_context(aiomqtt.Client("127.0.0.1", broker.port))

        async def publish(**values):
            for key, value in values.items():
                await mqtt.publish(f"teslamate/cars/1/{key}", str(value), qos=1, retain=True)

        await publish(latitude=entry[0], longitude=entry[1], speed=0, heading=90)
        await publish(plugged_in="true", charging_state="NoPower", battery_level=40)
        await street.see({PLATE: entry})
        street.plug_in(1)
        settings = {"plate": PLATE, "data": {"source": "teslamate", "broker": broker.url}}
        card = await street.new_card("tesla")
        await stack.enter_async_context(
            tw.Vehicle.open(card=card, sellers=street.sellers, tell=lines.append, **settings)
        )
        await CLOCK.sleep(6)
        await until(lambda: bool(lines))
        assert ["has sent only old values" in each for each in lines] == [True]
        lines.clear()

        await publish(plugged_in="false", charging_state="Disconnected")
        await publish(longitude=location_at(199)[1])
        await until(lambda: street.is_open("entry"))
        await publish(longitude=location_at(260)[1], speed="")
        street.plug_in(2)
        await publish(plugged_in="true", charging_state="NoPower")
        await until(lambda: street.is_charging(2))
        street.unplug(2)
        await until(lambda: len(lines) == 3)
    assert street.charged_wh(1) == 0
