"""A paid toll opens the gate for one passage, and is refunded if nobody uses it."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from parking_agent.closures import closure_of
from parking_agent.operator_commands import SiteStanding
from parking_agent.toll import TollAgent
from tangleway.runtime import Refunds, SqlJournal, end_tasks
from tests.cars.road import AT_M, TOLL, trip
from tests.cars.toll_visitors import TollVisitor, open_kiosk
from tests.visits.virtual_time import MINUTE, now, wait

pytestmark = pytest.mark.heavy

STRANGER = "F-RE 1234"

REFUNDED_S = 17 * MINUTE

with_and_without_camera = pytest.mark.parametrize("has_camera", [True, False])


async def visitors_at_gate(road, count=1, **gate):
    await road.toll_gate(**gate)
    at = await open_kiosk(road)
    return [TollVisitor(road, at, f"V-{letter} {letter * 3}") for letter in "ACEHK"[:count]]


async def stranger_waits(lane, seconds):
    """Return whether the gate has opened for a stranger, who then leaves the lane."""
    before = lane.openings
    lane.show(STRANGER)
    await wait(seconds)
    lane.show(None)
    await wait(3)
    return lane.openings > before


@trip
@with_and_without_camera
async def test_queued_visitors_who_pay_at_once_each_get_one_opening(road, has_camera):
    visitors = await visitors_at_gate(road, 5, has_camera=has_camera)
    visitors[0].come()
    await asyncio.gather(*(each.pay() for each in reversed(visitors)))
    for visitor in visitors:
        visitor.come()
        assert await visitor.passes(within_s=2)
        await wait(3)

    assert not await stranger_waits(visitor.lane, MINUTE)
    assert [await each.tap() for each in visitors] == [False] * 5
    await wait(REFUNDED_S)
    assert (visitor.lane.openings, road.earned("bridge")) == (5, 5 * TOLL)


@trip
async def test_gate_without_a_sensor_opens_for_one_toll_after_the_other(road):
    first, second = await visitors_at_gate(road, 2, has_camera=False, has_sensor=False)
    await asyncio.gather(first.pay(), second.pay())
    closes_s = first.lane.open_until_s
    await wait(closes_s - now())
    assert first.lane.openings == 1
    await wait(REFUNDED_S)
    assert (first.lane.openings, road.earned("bridge")) == (2, 2 * TOLL)


@trip
async def test_tight_queue_in_which_the_sensor_sees_no_gap_gets_no_refund(road):
    first, second = await visitors_at_gate(road, 2, has_camera=False)
    first.come()
    await asyncio.gather(first.pay(), second.pay())
    await wait(first.lane.open_until_s - now())
    assert await second.passes(within_s=12)
    await wait(REFUNDED_S)
    assert (first.lane.openings, road.earned("bridge")) == (2, 2 * TOLL)


@trip
@with_and_without_camera
async def test_toll_that_is_paid_too_early_opens_only_on_its_holders_tap(road, has_camera):
    (visitor,) = await visitors_at_gate(road, has_camera=has_camera)
    await visitor.pay(types_plate=False)
    await wait(10)
    assert not await stranger_waits(visitor.lane, MINUTE)
    visitor.come()
    assert not await visitor.passes(within_s=MINUTE)

    assert await visitor.sees_button()
    assert await visitor.tap()
    assert await visitor.passes(within_s=1)
    await wait(10)
    assert not await visitor.sees_button()
    await wait(REFUNDED_S)
    assert (visitor.lane.openings, await visitor.spent()) == (1, TOLL)


@trip
async def test_toll_with_a_typed_plate_skips_the_stranger_who_is_at_the_gate(road):
    (visitor,) = await visitors_at_gate(road)
    waiting = road.beside(stranger_waits(visitor.lane, MINUTE))
    await wait(5)
    await visitor.pay()
    assert not await waiting
    await wait(2 * MINUTE)
    visitor.come()
    assert await visitor.passes(within_s=2)


@trip
@pytest.mark.parametrize("course", ["never comes", "taps from afar", "backs off"])
async def test_unused_toll_is_refunded_to_the_visitors_card(road, course):
    (visitor,) = await visitors_at_gate(road, has_camera=False)
    if course == "backs off":
        visitor.come()
    await visitor.pay()
    if course == "taps from afar":
        assert await visitor.tap()
    await wait(MINUTE)
    visitor.lane.show(None)
    assert await visitor.spent() == TOLL

    await wait(REFUNDED_S)
    assert (await visitor.spent(), road.earned("bridge")) == (0, 0)
    assert not await stranger_waits(visitor.lane, MINUTE)


@trip
@with_and_without_camera
async def test_slow_visitor_taps_for_another_opening_without_paying_again(road, has_camera):
    (visitor,) = await visitors_at_gate(road, has_camera=has_camera)
    visitor.come()
    await visitor.pay()
    await wait(MINUTE)
    assert visitor.lane.openings == 1
    assert await visitor.tap()
    assert await visitor.passes(within_s=1)
    await wait(REFUNDED_S)
    assert await visitor.spent() == TOLL


@trip
async def test_slow_car_that_passes_on_the_next_drivers_turn_leaves_that_toll_valid(road):
    first, second = await visitors_at_gate(road, 2, has_camera=False)
    first.come()
    await first.pay()
    await second.pay()
    await wait(first.lane.open_until_s - now())
    assert await first.passes(within_s=12)
    await wait(3)
    second.come()
    assert await second.tap()
    assert await second.passes(within_s=1)


@trip
async def test_misread_plate_passes_on_a_tap_once_and_gets_no_refund(road):
    await road.toll_gate()
    visitor = TollVisitor(road, await open_kiosk(road), "V-A 100", read_as="V-A 177")
    visitor.come()
    await visitor.pay()
    assert not await visitor.passes(within_s=MINUTE)
    assert await visitor.tap()
    assert await visitor.passes(within_s=1)

    await wait(5)
    waiting = road.beside(stranger_waits(visitor.lane, MINUTE))
    await wait(30)
    assert not await visitor.tap()
    assert not await waiting
    await wait(REFUNDED_S)
    assert await visitor.spent() == TOLL


@trip
@pytest.mark.parametrize("openings", [1, 5])
async def test_car_that_takes_a_strangers_plate_for_its_own_misread_one_pays_once(road, openings):
    await road.toll_gate()
    anna, lane = await road.car(), road.lanes["bridge"]
    lane.queue.append(STRANGER)
    lane.show(STRANGER)
    passing = road.beside(anna.pass_barrier("bridge"))
    await anna.until(lambda: lane.openings == openings, within_s=10 * MINUTE)
    await wait(3)
    lane.show(None)
    lane.open_until_s = 0
    await wait(3)
    lane.queue.remove(STRANGER)
    await passing
    assert (anna.at_m > AT_M["bridge"], anna.spent) == (True, TOLL)


@trip
@pytest.mark.parametrize("types_plate", [True, False])
async def test_taps_in_a_queue_without_gaps_open_for_no_third_plate(road, types_plate):
    (visitor,) = await visitors_at_gate(road)
    visitor.come()
    await visitor.pay(types_plate=types_plate)
    for plate in (STRANGER, "HH-XY 12", "K-CR 963"):
        await wait(3)
        visitor.lane.show(plate)
        await wait(25)
        await visitor.tap()
    await wait(3)
    assert visitor.lane.openings == 2


@trip
async def test_driver_who_taps_behind_two_strangers_without_gaps_passes_on_one_toll(road):
    (visitor,) = await visitors_at_gate(road)
    await visitor.pay()
    for plate in (STRANGER, "HH-XY 12"):
        visitor.lane.show(plate)
        await wait(25)
        assert await visitor.tap()
        await wait(10)
    visitor.come()
    await wait(3)
    await visitor.tap()
    assert await visitor.passes(within_s=15)
    assert await visitor.spent() == TOLL


@asynccontextmanager
async def gate_with_file(road, *, has_camera=False):
    """Run the gate with a journal on disk, and yield its runtime and its seller."""
    settings = road.gate_settings(has_camera=has_camera)
    journal = await SqlJournal.open(road.folder / "gate.db", is_story=True)
    async with road.town.runtime(settings, "toll", journal=journal) as runtime:
        agent = TollAgent(settings, runtime)
        running = road.beside(agent.run())
        await wait(2)
        yield runtime, agent.trade
        await end_tasks(running)
    await journal.close()


@trip
async def test_unused_tolls_outlast_a_restart_and_staff_see_them(road):
    async with gate_with_file(road):
        at = await open_kiosk(road)
        comes, stays_away = TollVisitor(road, at, "V-A 100"), TollVisitor(road, at, "V-C 333")
        await asyncio.gather(comes.pay(), stays_away.pay())

    async with gate_with_file(road) as (_, seller):
        assert [each["state"] for each in (await seller.staff_facts())["passes"]] == ["kept"] * 2
        assert not await stranger_waits(comes.lane, MINUTE)
        comes.come()
        assert await comes.tap()
        assert await comes.passes(within_s=1)
        await wait(REFUNDED_S)
        assert "passes" not in await seller.staff_facts()
        assert (await comes.spent(), await stays_away.spent()) == (TOLL, 0)


@trip
async def test_closed_gate_opens_for_no_pass_and_refunds_it(road):
    async with gate_with_file(road, has_camera=True) as (_, seller):
        visitor = TollVisitor(road, await open_kiosk(road), "V-A 100")
        await visitor.pay()
        seller.closure = closure_of(SiteStanding.CLOSED, "flood", seller="bridge")
        visitor.come()
        await wait(REFUNDED_S)
        assert (visitor.lane.openings, await visitor.spent()) == (0, 0)


@trip
async def test_toll_that_staff_have_refunded_no_longer_opens_the_gate(road):
    async with gate_with_file(road) as (runtime, seller):
        visitor = TollVisitor(road, await open_kiosk(road), "V-A 100")
        await visitor.pay()
        refunds = Refunds(runtime)
        (sale,) = await runtime.journal.sales(0)
        await refunds.give_back(sale, None, within_s=10)
        await refunds.close()
        await wait(31)
        assert "passes" not in await seller.staff_facts()
