"""A paid stay and a paid toll over relays' real wires: node, mosquitto, agents and money are real.

The relays are the fakes of their kinds; a bystander counts how often their barriers open.
"""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest

from ledger_core import TOKEN
from parking_agent import (
    BarrierSettings,
    ParkingPricing,
    ParkingSettings,
    TollPricing,
    TollSettings,
)
from parking_agent.agent import ParkingAgent
from parking_agent.toll import TollAgent
from tangleway.lab.fakes.gate_physics import GatePhysics
from tangleway.negotiation import State
from tangleway.runtime import SystemClock
from tests.integration.support.charging_street import FUNDS, SPEED, Bank, Site, Street, street_with
from tests.support.drivers.mqtt_rig import LiveFake
from tests.support.drivers.relay_rig import NORMALLY_CLOSED, OPTION
from tests.support.patience import until
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.town.shops import tariff
from vehicle_agent import Drive, Park

TOLL = TOKEN // 4
"""What a car pays at the gate. [base units]"""

HOUR_PRICE = TOKEN
"""What an hour in the car park costs. [base units]"""


@pytest.fixture
def broker(server_program: Callable[[str], Path]) -> Iterator[MosquittoServer]:
    """Return a mosquitto."""
    with MosquittoServer(server_program("mosquitto")) as server:
        yield server


@asynccontextmanager
async def relay(
    kind: str, name: str, url: str, *, opens_on_fault: bool = False
) -> AsyncIterator[tuple[LiveFake, BarrierSettings]]:
    """Let a relay live for the length of a block; yield it, and what an agent is told of it."""
    live = LiveFake.of(
        kind,
        name=name,
        url=url,
        clock=SystemClock(speed=SPEED),
        options=NORMALLY_CLOSED[kind] if opens_on_fault else {},
    )
    live.be_impatient()
    options = {"broker": url, OPTION[kind]: name}
    async with live.alive():
        yield live, BarrierSettings(driver=kind, options=options, opens_on_fault=opens_on_fault)


async def opened(gate: GatePhysics) -> None:
    """Wait until a barrier has begun to open."""
    await until(lambda: bool(gate.moves))


async def money(street: Street) -> tuple[int, int]:
    """Return what the car still has, and what the site has earned. [base units]"""
    left = (await street.car.ledger.account(street.car.key_pair.public_key)).balance
    earned = (await street.site.ledger.account(street.site.key_pair.public_key)).balance - TOKEN
    return left, earned


@pytest.mark.parametrize(("way_in", "way_out"), [("tasmota", "shelly"), ("shelly", "tasmota")])
async def test_entry_relay_opens_after_the_hold_and_exit_relay_after_the_payment(
    bank: Bank,
    broker: MosquittoServer,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    way_in: str,
    way_out: str,
) -> None:
    """The exit opens once its lost Wi-Fi is back."""
    monkeypatch.setattr("parking_agent.barrier_connections.RETRY_DELAY_S", 0.1)
    async with (
        relay(way_in, "entry", broker.url) as (entry, entry_settings),
        relay(way_out, "exit", broker.url, opens_on_fault=True) as (leave, exit_settings),
        street_with(
            bank,
            broker.url,
            tmp_path,
            site=Site(
                "car_park",
                ParkingAgent,
                partial(
                    ParkingSettings,
                    position_m=(0.0, 0.0),
                    bays=1,
                    pricing=ParkingPricing(tariff=tariff(time=HOUR_PRICE, parking_time=HOUR_PRICE)),
                    entry=entry_settings,
                    exit=exit_settings,
                    slice_s=30,
                ),
            ),
            itinerary=(Park(duration_s=60, budget=10 * TOKEN),),
        ) as street,
    ):
        driving = street.start_driving()
        await opened(entry.fake.gate)
        left, earned = await money(street)
        assert left < FUNDS
        assert (earned, leave.fake.gate.moves) == (0, 0)
        leave.fake.link.allow(False)
        await driving
        (sold,) = await street.check_books()
        assert (sold.state, sold.paid) == (State.SETTLED, sold.billed)
        assert leave.fake.gate.moves == 0
        leave.fake.link.allow(True)
        await opened(leave.fake.gate)
        assert entry.fake.gate.moves == 1


@pytest.mark.parametrize("kind", ["tasmota", "shelly"])
async def test_toll_relay_opens_once_after_the_payment_is_on_the_ledger(
    bank: Bank, broker: MosquittoServer, tmp_path: Path, kind: str
) -> None:
    async with (
        relay(kind, "toll", broker.url) as (relay_there, settings),
        street_with(
            bank,
            broker.url,
            tmp_path,
            site=Site(
                "toll",
                TollAgent,
                partial(
                    TollSettings,
                    position_m=(3_000.0, 0.0),
                    pricing=TollPricing(classes={"car": TOLL}),
                    gate=settings,
                ),
            ),
            itinerary=(Drive(to="far"),),
            name="gate",
            place="square",
        ) as street,
    ):
        driving = street.start_driving()
        await opened(relay_there.fake.gate)
        assert await money(street) == (FUNDS - TOLL, TOLL)
        await driving
        (sold,) = await street.check_books()
        assert (sold.state, sold.paid) == (State.SETTLED, TOLL)
        assert relay_there.fake.gate.moves == 1
