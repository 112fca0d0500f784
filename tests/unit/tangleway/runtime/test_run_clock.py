"""The clock of a run with real processes stands still until its runner starts it."""

import asyncio

import pytest

from ledger_core import InputError
from tangleway.runtime import ClockSettings, SystemClock
from tangleway.runtime.clock import SteadyTime, pass_turns
from tangleway.runtime.run_clock import ClockStart, RunClock

SEVEN_S = 7 * 3_600


def clock_in(folder):
    return RunClock(ClockSettings(speed=60, epoch_us=1, run_folder=str(folder)))


async def test_clock_waits_for_its_start_and_then_agrees_with_that_of_a_later_agent(tmp_path):
    ClockStart(waits_at_s=SEVEN_S).save(tmp_path)
    early = clock_in(tmp_path)
    steady = SteadyTime(early)
    waiting = asyncio.create_task(early.wait_for_start())
    await pass_turns()
    assert (early.story_s(), waiting.done()) == (SEVEN_S, False)

    epoch_us = SystemClock().now_us() - SEVEN_S // 60 * 1_000_000 + 200_000
    ClockStart(waits_at_s=SEVEN_S, epoch_us=epoch_us).save(tmp_path)
    await waiting

    late = clock_in(tmp_path)
    assert SEVEN_S <= early.story_s() < late.story_s() + 6
    assert late.story_s() < early.story_s() + 6
    assert steady.real_us(0) == pytest.approx(epoch_us, abs=100_000)


def test_agent_without_the_clock_of_its_run_says_what_to_do(tmp_path):
    with pytest.raises(InputError, match="delete run_folder"):
        clock_in(tmp_path)
