"""Several lanes as one way: who stands where, which barrier opens, and each lane's own faults."""

import asyncio
import json
import random
from collections.abc import Awaitable

import pytest
import structlog
from structlog.testing import CapturingLogger

from ledger_core import InputError
from parking_agent import BarrierSettings, DevicePorts, Position
from parking_agent.barrier_connections import BarrierConnections
from parking_agent.barriers import (
    DETECTION_TIMEOUT_S,
    Lanes,
    barriers_of,
    join_barriers,
    let_through,
)
from parking_agent.parking_by_hand import ParkingByHand
from parking_agent.parking_seller import ParkingSeller
from tangleway.negotiation import Needs, Service
from tangleway.runtime import Capability, DriverFaultedError, DriverSilentError
from tangleway.runtime.clock import ManualClock, pass_turns
from tangleway.settings.log_lines import for_programs
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.town.shops import car_park

LIGHT = BarrierSettings(options={"move_s": 0})
"""A barrier that is open at once."""


class Ways:
    """Three lanes that lead the same way, and the clock."""

    def __init__(self, *, is_exit: bool) -> None:
        self.clock = ManualClock()
        barriers = {
            "north": LIGHT,
            "south": BarrierSettings(options={"move_s": 0}, pulse_s=20),
            "broken": BarrierSettings(options={"fault_at_s": 0, "move_s": 0}),
        }
        ports = DevicePorts(clock=self.clock, random=random.Random(1))
        way = join_barriers(barriers, ports, is_exit=is_exit)
        assert isinstance(way, Lanes)
        self.way = way

    async def play(self, doing: Awaitable[object]) -> None:
        """Let time pass until something is done."""
        task = asyncio.ensure_future(doing)
        await pass_turns()
        while not task.done():
            await self.clock.advance(0.5)
        task.result()

    async def open_lanes(self) -> set[str]:
        """Return the lanes whose barrier is open."""
        gates = self.way.gates.items()
        return {name for name, gate in gates if await gate.position() is Position.OPEN}

    def stands(self, *lanes: str) -> None:
        """Let a car stand in each of these lanes."""
        for lane in lanes:
            self.way.gates[lane].vehicle_comes()


async def test_only_the_lane_with_a_car_opens_for_its_configured_time() -> None:
    ways = Ways(is_exit=False)
    await ways.way.open()
    ways.stands("south")
    await ways.play(ways.way.pulse_open(5))
    ways.way.gates["south"].vehicle_leaves()
    assert await ways.open_lanes() == {"south"}
    await ways.clock.advance(15)
    assert await ways.open_lanes() == {"south"}
    await ways.clock.advance(10)
    assert await ways.open_lanes() == set()


async def test_two_cars_before_two_entries_both_get_in() -> None:
    """One barrier for each that has agreed, never the same one twice."""
    ways = Ways(is_exit=False)
    ways.stands("north", "south")
    await ways.play(ways.way.pulse_open(5))
    assert len(await ways.open_lanes()) == 1
    await ways.play(ways.way.pulse_open(5))
    assert await ways.open_lanes() == {"north", "south"}


async def test_only_the_requested_entry_lane_opens_when_cars_wait_at_both() -> None:
    for lane in ("north", "south"):
        ways = Ways(is_exit=False)
        ways.stands("north", "south")
        await ways.play(ways.way.pulse_open(5, lane=lane))
        assert await ways.open_lanes() == {lane}


async def test_car_at_the_wrong_entry_gets_in_if_no_other_car_waits() -> None:
    """The barrier opens after a few seconds."""
    ways = Ways(is_exit=False)
    ways.stands("south")
    await ways.play(ways.way.pulse_open(5, lane="north"))
    assert await ways.open_lanes() == {"south"}


async def test_payment_opens_every_exit_lane_with_a_waiting_car() -> None:
    """The sensors cannot tell two cars apart."""
    ways = Ways(is_exit=True)
    ways.stands("north", "south")
    await ways.play(ways.way.pulse_open(5))
    assert await ways.open_lanes() == {"north", "south"}


async def test_if_no_lane_detects_a_car_the_exits_open_after_a_timeout_but_no_entry_does() -> None:
    ways = Ways(is_exit=True)
    opening = asyncio.create_task(ways.way.pulse_open(5))
    await ways.clock.advance(DETECTION_TIMEOUT_S - 1)
    assert await ways.open_lanes() == set()
    await ways.play(opening)
    assert await ways.open_lanes() >= {"north", "south"}
    ways = Ways(is_exit=False)
    with pytest.raises(DriverSilentError, match="no car is detected at north or south or broken"):
        await ways.play(ways.way.pulse_open(5))
    assert await ways.open_lanes() == set()


async def test_entry_with_a_failed_sensor_opens_if_no_other_lane_detects_a_car() -> None:
    ways = Ways(is_exit=False)
    ways.way.gates["south"].is_blind = True
    await ways.play(ways.way.pulse_open(5))
    assert await ways.open_lanes() == {"south"}


