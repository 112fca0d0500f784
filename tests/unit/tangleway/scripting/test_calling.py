"""A blocking call works with and without the caller's event loop."""

import asyncio

import pytest

from tangleway.scripting.calling import outer_loop_paused, run_blocking


async def inverse(number):
    await asyncio.sleep(0)
    return 1 / number


def test_result_and_error_reach_the_caller():
    assert run_blocking(inverse(2)) == 0.5
    with pytest.raises(ZeroDivisionError):
        run_blocking(inverse(0))


async def test_they_do_inside_an_event_loop():
    test_result_and_error_reach_the_caller()


async def test_another_loop_runs_in_this_thread_and_the_outer_one_continues():
    outer, task = asyncio.get_running_loop(), asyncio.current_task()
    with outer_loop_paused():
        assert asyncio.run(inverse(2)) == 0.5
    assert (asyncio.get_running_loop(), asyncio.current_task()) == (outer, task)
    assert await asyncio.create_task(inverse(4)) == 0.25
