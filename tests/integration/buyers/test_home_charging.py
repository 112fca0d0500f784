"""A real car charges at home as its owner wishes; `mosquitto_pub` is the car.

The site and its npm station are those of `mill`.
"""

import asyncio
from collections.abc import Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from ledger_core import TOKEN
from tangleway.buying import NOT_OUR_CAR
from tangleway.runtime import BrokerSettings, ClockSettings, LedgerSettings, open_runtime
from tangleway.settings import write_key
from tests.integration.support.charging_street import ENERGY_PRICE, _car_key
from tests.integration.support.mill import Mill
from tests.support.patience import PATIENCE_S, beside, until
from tests.support.processes.servers import NETWORK
from vehicle_agent import VehicleSettings
from vehicle_agent.battery import BatteryModel
from vehicle_agent.drivers import CarDataOptions
from vehicle_agent.real import cable_check, home_charging_agent
from vehicle_agent.real.charge_request import HomeChargeRequest

CAPACITY_WH = 1_000
"""A small battery, so that a charge takes seconds. [Wh]"""


class Car:
    """A car's data in Home Assistant, which publishes it to the mill's broker."""

    def __init__(self, mill, program, runtime):
        self._port, self._program = mill.broker.rpartition(":")[2], program
        self.runtime = runtime

    async def say(self, *, ago=timedelta(), **values):
        """Publish values as Home Assistant does: retained, with the time of each."""
        said_at = (datetime.now(UTC) - ago).isoformat()
        for name, value in values.items():
            for topic, text in (("state", value), ("last_updated", said_at)):
                process = await asyncio.create_subprocess_exec(
                    *(self._program, "-h", "127.0.0.1", "-p", self._port, "-r"),
                    *("-t", f"homeassistant/sensor/{name}/{topic}", "-m", str(text)),
                )
                assert await process.wait() == 0

    async def paid(self):
        """Return what its ended charges have cost."""
        return [each.paid for each in await self.runtime.journal.sessions() if each.agreed]


@asynccontextmanager
async def living_car(mill, program, **changes):
    """Run a car's agent for the length of a block; the same folder is the same car."""
    key = mill.folder / "anna.key"
    if not key.exists():
        write_key(key, _car_key(next(mill.bank.numbers)))
    data = CarDataOptions(
        broker=mill.broker,
        source="home_assistant",
        reports_every_s=1,
        charge="sensor.charge",
        plugged="sensor.plugged",
        charging="sensor.charging",
    )
    charge_request = {
        "seller": mill.name,
        "outlet": "2",
        "at_most": 6 * TOKEN,
        "data": data,
    } | changes
    node = mill.bank.node
    settings = VehicleSettings(
        name="anna",
        network=NETWORK,
        key_file=str(key),
        journal=str(mill.folder / "anna.db"),
        receipts=str(mill.folder / "anna-receipts"),
        ledger=LedgerSettings(
            endpoint=node.endpoint, node_key=node.node_key.hex(), timeout_s=PATIENCE_S
        ),
        broker=BrokerSettings(url=mill.broker),
        clock=ClockSettings(speed=mill.speed),
        battery=BatteryModel(capacity_wh=CAPACITY_WH),
        wish=HomeChargeRequest(**charge_request),
    )
    async with (
        open_runtime(settings, role="vehicle") as runtime,
        beside(home_charging_agent.HomeChargingAgent(settings, runtime).run()),
    ):
        yield Car(mill, program, runtime)


async def test_a_car_charges_when_it_is_plugged_in_at_home(
    mill: Mill, server_program: Callable[[str], Path]
) -> None:
    """It buys the missing energy, at its own outlet."""
    await mill.plug(1)
    async with living_car(mill, server_program("mosquitto_pub")) as car:
        await car.say(charge=50, plugged="on")
        await mill.plug(2)
        await mill.station.until("began", outlet=2)
        await car.say(charging="on")
        await mill.station.until("ended", outlet=2)
        await until(car.paid)
    assert mill.charged_wh(2) == pytest.approx(360, abs=60)
    assert mill.station.all("began", outlet=1) == []


async def test_restarted_agent_resumes_the_charge_within_the_same_spending_limit(
    mill: Mill, server_program: Callable[[str], Path]
) -> None:
    program, at_most = server_program("mosquitto_pub"), 400 * ENERGY_PRICE // 1_000
    await mill.plug(2)
    await Car(mill, program, None).say(plugged="on")
    async with living_car(mill, program, at_most=at_most) as car:
        await mill.street.delivered(150)
    async with living_car(mill, program, at_most=at_most) as car:

        async def has_ended():
            return any(await car.paid())

        await until(has_ended, "the rest of the charge")
        assert at_most // 2 < sum(await car.paid()) <= at_most


async def test_car_with_stale_plugged_in_data_stops_paying_for_a_guests_car(
    mill: Mill, server_program: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Yesterday's data is still at the broker, and a guest stands at the outlet."""
    monkeypatch.setattr(cable_check, "DISAGREEMENT_US", 3_000_000)
    monkeypatch.setattr("vehicle_agent.real.charge_visit.PREHEAT_WH", 5)
    program = server_program("mosquitto_pub")
    await mill.plug(2)
    await Car(mill, program, None).say(
        ago=timedelta(days=1), charge=79, plugged="on", charging="off"
    )
    async with living_car(mill, program) as car:
        await mill.station.until("ended", outlet=2)
        await until(car.paid)
        (entry,) = [each for each in await car.runtime.journal.sessions() if each.agreed]
        assert entry.reason == NOT_OUR_CAR
