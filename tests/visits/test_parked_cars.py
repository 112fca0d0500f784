"""A parked car is read only when its bill is due, or when something happens to it.

The car park has the product's own intervals, cameras, and a sensor in each bay.
"""

from collections import Counter
from functools import partial
from unittest.mock import patch

import pytest

from ledger_core import TOKEN
from parking_agent import BarrierSettings
from parking_agent.car_parks.bay_sensors import NEWS_WAIT_S
from parking_agent.car_parks.departures import BAY_LEFT_S
from parking_agent.drivers.mqtt_sensor import MqttSensor
from parking_agent.parking_seller import ParkingSeller
from parking_agent.settings import SensorSettings
from tangleway.devices import DeviceMessage
from tangleway.negotiation import Needs, Service, Usage
from tangleway.negotiation.exposure import METER_LATEST_S, RARE_CHUNK_S
from tests.support.parking.camera_park import CAMERA
from tests.support.town.shopper import shopper
from tests.visits import stage
from tests.visits.virtual_time import MINUTE, wait, wait_until

visit = partial(stage.visit, usual=4, drivers=["ocpp16"])  # No station takes part.

PLATES = ("KA-NN 100", "HH-XY 4711", "M-CR 963")


class BaySensor(MqttSensor):
    """Gets its messages from the test instead of a broker."""

    reads = 0

    async def open(self):
        self.send("free")

    def send(self, value):
        self._handle_message(DeviceMessage("bay", value.encode(), is_retained=False))

    async def vehicle_present(self):
        self.reads += 1
        return await super().vehicle_present()


class CarPark:
    """Three parked cars; `reads` counts the readings of each bay's sale."""

    def __init__(self, site):
        self.site, self.reads, self.drivers = site, Counter(), []

    async def fill(self):
        async def counted(seller, terms, read=ParkingSeller.read):
            self.reads[terms.place] += 1
            return await read(seller, terms)

        self.site.stack.enter_context(patch.object(ParkingSeller, "read", counted))
        options = {"broker": "mqtt://127.0.0.1:1", "topic": "bay"}
        sensor = SensorSettings(driver=f"{__name__}:BaySensor", options=options)
        barrier = BarrierSettings(camera=CAMERA)
        settings = {"bays": 3, "slice_s": 300, "entry": barrier, "exit": barrier}
        settings["bay_sensors"] = {f"bay-{number}": sensor for number in (1, 2, 3)}
        await self.site.car_park(settings=settings)

        self.seller = self.site.agent.trade
        self.sensors = self.seller._site.bay_sensors._sensors
        for plate in PLATES:
            self.show(plate, "entry")
            self.drivers.append(await self.site.parker())
            await self.drivers[-1].enter()
            await wait(20)
        assert [each.bay for each in self.seller.cars] == list(self.sensors)
        return self

    @property
    def bills(self):
        return [sale.memory.bill for sale in self.seller._site.sales._sales.values() if sale.visit]

    def show(self, plate, barrier):
        getattr(self.seller._barriers, f"{barrier}_cameras")._lanes[barrier].camera.plate = plate

    async def just_read(self, bay):
        """Wait until a bay's next reading is as far away as it can be."""
        self.reads.clear()
        assert await wait_until(lambda: self.reads[bay], within_s=MINUTE)
        await wait(1)
        self.reads.clear()


@visit()
async def test_parked_cars_and_their_sensors_are_rarely_read(site):
    park = await CarPark(site).fill()
    for sensor in park.sensors.values():
        sensor.send("occupied")
    await wait(MINUTE)

    park.reads.clear()
    chunks = [len(bill.chunks) for bill in park.bills]
    before = [each.reads for each in park.sensors.values()]
    await wait(10 * MINUTE)
    assert park.reads.keys() == park.sensors.keys()
    assert max(park.reads.values()) <= 10 * MINUTE / METER_LATEST_S + 2
    for sensor, earlier in zip(park.sensors.values(), before, strict=True):
        assert sensor.reads - earlier <= 10 * MINUTE / NEWS_WAIT_S
    for bill, earlier in zip(park.bills, chunks, strict=True):
        assert 0 < len(bill.chunks) - earlier <= 10 * MINUTE / RARE_CHUNK_S

    park.sensors["bay-1"].send("free")
    await wait(BAY_LEFT_S + 2)
    assert park.seller.cars[0].seen_leaving_us is not None
    park.show(PLATES[0], "exit")
    await park.drivers[0].leave()


@pytest.mark.parametrize("event", ["bay sensor", "camera", "staff"])
@visit()
async def test_sensor_camera_or_staff_event_triggers_an_immediate_update_of_the_session(
    site, event
):
    park = await CarPark(site).fill()
    await park.just_read("bay-2")

    match event:
        case "bay sensor":
            park.sensors["bay-2"].send("occupied")
        case "camera":
            park.show(PLATES[1], "exit")
            park.drivers[1].drive_up("exit")
        case "staff":
            await park.seller.note_left(park.seller.cars[1], is_let_out=True)
    await wait(1.5)
    assert park.reads["bay-2"]


@visit()
async def test_bill_is_updated_as_soon_as_the_booked_time_ends_not_at_the_next_billing_interval(
    site,
):
    """The buyer of a long stay then renews it, before the price for overstay applies."""
    await site.car_park(has_sensors=False, settings={"slice_s": 300})
    await site.town.grant("anna", 20 * TOKEN)
    same = {"ledger": site.agent._settings.ledger, "network": "pilot"}
    async with shopper(site.town, **same) as anna:
        [advert] = await anna.runtime.discovery.find("car_park", within_s=5)
        session = anna.desk.ask(Service.PARK, Needs(time_s=200), advert, takes_readings=True)
        assert await session.offer()
        assert await session.accept()
        assert await session.begin(0)

        await wait(100)
        assert session.memory.bill.usage.stay_s < 20 < 80 < session.shown_bill.usage.stay_s
        await wait(103)
        assert session.memory.bill.usage == Usage(time_s=200)
        await session.stop("the test is over")
