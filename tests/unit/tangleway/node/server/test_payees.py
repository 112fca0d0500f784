"""A SETTLE from its payee alone: everybody else is refused at the door, and nothing has changed."""

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from ledger_core import KeyPair, Records, Verdict, curve_public_key, hold, settle
from tangleway.node.server.admission import AdmissionQueue
from tangleway.node.server.node import Node
from tangleway.node.server.payees import Payees
from tests.support.node.small_street import EVERY, small_street
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    ORIGIN,
    START_US,
    HandClock,
    SubmissionReply,
    id_of,
    notary_of,
    opened,
    pay,
    payments,
    read_verdicts,
    request,
    signed,
)

pytestmark = pytest.mark.heavy

HELD = signed(hold, ANN, target=BEN.public_key, amount=50)


def voucher(amount: int, *, hold_id: bytes = id_of(HELD), valid_for: int = 600) -> Records:
    """Sign a voucher of Ann's."""
    return signed(
        settle,
        ANN,
        parents=(ORIGIN, id_of(HELD)),
        hold_id=hold_id,
        amount=amount,
        valid_for=valid_for,
    )


class Guarded:
    """A node that asks who hands in a SETTLE."""

    def __init__(self, node: Node, clock: HandClock) -> None:
        self.node, self.clock = node, clock
        self._number = 0

    async def take(self, *records: Records, sender: KeyPair) -> SubmissionReply:
        """Hand records in over a connection of somebody."""
        self._number += 1
        message = request(records, number=self._number)
        answer = self.node.receive(message, curve_public_key(sender.public_key))
        while self.node.has_records:
            (answer,) = await self.node.judge_batch()
            self.node.finish_batch()
        return read_verdicts(answer)


@asynccontextmanager
async def guarded(path: Path) -> AsyncIterator[Guarded]:
    """Run such a node."""
    clock = HandClock()
    async with opened(path, clock) as state:
        with notary_of(state, path, clock=clock) as notary:
            payees = Payees(state.ledger, clock=clock)
            node = Node(
                state,
                admission=AdmissionQueue(),
                notary=notary,
                clock=clock,
                random=random.Random(1),
                payees=payees,
            )
            yield Guarded(node, clock)


async def test_only_the_payee_may_submit_the_voucher_that_settles_a_hold(tmp_path: Path) -> None:
    """A repeated SETTLE is reported as already accepted, to either party."""
    early, best = voucher(1), voucher(40)
    async with guarded(tmp_path) as node:
        assert (await node.take(HELD, sender=ANN)).verdicts == [Verdict.ACCEPTED]
        for sender in (ANN, CLEO):
            for record in (early, best):
                answer = await node.take(record, sender=sender)
                assert answer.verdicts == [Verdict.WRONG_PARTY]
        assert node.node.counts.verdicts[Verdict.WRONG_PARTY] == 4
        paid = await node.take(best, sender=BEN)
        assert paid.verdicts == [Verdict.ACCEPTED]
        for sender in (BEN, ANN):
            again = await node.take(best, sender=sender)
            assert (again.verdicts, again.positions) == (
                [Verdict.ALREADY_ACCEPTED],
                paid.positions,
            )
        assert (await node.take(early, sender=BEN)).verdicts == [Verdict.HOLD_CLOSED]


async def test_refused_settle_does_not_affect_other_records_of_the_submission(
    tmp_path: Path,
) -> None:
    async with guarded(tmp_path) as node:
        await node.take(HELD, sender=ANN)
        records = (pay(ANN, CLEO, sequence=1), voucher(1), pay(ANN, CLEO, sequence=2))
        answer = await node.take(*records, sender=ANN)
        assert answer.verdicts == [Verdict.ACCEPTED, Verdict.WRONG_PARTY, Verdict.ACCEPTED]
        assert (await node.take(voucher(40), sender=BEN)).verdicts == [Verdict.ACCEPTED]


async def test_voucher_submitted_in_the_same_request_as_its_hold_is_refused(tmp_path: Path) -> None:
    """The payee check needs the hold on the ledger, so a payer could otherwise bypass it."""
    async with guarded(tmp_path) as node:
        answer = await node.take(HELD, voucher(1), sender=ANN)
        assert answer.verdicts == [Verdict.ACCEPTED, Verdict.UNKNOWN_HOLD]
        assert (await node.take(voucher(40), sender=BEN)).verdicts == [Verdict.ACCEPTED]


async def test_expired_voucher_is_refused_as_expired_whoever_submits_it(tmp_path: Path) -> None:
    async with guarded(tmp_path) as node:
        node.clock.now_us = START_US + 601_000_000
        for sender in (ANN, BEN):
            answer = await node.take(voucher(1, hold_id=b"N" * 32), sender=sender)
            assert answer.verdicts == [Verdict.EXPIRED]


async def test_resubmitted_voucher_is_reported_as_already_accepted_after_pruning_and_a_restart(
    tmp_path: Path,
) -> None:
    """Its hold is forgotten by then; a seller whose answer got lost is still paid."""
    best = voucher(40, valid_for=7_200)
    for is_first in (True, False):
        async with small_street(tmp_path) as street:
            payees = Payees(street.state.ledger, clock=street.clock)
            node = Node(
                street.state,
                admission=AdmissionQueue(),
                notary=street.notary,
                clock=street.clock,
                random=random.Random(1),
                payees=payees,
            )
            if is_first:
                await street.take([HELD, best, *payments(EVERY, first=1)])
                await street.pruner.prune(None)
            assert street.state.pruned is not None
            street.state.pruned.forget(before_us=2**62, count_max=0)
            answer = await Guarded(node, street.clock).take(best, sender=BEN)
            assert answer.verdicts == [Verdict.ALREADY_ACCEPTED]
            assert answer.positions == [2]
