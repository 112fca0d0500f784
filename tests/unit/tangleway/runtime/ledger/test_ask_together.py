"""Two questions wait for the node at the same time, and neither outlives the other's failure."""

import asyncio

import pytest

from ledger_core import UnavailableError
from tangleway.runtime.ledger import ask_together
from tests.patience import until


async def test_both_are_asked_before_either_is_answered():
    both = asyncio.Barrier(2)

    async def ask(answer):
        await both.wait()
        return answer

    assert tuple(await ask_together(ask("tips"), ask("account"))) == ("tips", "account")


@pytest.mark.parametrize("order", [list, reversed])
async def test_a_failure_is_raised_as_it_is_and_cancels_the_other_question(order):
    unanswered = asyncio.get_running_loop().create_future()

    async def fail():
        raise UnavailableError("the node is offline")

    with pytest.raises(UnavailableError, match="offline"):
        await ask_together(*order([unanswered, fail()]))
    await until(unanswered.cancelled, "the end of the other question")
