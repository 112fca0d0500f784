"""A barrier made of physics moves in its time, and breaks when it is told to."""

import random

import pytest

from parking_agent import DriverFaultedError, Position
from parking_agent.drivers import GateDriverSetup
from parking_agent.drivers.simulated import Barrier, SimulatedGate
from tangleway.runtime import UnknownDriverError
from tests.support.bench_clock import BenchClock


@pytest.fixture
def barrier() -> Barrier:
    """Return a shut barrier that takes two seconds each way."""
    return Barrier(started_s=0, move_s=2)


def positions(barrier: Barrier, *times: float) -> list[Position]:
    """Return where it is at some times."""
    return [barrier.position(at_s) for at_s in times]


def test_barrier_opens_on_a_pulse_and_closes_by_itself(barrier: Barrier) -> None:
    """Up in two seconds, open until five, down by seven."""
    barrier.pulse_open(5, at_s=10)
    assert positions(barrier, 10, 11, 12, 15, 16, 17) == [
        Position.CLOSED,
        Position.MOVING,
        Position.OPEN,
        Position.OPEN,
        Position.MOVING,
        Position.CLOSED,
    ]


def test_second_pulse_extends_but_never_shortens_the_opening(barrier: Barrier) -> None:
    barrier.pulse_open(5, at_s=0)
    barrier.pulse_open(5, at_s=4)
    barrier.pulse_open(1, at_s=5)
    assert positions(barrier, 9, 10, 11) == [Position.OPEN, Position.MOVING, Position.CLOSED]


def test_barrier_stays_open_while_a_vehicle_is_under_it(barrier: Barrier) -> None:
    barrier.pulse_open(5, at_s=0)
    barrier.vehicle_comes(at_s=4)
    assert barrier.vehicle_present()
    assert positions(barrier, 6, 100) == [Position.OPEN, Position.OPEN]
    barrier.vehicle_leaves(at_s=100)
    assert positions(barrier, 101, 102) == [Position.MOVING, Position.CLOSED]


def test_closing_barrier_rises_again_for_a_vehicle_under_it(barrier: Barrier) -> None:
    barrier.pulse_open(5, at_s=0)
    assert barrier.openness(6) == 0.5
    barrier.vehicle_comes(at_s=6)
    assert [barrier.openness(at_s) for at_s in (6.5, 7, 8)] == [0.75, 1, 1]


def test_closed_barrier_does_not_open_for_a_waiting_vehicle(barrier: Barrier) -> None:
    barrier.vehicle_comes(at_s=0)
    assert positions(barrier, 1, 60) == [Position.CLOSED, Position.CLOSED]


def test_traffic_light_turns_green_without_delay() -> None:
    """In free flow nothing has to move."""
    light = Barrier(started_s=0, move_s=0)
    light.pulse_open(3, at_s=1)
    assert positions(light, 1, 3.9, 4.1) == [Position.OPEN, Position.OPEN, Position.CLOSED]


def test_traffic_light_stays_green_while_a_vehicle_is_present() -> None:
    light = Barrier(started_s=0, move_s=0)
    light.pulse_open(3, at_s=0)
    light.vehicle_comes(at_s=2)
    assert light.position(60) is Position.OPEN
    light.vehicle_leaves(at_s=61)
    assert light.position(61.5) is Position.CLOSED


def test_clock_set_back_does_not_move_the_barrier(barrier: Barrier) -> None:
    barrier.pulse_open(5, at_s=0)
    assert barrier.position(3) is Position.OPEN
    assert barrier.position(1) is Position.OPEN


def gate(clock: BenchClock, *, opens_on_fault: bool = False, **options: object) -> SimulatedGate:
    """Return a simulated barrier with some options."""
    return SimulatedGate(
        GateDriverSetup(
            gate="exit",
            opens_on_fault=opens_on_fault,
            options=options,
            clock=clock,
            random=random.Random(1),
        )
    )


@pytest.mark.parametrize(
    ("opens_on_fault", "position"), [(False, Position.CLOSED), (True, Position.OPEN)]
)
async def test_faulted_barrier_fails_open_or_closed_as_configured_and_recovers(
    *, opens_on_fault: bool, position: Position
) -> None:
    clock = BenchClock()
    driver = gate(clock, opens_on_fault=opens_on_fault, fault_at_s=10, fault_for_s=5)
    clock.advance(10)
    assert await driver.position() is position
    with pytest.raises(DriverFaultedError, match=r"'exit' is faulted \(motor failure\)"):
        await driver.pulse_open(3)
    clock.advance(5)
    assert await driver.position() is Position.CLOSED
    await driver.pulse_open(3)
    clock.advance(2)
    assert await driver.position() is Position.OPEN


async def test_barrier_travel_time_varies_within_the_configured_spread() -> None:
    """The seed decides by how much."""
    clock = BenchClock()
    driver = gate(clock, move_s=10, spread=1)
    await driver.pulse_open(60)
    clock.advance(9.9)
    assert await driver.position() is Position.MOVING
    clock.advance(10.2)
    assert await driver.position() is Position.OPEN


@pytest.mark.parametrize(
    "options", [{"move_s": -1}, {"move_s": 31}, {"spread": 2}, {"fault_for_s": 0}, {"colour": 1}]
)
def test_invalid_driver_options_are_refused(options: dict[str, object]) -> None:
    with pytest.raises(UnknownDriverError, match=r"cannot load the driver 'simulated' .*options"):
        gate(BenchClock(), opens_on_fault=False, **options)
