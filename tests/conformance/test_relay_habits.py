"""Relays as they are: what each make and release does to a barrier, and what drivers make of it.

All of it was reported from real sites or stands in the vendors' sources; a test asks where the
barrier is, not what was sent.
"""

import random
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager

import aiomqtt
import pytest

from parking_agent import DriverFaultedError, load_driver
from parking_agent.drivers import (
    PULSE_S_MAX,
    GateDriverSetup,
    SensedGate,
    SensorSetup,
    load_sensor,
    relay_gate,
    trouble_of,
)
from parking_agent.errors import RetainedCommandError
from tangleway.lab.fakes import obey
from tangleway.lab.fakes.gate_physics import MOVE_S, GatePhysics
from tangleway.lab.fakes.tasmota import FakeTasmota
from tangleway.runtime import (
    BrokerSettings,
    DeviceUnansweredError,
    DriverSilentError,
    UnknownDriverError,
    embedded_broker,
)
from tangleway.runtime.clock import pass_turns
from tests.support.drivers.relay_rig import LeapingClock, RelayRig, on_bench
from tests.support.patience import until
from tests.support.processes.servers import free_port

KINDS = pytest.mark.parametrize("kind", ["tasmota", "shelly"])


async def say(url: str, topic: str, payload: bytes, *, retain: bool = True) -> None:
    """Publish something as a stranger."""
    broker = BrokerSettings(url=url)
    async with aiomqtt.Client(broker.host, broker.port) as client:
        await client.publish(topic, payload, qos=1, retain=retain)


def board_of(rig: RelayRig) -> FakeTasmota:
    """Return the fake of a rig as the board that it is."""
    assert isinstance(rig.fake, FakeTasmota)
    return rig.fake


def is_shut(gate: GatePhysics) -> bool:
    """Say whether a barrier is all the way down."""
    return gate.openness == 0


@asynccontextmanager
async def opened(driver: object) -> AsyncIterator[None]:
    """Let go of a further driver at the end of a block."""
    try:
        await driver.open()  # type: ignore[attr-defined]
        yield
    finally:
        await driver.close()  # type: ignore[attr-defined]


@pytest.mark.parametrize("version", ["6.2.1", "9.5.0", "14.2.0"])
async def test_presence_check_during_a_pulse_does_not_leave_the_gate_open(
    version: str, mosquitto_url: str
) -> None:
    """Up to 9.x, each `Power` query cancels the pulse timer (Tasmota #4093, #7810, #9325)."""
    rig = RelayRig("tasmota", mosquitto_url, device={"version": version})
    async with on_bench(rig):
        await rig.driver.pulse_open(5)
        await rig.wait(2)
        assert not await rig.driver.vehicle_present()
        assert rig.fake.gate.openness == 1
        await rig.wait(3 + MOVE_S)
        assert is_shut(rig.fake.gate)


@pytest.mark.parametrize("first", ["entry", "exit"])
async def test_entry_and_exit_on_the_same_tasmota_board_are_refused(
    first: str, mosquitto_url: str
) -> None:
    """PowerOnState applies to the whole board: the second gate is refused, and nothing moves."""
    board = {"barriers": "entry,exit", "power_on_state": "5" if first == "exit" else "0"}
    rig = RelayRig(
        "tasmota",
        mosquitto_url,
        device=board,
        opens_on_fault=first == "exit",
        options={"relay": 2 if first == "exit" else 1},
    )
    async with on_bench(rig):
        other = rig.new_driver(opens_on_fault=first != "exit", relay=1 if first == "exit" else 2)
        with pytest.raises(
            DriverFaultedError, match=r"relay \d on the same board .* its own board"
        ):
            await other.open()
        for _ in range(3):
            await rig.wait(60)
        assert all(map(is_shut, board_of(rig).gates))
        await rig.driver.pulse_open(5)
        await rig.wait(MOVE_S)
        opened_now = [not is_shut(gate) for gate in board_of(rig).gates]
        assert opened_now == [first == "entry", first == "exit"]
        await rig.wait(5 + MOVE_S)
        assert all(map(is_shut, board_of(rig).gates))


