"""Number plate cameras behind a real mosquitto."""

import asyncio
import random
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import aiomqtt
import msgspec
import pytest

from parking_agent import BarrierSettings, DevicePorts, SensorSetup
from parking_agent.drivers import load_camera
from parking_agent.drivers.plate_cameras import PlateCamera
from parking_agent.parking_seller import ParkingSeller
from parking_agent.settings import CameraSettings
from tangleway.negotiation import DialogueEnd, Needs, Service, Terms
from tangleway.runtime import BrokerSettings, SystemClock, UnknownDriverError
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.parking.loop_gate import LOOP_GATE
from tests.support.patience import until
from tests.support.town.shops import car_park


class FakeFrigate:
    """Publishes what Frigate 0.18 does.

    Sources: `frigate/data_processing/common/license_plate/mixin.py`, `frigate/comms/mqtt.py` and
    `docs/docs/integrations/mqtt.md` of github.com/blakeblackshear/frigate at e3fa70189.
    """

    def __init__(self, client: aiomqtt.Client, url: str) -> None:
        self.client, self.prefix = client, uuid.uuid4().hex
        self._url = url

    def options(self, camera: str) -> dict[str, str]:
        return {"broker": self._url, "prefix": self.prefix, "camera": camera}

    async def publish(self, topic: str, payload: bytes | str, *, retain: bool = False) -> None:
        await self.client.publish(f"{self.prefix}/{topic}", payload, qos=1, retain=retain)

    async def reads(self, camera: str, plate: object, *, retain: bool = False) -> None:
        update = {
            "type": "lpr",
            "name": None,
            "plate": plate,
            "score": 0.97,
            "id": "1780000000.120391-k3x9qa",
            "camera": camera,
            "timestamp": 1_780_000_001.5,
            "plate_box": [640, 410, 770, 452],
        }
        await self.publish("tracked_object_update", msgspec.json.encode(update), retain=retain)


@pytest.fixture
async def frigate(mosquitto_url: str) -> AsyncIterator[FakeFrigate]:
    broker = BrokerSettings(url=mosquitto_url)
    async with aiomqtt.Client(broker.host, broker.port) as client:
        yield FakeFrigate(client, mosquitto_url)


def new_camera(driver: str, options: dict[str, str]) -> PlateCamera:
    setup = SensorSetup(gate="in", options=options, clock=SystemClock(), random=random.Random(1))
    return load_camera(driver)(setup)


@asynccontextmanager
async def connected(driver: str, options: dict[str, str]) -> AsyncIterator[PlateCamera]:
    camera = new_camera(driver, options)
    assert not camera.is_online
    await camera.open()
    try:
        await until(lambda: camera.is_online, "the connection")
        yield camera
    finally:
        await camera.close()


async def taken(camera: PlateCamera, frigate: FakeFrigate) -> str:
    """Return a camera's plate after all messages so far, which a change of status follows."""
    await frigate.publish("available", "offline")
    await until(lambda: not camera.is_online, "the last will")
    await frigate.publish("available", "online")
    await until(lambda: camera.is_online, "the return")
    return camera.take_plate()


async def test_frigate_driver_returns_only_new_plates_of_its_own_camera(
    frigate: FakeFrigate,
) -> None:
    await frigate.reads("in", "OLD123", retain=True)
    async with connected("frigate", frigate.options("in")) as camera:
        await frigate.reads("out", "OTHER123")
        await frigate.reads("in", ["NO", "TEXT"])
        for payload in (b'{"type": "face", "camera": "in", "name": "Anna"}', b"\xff[", b"[]"):
            await frigate.publish("tracked_object_update", payload)
        assert await taken(camera, frigate) == ""

        await frigate.reads("in", "KANN100")
        assert (await taken(camera, frigate), camera.take_plate()) == ("KANN100", "")

        await frigate.publish("in/status/detect", "disabled")
        await until(lambda: not camera.is_online, "the camera's status")


@pytest.mark.parametrize(
    ("path", "payload", "plate"),
    [
        ("results.0.plate", '{"results": [{"plate": "kann100"}]}', "kann100"),
        ("results.0.plate", '{"results": []}', ""),
        ("", "KA NN 100", "KA NN 100"),
        ("", "12E45", "12E45"),
        ("", "Unknown", ""),
        ("", "Unlicensed", ""),
        ("", '{"plate": "kann100"}', ""),
    ],
)
async def test_mqtt_camera_driver_reads_plates_from_a_configured_topic_and_path(
    frigate: FakeFrigate, mosquitto_url: str, path: str, payload: str, plate: str
) -> None:
    topics = {"topic": f"{frigate.prefix}/plates", "status_topic": f"{frigate.prefix}/available"}
    async with connected("mqtt", {"broker": mosquitto_url, "path": path, **topics}) as camera:
        await frigate.publish("plates", payload)
        assert await taken(camera, frigate) == plate


def test_missing_camera_option_raises_an_error_that_names_it() -> None:
    with pytest.raises(UnknownDriverError, match="missing required field `camera`"):
        new_camera("frigate", {})


async def test_exit_opens_only_for_the_car_whose_plate_the_camera_read_at_the_entry(
    frigate: FakeFrigate,
) -> None:
    def barrier(camera: str) -> BarrierSettings:
        settings = CameraSettings(driver="frigate", options=frigate.options(camera))
        return BarrierSettings(driver=LOOP_GATE, camera=settings, opens_on_fault=False)

    ports = DevicePorts(clock=SystemClock(), random=random.Random(1), secret=b"k")
    settings = car_park(entry=barrier("in"), exit=barrier("out"))
    seller = ParkingSeller(settings, ports, account=bytes(32))

    async def enters(number: int, plate: str) -> Terms:
        memory = memory_of(Service.PARK, Needs(time_s=3_600), number)
        terms = agreed(memory, seller.offer_or_refuse(memory, call_of(memory), None))
        seller.reserve_or_refuse(terms)
        await asyncio.gather(seller.arrived(memory), frigate.reads("in", plate))
        await seller.deliver(terms, 0)
        return terms

    await seller.open()
    try:
        await until(lambda: not seller.faults, "both cameras")
        seller.gates["entry"].vehicle_comes()
        anna, ben = await enters(1, "KANN100"), await enters(2, "HHXY4711")

        way_out = seller.gates["exit"]
        way_out.vehicle_comes()
        await frigate.reads("out", "KANN1OO")
        await until(lambda: bool(seller.cars_at_exit), "the plate")
        await seller.free(ben, DialogueEnd.SETTLED)
        assert way_out.pulses == 0

        await seller.free(anna, DialogueEnd.SETTLED)
        way_out.vehicle_leaves()
        await until(lambda: len(seller.cars) == 1, "the end of her stay")
        assert (way_out.pulses, seller.cars[0].stay) == (1, ben.dialogue)
    finally:
        await seller.close()