async def test_entry_is_faulted_only_when_all_of_its_lanes_are() -> None:
    ways = Ways(is_exit=False)
    assert not await ways.way.vehicle_present()
    for name in ("north", "south"):
        gate = ways.way.gates[name]
        gate._options = ways.way.gates["broken"]._options
    with pytest.raises(DriverFaultedError):
        await ways.way.vehicle_present()


def test_multiple_lanes_without_vehicle_sensors_are_refused() -> None:
    """Nobody could know which barrier to open."""
    relay = BarrierSettings(driver="tasmota", options={"topic": "a"})
    ports = DevicePorts(clock=ManualClock(), random=random.Random(1))
    with pytest.raises(InputError, match="lane 'a' has no vehicle sensor"):
        join_barriers({"a": relay, "b": relay}, ports, is_exit=False)


def test_single_barrier_is_not_wrapped_in_a_lane_group() -> None:
    ports = DevicePorts(clock=ManualClock(), random=random.Random(1))
    assert not isinstance(join_barriers({"entry": LIGHT}, ports, is_exit=False), Lanes)


async def test_all_lanes_share_one_set_of_bays_and_one_car_count() -> None:
    lanes = {
        "entries": {"north": LIGHT, "south": LIGHT},
        "exits": {"street": LIGHT, "square": LIGHT},
    }
    clock = ManualClock()
    ports = DevicePorts(clock=clock, random=random.Random(1))
    seller = ParkingSeller(car_park("park", **lanes), ports, account=bytes(32))
    await seller.open()
    assert list(seller.gates) == ["north", "south", "street", "square"]
    for dialogue, place in ((1, "bay-1 via south"), (2, "bay-2 via north")):
        memory = memory_of(Service.PARK, Needs(time_s=3_600), dialogue)
        terms = agreed(memory, seller.offer_or_refuse(memory, call_of(memory), None))
        assert terms.place == place
        assert seller.reserve_or_refuse(terms) is None
        await seller.arrived(memory)
        await seller.deliver(terms, 0)
    opened = {name for name, gate in seller.gates.items() if await gate.position() is Position.OPEN}
    assert opened == {"north", "south"}
    assert (seller.status["inside"], seller.car_park.occupancy) == (2, 1.0)
    memory = memory_of(Service.PARK, Needs(time_s=3_600), 3)
    assert seller.offer_or_refuse(memory, call_of(memory), None).reason == "all bays are taken"
    hand = ParkingByHand(seller)
    assert await hand.pass_by_hand("street", "bay-1") == "bay-1 is free"
    assert await seller.gates["street"].position() is Position.OPEN
    assert await seller.gates["square"].position() is Position.CLOSED
    assert (seller.status["inside"], seller.car_park.occupancy) == (1, 0.5)
    await seller.close()


class MuteRelay:
    """A relay that never answers, with a loop before its barrier."""

    capabilities = frozenset({Capability.PRESENCE})

    def __init__(self, *, obeys: bool) -> None:
        self._obeys = obeys
        self._is_seen = True

    async def vehicle_present(self) -> bool:
        return self._is_seen

    async def pulse_open(self, seconds: float) -> None:
        self._is_seen = not self._obeys
        raise DriverSilentError("no answer")

    async def position(self) -> Position:
        return Position.UNKNOWN


async def test_unacknowledged_open_command_counts_as_success_only_if_a_car_is_seen_passing() -> (
    None
):
    clock = ManualClock()
    await let_through(MuteRelay(obeys=True), pulse_s=5, clock=clock)
    waiting = asyncio.ensure_future(let_through(MuteRelay(obeys=False), pulse_s=5, clock=clock))
    for _ in range(40):
        await clock.advance(0.5)
    assert waiting.done()
    with pytest.raises(DriverSilentError, match="no answer"):
        await waiting


async def test_unconnected_barrier_reports_its_latest_connection_error() -> None:
    class LateRelay:
        reason = "the broker is offline"

        async def open(self) -> None:
            raise DriverSilentError(self.reason)

    clock, relay = ManualClock(), LateRelay()
    connections = BarrierConnections(DevicePorts(clock=clock, random=random.Random(1)))
    await connections.open(relay)
    await pass_turns()

    relay.reason = "the relay does not answer"
    await clock.advance(5)

    assert connections.fault(relay) == "the relay does not answer"
    await connections.close()


@pytest.mark.parametrize(
    ("names", "event"),
    [(["north", "south"], "a lane does not work"), (["south"], "a gate does not work")],
)
async def test_faulty_barrier_is_logged_once_under_a_stable_event_name(names, event) -> None:
    async def refuse() -> None:
        raise DriverFaultedError("the relay refuses its settings")

    clock = ManualClock()
    lines = CapturingLogger()
    log = structlog.wrap_logger(lines, processors=[for_programs])
    ports = DevicePorts(clock=clock, random=random.Random(1), log=log)
    connections = BarrierConnections(ports)
    way = join_barriers(dict.fromkeys(names, LIGHT), ports, is_exit=False, connections=connections)
    gates = barriers_of(way, "south")
    gates["south"].open = refuse

    await connections.open(*gates.values())
    await clock.advance(5)
    await connections.close()

    assert [json.loads(call.args[0])["event"] for call in lines.calls] == [event]
