"""One driver for OCPP 2.0.1 and 2.1: the choice of a version, and the frames that 2.1 adds."""

import asyncio
import json
from contextlib import asynccontextmanager

import pytest
from websockets.asyncio.client import connect

from charger_agent import SharedParts
from charger_agent.drivers.ocpp.connection import csms_proxy
from charger_agent.drivers.ocpp.v201.charging_station import Ocpp201Charger
from tests.support.drivers.setups import driver_setup
from tests.support.processes.ocpp_central import central
from tests.support.processes.servers import PATIENCE_S, free_port

pytestmark = pytest.mark.heavy

OLD, NEW = "ocpp2.0.1", "ocpp2.1"
BOOT = {"reason": "PowerUp", "chargingStation": {"vendorName": "V", "model": "M"}}


@asynccontextmanager
async def site(**options):
    """Open a driver, and yield a function that connects a station with some versions."""
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    options = {"station": "CP1", "listen": url, "contact_after_s": 600} | options
    charger = Ocpp201Charger(driver_setup(options=options, shared=SharedParts()))
    await charger.open()
    try:
        async with asyncio.timeout(PATIENCE_S):
            yield lambda *offered: connect(f"{url}/CP1", subprotocols=offered, proxy=None)
    finally:
        await charger.close()


async def ask(socket, *frame):
    await socket.send(json.dumps(frame))
    return json.loads(await socket.recv())


async def test_each_connection_gets_the_newest_version_and_its_schemas():
    long_id = {"idToken": {"idToken": "A" * 255, "type": "ISO14443"}}
    async with site() as dial:
        for offered, chosen, kind in [([OLD, NEW], NEW, 3), ([OLD], OLD, 4), ([NEW], NEW, 3)]:
            async with dial("ocpp1.6", *offered) as socket:
                assert socket.subprotocol == chosen
                assert (await ask(socket, 2, "a", "Authorize", long_id))[0] == kind


@pytest.mark.parametrize("spoken", [OLD, NEW])
async def test_upstream_csms_determines_the_ocpp_version_of_the_station(spoken):
    async with (
        central(spoken) as theirs,
        site(forward=theirs.url) as dial,
        dial(NEW, OLD) as socket,
    ):
        assert socket.subprotocol == spoken
        await ask(socket, 2, "a", "BootNotification", BOOT)
        assert await theirs.event_log.heard("BootNotification") == [BOOT]


async def test_station_is_reconnected_with_the_upstream_csms_version_once_that_is_online(
    monkeypatch,
):
    monkeypatch.setattr(csms_proxy, "DIAL_AGAIN_S", 0.01)
    port = free_port()
    async with site(forward=f"ws://127.0.0.1:{port}/ocpp") as dial, dial(NEW, OLD) as first:
        assert first.subprotocol == OLD
        async with central(NEW, port):
            await first.wait_closed()
        async with dial(NEW, OLD) as second:
            assert second.subprotocol == NEW


@pytest.mark.parametrize(
    ("version", "frame", "code"),
    [
        (NEW, [2, "a", "BatterySwap", {}], "NotSupported"),
        (OLD, [2, "a", "BatterySwap", {}], "NotImplemented"),
        (NEW, [2, "a", "Dance", {}], "NotImplemented"),
        (OLD, [6, "a", "NotifyPeriodicEventStream", {}], "MessageTypeNotSupported"),
    ],
)
async def test_unsupported_action_or_message_type_gets_the_versions_error_code(
    version, frame, code
):
    async with site() as dial, dial(version) as socket:
        assert (await ask(socket, *frame))[:3] == [4, "a", code]


async def test_one_way_and_unknown_frames_get_no_answer():
    async with site() as dial, dial(NEW) as socket:
        for frame in (
            [6, "a", "NotifyPeriodicEventStream", {}],
            [5, "b", "GenericError", "", {}],
            [6],
            [7, "d", "Later", {}],
        ):
            await socket.send(json.dumps(frame))
        assert (await ask(socket, 2, "c", "Heartbeat", {}))[:2] == [3, "c"]


async def test_an_invalid_answer_is_reported_to_the_station():
    async with site(contact_after_s=0) as dial, dial(NEW) as socket:
        number = json.loads(await socket.recv())[1]
        assert (await ask(socket, 3, number, {}))[:3] == [
            5,
            number,
            "OccurrenceConstraintViolation",
        ]
