"""What an operator does not admit: endless holds and tiny first payments; the rules allow both."""

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from ledger_core import Records, Verdict, hold
from tangleway.node.protocol import Refused, decode_reply
from tangleway.node.server import AdmissionQueue, Node
from tangleway.node.server.admission import AdmissionLimits
from tangleway.node.settings import LimitSettings
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    STRANGER,
    HandClock,
    notary_of,
    opened,
    pay,
    request,
    signed,
    submit,
)

DAY_S = 86_400


@asynccontextmanager
async def limited(path: Path, limits: LimitSettings) -> AsyncIterator[Node]:
    """Run the core of a node with an operator's limits."""
    clock = HandClock()
    async with opened(path, clock) as state:
        with notary_of(state, path, clock=clock) as notary:
            yield Node(
                state,
                admission=AdmissionQueue(),
                notary=notary,
                clock=clock,
                random=random.Random(1),
                limits=AdmissionLimits(state.ledger, limits),
            )


def refusal(node: Node, *records: Records) -> str:
    """Return why a submission is not admitted."""
    answer = node.receive(request(records))
    assert answer is not None
    reply = decode_reply(answer[1])
    assert isinstance(reply, Refused)
    assert reply.name == "NOT_ADMITTED"
    return reply.text


def held(days: int, *, sequence: int = 0) -> Records:
    """Put money on hold for some days."""
    return signed(
        hold, ANN, target=BEN.public_key, amount=1, sequence=sequence, valid_for=days * DAY_S
    )


async def test_holds_longer_than_366_days_are_refused_by_default(tmp_path: Path) -> None:
    """A longer hold that was accepted earlier is still recognised."""
    async with limited(tmp_path, LimitSettings(hold_days=40_000)) as node:
        assert (await submit(node, [held(30_000)])).verdicts == [Verdict.ACCEPTED]
    async with limited(tmp_path, LimitSettings()) as node:
        assert (await submit(node, [held(366, sequence=1)])).verdicts == [Verdict.ACCEPTED]
        assert "longer than 366 days" in refusal(node, held(367, sequence=2))
        assert (await submit(node, [held(30_000)])).verdicts == [Verdict.ALREADY_ACCEPTED]


async def test_operator_can_require_a_minimum_first_payment_for_new_accounts(
    tmp_path: Path,
) -> None:
    """Existing accounts can receive smaller payments."""
    async with limited(tmp_path, LimitSettings(first_payment=100)) as node:
        assert (
            "This node opens an account only for a first payment of at least 100 base units:"
            " pay that much." in refusal(node, pay(ANN, BEN, amount=99))
        )
        first = [pay(ANN, BEN, amount=100), pay(ANN, BEN, amount=1, sequence=1)]
        assert (await submit(node, first[:1])).verdicts == [Verdict.ACCEPTED]
        assert (await submit(node, first[1:])).verdicts == [Verdict.ACCEPTED]
        assert "100 base" in refusal(node, signed(hold, ANN, target=CLEO.public_key, amount=5))


@pytest.mark.parametrize("amount", [1, 5])
async def test_by_default_any_payment_opens_an_account(tmp_path: Path, amount: int) -> None:
    """Programs may begin with a few base units."""
    async with limited(tmp_path, LimitSettings()) as node:
        paid = pay(ANN, STRANGER, amount=amount)
        assert (await submit(node, [paid])).verdicts == [Verdict.ACCEPTED]
