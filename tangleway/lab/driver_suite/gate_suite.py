"""Tests for gate drivers: inherit `GateDriverSuite` and add a fixture `rig`.

A rig is a driver with its test bench: the suite moves the time, drives a vehicle onto the sensor
and breaks the device. The tests are the same for a simulated gate and for a real driver that talks
to a fake device.
"""

from abc import ABC, abstractmethod

import pytest

from parking_agent import (
    Capability,
    DriverError,
    DriverRefusedError,
    GateDriver,
    Position,
    lane_of,
)

PULSE_S_MAX = 60.0
"""Longest opening time that every gate driver must accept. [simulated s]"""


class GateRig(ABC):
    """A driver with its test bench."""

    driver: GateDriver
    """The driver, already open."""
    move_s: float
    """Longest time that the barrier takes to open or close. [simulated s]"""
    opens_on_fault: bool
    """Whether the barrier opens on a fault."""

    @abstractmethod
    async def wait(self, story_s: float) -> None:
        """Let simulated time pass. [s]"""

    @abstractmethod
    async def vehicle_comes(self) -> None:
        """Drive a vehicle onto the sensor."""

    @abstractmethod
    async def vehicle_leaves(self) -> None:
        """Drive the vehicle away."""

    @abstractmethod
    async def break_down(self) -> None:
        """Make the device report a fault."""

    def seen(self) -> Position | None:
        """Return the barrier's real position; None if the rig cannot observe it."""
        return None

    async def expect(self, position: Position) -> None:
        """Fail if the driver or the rig reports a different position of the barrier."""
        knows = Capability.POSITION in self.driver.capabilities
        assert await self.driver.position() is (position if knows else Position.UNKNOWN)
        assert self.seen() in (position, None)


class GateDriverSuite:
    """Tests for the contract in `parking_agent.drivers.contract`."""

    async def test_the_barrier_is_closed_at_first(self, rig: GateRig) -> None:
        """After `open` has connected the driver, the barrier is closed and stays closed."""
        await rig.expect(Position.CLOSED)
        assert await rig.driver.vehicle_present() is False
        await rig.vehicle_comes()
        await rig.wait(60)
        await rig.expect(Position.CLOSED)

    async def test_capabilities_are_declared(self, rig: GateRig) -> None:
        """The driver declares known capabilities, and has a simulated lane if it declares one."""
        capabilities = rig.driver.capabilities
        assert all(isinstance(capability, Capability) for capability in capabilities)
        assert (lane_of(rig.driver) is not None) == (Capability.LANE in capabilities)

    async def test_the_sensor_reports_vehicles(self, rig: GateRig) -> None:
        """A driver with a sensor reports the vehicle on it."""
        sees = Capability.PRESENCE in rig.driver.capabilities
        await rig.vehicle_comes()
        assert await rig.driver.vehicle_present() is sees
        await rig.vehicle_leaves()
        assert await rig.driver.vehicle_present() is False

    async def test_the_barrier_closes_without_a_command(self, rig: GateRig) -> None:
        """The barrier opens, and closes without a command, even if the sensor is read."""
        await rig.driver.pulse_open(10)
        await rig.wait(rig.move_s)
        await rig.expect(Position.OPEN)
        assert await rig.driver.vehicle_present() is False  # reading some relays ends their timers
        await rig.wait(11)
        await rig.expect(Position.CLOSED)

    async def test_the_barrier_closes_on_time_after_an_agent_restart(self, rig: GateRig) -> None:
        """The barrier closes at the planned time, even if the agent restarts while it is open."""
        await rig.driver.pulse_open(10)
        await rig.wait(rig.move_s)
        await rig.driver.close()
        await rig.driver.open()
        assert await rig.driver.vehicle_present() is False
        await rig.wait(11)
        await rig.expect(Position.CLOSED)

    async def test_a_second_pulse_extends_the_opening_time(self, rig: GateRig) -> None:
        """A second command to open extends the time for which the gate is open.

        It never shortens this time.
        """
        await rig.driver.pulse_open(10)
        await rig.wait(8)
        await rig.driver.pulse_open(10)
        await rig.driver.pulse_open(1)
        await rig.wait(8)
        await rig.expect(Position.OPEN)
        await rig.wait(3 + rig.move_s)
        await rig.expect(Position.CLOSED)

    async def test_the_barrier_never_closes_on_a_vehicle(self, rig: GateRig) -> None:
        """The barrier stays open while a vehicle is below it, and closes afterwards."""
        if Capability.PRESENCE not in rig.driver.capabilities and rig.seen() is None:
            pytest.skip("it has no vehicle sensor: wire a safety loop to the barrier")
        await rig.driver.pulse_open(10)
        await rig.wait(9)
        await rig.vehicle_comes()
        for _ in range(5):
            await rig.wait(20)
            await rig.expect(Position.OPEN)
        await rig.vehicle_leaves()
        await rig.wait(rig.move_s + 0.1)
        await rig.expect(Position.CLOSED)

    @pytest.mark.parametrize("seconds", [0, -1, PULSE_S_MAX * 1.01])
    async def test_invalid_opening_times_are_refused(self, rig: GateRig, seconds: float) -> None:
        """An opening time of zero or infinity is refused, and the barrier does not move."""
        with pytest.raises(DriverRefusedError):
            await rig.driver.pulse_open(seconds)
        await rig.wait(1)
        await rig.expect(Position.CLOSED)

    async def test_a_fault_is_reported(self, rig: GateRig) -> None:
        """A broken device raises errors; its barrier opens or closes as `opens_on_fault` says."""
        await rig.break_down()
        with pytest.raises(DriverError):
            await rig.driver.pulse_open(5)
        with pytest.raises(DriverError):
            await rig.driver.vehicle_present()
        await rig.wait(rig.move_s)
        await rig.expect(Position.OPEN if rig.opens_on_fault else Position.CLOSED)

    async def test_the_barrier_closes_while_the_agent_is_offline(self, rig: GateRig) -> None:
        """The device itself closes the barrier in time, even if no agent is connected."""
        await rig.driver.pulse_open(10)
        await rig.driver.close()
        await rig.driver.close()
        await rig.wait(11 + rig.move_s)
        await rig.driver.open()
        await rig.expect(Position.CLOSED)
