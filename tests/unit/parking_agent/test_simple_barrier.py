"""A team's own barrier: the site checks its health, and turns its errors into alerts."""

import asyncio
import random

import pytest

from parking_agent import BarrierSettings, DevicePorts, DriverError, SimpleBarrier
from parking_agent.barrier_connections import RETRY_DELAY_S, START_WAIT_S
from parking_agent.barriers import has_sensor, new_gate, vehicle_seen
from parking_agent.drivers.simple_barrier import CHECK_INTERVAL_S
from parking_agent.parking_seller import ParkingSeller
from tangleway.runtime.clock import ManualClock, pass_turns
from tests.support.town.shops import car_park


class Bare(SimpleBarrier):
    def raise_arm(self, seconds):
        self.options["pulses"].append(seconds)


class Arm(SimpleBarrier):
    """Each method returns or raises what the options have under its name."""

    async def raise_arm(self, seconds):
        self._answer("raise_arm")

    async def check(self):
        return self._answer("check")

    async def car_waits(self):
        return self._answer("car_waits")

    def _answer(self, name):
        if isinstance(answer := self.options.get(name), Exception):
            raise answer
        return answer


class Hanging(Arm):
    async def open(self):
        await asyncio.Event().wait()


class Careless(Arm):
    async def open(self):
        raise KeyError("url")


@pytest.fixture
def ports():
    return DevicePorts(clock=ManualClock(), random=random.Random(1))


@pytest.fixture
async def park_with(ports):
    sellers = []

    def make(options, driver="Arm"):
        entry = BarrierSettings(driver=f"{__name__}:{driver}", options=options)
        sellers.append(ParkingSeller(car_park("park", entry=entry), ports, account=bytes(32)))
        return sellers[-1]

    yield make
    for seller in sellers:
        await seller.close()


async def after_checks(ports, count):
    for _ in range(count):
        await pass_turns()
        await ports.clock.advance(CHECK_INTERVAL_S)


async def test_minimal_synchronous_driver_gets_open_pulses_that_never_shorten_an_earlier_one(ports):
    pulses = []
    settings = BarrierSettings(driver=f"{__name__}:Bare", options={"pulses": pulses})
    gate = new_gate(settings, ports, name="gate")
    await gate.pulse_open(0.5)
    await gate.pulse_open(30.0)
    await ports.clock.advance(10.5)
    await gate.pulse_open(5)
    assert list(map(str, pulses)) == ["0.5", "30", "20"]
    assert not has_sensor(gate)


@pytest.mark.parametrize(
    ("answer", "alert"),
    [
        (ConnectionRefusedError(), "gate 'entry' refuses the connection: check its power"),
        (KeyError("url"), "failed with KeyError('url') in test_simple_barrier.py, line"),
        (False, "reports a fault"),
    ],
)
async def test_failing_health_check_raises_an_alert_until_it_succeeds(
    ports, park_with, answer, alert
):
    options = {}
    park = park_with(options)
    await park.open()
    options["check"] = answer
    await after_checks(ports, 1)
    assert not park.faults, "one lost message is no outage"
    await after_checks(ports, 1)
    assert alert in park.faults["entry"]
    assert park.status["bays_out"]
    del options["check"]
    await after_checks(ports, 1)
    assert not park.faults


async def test_a_barrier_that_is_off_at_the_start_is_retried(ports, park_with):
    options = {"check": TimeoutError()}
    park = park_with(options)
    await park.open()
    assert "does not answer" in park.faults["entry"]
    options.clear()
    await ports.clock.advance(RETRY_DELAY_S)
    await pass_turns()
    assert not park.faults


@pytest.mark.parametrize(
    ("driver", "alert"), [("Hanging", "has not answered"), ("Careless", "KeyError('url')")]
)
async def test_hanging_or_crashing_driver_does_not_block_site_startup(
    ports, park_with, driver, alert
):
    park = park_with({}, driver)
    opening = asyncio.create_task(park.open())
    await pass_turns()
    await ports.clock.advance(START_WAIT_S)
    await opening
    assert alert in park.faults["entry"]


async def test_failed_opening_raises_an_alert_until_an_opening_succeeds(ports, park_with):
    options = {"raise_arm": ValueError("no")}
    park = park_with(options)
    await park.open()
    with pytest.raises(DriverError):
        await park.open_by_hand("entry")
    await after_checks(ports, 2)
    assert "raise_arm(5)" in park.faults["entry"]
    options.clear()
    await park.open_by_hand("entry")
    assert not park.faults


@pytest.mark.parametrize("answer", [OSError("no route"), "false"])
async def test_failing_sensor_reads_as_unknown_and_does_not_stop_sales(park_with, answer):
    options = {"car_waits": True}
    park = park_with(options)
    await park.open()
    gate = park.gates["entry"]
    assert await vehicle_seen(gate) is True
    options["car_waits"] = answer
    assert await vehicle_seen(gate) is None
    assert "car_waits()" in park.faults["entry"]
    assert await gate.vehicle_present() is False
    assert not park.status["bays_out"]
