"""Tasks that live and fail together."""

import asyncio

import pytest

from tangleway.runtime.sessions.session import unwrapped_task_group


async def test_the_block_ends_when_all_are_done() -> None:
    """Nobody is left behind."""
    done = []

    async def work(name: str) -> None:
        await asyncio.sleep(0)
        done.append(name)

    async with unwrapped_task_group() as group:
        group.create_task(work("a"))
        group.create_task(work("b"))
    assert sorted(done) == ["a", "b"]


async def test_the_first_failure_is_raised_as_it_is() -> None:
    """Not wrapped, not even from a group within a group; and the others are cancelled."""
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


async def test_an_error_of_the_block_ends_the_tasks() -> None:
    """It is raised as it is, too."""
    tasks = []

    async def run() -> None:
        async with unwrapped_task_group() as group:
            tasks.append(group.create_task(asyncio.Event().wait()))
            await _raise(KeyError("outer"))

    with pytest.raises(KeyError, match="outer"):
        await run()
    assert [task.cancelled() for task in tasks] == [True]


async def test_cancelling_stays_cancelling() -> None:
    """Who is told to stop stops, and takes its tasks along."""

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
