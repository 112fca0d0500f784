"""What a site may draw is the lowest that any source allows, and falls where nobody renews it."""

import asyncio

from tangleway.capacity import CapacityInterval, CapacitySource, ImportCapacity
from tangleway.runtime import pass_turns
from tangleway.runtime.clock import ManualClock

BOOKED, OPERATOR = CapacitySource.BOOKED, CapacitySource.OPERATOR


def connection() -> tuple[ManualClock, ImportCapacity]:
    """Return a connection of 100 kW and its clock."""
    clock = ManualClock()
    return clock, ImportCapacity(100_000, clock=clock)


def test_lowest_limit_of_all_sources_applies() -> None:
    """No source can exceed the connection, and a withdrawn one no longer counts."""
    _, capacity = connection()
    capacity.set(OPERATOR, 150_000)
    assert (capacity.power_w(), capacity.decided_by()) == (100_000, CapacitySource.CONNECTION)
    capacity.set(BOOKED, 60_000)
    capacity.set(OPERATOR, 40_000)
    assert (capacity.power_w(), capacity.decided_by()) == (40_000, OPERATOR)
    capacity.withdraw(OPERATOR)
    capacity.withdraw(CapacitySource.CONNECTION)
    assert (capacity.power_w(), capacity.decided_by()) == (60_000, BOOKED)


async def test_site_capacity_falls_to_the_guaranteed_minimum_when_the_operators_limit_expires() -> (
    None
):
    """Even if any power was allowed. No limit goes below the minimum."""
    clock, capacity = connection()
    capacity.set(OPERATOR, None, valid_for_s=120, guaranteed_w=4_200)
    assert capacity.power_w() == 100_000
    await clock.advance(120)
    assert capacity.power_w() == 4_200
    capacity.set(OPERATOR, 0, guaranteed_w=4_200)
    assert capacity.power_w() == 4_200


async def test_scheduled_limits_apply_without_gaps_and_drops_are_known_ahead() -> None:
    clock, capacity = connection()
    capacity.schedule(
        BOOKED,
        (
            CapacityInterval(power_w=50_000, until_s=900),
            CapacityInterval(power_w=70_000, from_s=900, until_s=1_800),
        ),
        guaranteed_w=10_000,
    )
    seen = []
    for _ in range(3):
        seen.append((capacity.power_w(ahead_s=10), capacity.power_w()))
        await clock.advance(895)
    assert seen == [(50_000, 50_000), (50_000, 50_000), (10_000, 70_000)]


async def test_capacity_watcher_wakes_on_a_new_limit_and_shortly_before_that_limit_expires() -> (
    None
):
    clock, capacity = connection()
    reported: list[int] = []

    async def follow() -> None:
        while True:
            reported.append(capacity.power_w(ahead_s=10))
            await capacity.changed(ahead_s=10)

    following = asyncio.create_task(follow())
    await pass_turns()
    capacity.set(BOOKED, 30_000, valid_for_s=60)
    await pass_turns()
    capacity.set(BOOKED, 30_000, valid_for_s=60)  # The same again is no news.
    await pass_turns()
    assert reported == [100_000, 30_000]
    await clock.advance(49)
    assert reported[-1] == 30_000
    await clock.advance(1)
    assert reported[-1] == 0
    following.cancel()
