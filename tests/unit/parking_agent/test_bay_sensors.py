"""Bays with a sensor each: nobody pays for another car, and nobody keeps one from paying."""

import asyncio
import random
from collections.abc import AsyncIterator
from typing import ClassVar

import pytest
from msgspec.structs import replace

from parking_agent import DevicePorts, ParkingSettings
from parking_agent.car_parks.bay_sensors import POLL_INTERVAL_S
from parking_agent.car_parks.departures import BAY_LEFT_S, DRIVE_OUT_S
from parking_agent.drivers import SensorSetup
from parking_agent.parking_seller import ParkingSeller
from parking_agent.settings import SensorSettings
from tangleway.negotiation import (
    DialogueEnd,
    DialogueState,
    Needs,
    Refusal,
    Service,
    Terms,
    Usage,
)
from tangleway.runtime import PRESENT_KEPT_S, DeliveryOverError, DriverSilentError, MemoryJournal
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.memories import call_of, memory_of
from tests.support.town.shops import car_park
from tests.support.town.town import key_of

ANNA, BEN = "anna", "ben"


class BaySensor:
    """A sensor that sees what the test says; None: it is silent."""

    sees: ClassVar[dict[str, bool | None]] = {}

    def __init__(self, setup: SensorSetup) -> None:
        self._bay = setup.gate

    async def open(self) -> None:
        """Begin to listen."""

    async def close(self) -> None:
        """Listen no more."""

    async def vehicle_present(self) -> bool:
        """Say whether a car is there."""
        if (seen := self.sees.get(self._bay, False)) is None:
            raise DriverSilentError("it is silent")
        return seen


class Street:
    """Two bays at a kerb, as their seller sees them."""

    def __init__(self) -> None:
        BaySensor.sees = {}
        self.clock = ManualClock()
        sensor = SensorSettings(driver=f"{__name__}:BaySensor")
        settings: ParkingSettings = car_park(
            "kerb", bays=2, bay_sensors={"bay-1": sensor, "bay-2": sensor}
        )
        ports = DevicePorts(clock=self.clock, random=random.Random(1), journal=MemoryJournal())
        self.backend = ParkingSeller(settings, ports, account=bytes(32))
        self._dialogues = 0

    async def stand(self, bay: str, has_car: bool | None = True) -> None:
        """Let a car stand on a bay, or leave, and let the sensor be asked."""
        BaySensor.sees[bay] = has_car
        await self.clock.advance(2 * POLL_INTERVAL_S)

    def ask(self, who: str, place: str = "") -> tuple[DialogueState, Terms, Usage | str]:
        """Call the car park as somebody's agent."""
        self._dialogues += 1
        needs = Needs(time_s=3_600, **({"place": place} if place else {}))
        memory = memory_of(Service.PARK, needs, self._dialogues)
        memory.partner = key_of(who).public_key
        terms = self.backend.offer_or_refuse(memory, call_of(memory), None)
        memory.terms = terms if isinstance(terms, Terms) else None
        return memory, terms

    def place(self, who: str, place: str = "") -> str:
        """Return which bay somebody is offered, or why none."""
        _, terms = self.ask(who, place)
        return terms.reason if isinstance(terms, Refusal) else terms.place


@pytest.fixture
async def street() -> AsyncIterator[Street]:
    """Return two bays that are watched."""
    street = Street()
    await street.backend.open()
    watching = asyncio.create_task(street.backend.watch())
    await street.clock.advance(POLL_INTERVAL_S)
    yield street
    watching.cancel()
    await asyncio.gather(watching, return_exceptions=True)


async def test_occupied_bay_is_sold_only_to_a_buyer_that_names_it(street: Street) -> None:
    """A buyer that names none gets an empty bay."""
    await street.stand("bay-1")
    assert street.place(ANNA) == "bay-2"
    _, terms = street.ask(ANNA, "bay-1")
    assert isinstance(terms, Terms)
    assert terms.place == "bay-1"
    assert street.backend.seen_car(terms).plugged_in_s is not None
    assert (terms.start_by_us - street.clock.now_us()) / 1e6 == pytest.approx(PRESENT_KEPT_S)
    assert street.place(ANNA, "bay-9") == "there is no bay 'bay-9' here"
    await street.stand("bay-2")
    assert street.place(BEN) == "every bay has a car: name the one where yours is"


async def test_only_its_last_buyer_can_buy_a_bay_again_until_the_parked_car_has_left(
    street: Street,
) -> None:
    """The session ends before the car drives off."""
    await street.stand("bay-1")
    memory, terms = street.ask(ANNA, "bay-1")
    assert isinstance(terms, Terms)
    assert street.backend.reserve_or_refuse(terms) is None
    await street.backend.arrived(memory)
    await street.backend.deliver(terms, 0)
    for _ in range(3):
        await street.backend.read(terms)
        await street.clock.advance(10)
    memory.leaves = True
    await street.backend.free(terms, DialogueEnd.SETTLED)
    await street.clock.advance(10)
    assert "was served for another account" in street.place(BEN, "bay-1")
    assert street.place(ANNA, "bay-1") == "bay-1"
    await street.stand("bay-1", has_car=False)
    assert street.place(BEN, "bay-1") == "bay-1"


