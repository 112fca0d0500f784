"""Each driver of a relay passes the suite, with its fake and a real mosquitto."""

from collections.abc import AsyncIterator
from typing import ClassVar

import pytest

from parking_agent.drivers import outage_of, relay_gate, trouble_of
from tangleway.lab.driver_suite.gate_suite import GateDriverSuite, GateRig
from tangleway.lab.fakes import obey
from tests.support.drivers.relay_rig import NORMALLY_CLOSED, RelayRig, on_bench
from tests.support.patience import until


@pytest.mark.parametrize("kind", ["tasmota", "shelly"])
@pytest.mark.parametrize("sensor", ["", "mqtt"])
async def test_offline_relay_is_reported_before_a_car_arrives(
    kind: str, sensor: str, mosquitto_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The owner sees cause and remedy, buyers only the cause. The alert clears on reconnect."""
    monkeypatch.setattr(relay_gate, "MONITOR_INTERVAL_S", 0.05)
    rig = RelayRig(kind, mosquitto_url, sensor=sensor, options={"answer_s": 0.3})
    async with on_bench(rig):
        await obey("cut", rig.fake.controls)
        await until(lambda: outage_of(rig.driver), "the outage")
        assert outage_of(rig.driver) in trouble_of(rig.driver)
        assert "is offline, says the broker: check its power" in trouble_of(rig.driver)
        assert ": check" not in outage_of(rig.driver)
        await obey("join", rig.fake.controls)
        await until(lambda: not outage_of(rig.driver), "its end")


class RelaySuite(GateDriverSuite):
    """What the relays have in common: an entry, an exit that opens on fault, one with a sensor."""

    kind: str
    device: ClassVar[dict[str, str]] = {}

    @pytest.fixture(
        params=[(False, ""), (True, "chirpstack"), (False, "mqtt")],
        ids=["entry", "exit-chirpstack", "entry-mqtt-sensor"],
    )
    async def rig(
        self, request: pytest.FixtureRequest, mosquitto_url: str
    ) -> AsyncIterator[GateRig]:
        """Return an open driver."""
        opens_on_fault, sensor = request.param
        device = (NORMALLY_CLOSED[self.kind] if opens_on_fault else {}) | self.device
        rig = RelayRig(
            self.kind, mosquitto_url, opens_on_fault=opens_on_fault, sensor=sensor, device=device
        )
        async with on_bench(rig):
            yield rig


class TestTasmota(RelaySuite):
    """The driver of relays with Tasmota."""

    kind = "tasmota"


class TestOldTasmota(RelaySuite):
    """The same driver before a release in which each question on `Power` ends the pulse."""

    kind = "tasmota"
    device: ClassVar[dict[str, str]] = {"version": "6.2.1"}


class TestShelly(RelaySuite):
    """The driver of Shelly relays."""

    kind = "shelly"
