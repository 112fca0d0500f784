"""Each bill of a stay continues the one before, and leaves out the car park's own outages."""

import asyncio

import pytest

from parking_agent import ParkingPricing
from parking_agent.car_parks.stays import ONLINE_EVERY_S, OUTAGE_BILLED_S
from tangleway.negotiation import (
    Cfp,
    DialogueEnd,
    Element,
    ElementKind,
    Needs,
    Service,
    Tariff,
    Usage,
)
from tangleway.runtime import MemoryJournal, RestoreMark, end_tasks
from tangleway.runtime.disk_reserve import RESERVE_FILE, DiskReserve
from tests.support.dialogues.memories import agreed, memory_of
from tests.support.parking.park_bench import SPEED, Park, SensedPark
from tests.support.town.shops import HOUR_PRICE

HOUR_S = 3_600


async def restarted(before: Park, after: Park, *, online_s: float, offline_s: float) -> None:
    """Run one agent for some time, and start the other one after an outage. [simulated s]"""
    watching = asyncio.create_task(before.backend.watch())
    await before.pass_time(0)
    await before.pass_time(online_s)
    await end_tasks(watching)
    await before.backend.close()
    await after.pass_time(before.clock.story_s() + offline_s)
    await after.backend.open()


@pytest.mark.parametrize(("online_h", "billed_s"), [(0, OUTAGE_BILLED_S), (3, 0)])
async def test_while_the_car_park_is_down_no_overstay_and_only_a_little_booked_time_is_billed(
    online_h: int, billed_s: int
) -> None:
    journal = MemoryJournal()
    before, after = Park(journal=journal), Park(journal=journal)
    await before.backend.open()
    terms = await before.enter()
    await before.backend.free(terms, DialogueEnd.FAILED)
    await restarted(before, after, online_s=online_h * HOUR_S, offline_s=48 * HOUR_S)

    stayed_s = round(online_h * HOUR_S + ONLINE_EVERY_S * SPEED + billed_s)
    usage = Usage(time_s=min(stayed_s, HOUR_S), idle_s=max(0, stayed_s - HOUR_S))
    assert after.backend.status["owed"] == pytest.approx(terms.tariff.cost(usage), abs=2)

    again = Park(journal=journal)
    await restarted(after, again, online_s=0, offline_s=0)
    assert again.backend.status["owed"] == after.backend.status["owed"]


async def test_outage_on_a_full_disk_costs_nothing(tmp_path) -> None:
    (tmp_path / RESERVE_FILE).touch()  # It is used up.
    journal = MemoryJournal()
    before = Park(journal=journal)
    after = Park(journal=journal, ports={"disk": DiskReserve(tmp_path)})
    await before.backend.open()
    await before.backend.free(await before.enter(), DialogueEnd.FAILED)
    await restarted(before, after, online_s=0, offline_s=HOUR_S)
    assert after.backend.status["owed"] == 0


async def test_restore_drops_the_lost_time_and_the_debt_once_and_lists_the_car() -> None:
    journal = MemoryJournal()
    before = Park(journal=journal)
    await before.backend.open()
    await before.backend.free(await before.enter(), DialogueEnd.FAILED)
    backup_us = before.clock.now_us() + round(HOUR_S / SPEED * 10**6)
    ports = {"restored": RestoreMark(backup_at_us=backup_us, restored_at_us=backup_us + 10**6)}
    after, again = Park(journal=journal, ports=ports), Park(journal=journal, ports=ports)

    await restarted(before, after, online_s=HOUR_S, offline_s=HOUR_S)
    assert after.backend.status["owed"] == 0
    assert [each.text for each in after.backend.to_check] == ["this car may have left"]

    await restarted(after, again, online_s=HOUR_S, offline_s=0)
    assert again.backend.status["owed"] == after.backend.status["owed"] > 0


async def test_paid_exit_pass_survives_a_car_park_outage() -> None:
    journal = MemoryJournal()
    before, after = SensedPark(journal), SensedPark(journal)
    await before.backend.open()
    await before.pays(await before.enter())
    await restarted(before, after, online_s=60, offline_s=48 * HOUR_S)
    assert await after.comes(waits_s=30) == 1


async def test_time_spent_waiting_for_the_node_at_startup_is_not_billed() -> None:
    journal = MemoryJournal()
    before, after = Park(journal=journal), Park(journal=journal)
    await before.backend.open()
    await before.backend.free(await before.enter(), DialogueEnd.FAILED)
    await restarted(before, after, online_s=3 * HOUR_S, offline_s=HOUR_S)
    await after.clock.advance(ONLINE_EVERY_S)
    owed = after.backend.status["owed"]

    await after.pass_time(48 * HOUR_S)
    await after.backend.excuse_late_start()
    assert after.backend.status["owed"] == pytest.approx(owed, abs=2)


@pytest.mark.parametrize("lacks_network", [True, False])
async def test_parking_time_during_a_network_outage_is_not_billed(*, lacks_network: bool) -> None:
    """The first interval is billed: nobody knows when in it the network has failed."""

    async def answer() -> bool:
        return lacks_network

    park = Park()
    await park.backend.open()
    terms = await park.enter()
    await park.backend.free(terms, DialogueEnd.FAILED)
    park.backend.lacks_network = answer
    watching = asyncio.create_task(park.backend.watch())
    await park.pass_time(0)
    for _ in range(10):
        await park.clock.advance(ONLINE_EVERY_S)
    await end_tasks(watching)

    billed_s = round((1 if lacks_network else 10) * ONLINE_EVERY_S * SPEED)
    usage = Usage(time_s=min(billed_s, HOUR_S), idle_s=max(0, billed_s - HOUR_S))
    assert park.backend.status["owed"] == pytest.approx(terms.tariff.cost(usage), abs=2)


@pytest.mark.parametrize("step_s", [1, 900, HOUR_S])
async def test_session_split_into_many_bills_costs_the_same_as_one_bill(step_s: int) -> None:
    """Agreements end at odd times, and the next ones begin minutes later."""
    elements = (
        Element(kind=ElementKind.FLAT, price=100),
        Element(kind=ElementKind.TIME, price=HOUR_PRICE, step=step_s),
        Element(kind=ElementKind.PARKING_TIME, price=HOUR_PRICE, step=step_s),
    )
    park = Park(pricing=ParkingPricing(tariff=Tariff(elements=elements)))
    await park.backend.open()
    terms = first = await park.enter()

    for number, (billed_s, between_s) in enumerate(((700, 130), (45, 1_000), (2_900, 0)), 2):
        await park.pass_time(billed_s)
        memory = park.backend._site.sales.open(terms.dialogue).memory
        memory.leaves, reading = False, await park.backend.end(terms)
        memory.paid = terms.tariff.cost(Usage(time_s=reading.time_s, idle_s=reading.idle_s))
        await park.backend.free(terms, DialogueEnd.SETTLED)
        await park.pass_time(between_s)

        memory = memory_of(Service.PARK, needs := Needs(time_s=HOUR_S), number)
        memory.call = Cfp(service=Service.PARK, needs=needs, stay=first.dialogue, goes_on=True)
        terms = agreed(memory, park.backend.offer_or_refuse(memory, memory.call, None))
        await park.backend.arrived(memory)
        await park.backend.deliver(terms, 0)
        await park.backend.read(terms)

    (parked,) = park.backend.cars
    whole = first.tariff.cost(Usage(time_s=round(park.clock.story_s())))
    assert parked.paid + terms.tariff.cost(Usage()) == pytest.approx(whole, abs=3)
