"""`doctor gate` with an installer who answers by looking at the emulated barriers."""

import json

import aiomqtt
import pytest
from msgspec.structs import replace

from charger_agent import CheckVerdict
from parking_agent.settings import CameraSettings, SensorSettings
from tangleway.cli.doctor import lane_checks
from tangleway.cli.doctor.lane_checks import LaneCheckup, check_lanes
from tangleway.runtime import BrokerSettings
from tests.support.drivers.relay_bench import DETACHED, do, relay_bench
from tests.support.drivers.relay_rig import NORMALLY_CLOSED

KINDS = pytest.mark.parametrize("kind", ["tasmota", "shelly"])

PLATE = "KA-NN 100"


@pytest.fixture
async def bench(monkeypatch):
    monkeypatch.setattr(lane_checks, "DETECTION_TIMEOUT_S", 1.5)
    async with relay_bench() as bench:
        yield bench


async def publish(bench, topic, payload, *, retain=False):
    broker = BrokerSettings(url=bench.url)
    async with aiomqtt.Client(broker.host, broker.port) as client:
        await client.publish(topic, payload, qos=1, retain=retain)


class Installer:
    """Stands at one lane, whose real relay and camera may not be those of its settings."""

    def __init__(self, bench, name, relays, *, agrees=True):
        self._bench = bench
        self._name = name
        self._relay = relays[name]
        self._others = [each for each in relays.values() if each is not self._relay]
        self._agrees = agrees

    async def answer(self, question):
        if "Open it?" in question:
            return self._agrees
        if "onto the loop" in question:
            await do(self._relay, "contact closed")
            update = {"type": "lpr", "camera": self._name, "plate": PLATE}
            await publish(self._bench, "frigate/tracked_object_update", json.dumps(update))
            return True
        if "off the loop" in question:
            await do(self._relay, "contact open")
            return True
        if "plate" in question:
            return PLATE in question
        if "another barrier" in question:
            self._bench.clock.leap(10)
            return any(each.gate.moves for each in self._others)
        if "rise" in question:
            return self._bench.openness_after(self._relay, 2) == 1
        assert "down" in question
        return self._bench.openness_after(self._relay, 10 if "again" in question else 2) == 0


async def problems(bench, relays, *, agrees=True, **settings):
    """Run the doctor, and return the texts of the checks that are not ok, by lane and check."""
    lanes = [
        LaneCheckup(
            name,
            each,
            bench.ports,
            is_exit=name == "exit",
            ask=Installer(bench, name, relays, agrees=agrees).answer,
            report=lambda _: None,
        )
        for name, each in settings.items()
    ]
    await check_lanes(lanes, announce=lambda _: None)
    return {
        f"{lane.name} {check.name}": check.text
        for lane in lanes
        for check in lane.checks
        if check.verdict is not CheckVerdict.OK
    }


def with_camera(bench, settings, name):
    options = {"broker": bench.url, "camera": name}
    return replace(settings, camera=CameraSettings(driver="frigate", options=options))


def device_settings(relay):
    if hasattr(relay, "_config"):
        return dict(relay._config)
    return relay._power_on_state, relay._relays[0].pulse_time, relay.mode


@KINDS
async def test_healthy_lanes_pass_and_keep_their_settings(bench, kind):
    relays = {
        "entry": await bench.relay(kind, "entry", **DETACHED[kind]),
        "exit": await bench.relay(kind, "exit", barriers="exit", **DETACHED[kind]),
    }
    await do(relays["exit"], "relay on")
    before = [device_settings(each) for each in relays.values()]
    found = await problems(
        bench,
        relays,
        entry=with_camera(bench, bench.settings(kind, "entry", loop={}), "entry"),
        exit=bench.settings(kind, "exit", loop={}, opens_on_fault=True),
    )
    assert found == {}
    assert [device_settings(each) for each in relays.values()] == before
    assert [bench.openness_after(each, 600) for each in relays.values()] == [0, 0]


