"""A gate with a sensor works as well as the gate alone, whatever the sensor does."""

import random

import pytest
from structlog.testing import capture_logs

from parking_agent import DriverFaultedError, Position, load_driver
from parking_agent.drivers import GateDriverSetup, SensedGate, SensorSetup, trouble_of
from tangleway.runtime import DriverSilentError
from tests.support.bench_clock import BenchClock


class OwnSensor:
    """A pilot's own sensor, written to the contract alone.

    Args:
        setup: What it is made from.
    """

    def __init__(self, setup: SensorSetup | None = None) -> None:
        self.is_there = False
        self.is_open = False

    async def open(self) -> None:
        """Begin to listen."""
        if not self.is_there:
            raise DriverSilentError("the sensor is away: see to its cable")
        self.is_open = True

    async def close(self) -> None:
        """Listen no more."""
        self.is_open = False

    async def vehicle_present(self) -> bool:
        """See somebody."""
        assert self.is_open
        if not self.is_there:
            raise DriverSilentError("the sensor is away: see to its cable")
        return True


def gate_of(clock: BenchClock, **options: object) -> object:
    """Return a simulated entry."""
    setup = GateDriverSetup(
        gate="in", opens_on_fault=False, options=options, clock=clock, random=random.Random(1)
    )
    return load_driver("simulated")(setup)


async def test_gate_works_while_its_sensor_is_offline() -> None:
    """The outage is logged once, and the sensor is used again when it is back."""
    clock, sensor = BenchClock(), OwnSensor()
    gate = SensedGate(gate_of(clock), sensor)
    with capture_logs() as said:
        await gate.open()
        for _ in range(3):
            assert await gate.vehicle_present() is False
            assert gate.is_blind
            await gate.pulse_open(5)
        clock.advance(3)
        assert await gate.position() is Position.OPEN
        assert trouble_of(gate) == "the sensor is away: see to its cable"
        sensor.is_there = True
        assert await gate.vehicle_present() is True
        assert not gate.is_blind
        assert trouble_of(gate) == ""
        sensor.is_there = False
        assert await gate.vehicle_present() is False
        await gate.close()
    assert [line["reason"] for line in said] == ["the sensor is away: see to its cable"] * 2
    assert not sensor.is_open


async def test_gate_fault_is_raised_even_with_an_external_sensor() -> None:
    """Nobody pays at a gate that stays shut."""
    gate = SensedGate(gate_of(BenchClock(), fault_at_s=0.0), OwnSensor())
    await gate.open()
    with pytest.raises(DriverFaultedError):
        await gate.vehicle_present()
    await gate.close()