async def test_exit_with_an_inverted_relay_can_share_a_board_with_the_entry(
    mosquitto_url: str,
) -> None:
    """With `Relay_i` both gates work with PowerOnState 0, and a power cut frees the exit alone."""
    rig = RelayRig("tasmota", mosquitto_url, device={"barriers": "entry,exit_i"})
    entry, way_out = board_of(rig).gates
    exit_driver = rig.new_driver(opens_on_fault=True, relay=2, inverted=True)
    async with on_bench(rig), opened(exit_driver):
        for driver, gate in ((rig.driver, entry), (exit_driver, way_out)):
            await driver.pulse_open(5)
            await rig.wait(MOVE_S)
            assert [is_shut(each) for each in (entry, way_out)] == [
                gate is not entry,
                gate is not way_out,
            ]
            await rig.wait(5 + MOVE_S)
            assert is_shut(entry)
            assert is_shut(way_out)
        await obey("off", rig.fake.controls)
        await rig.wait(MOVE_S)
        assert (entry.openness, way_out.openness) == (0, 1)
        await obey("on", rig.fake.controls)
        await rig.wait(MOVE_S)
        assert (entry.openness, way_out.openness) == (0, 0)


def test_inverted_option_is_refused_for_an_entry() -> None:
    """An entry that opens without current would open at each power cut."""
    options = {"topic": "gate", "inverted": True}
    setup = GateDriverSetup(
        gate="in", opens_on_fault=False, options=options, clock=LeapingClock(), random=None
    )
    with pytest.raises(UnknownDriverError, match="`inverted` only works for a gate with"):
        load_driver("tasmota")(setup)


async def test_interlocked_relays_are_refused(mosquitto_url: str) -> None:
    """Each relay that closes would open the barrier which this one holds down."""
    board = {"barriers": "exit,exit", "power_on_state": "5"}
    rig = RelayRig("tasmota", mosquitto_url, device=board, opens_on_fault=True)
    async with on_bench(rig):
        await rig.driver.close()
        await say(mosquitto_url, f"cmnd/{rig.name}/Interlock", b"1", retain=False)
        with pytest.raises(
            DriverFaultedError, match="send the command `Interlock 0` to the device"
        ):
            await refused_at_last(rig)


async def refused_at_last(rig: RelayRig) -> None:
    """Open the driver again and again, until the device has heard what a stranger has said."""
    while True:
        await rig.driver.open()
        await rig.driver.close()


@pytest.mark.parametrize("opens_on_fault", [False, True], ids=["entry", "exit"])
async def test_driver_disables_shelly_auto_timers_that_would_open_the_barrier(
    opens_on_fault: bool, mosquitto_url: str
) -> None:
    """`auto_on` would open an entry a while after each pulse, and `auto_off` an exit."""
    rig = RelayRig("shelly", mosquitto_url, opens_on_fault=opens_on_fault)
    name = "auto_off" if opens_on_fault else "auto_on"
    async with on_bench(rig):
        await rig.driver.close()
        rig.fake._config[name] = True
        await rig.driver.open()
        assert rig.fake._config[name] is False
        await rig.driver.pulse_open(5)
        await rig.wait(5 + MOVE_S)
        for _ in range(3):
            await rig.wait(60)
            assert is_shut(rig.fake.gate)


TOPICS = {
    "tasmota": {
        "cmnd/{name}/POWER": b"ON",
        "cmnd/{name}/POWER1": b"ON",
        "cmnd/{name}/Backlog": b"Power1 ON",
        "cmnd/tasmotas/POWER": b"ON",
        "cmnd/{name}-lot/POWER1": b"ON",
        "cmnd/{fallback}/POWER": b"ON",
    },
    "shelly": {
        "{name}/command/switch:0": b"on",
        "{name}/rpc": b'{"method": "Switch.Set", "params": {"id": 0, "on": true}}',
    },
}
"""Where a command reaches each device, and one that opens an entry."""


