"""One account with its key: numbers, outages, lost answers, and nothing paid twice."""

import asyncio
from collections.abc import Coroutine
from typing import Any, TypeVar

import pytest

from ledger_core import KeyPair, Records, Verdict, record_ids
from tangleway.node import Answer, HoldStatus
from tangleway.runtime import LedgerChecks, LedgerUnavailableError, Wallet
from tangleway.runtime.clock import ManualClock, pass_turns
from tangleway.runtime.ledger.checks import LOOK_S
from tangleway.runtime.ledger.wallet import PATIENCE_S, TRY_AGAIN_S, VOUCHER_PARENTS_S
from tests.support.town.memory_ledger import NETWORK, SUPPLY, TREASURY, MemoryLedger

SELLER = KeyPair.from_seed(bytes([1] * 32))
DIGEST = bytes([5] * 32)
SECOND_US = 1_000_000

ResultT = TypeVar("ResultT")


class World:
    """A ledger, a clock, and the treasury's and a seller's wallets."""

    def __init__(self) -> None:
        self.clock = ManualClock()
        self.node = MemoryLedger(self.clock)
        self.buyer = self.wallet(TREASURY)
        self.seller = self.wallet(SELLER)

    def wallet(self, key_pair: KeyPair) -> Wallet:
        """Return a wallet, as a new start would open it."""
        return Wallet(key_pair, self.node, clock=self.clock, network_number=NETWORK)

    def in_s(self, real_s: float) -> int:
        """Return a time from now. [µs]"""
        return self.clock.now_us() + round(real_s * SECOND_US)

    async def patiently(self, work: Coroutine[Any, Any, ResultT]) -> ResultT:
        """Return what comes of some work, moving the clock while it waits."""
        task = asyncio.create_task(work)
        await pass_turns()
        while not task.done():
            await self.clock.advance(TRY_AGAIN_S)
        return await task

    async def hold(self, amount: int = 1_000) -> bytes:
        """Put money on hold for the seller and return the hold's id."""
        async with self.buyer.turn():
            record = await self.buyer.sign_hold(
                target=SELLER.public_key, amount=amount, digest=DIGEST, valid_for_s=60
            )
            answer = await self.buyer.submit(record, deadline_us=self.in_s(10))
        assert answer.verdict is Verdict.ACCEPTED
        hold_id: bytes = record_ids(record)[0].tobytes()
        return hold_id

    async def transfer(self, amount: int = 100) -> Records:
        """Sign a transfer to the seller."""
        async with self.buyer.turn():
            return await self.buyer.sign_transfer(
                target=SELLER.public_key, amount=amount, digest=DIGEST, valid_for_s=60
            )


@pytest.fixture
async def world() -> World:
    """Return a world in which the treasury has everything."""
    return World()


async def test_each_payment_is_accepted_and_moves_its_amount_once(world: World) -> None:
    for _ in range(3):
        answer = await world.buyer.pay(
            SELLER.public_key, 100, digest=DIGEST, deadline_us=world.in_s(10)
        )
        assert answer.verdict is Verdict.ACCEPTED
    assert await world.buyer.balance() == SUPPLY - 300
    assert await world.seller.balance() == 300


async def test_concurrent_payments_are_all_accepted(world: World) -> None:
    """Each gets its own sequence number."""
    payments = [
        world.buyer.pay(SELLER.public_key, 1, digest=DIGEST, deadline_us=world.in_s(10))
        for _ in range(20)
    ]
    verdicts = {answer.verdict for answer in await asyncio.gather(*payments)}
    assert verdicts == {Verdict.ACCEPTED}
    assert await world.seller.balance() == 20


async def test_payment_resubmitted_after_lost_replies_is_paid_once(world: World) -> None:
    world.node.lost_answers = 3
    paying = world.buyer.pay(SELLER.public_key, 100, digest=DIGEST, deadline_us=world.in_s(10))
    answer = await world.patiently(paying)
    assert answer.verdict is Verdict.ALREADY_ACCEPTED
    assert answer.position == 1
    assert len(world.node.submitted) == 4
    assert len(set(world.node.submitted)) == 1
    assert await world.seller.balance() == 100


async def test_submit_retries_through_a_short_node_outage(world: World) -> None:
    record = await world.transfer()
    world.node.offline = 12
    answer = await world.patiently(world.buyer.submit(record, deadline_us=world.in_s(10)))
    assert answer.verdict is Verdict.ACCEPTED


async def test_outage_past_the_deadline_raises_an_error_with_the_record_to_resubmit(
    world: World,
) -> None:
    record = await world.transfer()
    world.node.lost_answers, world.node.offline = 1, 1_000_000
    deadline_us = world.in_s(10)
    with pytest.raises(
        LedgerUnavailableError, match=r"in time .*: submit the record again"
    ) as reported:
        await world.patiently(world.buyer.submit(record, deadline_us=deadline_us))
    assert world.clock.now_us() <= deadline_us
    assert reported.value.record is not None
    assert reported.value.record.tobytes() == record.tobytes()
    world.node.offline = 0
    again = await world.buyer.submit(reported.value.record, deadline_us=world.in_s(10))
    assert again.verdict is Verdict.ALREADY_ACCEPTED
    assert await world.seller.balance() == 100


