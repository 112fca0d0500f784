"""Clients take turns, and the one with the most waiting requests makes room."""

import asyncio

from tangleway.basics.turns import QueueFullError, Turns

MANY = 50


async def test_cancelled_request_passes_its_turn_to_the_next_client_in_the_queue() -> None:
    """A phone has lost its connection."""
    turns, got = Turns(1, room=MANY), []

    async def work(client: str) -> None:
        async with turns.turn(client):
            got.append(client)

    async with turns.turn("first"):
        tasks = [asyncio.create_task(work(client)) for client in "abc"]
        await asyncio.sleep(0)
        tasks[0].cancel()
        await asyncio.sleep(0)
    tasks[1].cancel()  # It has just got its turn.
    await asyncio.gather(*tasks, return_exceptions=True)
    assert got == ["c"]
    await work("d")
    assert got == ["c", "d"]


async def test_full_queue_rejects_the_flooding_client_and_still_serves_others() -> None:
    """Requests keep waiting after their client is gone, so the queue is limited."""
    turns, got = Turns(1, room=MANY), list[str]()

    async def work(client: str) -> None:
        async with turns.turn(client):
            got.append(client)

    async with turns.turn("first"):
        flood = [asyncio.create_task(work("a")) for _ in range(2 * MANY)]
        visitor = asyncio.create_task(work("b"))
        await asyncio.sleep(0)
    failed = [each for each in await asyncio.gather(*flood, return_exceptions=True) if each]
    await visitor
    assert {type(each) for each in failed} == {QueueFullError}
    assert len(failed) == MANY + 1
    assert got[:2] == ["a", "b"]
