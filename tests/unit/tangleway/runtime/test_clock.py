"""Two times on one clock: the machine's, and one that is moved by hand."""

import asyncio
import datetime as dt
import time

import pytest

from tangleway.runtime import (
    ClockSettings,
    ServiceTime,
    SystemClock,
    check_zone,
    clock_us,
    place_time,
)
from tangleway.runtime.clock import ManualClock, pass_turns


def test_simulated_time_counts_from_the_epoch_at_the_configured_speed() -> None:
    """It is negative before the epoch."""
    now_us = SystemClock().now_us()
    clock = SystemClock(speed=60.0, epoch_us=now_us - 10_000_000)
    assert 600.0 <= clock.story_s() < 660.0
    later = SystemClock(speed=60.0, epoch_us=now_us + 10_000_000)
    assert -600.0 <= later.story_s() < -540.0
    assert 0.0 <= SystemClock(speed=1_000.0).story_s() < 1_000.0


def test_simulated_time_is_monotonic() -> None:
    clock = SystemClock(speed=1e6)
    readings = [clock.story_s() for _ in range(1_000)]
    assert readings == sorted(readings)


@pytest.mark.skipif(not hasattr(time, "CLOCK_BOOTTIME"), reason="only Linux tells it")
def test_system_clock_counts_time_spent_in_suspend(monkeypatch: pytest.MonkeyPatch) -> None:
    """A parked car sleeps for hours, and wakes up to pay for them."""
    clock, uptime_s = SystemClock(), time.clock_gettime(time.CLOCK_BOOTTIME)
    monkeypatch.setattr(time, "clock_gettime", lambda _: uptime_s + 3_600)
    assert clock.story_s() == pytest.approx(3_600, abs=5)


async def test_system_clock_sleeps_at_least_as_long_as_requested() -> None:
    clock = SystemClock(speed=100.0)
    began_s = clock.story_s()
    await clock.sleep(0.01)
    await clock.sleep_story(1.0)
    assert clock.story_s() - began_s >= 1.9
    await clock.sleep(-1)
    await clock.sleep_story(-1)


async def test_system_clock_timeout_raises_only_when_exceeded() -> None:
    clock = SystemClock()
    with pytest.raises(TimeoutError):
        async with clock.timeout(0.01):
            await asyncio.Event().wait()
    async with clock.timeout(10):
        await pass_turns(1)


async def test_manual_clock_wakes_sleepers_in_order_only_when_advanced() -> None:
    clock = ManualClock(speed=10.0)
    woken: list[tuple[str, float]] = []

    async def sleeper(name: str, story_s: float) -> None:
        await clock.sleep_story(story_s)
        woken.append((name, clock.story_s()))

    tasks = [asyncio.create_task(sleeper(*each)) for each in (("late", 20.0), ("early", 10.0))]
    await pass_turns()
    assert (woken, clock.sleepers) == ([], 2)
    await clock.advance(1.5)
    assert woken == [("early", 10.0)]
    await clock.advance(1.5)
    assert woken == [("early", 10.0), ("late", 20.0)]
    assert clock.story_s() == 30.0
    await asyncio.gather(*tasks)


async def test_one_manual_clock_advance_runs_consecutive_sleeps() -> None:
    clock = ManualClock()
    naps = 0

    async def napper() -> None:
        nonlocal naps
        while True:
            await clock.sleep(1)
            naps += 1

    task = asyncio.create_task(napper())
    await pass_turns()
    await clock.advance(5.5)
    assert naps == 5
    task.cancel()
    await pass_turns()
    assert clock.sleepers == 0


async def test_manual_clock_timeout_fires_when_advanced_past_it() -> None:
    clock = ManualClock()

    async def patient() -> str:
        try:
            async with clock.timeout(5):
                await asyncio.Event().wait()
        except TimeoutError:
            return "over"
        return "never"

    task = asyncio.create_task(patient())
    await pass_turns()
    await clock.advance(4.9)
    assert not task.done()
    await clock.advance(0.2)
    assert await task == "over"
    async with clock.timeout(5):
        await pass_turns(1)
    await pass_turns()
    assert clock.sleepers == 0


def test_billed_session_time_equals_elapsed_time_without_a_pause() -> None:
    time = ServiceTime()
    assert (time.at_s(5), time.at_s(100), time.is_paused) == (5, 100, False)


def test_billed_session_time_excludes_pauses() -> None:
    """Pausing or resuming twice changes nothing."""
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


def test_pause_that_ends_before_it_began_does_not_change_the_billed_session_time() -> None:
    time = ServiceTime()
    time.pause(10)
    time.go_on(5)
    assert time.at_s(20) == 20


def test_past_interval_can_be_deducted_from_the_billed_session_time() -> None:
    """A negative interval is ignored."""
    time = ServiceTime()
    time.leave_out(20)
    time.leave_out(-5)
    assert time.at_s(30) == 10


NOON_US = round(dt.datetime(2026, 7, 1, 12, tzinfo=dt.UTC).timestamp()) * 1_000_000
"""Noon in UTC, on a Wednesday in summer. [µs since 1970]"""


@pytest.mark.parametrize(
    ("zone", "hour"), [("UTC", 12), ("Europe/Berlin", 14), ("America/New_York", 8)]
)
def test_local_time_follows_the_time_zone_regardless_of_uptime(zone: str, hour: int) -> None:
    for at_s in (0.0, 99_999.0):
        shown = place_time(zone, at_s=at_s, at_us=NOON_US)
        assert (shown.weekday(), shown.hour, shown.minute) == (2, hour, 0)


def test_simulated_local_time_starts_on_monday_at_the_configured_hour() -> None:
    """This also applies to a site that sets a first hour."""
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
def test_buyers_arrival_time_maps_to_wall_clock_time_only_outside_simulations(
    clock: ClockSettings, arrival_us: int, at_us: int | None
) -> None:
    """A simulation has its own speed or epoch."""
    assert clock_us(clock, now_us=NOON_US, arrival_us=arrival_us) == at_us


@pytest.mark.parametrize("name", ["Berlin", "", "Europe/Berln", "Europe"])
def test_unknown_time_zone_is_refused_with_an_example(name: str) -> None:
    with pytest.raises(ValueError, match=r"unknown time zone .*: write one like Europe/"):
        check_zone(name)
