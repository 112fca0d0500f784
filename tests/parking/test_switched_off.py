"""A barrier that is switched off: screen, status, metrics and refusal name the same cause."""

import asyncio
from contextlib import ExitStack
from unittest import mock

import pytest

from tangleway.lab.fakes import find_fake, obey
from tangleway.negotiation import Needs, Service
from tests.parking.bench import car, play
from tests.support.chargers.four_places import four_places
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.chargers.mqtt_site import MQTT_CLIENTS, URL
from tests.support.drivers.setups import fake_setup

NOTICED_S = 60.0
"""How long it may take until the car park knows. [s]"""


@pytest.mark.parametrize(("kind", "option"), [("shelly", "prefix"), ("tasmota", "topic")])
def test_screen_status_metrics_and_refusal_name_the_same_cause_for_an_offline_barrier(kind, option):
    """No bay is offered behind the barrier, and one alert says what to do about it."""
    found = {}

    async def switch_off(bench):
        relay = find_fake(kind).load()(fake_setup(URL, name="way-in", clock=bench.clock))
        running = asyncio.create_task(relay.run())
        await bench.until(lambda: bench.backend and bench.backend._entry._is_prepared)
        await obey("cut", relay.controls)
        await bench.until(lambda: bench.backend._entry.outage, NOTICED_S)
        needs = Needs(time_s=3_600)
        found.update(
            four_places(bench.runtime, bench.backend, Service.PARK, needs, role="car_park")
        )
        running.cancel()

    broker = MemoryBroker()
    with ExitStack() as stack:
        for module in MQTT_CLIENTS:
            stack.enter_context(mock.patch(f"{module}.client_of", broker.client_of))
            stack.enter_context(mock.patch(f"{module}.cut_client", cut_client))
        entry = {"driver": kind, "options": {"broker": URL, option: "way-in"}}
        play(
            car("anna", 1, steps=[{"step": "drive", "to": "here"}]), script=switch_off, entry=entry
        )
    [alert] = found["alerts"]
    assert "'way-in' is offline, says the broker: check its power" in alert
    assert "3 bays out of service" in found["screen"]
    assert found["does"] == "0 free, 3 out of service"
    assert f"mill: {alert}" in found["status"]
    assert "bays      0 free, 0 taken, 3 out of service" in found["status"]
    assert found["document"] == [alert]
    assert found["places"] == {"faulted": 3}
    cause = f"gate 'entry': {alert.removeprefix('entry: ')}"
    assert found["metrics"] == [cause]
    assert found["refusal"] == f"the entry is out of service: {cause.rpartition(': ')[0]}"
