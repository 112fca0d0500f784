"""Lanes with relays as they leave the factory: loops at their inputs, reboots and long uptimes."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from parking_agent import DriverError
from parking_agent.barriers import vehicle_seen
from parking_agent.drivers import relay_loops, trouble_of
from parking_agent.held_open import CLOSES_AGAIN, HeldOpen
from parking_agent.settings import SensorSettings
from tangleway.capacity.relay_contact import TasmotaContact
from tests.support.drivers.relay_bench import DETACHED, do, relay_bench
from tests.support.drivers.relay_rig import NORMALLY_CLOSED, OPTION
from tests.support.patience import until

KINDS = pytest.mark.parametrize("kind", ["tasmota", "shelly"])


@pytest.fixture
async def bench(monkeypatch):
    monkeypatch.setattr(relay_loops, "POLL_INTERVAL_S", 0.2)
    async with relay_bench() as bench:
        yield bench


async def until_seen(gate, expected: bool | None) -> None:
    async def is_expected() -> bool:
        return await vehicle_seen(gate) is expected

    await until(is_expected)


@pytest.mark.parametrize(
    ("days", "version"), [("10", "14.2.0"), ("30", "14.2.0"), ("49", "14.2.0"), ("30", "6.2.1")]
)
async def test_long_tasmota_uptime_does_not_change_the_pulse_length(bench, days, version):
    relay = await bench.relay("tasmota", uptime_days=days, version=version)
    gate = await bench.connect(bench.settings("tasmota"))
    await gate.pulse_open(5)
    assert 0 < relay.gate.remaining_s <= 5
    assert not trouble_of(gate)


@pytest.mark.parametrize(
    ("kind", "device"), [*DETACHED.items(), ("tasmota", {"switch_mode": "15"})], ids=str
)
async def test_loop_state_is_read_at_startup_and_does_not_open_the_barrier(bench, kind, device):
    relay = await bench.relay(kind, **device)
    await do(relay, "contact closed")
    gate = await bench.connect(bench.settings(kind, loop={}))
    assert await vehicle_seen(gate) is True
    await do(relay, "contact open")
    await until_seen(gate, expected=False)
    assert (relay.gate.moves, trouble_of(gate)) == (0, "")


async def test_a_tasmota_input_that_setoption114_detaches_raises_no_alert(bench):
    relay = await bench.relay("tasmota")
    await relay._run_command("setoption114", "1")
    gate = await bench.connect(bench.settings("tasmota", loop={}))
    await do(relay, "contact closed")
    await until_seen(gate, expected=True)
    assert (relay.gate.moves, trouble_of(gate)) == (0, "")


@pytest.mark.parametrize(
    ("kind", "remedy"), [("tasmota", "`SwitchMode1 16`"), ("shelly", "set in_mode to detached")]
)
async def test_an_input_that_switches_its_relay_raises_an_alert_until_corrected(
    bench, kind, remedy
):
    relay = await bench.relay(kind)
    gate = await bench.connect(bench.settings(kind, loop={}))
    assert remedy in trouble_of(gate)
    await do(relay, "contact closed")
    assert relay.gate.moves == 1, "the factory's setting stays"
    await do(relay, "contact open")
    if kind == "tasmota":
        relay.mode = 16
    else:
        relay._config["in_mode"] = "detached"
    await until(lambda: not trouble_of(gate))


@pytest.mark.parametrize(
    ("kind", "device", "options", "is_seen"),
    [
        ("shelly", {}, {}, True),
        ("tasmota", {"switch_mode": "16"}, {}, True),
        ("tasmota", {"switch_mode": "15"}, {}, False),
        ("tasmota", {"switch_mode": "15"}, {"present": ["OFF"], "absent": ["ON"]}, True),
    ],
    ids=str,
)
async def test_an_mqtt_sensor_at_the_relays_input_is_polled_and_keeps_its_polarity(
    bench, kind, device, options, is_seen
):
    relay = await bench.relay(kind, **device)
    await do(relay, "contact closed", "relay off")
    place = {
        "shelly": {"topic": "gate/events/rpc", "path": "params.input:0.state"},
        "tasmota": {"topic": "tele/gate/SENSOR", "path": "Switch1"},
    }[kind]
    sensor = SensorSettings(driver="mqtt", options={"broker": bench.url, **place, **options})
    gate = await bench.connect(replace(bench.settings(kind), sensor=sensor))
    assert await vehicle_seen(gate) is is_seen
    assert ("in_mode" in trouble_of(gate)) == (not device)


@KINDS
async def test_loop_state_is_unknown_while_its_device_is_offline(bench, kind):
    relay = await bench.relay(kind)
    loop = await bench.relay(kind, "loop", **DETACHED[kind])
    settings = bench.settings(kind, loop={OPTION[kind]: "loop"})
    gate = await bench.connect(settings)
    assert await vehicle_seen(gate) is False

    await do(loop, "off")
    await until_seen(gate, expected=None)
    assert "vehicle sensor" in trouble_of(gate)
    await gate.pulse_open(5)
    assert relay.gate.moves == 1

    await do(loop, "contact closed", "on")
    await until_seen(gate, expected=True)
    assert not trouble_of(gate)


@pytest.mark.parametrize(("kind", "option"), [("shelly", "input"), ("tasmota", "switch")])
async def test_loop_state_is_unknown_if_the_configured_input_does_not_exist(
    bench, monkeypatch, kind, option
):
    relay = await bench.relay(kind, **DETACHED[kind])
    gate = await bench.connect(bench.settings(kind, loop={option: 2}))
    assert await vehicle_seen(gate) is None
    assert "reports no" in trouble_of(gate)
    assert relay.gate.moves == 0


@pytest.mark.parametrize(("mode", "limit_w"), [("16", 4_200), ("15", None)])
async def test_grid_operator_contact_polarity_follows_the_tasmota_switch_mode(bench, mode, limit_w):
    relay = await bench.relay("tasmota", switch_mode=mode)
    await do(relay, "contact closed")
    options = {"broker": bench.url, "topic": "gate", "limit_w": 4_200}
    setup = SimpleNamespace(options=options, **vars(bench.ports))
    limits = []
    bench.spawn(TasmotaContact(setup).run(SimpleNamespace(beat=lambda: None, say=limits.append)))
    await until(lambda: bool(limits))
    assert limits[0] == limit_w


@KINDS
async def test_fail_open_exit_reports_a_fault_until_its_relay_is_first_switched_on(bench, kind):
    relay = await bench.relay(kind, barriers="exit")
    park = await bench.car_park(exit=bench.settings(kind, opens_on_fault=True))
    assert "switch it on" in park.faults["exit"]
    with pytest.raises(DriverError, match="switch it on"):
        await park.open_by_hand("exit")
    assert bench.openness_after(relay, 10) == 1

    await do(relay, "relay on")
    await until(lambda: not park.faults)
    assert bench.openness_after(relay, 10) == 0
    await park.open_by_hand("exit")
    assert [bench.openness_after(relay, 2) for _ in range(4)][::3] == [1, 0]


@KINDS
@pytest.mark.parametrize("keys", [{}, {"opens_on_fault": False}], ids=["omitted", "false"])
async def test_exit_that_opens_when_its_relay_is_on_works_without_the_fail_open_setting(
    bench, kind, keys
):
    relay = await bench.relay(kind)
    park = await bench.car_park(exit=bench.settings(kind, **keys))
    assert ("omit `opens_on_fault`" in park.faults.get("exit", "")) == (not keys)
    await park.open_by_hand("exit")
    assert bench.openness_after(relay, 2) == 1


@KINDS
@pytest.mark.alerts("wiring-unknown")
async def test_fail_open_exit_not_declared_in_the_settings_reports_a_fault_and_stays_open(
    bench, kind
):
    relay = await bench.relay(kind, **NORMALLY_CLOSED[kind])
    await do(relay, "relay off")
    park = await bench.car_park(exit=bench.settings(kind))
    assert "omit `opens_on_fault`" in park.faults["exit"]
    with pytest.raises(DriverError):
        await park.open_by_hand("exit")
    assert bench.openness_after(relay, 2) == 1


@KINDS
async def test_a_payment_does_not_lower_a_barrier_that_staff_hold_open(bench, kind):
    relay = await bench.relay(kind)
    gate = await bench.connect(bench.settings(kind))
    await do(relay, "cut")
    await until(lambda: not gate._is_online)
    if kind == "tasmota":
        await relay._run_command("pulsetime1", "0")
    await do(relay, "relay on", "join")
    await until(lambda: gate._is_online)

    await gate.vehicle_present()
    await gate.pulse_open(5)
    assert bench.openness_after(relay, 600) == 1


@KINDS
async def test_a_lane_that_is_faulty_at_the_start_works_after_its_repair(bench, kind):
    north = await bench.relay(kind, "north", **DETACHED[kind])
    south = await bench.relay(kind, "south", **DETACHED[kind])
    await do(south, "relay on")
    lanes = {name: bench.settings(kind, name, loop={}) for name in ("north", "south")}
    park = await bench.car_park(entries=lanes)
    assert list(park.faults) == ["south"]
    await park.open_by_hand("north")
    assert north.gate.moves == 1

    await do(south, "relay off")
    await until(lambda: not park.faults)
    await park.open_by_hand("south")
    assert south.gate.moves == 2


async def held_open(bench, settings) -> HeldOpen:
    gate = await bench.connect(settings)
    held = HeldOpen(clock=bench.clock, log=bench.ports.log)
    bench.stack.push_async_callback(held.end)
    held.begin({"gate": gate})
    assert await held.first_answers(within_s=30) == {}
    return held


@KINDS
@pytest.mark.parametrize("is_exit", [False, True], ids=["entry", "exit"])
async def test_a_relay_that_reboots_while_held_open_is_reported_and_opened(bench, kind, is_exit):
    relay = await bench.relay(kind, **NORMALLY_CLOSED[kind] if is_exit else {})
    held = await held_open(bench, bench.settings(kind, opens_on_fault=is_exit))
    await do(relay, "off")
    await until(lambda: "offline" in held.faults.get("gate", ""))
    await do(relay, "on")
    await until(lambda: not held.faults)
    assert bench.openness_after(relay, 30) == 1


async def test_a_barrier_that_keeps_closing_while_held_open_is_reported(bench):
    relay = await bench.relay("shelly")
    held = await held_open(bench, bench.settings("shelly"))

    async def is_reported() -> bool:
        await do(relay, "relay off")
        return held.faults == {"gate": CLOSES_AGAIN}

    await until(is_reported)
