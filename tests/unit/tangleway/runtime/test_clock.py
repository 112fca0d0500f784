"""Two times on one clock: the machine's, and one that is moved by hand."""

import asyncio
import datetime as dt
import time

import pytest

from tangleway.runtime import (
    ClockSettings,
    ManualClock,
    ServiceTime,
    SystemClock,
    check_zone,
    clock_us,
    place_time,
    settle,
)


def test_the_scenario_begins_at_its_epoch() -> None:
    """Simulated time counts from the epoch, as fast as it is told, and is negative before it."""
    now_us = SystemClock().now_us()
    clock = SystemClock(speed=60.0, epoch_us=now_us - 10_000_000)
    assert 600.0 <= clock.story_s() < 660.0
    later = SystemClock(speed=60.0, epoch_us=now_us + 10_000_000)
    assert -600.0 <= later.story_s() < -540.0
    assert 0.0 <= SystemClock(speed=1_000.0).story_s() < 1_000.0


def test_story_time_never_falls() -> None:
    """Readings of the scenario's time are in order."""
    clock = SystemClock(speed=1e6)
    readings = [clock.story_s() for _ in range(1_000)]
    assert readings == sorted(readings)


@pytest.mark.skipif(not hasattr(time, "CLOCK_BOOTTIME"), reason="only Linux tells it")
def test_a_machine_that_sleeps_loses_no_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """A parked car sleeps for hours, and wakes up to pay for them."""
    clock, uptime_s = SystemClock(), time.clock_gettime(time.CLOCK_BOOTTIME)
    monkeypatch.setattr(time, "clock_gettime", lambda _: uptime_s + 3_600)
    assert clock.story_s() == pytest.approx(3_600, abs=5)


async def test_the_machine_clock_waits() -> None:
    """Waiting lasts at least as long as asked, in simulated time as in real time."""
    clock = SystemClock(speed=100.0)
    began_s = clock.story_s()
    await clock.sleep(0.01)
    await clock.sleep_story(1.0)
    assert clock.story_s() - began_s >= 1.9
    await clock.sleep(-1)
    await clock.sleep_story(-1)


async def test_the_machine_clock_ends_what_takes_too_long() -> None:
    """A block that takes too long is left with TimeoutError, another is not."""
    clock = SystemClock()
    with pytest.raises(TimeoutError):
        async with clock.timeout(0.01):
            await asyncio.Event().wait()
    async with clock.timeout(10):
        await settle(1)


async def test_a_manual_clock_stands_still() -> None:
    """Nobody wakes before the clock is moved, and then they wake in the order of their times."""
    clock = ManualClock(speed=10.0)
    woken: list[tuple[str, float]] = []

    async def sleeper(name: str, story_s: float) -> None:
        await clock.sleep_story(story_s)
        woken.append((name, clock.story_s()))

    tasks = [asyncio.create_task(sleeper(*each)) for each in (("late", 20.0), ("early", 10.0))]
    await settle()
    assert (woken, clock.sleepers) == ([], 2)
    await clock.advance(1.5)
    assert woken == [("early", 10.0)]
    await clock.advance(1.5)
    assert woken == [("early", 10.0), ("late", 20.0)]
    assert clock.story_s() == 30.0
    await asyncio.gather(*tasks)


async def test_a_manual_clock_wakes_those_who_sleep_again() -> None:
    """One move carries a sleeper through all the naps that lie within it."""
    clock = ManualClock()
    naps = 0

    async def napper() -> None:
        nonlocal naps
        while True:
            await clock.sleep(1)
            naps += 1

    task = asyncio.create_task(napper())
    await settle()
    await clock.advance(5.5)
    assert naps == 5
    task.cancel()
    await settle()
    assert clock.sleepers == 0


async def test_a_manual_clock_ends_what_takes_too_long() -> None:
    """A block is left when the clock moves past its time, and not before."""
    clock = ManualClock()

    async def patient() -> str:
        try:
            async with clock.timeout(5):
                await asyncio.Event().wait()
        except TimeoutError:
            return "over"
        return "never"

    task = asyncio.create_task(patient())
    await settle()
    await clock.advance(4.9)
    assert not task.done()
    await clock.advance(0.2)
    assert await task == "over"
    async with clock.timeout(5):
        await settle(1)
    await settle()
    assert clock.sleepers == 0


def test_runs_as_the_scenario_does() -> None:
    """Without a pause it shows the scenario's time."""
    time = ServiceTime()
    assert (time.at_s(5), time.at_s(100), time.is_paused) == (5, 100, False)


def test_stands_still_while_paused() -> None:
    """And goes on from there; pausing or going on twice changes nothing."""
    time = ServiceTime()
    time.go_on(1)
    time.pause(10)
    time.pause(20)
    assert (time.at_s(9), time.at_s(10), time.at_s(50), time.is_paused) == (9, 10, 10, True)
    time.go_on(60)
    time.go_on(70)
    assert (time.at_s(60), time.at_s(75), time.is_paused) == (10, 25, False)
    time.pause(80)
    time.go_on(90)
    assert time.at_s(90) == 30


def test_a_clock_set_back_takes_nothing_away() -> None:
    """A pause that ends before it began has lasted for nothing."""
    time = ServiceTime()
    time.pause(10)
    time.go_on(5)
    assert time.at_s(20) == 20


def test_a_time_gone_by_can_be_left_out() -> None:
    """Less than nothing is nothing."""
    time = ServiceTime()
    time.leave_out(20)
    time.leave_out(-5)
    assert time.at_s(30) == 10


NOON_US = round(dt.datetime(2026, 7, 1, 12, tzinfo=dt.UTC).timestamp()) * 1_000_000
"""Noon in UTC, on a Wednesday in summer. [µs since 1970]"""


@pytest.mark.parametrize(
    ("zone", "hour"), [("UTC", 12), ("Europe/Berlin", 14), ("America/New_York", 8)]
)
def test_hours_are_those_of_the_place(zone: str, hour: int) -> None:
    """However long the process has run."""
    for at_s in (0.0, 99_999.0):
        shown = place_time(zone, at_s=at_s, at_us=NOON_US)
        assert (shown.weekday(), shown.hour, shown.minute) == (2, hour, 0)


def test_a_scenario_has_its_own_hours() -> None:
    """They begin at the first hour, on a Monday; so do those of a site that names one."""
    assert place_time("UTC", first_hour=20, at_s=5 * 3_600).strftime("%A %H:%M") == "Tuesday 01:00"
    assert place_time("UTC", first_hour=20, at_us=NOON_US).hour == 20


@pytest.mark.parametrize(
    ("clock", "arrival_us", "at_us"),
    [
        (ClockSettings(), 0, NOON_US),
        (ClockSettings(), NOON_US + 5, NOON_US + 5),
        (ClockSettings(speed=60), 0, None),
        (ClockSettings(epoch_us=1), 0, None),
    ],
)
def test_a_car_comes_now_or_later(clock: ClockSettings, arrival_us: int, at_us: int | None) -> None:
    """A scenario, which has a speed or a beginning of its own, has no time by the clock."""
    assert clock_us(clock, now_us=NOON_US, arrival_us=arrival_us) == at_us


@pytest.mark.parametrize("name", ["Berlin", "", "Europe/Berln", "Europe"])
def test_a_strange_zone_is_refused(name: str) -> None:
    """The sentence says how zones are written."""
    with pytest.raises(ValueError, match=r"unknown time zone .*: write one like Europe/"):
        check_zone(name)
