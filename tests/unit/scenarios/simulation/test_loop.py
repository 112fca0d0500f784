"""The virtual loop: time passes by itself, in one order, and nothing goes wrong in silence."""

import asyncio
import time

import pytest

from scenarios.simulation.clock import SimulatedClock
from scenarios.simulation.errors import DeadlockError, LivelockError
from scenarios.simulation.loop import VirtualLoop


def clock_of(loop: VirtualLoop) -> SimulatedClock:
    """Return a clock on a loop."""
    return SimulatedClock(loop, began_us=0, began_simulated_s=0.0, speed=1.0)


def test_virtual_hour_passes_without_real_waiting(loop: VirtualLoop) -> None:
    began_s = time.monotonic()
    loop.advance(3_600)
    assert loop.time() == 3_600
    assert time.monotonic() - began_s < 60


def test_sleeping_tasks_wake_by_deadline_and_ties_in_start_order(loop: VirtualLoop) -> None:
    woken: list[tuple[str, float]] = []

    async def rest(name: str, how_long_s: float) -> None:
        await clock_of(loop).sleep(how_long_s)
        woken.append((name, loop.time()))

    async def all_of_them() -> None:
        await asyncio.gather(rest("a", 2), rest("b", 1), rest("c", 1))

    loop.run_until_complete(all_of_them())
    assert woken == [("b", 1), ("c", 1), ("a", 2)]


def test_asyncio_timeout_uses_virtual_time(loop: VirtualLoop) -> None:

    async def wait() -> None:
        async with asyncio.timeout(5):
            await clock_of(loop).sleep(10)

    with pytest.raises(TimeoutError):
        loop.run_until_complete(wait())
    assert loop.time() == 5


def test_deadlock_raises_instead_of_hanging(loop: VirtualLoop) -> None:

    async def wait() -> None:
        await asyncio.Event().wait()

    with pytest.raises(DeadlockError, match="nothing will ever happen"):
        loop.run_until_complete(wait())


@pytest.mark.heavy
def test_livelock_without_time_passing_raises_instead_of_hanging(loop: VirtualLoop) -> None:

    async def turn(wait_s: float) -> None:
        while True:
            await clock_of(loop).sleep(wait_s)

    for wait_s in (0.0, 1e-9):
        with pytest.raises(LivelockError, match="100,000 times without time passing"):
            loop.run_until_complete(turn(wait_s))


def test_unhandled_callback_error_stops_the_loop_and_is_kept(loop: VirtualLoop) -> None:

    def fail() -> None:
        raise ZeroDivisionError

    async def go_on() -> None:
        loop.call_later(1, fail)
        await clock_of(loop).sleep(10)

    with pytest.raises(RuntimeError, match="stopped before"):
        loop.run_until_complete(go_on())
    assert isinstance(loop.failure, ZeroDivisionError)
    assert loop.time() == 1


def test_iteration_order_of_task_sets_is_deterministic() -> None:
    """A task's place in a set does not depend on where in memory it lies."""
    kept = []

    async def nothing() -> None:
        """Do nothing."""

    async def order() -> list[int]:
        tasks = [asyncio.create_task(nothing()) for _ in range(50)]
        kept.extend(tasks)  # The next run's tasks cannot get the same addresses.
        numbers = [tasks.index(task) for task in set(tasks)]
        await asyncio.gather(*tasks)
        return numbers

    orders = set()
    for _ in range(5):
        loop = VirtualLoop()
        orders.add(tuple(loop.run_until_complete(order())))
        loop.end()
    assert len(orders) == 1


def test_closing_the_loop_cancels_remaining_tasks() -> None:
    loop = VirtualLoop()
    ended: list[bool] = []

    async def wait() -> None:
        try:
            await clock_of(loop).sleep(100)
        finally:
            ended.append(True)

    async def begin() -> None:
        task = asyncio.create_task(wait())
        await clock_of(loop).sleep(1)
        assert not task.done()

    loop.run_until_complete(begin())
    loop.end()
    assert ended == [True]
    assert loop.is_closed()