@pytest.mark.parametrize(
    ("kind", "place"), [(kind, place) for kind, places in TOPICS.items() for place in places]
)
async def test_retained_mqtt_command_is_detected_on_every_command_topic(
    kind: str, place: str, mosquitto_url: str
) -> None:
    """It would open the gate at each reconnect (Tasmota #2336, GarageQTPi #16).

    It is detected at the start and while the agent runs, and once it is deleted the gate works
    again.
    """
    rig = RelayRig(kind, mosquitto_url)
    if kind == "tasmota":
        groups = {"group_topics": f"tasmotas,{rig.name}-lot"}
        rig = RelayRig(kind, mosquitto_url, device=groups)
        rig.fake._groups[1] = f"{rig.name}-lot"
    fallback = f"{rig.fake._client_id}_fb" if kind == "tasmota" else ""
    topic = place.format(name=rig.name, fallback=fallback)
    async with on_bench(rig):
        await rig.driver.pulse_open(1)
        await say(mosquitto_url, topic, TOPICS[kind][place])
        try:
            with pytest.raises(RetainedCommandError, match=f"retains a command on '{topic}'"):
                await noticed_at_last(rig)
            with pytest.raises(RetainedCommandError, match=f"retains a command on '{topic}'"):
                await rig.driver.pulse_open(1)
            await rig.driver.close()
            with pytest.raises(RetainedCommandError, match=f"retains a command on '{topic}'"):
                await rig.driver.open()
        finally:
            await say(mosquitto_url, topic, b"")
        rig.fake.gate.switch(on=False)
        await rig.driver.open()
        moves = rig.fake.gate.moves
        await rig.driver.pulse_open(1)
        assert rig.fake.gate.moves == moves + 1


async def noticed_at_last(rig: RelayRig) -> None:
    """Let cars arrive until the driver has heard what a stranger has said."""
    while True:
        await rig.driver.vehicle_present()
        await pass_turns()


@KINDS
async def test_gate_works_again_without_restart_once_the_retained_command_is_deleted(
    kind: str, mosquitto_url: str
) -> None:
    await delete_while_running(kind, mosquitto_url)


@KINDS
async def test_retained_commands_are_also_detected_on_the_embedded_broker(kind: str) -> None:
    """A site that starts with `--with-ledger` uses it instead of Mosquitto."""
    async with embedded_broker() as url:
        await delete_while_running(kind, url)


async def delete_while_running(kind: str, url: str) -> None:
    """Let a command be kept and deleted while a driver works."""
    rig = RelayRig(kind, url)
    place, payload = next(iter(TOPICS[kind].items()))
    topic = place.format(name=rig.name)
    async with on_bench(rig):
        await say(url, topic, payload)
        with pytest.raises(RetainedCommandError):
            await noticed_at_last(rig)
        await say(url, topic, b"")
        while True:
            try:
                await rig.driver.pulse_open(1)
            except RetainedCommandError:
                await pass_turns()
            else:
                break


@KINDS
async def test_exit_still_opens_despite_a_retained_command_and_reports_it(
    kind: str, mosquitto_url: str
) -> None:
    rig = RelayRig(kind, mosquitto_url, opens_on_fault=True)
    place = next(iter(TOPICS[kind]))
    topic = place.format(name=rig.name)
    async with on_bench(rig):
        await say(mosquitto_url, topic, b"on")
        try:
            while not trouble_of(rig.driver):
                await rig.driver.vehicle_present()
                await pass_turns()
            assert f"retains a command on '{topic}'" in trouble_of(rig.driver)
            await rig.driver.pulse_open(5)
            await rig.wait(MOVE_S)
            assert rig.fake.gate.openness == 1
        finally:
            await say(mosquitto_url, topic, b"")


@KINDS
async def test_emergency_opening_works_despite_a_retained_command(
    kind: str, mosquitto_url: str
) -> None:
    """In a fire, an entry is held open by pulses of the maximum length."""
    rig = RelayRig(kind, mosquitto_url)
    topic = next(iter(TOPICS[kind])).format(name=rig.name)
    async with on_bench(rig):
        await say(mosquitto_url, topic, b"off")
        try:
            with pytest.raises(RetainedCommandError):
                await noticed_at_last(rig)
            await rig.driver.pulse_open(PULSE_S_MAX)
            await rig.wait(MOVE_S)
            assert rig.fake.gate.openness == 1
        finally:
            await say(mosquitto_url, topic, b"")


