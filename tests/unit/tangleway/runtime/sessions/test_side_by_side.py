"""Tasks that live and fail together."""

import asyncio

import pytest

from tangleway.runtime.sessions.session import unwrapped_task_group


async def test_task_group_waits_for_all_tasks() -> None:
    done = []

    async def work(name: str) -> None:
        await asyncio.sleep(0)
        done.append(name)

    async with unwrapped_task_group() as group:
        group.create_task(work("a"))
        group.create_task(work("b"))
    assert sorted(done) == ["a", "b"]


async def test_first_task_failure_is_raised_unwrapped_and_cancels_the_others() -> None:
    """This holds for nested groups too."""
    ended = []

    async def fail() -> None:
        async with unwrapped_task_group() as group:
            group.create_task(_raise(KeyError("inner")))

    async def wait() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            ended.append("waiting")

    async def run() -> None:
        async with unwrapped_task_group() as group:
            group.create_task(wait())
            group.create_task(fail())

    with pytest.raises(KeyError, match="inner"):
        await run()
    assert ended == ["waiting"]


async def test_error_in_the_with_block_cancels_the_tasks_and_is_raised_unwrapped() -> None:
    tasks = []

    async def run() -> None:
        async with unwrapped_task_group() as group:
            tasks.append(group.create_task(asyncio.Event().wait()))
            await _raise(KeyError("outer"))

    with pytest.raises(KeyError, match="outer"):
        await run()
    assert [task.cancelled() for task in tasks] == [True]


async def test_cancelling_a_task_group_raises_cancelled_error() -> None:

    async def run() -> None:
        async with unwrapped_task_group() as group:
            group.create_task(asyncio.Event().wait())

    life = asyncio.create_task(run())
    await asyncio.sleep(0)
    life.cancel()
    with pytest.raises(asyncio.CancelledError):
        await life


async def _raise(error: Exception) -> None:
    raise error
