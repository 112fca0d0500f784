"""A bench's clock moves from timer to timer, and waits for what a driver does on a wire."""

import asyncio

import pytest

from tangleway.lab.driver_suite import WireClock


async def test_simulated_clock_stands_still_while_a_woken_task_works_in_a_thread():
    clock, reported = WireClock(0.0), []

    def report():
        reported.append(clock.story_s())

    async def end_limit():
        await clock.sleep(30)
        await asyncio.to_thread(report)

    timer = asyncio.create_task(end_limit())
    await asyncio.sleep(0)
    await clock.pass_time(100)
    assert (reported, clock.story_s()) == ([30.0], 100.0)
    assert timer.done()


async def test_periodic_task_is_woken_at_each_of_its_deadlines():
    clock, woken = WireClock(0.0), []

    async def beat():
        while True:
            await clock.sleep_story(25)
            await asyncio.to_thread(woken.append, clock.story_s())

    heart = asyncio.create_task(beat())
    await asyncio.sleep(0)
    await clock.pass_time(80)
    assert woken == [25.0, 50.0, 75.0]
    assert clock.next_due_s() == 100.0
    heart.cancel()
    await asyncio.wait({heart})
    await clock.pass_time(80)
    assert len(woken) == 3


@pytest.mark.heavy
async def test_clock_advances_although_a_woken_task_blocks_forever():
    """A driver that has reconnected keeps listening."""
    clock, news = WireClock(0.0), asyncio.Event()

    async def serve():
        await clock.sleep(10)
        await news.wait()

    server = asyncio.create_task(serve())
    await asyncio.sleep(0)
    await clock.pass_time(20)
    assert clock.story_s() == 20.0
    assert not server.done()
    news.set()
    await server