@KINDS
async def test_pulse_with_a_lost_reply_succeeds_but_a_lost_command_fails(
    kind: str, mosquitto_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The driver queries the relay's state to distinguish the two."""
    rig = RelayRig(kind, mosquitto_url)
    async with on_bench(rig):
        pulse = rig.driver._pulse

        async def lose_answer(seconds: float) -> None:
            await pulse(seconds)
            raise DeviceUnansweredError("no answer")

        async def lose_command(seconds: float) -> None:
            raise DeviceUnansweredError("no answer")

        monkeypatch.setattr(rig.driver, "_pulse", lose_command)
        with pytest.raises(DriverSilentError, match="no answer"):
            await rig.driver.pulse_open(5)
        assert is_shut(rig.fake.gate)
        monkeypatch.setattr(rig.driver, "_pulse", lose_answer)
        await rig.driver.pulse_open(5)
        await rig.wait(MOVE_S)
        assert rig.fake.gate.openness == 1


async def test_driver_closes_the_gate_if_the_pulse_timer_was_disabled(mosquitto_url: str) -> None:
    """PulseTime was set to 0 without the driver noticing."""
    rig = RelayRig("tasmota", mosquitto_url)
    async with on_bench(rig):
        board_of(rig)._relays[0].pulse_time = 0
        with pytest.raises(DriverFaultedError, match="a pulse without an end"):
            await rig.driver.pulse_open(5)
        await rig.wait(MOVE_S)
        assert is_shut(rig.fake.gate)
        await rig.driver.pulse_open(5)
        assert board_of(rig)._relays[0].pulse_time


async def test_manually_opened_gate_is_not_closed_by_presence_checks(mosquitto_url: str) -> None:
    """In a fire, staff disable the timers and open the gate; arriving cars must not reset them."""
    rig = RelayRig("tasmota", mosquitto_url)
    async with on_bench(rig):
        for command, payload in (("PulseTime1", b"0"), ("POWER1", b"ON")):
            await say(mosquitto_url, f"cmnd/{rig.name}/{command}", payload, retain=False)
        await until(lambda: rig.driver._is_open)
        for _ in range(3):
            assert not await rig.driver.vehicle_present()
            await rig.wait(60)
            assert rig.fake.gate.openness == 1


async def test_state_query_by_another_program_does_not_leave_the_gate_open(
    mosquitto_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Home automation asks for the state as well, and up to 9.x that ends the timer (#7810)."""
    monkeypatch.setattr(relay_gate, "MONITOR_INTERVAL_S", 0.05)
    rig = RelayRig("tasmota", mosquitto_url, device={"version": "9.5.0"})
    async with on_bench(rig):
        await rig.driver.pulse_open(5)
        await say(mosquitto_url, f"cmnd/{rig.name}/POWER", b"", retain=False)
        while rig.fake.gate.remaining_s:
            await pass_turns()
        await rig.wait(60)
        while rig.fake.gate.is_on:
            await pass_turns()
        await rig.driver.pulse_open(5)


@KINDS
async def test_manually_opened_gate_is_reported_but_not_closed(
    kind: str, mosquitto_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It may be needed open. The alert lasts as long as it stays open."""
    monkeypatch.setattr(relay_gate, "MONITOR_INTERVAL_S", 0.05)
    rig = RelayRig(kind, mosquitto_url)
    async with on_bench(rig):
        await rig.wait(60)
        rig.fake.gate.switch(on=True)
        while "because somebody has switched its relay" not in trouble_of(rig.driver):
            await pass_turns()
        assert rig.fake.gate.is_on
        rig.fake.gate.switch(on=False)
        while trouble_of(rig.driver):
            await pass_turns()


async def test_externally_changed_pulse_time_is_restored_before_the_next_opening(
    mosquitto_url: str,
) -> None:
    rig = RelayRig("tasmota", mosquitto_url)
    async with on_bench(rig):
        await say(mosquitto_url, f"cmnd/{rig.name}/PulseTime1", b"0", retain=False)
        while board_of(rig)._relays[0].pulse_time or rig.driver._is_prepared:
            await pass_turns()
        await rig.driver.pulse_open(5)
        await rig.wait(MOVE_S)
        assert rig.fake.gate.openness == 1
        await rig.wait(5 + MOVE_S)
        assert is_shut(rig.fake.gate)


@pytest.mark.parametrize(
    ("kind", "place", "key"),
    [("tasmota", "stat/{name}/RESULT", "PulseTime1"), ("shelly", "{name}/events/rpc", "params")],
)
async def test_malformed_mqtt_messages_do_not_stop_the_gate_from_opening(
    kind: str, place: str, key: str, mosquitto_url: str
) -> None:
    number = "1" * 5_000  # more digits than Python reads
    values = ("null", "[]", "[" * 5_000, number, f'"{number} (Active {number})"')
    rig = RelayRig(kind, mosquitto_url)
    async with on_bench(rig):
        for value in values:
            payload = f'{{"{key}": {value}}}'.encode()
            await say(mosquitto_url, place.format(name=rig.name), payload, retain=False)
        await rig.driver.pulse_open(5)
        await rig.wait(MOVE_S)
        assert rig.fake.gate.openness == 1


@KINDS
async def test_option_for_a_gap_between_pulses_makes_the_relay_switch_again_for_a_second_car(
    kind: str, mosquitto_url: str
) -> None:
    """Some controllers open once for each edge."""
    for edge_s, edges in ((0, 1), (0.05, 2)):
        rig = RelayRig(kind, mosquitto_url, options={"edge_s": edge_s})
        async with on_bench(rig):
            await rig.driver.pulse_open(10)
            await rig.wait(2)
            await rig.driver.pulse_open(10)
            assert rig.fake.gate.moves == edges
            await rig.wait(9)
            assert not is_shut(rig.fake.gate)
            await rig.wait(2 + MOVE_S)
            assert is_shut(rig.fake.gate)


class HastyClock(LeapingClock):
    """A clock by which nothing may take longer than a moment."""

    def timeout(self, real_s: float) -> AbstractAsyncContextManager[object]:
        """Return a block that is left soon. [real s]"""
        return super().timeout(min(real_s, 0.2))


@pytest.mark.parametrize("is_broker_there", [True, False], ids=["silent", "unreachable"])
async def test_gate_still_opens_when_its_sensor_is_silent_or_unreachable(
    is_broker_there: bool, mosquitto_url: str
) -> None:
    """Its events are not retained, so after a start nothing is known until its next uplink."""
    rig = RelayRig("tasmota", mosquitto_url)
    broker = mosquitto_url if is_broker_there else f"mqtt://127.0.0.1:{free_port()}"
    options = {"broker": broker, "application": "a", "device": "24e124535b316056"}
    setup = SensorSetup(gate="bench", options=options, clock=HastyClock(), random=random.Random(1))
    async with on_bench(rig):
        await rig.driver.close()
        rig.driver = SensedGate(rig.driver, load_sensor("chirpstack")(setup))
        await rig.driver.open()
        assert await rig.driver.vehicle_present() is False
        await rig.driver.pulse_open(5)
        await rig.wait(MOVE_S)
        assert rig.fake.gate.openness == 1


@KINDS
async def test_emulated_relay_prints_when_its_barrier_opens_and_closes(
    kind: str, mosquitto_url: str
) -> None:
    rig = RelayRig(kind, mosquitto_url)
    async with on_bench(rig):
        await rig.driver.pulse_open(10)
        await rig.wait(MOVE_S)
        while rig.said[-1] != f"{rig.name}: the barrier is open":
            await pass_turns()
        await rig.wait(10 + MOVE_S)
        while rig.said[-1] != f"{rig.name}: the barrier is shut":
            await pass_turns()