async def test_submit_honours_retry_after_when_rate_limited_or_busy(world: World) -> None:
    record = await world.transfer()
    world.node.next_answers = [
        Answer(Verdict.RATE_LIMITED, None, retry_after_s=3.0),
        Answer(Verdict.BUSY, None, retry_after_s=2.0),
    ]
    submitting = asyncio.create_task(world.buyer.submit(record, deadline_us=world.in_s(60)))
    await pass_turns()
    await world.clock.advance(2.9)
    assert len(world.node.submitted) == 1
    await world.clock.advance(0.2)
    assert len(world.node.submitted) == 2
    await world.clock.advance(2.0)
    assert (await submitting).verdict is Verdict.ACCEPTED


async def test_retry_after_beyond_the_deadline_raises_ledger_unavailable(world: World) -> None:
    record = await world.transfer()
    world.node.next_answers = [Answer(Verdict.BUSY, None, retry_after_s=30.0)]
    with pytest.raises(LedgerUnavailableError, match="BUSY"):
        await world.buyer.submit(record, deadline_us=world.in_s(10))
    assert await world.seller.balance() == 0


async def test_insufficient_funds_is_returned_as_a_verdict_and_moves_no_money(world: World) -> None:
    await world.buyer.pay(SELLER.public_key, 5, digest=DIGEST, deadline_us=world.in_s(10))
    answer = await world.seller.pay(
        TREASURY.public_key, 6, digest=DIGEST, deadline_us=world.in_s(10)
    )
    assert answer.verdict is Verdict.INSUFFICIENT_FUNDS
    assert await world.seller.balance() == 5
    assert await world.buyer.balance() == SUPPLY - 5


async def test_signing_waits_through_a_short_outage_and_fails_in_a_long_one(world: World) -> None:
    world.node.offline = 10
    record = await world.patiently(world.transfer())
    assert int(record["sequence"]) == 0
    fresh = World()
    fresh.node.offline = 1_000_000
    patience_us = fresh.in_s(PATIENCE_S)
    with pytest.raises(LedgerUnavailableError, match=r"the node is offline .*: start it"):
        await fresh.patiently(fresh.transfer())
    assert fresh.clock.now_us() <= patience_us
    assert fresh.node.submitted == []


async def test_two_wallets_on_one_key_get_their_sequence_numbers_from_the_ledger(
    world: World,
) -> None:
    await world.buyer.pay(SELLER.public_key, 1, digest=DIGEST, deadline_us=world.in_s(10))
    other = world.wallet(TREASURY)
    await other.pay(SELLER.public_key, 1, digest=DIGEST, deadline_us=world.in_s(10))
    answer = await world.buyer.pay(SELLER.public_key, 1, digest=DIGEST, deadline_us=world.in_s(10))
    assert answer.verdict is Verdict.ACCEPTED
    assert await world.seller.balance() == 3


async def test_signing_a_transfer_without_the_wallets_lock_is_an_assertion_error(
    world: World,
) -> None:
    """The lock is `Wallet.turn()`."""
    with pytest.raises(AssertionError, match="only within"):
        await world.buyer.sign_transfer(
            target=SELLER.public_key, amount=1, digest=DIGEST, valid_for_s=60
        )


async def test_voucher_pays_its_amount_and_returns_the_rest_of_the_hold(world: World) -> None:
    """Signing a voucher sends nothing to the node."""
    hold = await world.hold(1_000)
    sent = len(world.node.submitted)
    voucher = await world.buyer.voucher(
        hold_id=hold, amount=400, number=2, digest=DIGEST, valid_for_s=60
    )
    assert len(world.node.submitted) == sent
    assert (int(voucher["sequence"]), int(voucher["amount"])) == (2, 400)
    answer = await world.seller.submit(voucher, deadline_us=world.in_s(10))
    assert answer.verdict is Verdict.ACCEPTED
    assert await world.seller.balance() == 400
    assert await world.buyer.balance() == SUPPLY - 400


async def test_vouchers_can_be_signed_while_the_node_is_offline(world: World) -> None:
    """They use parents known from before, so delivery need not stop."""
    hold = await world.hold()
    world.node.offline = 1_000_000
    vouchers = [
        await world.buyer.voucher(
            hold_id=hold, amount=amount, number=amount, digest=DIGEST, valid_for_s=60
        )
        for amount in (1, 2, 3)
    ]
    world.node.offline = 0
    answer = await world.seller.submit(vouchers[-1], deadline_us=world.in_s(10))
    assert answer.verdict is Verdict.ACCEPTED
    assert await world.seller.balance() == 3