@pytest.mark.parametrize("says_it_leaves", [True, False])
async def test_short_remote_purchase_by_another_account_does_not_lock_out_the_driver(
    street: Street, *, says_it_leaves: bool
) -> None:
    """Ben is far away, buys for Anna's car, and ends his session or just stops paying."""
    await street.stand("bay-1")
    for who in (BEN, ANNA):
        memory, terms = street.ask(who, "bay-1")
        assert isinstance(terms, Terms), terms
        assert street.backend.reserve_or_refuse(terms) is None
        await street.backend.arrived(memory)
        await street.backend.deliver(terms, 0)
        for _ in range(2):
            await street.backend.read(terms)
            await street.clock.advance(5)
        assert street.place("carl", "bay-1") != "bay-1"

        await street.backend.end(terms)
        memory.leaves = says_it_leaves
        await street.backend.free(terms, DialogueEnd.SETTLED)
        assert "another account" in street.place("carl", "bay-1")
        await street.clock.advance(11)


async def test_bay_stays_occupied_while_its_sensor_is_silent(street: Street) -> None:
    await street.stand("bay-1")
    await street.stand("bay-1", has_car=None)
    assert street.place(ANNA) == "bay-2"


async def test_bay_with_a_silent_sensor_is_offered_last(street: Street) -> None:
    """An old "free" does not outlast its sensor, but a failed gateway stops no sales."""
    await street.stand("bay-1", has_car=None)
    assert [street.place(ANNA), street.place(BEN)] == ["bay-2", "bay-2"]
    await street.stand("bay-2")
    assert street.place(ANNA) == "bay-1"


async def test_a_bay_is_offered_as_usual_once_its_sensor_works(street: Street) -> None:
    await street.stand("bay-1", has_car=None)
    await street.stand("bay-1", has_car=False)
    assert street.place(ANNA) == "bay-1"


async def parked_for(street: Street, time_s: int) -> tuple[DialogueState, Terms]:
    await street.stand("bay-1")
    memory, terms = street.ask(ANNA, "bay-1")
    assert street.backend.reserve_or_refuse(terms) is None
    await street.backend.arrived(memory)
    await street.backend.deliver(terms, 0)
    await street.backend.read(terms)
    await street.clock.advance(time_s)
    return memory, terms


async def test_the_bill_ends_when_the_sensor_sees_the_car_leave(street: Street) -> None:
    """The next car there is not mistaken for it. If it is still inside, it pays the rest."""
    memory, terms = await parked_for(street, 60)
    await street.stand("bay-1", has_car=False)
    await street.clock.advance(BAY_LEFT_S)
    await street.stand("bay-1")
    await street.clock.advance(60)
    assert (await street.backend.read(terms)).time_s == pytest.approx(60, abs=1)
    assert street.place(BEN, "bay-1") == "bay-1"

    await street.clock.advance(DRIVE_OUT_S)
    with pytest.raises(DeliveryOverError, match="seen leaving"):
        await street.backend.read(terms)
    assert (await street.backend.end(terms)).time_s == pytest.approx(60, abs=1)
    memory.final, memory.paid = True, terms.tariff.cost(Usage(time_s=60))
    await street.backend.free(terms, DialogueEnd.SETTLED)
    assert [each.text for each in street.backend.to_check] == ["this car has probably left"]

    way_out = memory_of(Service.PARK, Needs(), 9)
    call = replace(call_of(way_out), stay=terms.dialogue)
    rest = street.backend.offer_or_refuse(way_out, call, None).tariff.cost(Usage())
    assert memory.paid + rest == pytest.approx(terms.tariff.cost(Usage(time_s=314)), abs=2)


async def test_billing_stops_at_departure_even_if_the_sensor_then_fails(street: Street) -> None:
    _, terms = await parked_for(street, 60)
    await street.stand("bay-1", has_car=False)
    await street.stand("bay-1", has_car=None)
    await street.clock.advance(60)
    await street.stand("bay-1")
    assert (await street.backend.read(terms)).time_s == pytest.approx(60, abs=1)


async def test_a_car_that_drives_from_its_bay_to_the_exit_pays_once(street: Street) -> None:
    memory, terms = await parked_for(street, 60)
    await street.stand("bay-1", has_car=False)
    await street.clock.advance(88)
    await street.backend.read(terms)
    memory.leaves = True
    assert (await street.backend.end(terms)).time_s == 150


@pytest.mark.parametrize(("sees", "time_s"), [(False, BAY_LEFT_S / 2), (None, 60)])
async def test_billing_continues_through_a_brief_move_or_a_silent_sensor(
    street: Street, sees, time_s
) -> None:
    _, terms = await parked_for(street, 20)
    await street.stand("bay-1", has_car=sees)
    await street.clock.advance(time_s)
    await street.stand("bay-1")
    await street.clock.advance(30)
    assert (await street.backend.read(terms)).time_s == 54 + time_s
