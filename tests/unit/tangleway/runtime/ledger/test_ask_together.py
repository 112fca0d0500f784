"""Two questions wait for the node at the same time, and fail as if they were asked in a row."""

import asyncio

import pytest

from ledger_core import UnavailableError
from tangleway.runtime.clock import pass_turns
from tangleway.runtime.ledger import ask_together


async def test_both_ledger_queries_run_concurrently():
    both = asyncio.Barrier(2)

    async def ask(answer):
        await both.wait()
        return answer

    assert await ask_together(ask("tips"), ask("account")) == ("tips", "account")


async def fail():
    raise UnavailableError("the node is offline")


async def test_failure_of_the_first_concurrent_query_cancels_the_second():
    unanswered = asyncio.get_running_loop().create_future()
    with pytest.raises(UnavailableError, match="offline"):
        await ask_together(fail(), unanswered)
    assert unanswered.cancelled()


async def test_first_of_two_concurrent_queries_completes_although_the_second_fails():
    """Before a refund, the first one notes in the journal that credit notes are missing."""
    notes = []

    async def ask_and_note():
        await pass_turns(10)
        notes.append("lacking")

    with pytest.raises(UnavailableError, match="offline"):
        await ask_together(ask_and_note(), fail())
    assert notes == ["lacking"]