@KINDS
async def test_check_moves_no_barrier_without_the_installers_confirmation(bench, kind):
    relay = await bench.relay(kind, "entry")
    found = await problems(
        bench, {"entry": relay}, agrees=False, entry=bench.settings(kind, "entry")
    )
    assert "not opened" in found["entry direction"]
    assert relay.gate.moves == 0


@KINDS
@pytest.mark.parametrize("opens_on_fault", [True, False])
async def test_swapped_entry_and_exit_are_reported(bench, kind, opens_on_fault):
    relays = {
        "entry": await bench.relay(kind, "entry"),
        "exit": await bench.relay(kind, "exit", **NORMALLY_CLOSED[kind] if opens_on_fault else {}),
    }
    found = await problems(
        bench,
        relays,
        entry=bench.settings(kind, "exit"),
        exit=bench.settings(kind, "entry", opens_on_fault=opens_on_fault),
    )
    assert found == dict.fromkeys(("entry direction", "exit direction"), lane_checks.SWAPPED)


@KINDS
@pytest.mark.parametrize("contact", ["on", "off"])
@pytest.mark.parametrize(("wiring", "right"), [("exit", "true"), ("entry", "false")])
async def test_exit_with_reversed_polarity_is_reported_and_not_moved(
    bench, kind, contact, wiring, right
):
    relay = await bench.relay(kind, "exit", barriers=wiring)
    await do(relay, f"relay {contact}")
    before = bench.openness_after(relay, 10), relay.gate.moves
    settings = bench.settings(kind, "exit", opens_on_fault=right == "false")
    found = await problems(bench, {"exit": relay}, exit=settings)
    assert found["exit direction"].startswith("reversed")
    assert f"set opens_on_fault = {right}" in found["exit direction"]
    assert (bench.openness_after(relay, 600), relay.gate.moves) == before


async def test_induction_loop_with_reversed_polarity_is_reported(bench):
    relay = await bench.relay("shelly", "entry", **DETACHED["shelly"])
    settings = bench.settings("shelly", "entry", loop={"inverted": True})
    found = await problems(bench, {"entry": relay}, entry=settings)
    assert list(found) == ["entry loop"]
    assert found["entry loop"].startswith("reversed")
    assert "set inverted = false" in found["entry loop"]


@pytest.mark.parametrize(("kind", "setting"), [("tasmota", "SwitchMode1"), ("shelly", "in_mode")])
async def test_loop_input_that_switches_the_relay_directly_is_reported(bench, kind, setting):
    relay = await bench.relay(kind, "entry")
    found = await problems(bench, {"entry": relay}, entry=bench.settings(kind, "entry", loop={}))
    assert f"switches its relay, because {setting}" in found["entry loop"]


async def test_input_that_switches_the_relay_is_also_reported_with_a_generic_mqtt_sensor(bench):
    relay = await bench.relay("shelly", "entry")
    options = {"broker": bench.url, "topic": "+/events/rpc", "path": "params.input:0.state"}
    sensor = SensorSettings(driver="mqtt", options=options)
    settings = replace(bench.settings("shelly", "entry"), sensor=sensor)
    found = await problems(bench, {"entry": relay}, entry=settings)
    assert found == {"entry input": lane_checks.INPUT_SWITCHES}


@pytest.mark.parametrize(
    ("state", "text"), [("ON", "no camera 'entyr': set the option"), ("", "no plate came from")]
)
async def test_misspelt_camera_name_is_reported(bench, state, text):
    relay = await bench.relay("shelly", "entry", **DETACHED["shelly"])
    if state:
        await publish(bench, "frigate/entry/detect/state", state, retain=True)
    settings = with_camera(bench, bench.settings("shelly", "entry", loop={}), "entyr")
    found = await problems(bench, {"entry": relay}, entry=settings)
    assert list(found) == ["entry camera"]
    assert text in found["entry camera"]
