"""Simulated clocks: wrong in every way that clocks are, while physics goes on."""

import asyncio

from scenarios.simulation.clock import SimulatedClock
from scenarios.simulation.loop import VirtualLoop
from tangleway.runtime.sessions.seller.meter_polling import Flow


def test_drift_and_jumps_change_the_wall_clock_but_not_simulated_time() -> None:
    loop = VirtualLoop()
    clock = SimulatedClock(
        loop, began_us=1_000_000, began_simulated_s=50.0, speed=60.0, drift_ppm=100, offset_us=7
    )
    assert (clock.now_us(), clock.story_s(), clock.speed) == (1_000_007, 50.0, 60.0)
    loop.run_until_complete(clock.sleep(100))
    assert clock.now_us() == 1_000_007 + 100_000_000 + 10_000
    clock.offset_us -= 5_000_000
    assert clock.now_us() == 1_000_007 + 95_000_000 + 10_000
    assert clock.story_s() == 50.0 + 6_000
    loop.run_until_complete(clock.sleep_story(60))
    assert loop.time() == 101
    loop.end()


def test_negative_sleep_returns_at_once() -> None:
    loop = VirtualLoop()
    clock = SimulatedClock(loop, began_us=0, began_simulated_s=0.0, speed=1.0)

    async def rest() -> None:
        await clock.sleep(-5)
        await clock.sleep_story(-5)
        async with clock.timeout(1):
            await clock.sleep(0.5)

    loop.run_until_complete(rest())
    assert loop.time() == 0.5
    loop.end()


def test_timeout_raises_timeout_error_and_is_distinct_from_cancellation() -> None:
    """As with `asyncio.timeout`."""
    loop = VirtualLoop()
    clock = SimulatedClock(loop, began_us=0, began_simulated_s=0.0, speed=1.0)

    async def wait(limit_s: float) -> str:
        try:
            async with clock.timeout(limit_s):
                await clock.sleep(10)
        except TimeoutError:
            return f"left at {loop.time():g} s"
        except asyncio.CancelledError:
            return f"ended at {loop.time():g} s"
        return "done"

    async def ended() -> str:
        task = asyncio.create_task(wait(5))
        await clock.sleep(1)
        task.cancel()
        return await task

    assert loop.run_until_complete(wait(2)) == "left at 2 s"
    assert loop.run_until_complete(wait(20)) == "done"
    assert loop.run_until_complete(ended()) == "ended at 13 s"
    assert loop.run_until_complete(wait(0)) == "left at 13 s"
    loop.end()


def test_meter_polling_interval_is_unaffected_by_a_clock_set_back() -> None:
    loop = VirtualLoop()
    clock = SimulatedClock(loop, began_us=0, began_simulated_s=0.0, speed=60.0)
    flow = Flow(clock)

    async def read() -> None:
        flow.begin()
        clock.offset_us -= 20_000_000
        await flow.wait(0.25)

    loop.run_until_complete(read())
    assert loop.time() == 0.25
    loop.end()
