"""Clocks for drivers that talk to fake devices: tests set the time, but network waits are real.

Tests also control the driver's own timers, such as a limit that expires: `WireClock.pass_time`
moves the time from one timer to the next, and waits each time until the driver has reacted.
"""

import asyncio
import contextlib
from contextlib import AbstractAsyncContextManager

from ledger_core.units import US_PER_S
from tangleway.basics.python_versions import time_limit
from tangleway.runtime import SystemClock, pass_turns

BEGAN_US = 1_800_000_000_000_000
"""Real time at the beginning of the test. [µs since 1970]"""


ACT_S = 1.0
"""How long to wait for a woken task to sleep again or end. After that, the clock moves on without
it: the task may never end, for example because it serves a connection. [real s]"""


class WireClock:
    """The driver's clock: tests move simulated time, while time-outs use real time.

    Args:
        story_s: Simulated time at the beginning. [s]
        waits: Whether `sleep` waits in real time instead of until a test moves the time. Drivers
            that have to reconnect to a real broker need this.
    """

    speed = 1.0
    """Number of simulated seconds per real second."""

    def __init__(self, story_s: float = 1_000.0, *, waits: bool = False) -> None:
        self._story_s = story_s
        self._waits = waits
        self._real = SystemClock()
        self._wakers: list[tuple[float, asyncio.Event]] = []
        self._sleepers: dict[asyncio.Event, asyncio.Task[object] | None] = {}
        self._awake: set[asyncio.Task[object]] = set()
        self._all_asleep = asyncio.Event()

    def story_s(self) -> float:
        """Return the simulated time. [s]"""
        return self._story_s

    def now_us(self) -> int:
        """Return the real time that corresponds to the current simulated time. [µs since 1970]"""
        return BEGAN_US + round(self._story_s / self.speed * US_PER_S)

    async def sleep(self, real_s: float) -> None:
        """Wait until a test has moved the time forward by `real_s`. [s]"""
        if self._waits:
            await self._real.sleep(real_s)
            return
        waker = (self._story_s + real_s * self.speed, asyncio.Event())
        self._wakers.append(waker)
        if task := asyncio.current_task():
            self._sleepers[waker[1]] = task
            self._record_sleep(task)
        try:
            await waker[1].wait()
        finally:
            self._wakers.remove(waker)
            self._sleepers.pop(waker[1], None)

    async def sleep_story(self, story_s: float) -> None:
        """Wait until a test has moved the time forward by `story_s`. [simulated s]"""
        await self.sleep(story_s / self.speed)

    def timeout(self, real_s: float) -> AbstractAsyncContextManager[object]:
        """Return a context manager that raises `TimeoutError` after a given time. [real s]"""
        return time_limit(real_s)

    def next_due_s(self) -> float | None:
        """Return when the next sleeping task is due, or None. [simulated s]"""
        return min((at_s for at_s, event in self._wakers if not event.is_set()), default=None)

    def move_to(self, story_s: float) -> None:
        """Set the time, and wake all tasks that are due. [simulated s]"""
        self._story_s = story_s
        for at_s, event in self._wakers:
            if at_s <= story_s and not event.is_set():
                event.set()
                if task := self._sleepers.get(event):
                    self._awake.add(task)
                    task.add_done_callback(self._record_sleep)

    async def pass_time(self, story_s: float) -> None:
        """Let time pass; each task that becomes due in this period runs at its exact time.

        For example, a driver's timer may end a limit by sending a command to the device. The clock
        stops until such a task has finished or sleeps again.

        Args:
            story_s: How much time passes. [simulated s]
        """
        until_s = self._story_s + story_s
        while (due_s := self.next_due_s()) is not None and due_s <= until_s:
            self.move_to(max(due_s, self._story_s))
            await self._wait_until_asleep()
        self.move_to(until_s)

    async def _wait_until_asleep(self) -> None:
        """Wait until all tasks that were woken have ended or sleep again."""
        self._all_asleep.clear()
        if self._awake:
            with contextlib.suppress(TimeoutError):
                async with time_limit(ACT_S):
                    await self._all_asleep.wait()
            self._awake.clear()
        await pass_turns()  # lets tasks continue that waited for them

    def _record_sleep(self, task: asyncio.Task[object]) -> None:
        """Record that a task sleeps again or has ended."""
        self._awake.discard(task)
        if not self._awake:
            self._all_asleep.set()


class DeviceClock(SystemClock):
    """The clock of a fake device: the driver's simulated time, but real waits.

    Args:
        story: The driver's clock.
    """

    def __init__(self, story: WireClock) -> None:
        super().__init__()
        self._simulated_clock = story

    def story_s(self) -> float:
        """Return the simulated time. [s]"""
        return self._simulated_clock.story_s()

    def now_us(self) -> int:
        """Return the real time that belongs to the current simulated time. [µs since 1970]"""
        return self._simulated_clock.now_us()
