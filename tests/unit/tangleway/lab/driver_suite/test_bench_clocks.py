"""A bench's clock moves from timer to timer, and waits for what a driver does on a wire."""

import asyncio

import pytest

from tangleway.lab.driver_suite import WireClock


async def test_time_stands_still_until_the_driver_has_acted():
    """A timer that tells a device something in a thread has told it at its own instant."""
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


async def test_who_sleeps_again_is_woken_again():
    """A loop acts at each of its instants; one that is not due sleeps on."""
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
async def test_who_serves_without_end_is_not_waited_for():
    """A driver that has dialled anew goes on listening: time passes all the same."""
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