async def test_successive_vouchers_refer_to_the_same_parent_transactions_for_ten_minutes(
    world: World,
) -> None:
    """The payee already knows those parents. They are kept while the node is offline."""
    hold = await world.hold()

    async def parents() -> tuple[bytes, bytes]:
        record = await world.buyer.voucher(
            hold_id=hold, amount=1, number=0, digest=DIGEST, valid_for_s=60
        )
        return record["parent_a"].tobytes(), record["parent_b"].tobytes()

    first = await parents()
    await world.buyer.pay(SELLER.public_key, 1, digest=DIGEST, deadline_us=world.in_s(10))
    assert await parents() == first
    await world.clock.advance(VOUCHER_PARENTS_S)
    world.node.offline = 1
    assert await parents() == first
    assert await parents() != first


class SilentNode(MemoryLedger):
    """A node that leaves questions without an answer; its port may see that it has died."""

    is_silent = False
    trouble = ""

    async def tips(self) -> tuple[bytes, bytes]:
        """Return the two latest ids, or nothing ever."""
        await self._silence()
        return await super().tips()

    async def hold(self, hold_id: bytes) -> HoldStatus | None:
        """Return how an open hold stands, or nothing ever."""
        await self._silence()
        return await super().hold(hold_id)

    async def _silence(self) -> None:
        if self.is_silent:
            await asyncio.Event().wait()


@pytest.mark.parametrize(("trouble", "waits_s"), [("the connection broke off", 0), ("", LOOK_S)])
async def test_signing_vouchers_and_checking_the_hold_do_not_block_on_a_dead_node(
    trouble: str, waits_s: float
) -> None:
    """A node that only hangs is waited for briefly."""
    clock = ManualClock()
    node = SilentNode(clock)
    wallet = Wallet(TREASURY, node, clock=clock, network_number=NETWORK)
    checks = LedgerChecks(node, wallet, clock)

    async def deliver() -> None:
        await wallet.voucher(hold_id=bytes(32), amount=1, number=1, digest=DIGEST, valid_for_s=60)
        assert not await checks.is_closed(bytes(32))

    await deliver()
    node.is_silent, node.trouble = True, trouble
    delivery = asyncio.create_task(deliver())
    await pass_turns()
    assert delivery.done() is not bool(waits_s)
    for _ in range(round(waits_s)):
        await clock.advance(1)
    assert delivery.done()
    await delivery


async def test_payee_can_release_a_hold_at_once_but_payer_reclaims_only_after_expiry(
    world: World,
) -> None:
    await world.buyer.pay(SELLER.public_key, 1, digest=DIGEST, deadline_us=world.in_s(10))
    answer, transaction = await world.seller.release(await world.hold(500))
    assert answer.verdict is Verdict.ACCEPTED
    assert transaction in world.node.records
    hold = await world.hold(500)
    assert (await world.buyer.reclaim(hold)).verdict is Verdict.HOLD_NOT_EXPIRED
    await world.clock.advance(61)
    assert (await world.buyer.reclaim(hold)).verdict is Verdict.ACCEPTED
    assert await world.buyer.balance() == SUPPLY - 1


async def test_voiding_a_sequence_number_invalidates_the_record_signed_with_it(
    world: World,
) -> None:
    """A record that was signed with a clock far ahead must not apply later."""
    record = await world.transfer()
    await world.buyer.void(int(record["sequence"]))
    answer = await world.buyer.submit(record, deadline_us=world.in_s(10))
    assert answer.verdict is Verdict.SEQUENCE_USED
    assert world.node.ledger.balance(SELLER.public_key) == 0
    async with world.buyer.turn():
        assert await world.buyer._next_sequence() == int(record["sequence"]) + 1


async def test_voiding_a_used_or_future_sequence_number_submits_nothing(world: World) -> None:
    record = await world.transfer()
    await world.buyer.submit(record, deadline_us=world.in_s(10))
    submitted = len(world.node.submitted)
    for sequence in (int(record["sequence"]), int(record["sequence"]) + 2):
        await world.buyer.void(sequence)
    assert len(world.node.submitted) == submitted


async def test_voiding_a_sequence_number_resends_the_same_record_after_an_outage_or_lost_reply(
    world: World,
) -> None:
    record = await world.transfer()
    sequence = int(record["sequence"])
    world.node.offline, world.node.lost_answers = 3, 1
    await world.patiently(world.buyer.void(sequence))
    assert world.node.ledger.next_sequence(TREASURY.public_key) == sequence + 1
    assert len({bytes(each) for each in world.node.submitted}) == 1


async def test_voiding_raises_an_error_if_the_node_stays_offline(world: World) -> None:
    record = await world.transfer()
    world.node.offline = 10_000
    with pytest.raises(LedgerUnavailableError):
        await world.patiently(world.buyer.void(int(record["sequence"])))
