"""Questions to the ledger are asked until they are answered, and no answer is no refusal."""

import asyncio
from collections.abc import Sequence
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from ledger_core import (
    InputError,
    Kind,
    Records,
    RefusedError,
    UnavailableError,
    Verdict,
    record_ids,
)
from tangleway.negotiation import ExternalEvent
from tangleway.node import Answer, HoldStatus, Transaction
from tangleway.runtime import Wallet
from tangleway.runtime.ledger.checks import (
    UNSEEN_S,
    WRONG_CLOCK_S,
    KnownParents,
    LedgerChecks,
    PaymentOutcome,
    can_never_be_accepted,
)
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.town import GRANT, Town, TownLedger, key_of

pytestmark = pytest.mark.heavy

DIGEST = bytes([5] * 32)
HOLD_S = 60


class Pair:
    """A buyer and a seller of a town, and what each asks the ledger."""

    def __init__(self, town: Town) -> None:
        self.town = town
        self.buyer, self.seller = self.wallet("anna"), self.wallet("mill")
        self.asks = LedgerChecks(town.ledger, self.buyer, town.clock)
        self.sells = LedgerChecks(town.ledger, self.seller, town.clock)

    def wallet(self, name: str) -> Wallet:
        town = self.town
        return Wallet(key_of(name), town.ledger, clock=town.clock, network_number=NETWORK)

    async def sign_hold(self, amount: int = 1_000) -> Records:
        """Sign a hold for the seller."""
        async with self.buyer.turn():
            return await self.buyer.sign_hold(
                target=key_of("mill").public_key,
                amount=amount,
                digest=DIGEST,
                valid_for_s=HOLD_S,
            )

    async def open_hold(self) -> Records:
        record = await self.sign_hold()
        assert (await self.buyer.submit(record)).verdict is Verdict.ACCEPTED
        return record

    async def hold(self) -> bytes:
        """Return the id of an open hold."""
        return id_of(await self.open_hold())

    async def sign_transfer(self, amount: int = 100) -> Records:
        """Sign a transfer to the seller."""
        async with self.buyer.turn():
            return await self.buyer.sign_transfer(
                target=key_of("mill").public_key, amount=amount, digest=DIGEST, valid_for_s=30
            )

    def in_s(self, seconds: float) -> int:
        """Return a time from now. [µs]"""
        return self.town.clock.now_us() + int(seconds * 1_000_000)


def id_of(record: Records) -> bytes:
    """Return a record's id."""
    found: bytes = record_ids(record)[0].tobytes()
    return found


@pytest.fixture
async def pair() -> Pair:
    """Return a buyer and a seller with accounts."""
    town = await Town.of("anna", "mill")
    return Pair(town)


async def test_an_open_hold_is_found(pair: Pair) -> None:
    """With all that the terms are checked against, also after an outage."""
    hold = await pair.hold()
    pair.town.ledger.offline = 20
    found = await pair.town.play(pair.sells.open_hold(hold, pair.in_s(60)))
    assert found is not None
    assert (found.amount, found.digest) == (1_000, DIGEST)


async def test_a_hold_may_come_a_little_later(pair: Pair) -> None:
    """What the node does not know at once may still be on its way."""
    record = await pair.sign_hold()
    looking = asyncio.create_task(pair.sells.open_hold(id_of(record), pair.in_s(60)))
    await pair.town.clock.advance(UNSEEN_S / 2)
    await pair.buyer.submit(record)
    found = await pair.town.play(asyncio.wait_for(looking, None))
    assert found is not None


async def test_a_hold_that_nobody_knows_or_that_is_closed_is_none(pair: Pair) -> None:
    """The first is waited for a little, the second not at all, an expired one neither."""
    began_us = pair.town.clock.now_us()
    assert await pair.town.play(pair.sells.open_hold(bytes(32), pair.in_s(60))) is None
    assert pair.town.clock.now_us() - began_us >= UNSEEN_S * 1_000_000
    hold = await pair.hold()
    await pair.sells.give_back(hold)
    assert await pair.sells.open_hold(hold, pair.in_s(60)) is None
    assert await pair.sells.open_hold(await pair.hold(), pair.in_s(0)) is None


async def test_collecting_goes_on_until_the_ledger_has_judged(pair: Pair) -> None:
    """However long it takes; the outcome is the same when the answer was lost before."""
    hold = await pair.hold()
    voucher = await pair.buyer.voucher(
        hold_id=hold, amount=300, number=0, digest=bytes(32), valid_for_s=60
    )
    pair.town.ledger.lost_answers, pair.town.ledger.offline = 1, 100
    outcome = await pair.town.play(pair.sells.collect(voucher.tobytes()))
    assert (outcome.transaction, outcome.refusal) == (id_of(voucher), "")
    assert outcome.position is not None
    assert pair.town.balance("mill") == GRANT + 300


async def test_a_refused_payment_says_why(pair: Pair) -> None:
    """The verdict stands in the reason, and nothing has moved."""
    transfer = await pair.sign_transfer(amount=GRANT + 1)
    outcome = await pair.sells.collect(transfer.tobytes())
    assert outcome.position is None
    assert outcome.refusal == "the ledger refused the payment: INSUFFICIENT_FUNDS"
    assert pair.town.balance("mill") == GRANT


async def test_a_hold_is_given_back_once(pair: Pair) -> None:
    """In spite of an outage; a second time says that it is closed."""
    hold = await pair.hold()
    pair.town.ledger.offline = 150
    outcome = await pair.town.play(pair.sells.give_back(hold))
    assert outcome.position is not None
    again = await pair.sells.give_back(hold)
    assert (again.position, again.refusal) == (
        None,
        "the ledger refused to release the hold: HOLD_CLOSED",
    )
    assert pair.town.balance("anna") == GRANT


async def test_a_hold_is_given_back_once_the_clock_is_right(pair: Pair) -> None:
    """A seller whose clock was wrong keeps nobody's money until the hold ends by itself."""
    hold, release = await pair.hold(), pair.sells.wallet.release
    wrong = [SimpleNamespace(verdict=each) for each in (Verdict.NOT_YET_VALID, Verdict.EXPIRED)]

    async def release_by_the_clock(hold: bytes) -> object:
        return (wrong.pop(), b"") if wrong else await release(hold)

    with patch.object(type(pair.sells.wallet), "release", side_effect=release_by_the_clock):
        outcome = await pair.town.play(pair.sells.give_back(hold))
    assert outcome.position is not None
    assert pair.town.balance("anna") == GRANT


async def test_a_clock_that_stays_wrong_ends_a_session_all_the_same(pair: Pair) -> None:
    """The seller says why the hold was not given back, and asks the node no more."""
    wrong = (SimpleNamespace(verdict=Verdict.NOT_YET_VALID), b"")
    with patch.object(type(pair.sells.wallet), "release", return_value=wrong) as released:
        outcome = await pair.town.play(pair.sells.give_back(bytes(32)))
    assert outcome.refusal == "the ledger refused to release the hold: NOT_YET_VALID"
    assert 2 < released.call_count <= WRONG_CLOCK_S / UNSEEN_S + 1


async def test_the_fate_of_a_hold_is_what_closed_it(pair: Pair) -> None:
    """Settled with its amount, or released."""
    record = await pair.open_hold()
    hold = id_of(record)
    fate = asyncio.create_task(pair.asks.fate_of_hold(record.tobytes()))
    voucher = await pair.buyer.voucher(
        hold_id=hold, amount=300, number=0, digest=bytes(32), valid_for_s=60
    )
    await pair.seller.submit(voucher)
    settled = await pair.town.play(asyncio.wait_for(fate, None))
    assert (settled.fact, settled.amount) == (ExternalEvent.SETTLED, 300)
    assert settled.transaction == id_of(voucher)
    record = await pair.open_hold()
    await pair.sells.give_back(id_of(record))
    assert (await pair.asks.fate_of_hold(record.tobytes())).fact is ExternalEvent.RELEASED


async def test_an_expired_hold_is_reclaimed(pair: Pair) -> None:
    """As soon as it has expired, outages included."""
    record = await pair.open_hold()
    pair.town.ledger.offline = 50
    fate = await pair.town.play(pair.asks.fate_of_hold(record.tobytes()))
    assert fate.fact is ExternalEvent.RECLAIMED
    assert pair.town.balance("anna") == GRANT


async def test_a_hold_that_never_came_is_unpaid(pair: Pair) -> None:
    """After the node has not known it for a while, and not before."""
    record = await pair.sign_hold()
    began_us = pair.town.clock.now_us()
    fate = await pair.town.play(pair.asks.fate_of_hold(record.tobytes()))
    assert fate.fact is ExternalEvent.UNPAID
    assert pair.town.clock.now_us() - began_us >= UNSEEN_S * 1_000_000


@pytest.mark.parametrize("way", ["paid", "expired", "overtaken"])
async def test_the_fate_of_a_transfer(pair: Pair, way: str) -> None:
    """It was accepted, its time is over, or another record has its number."""
    record = await pair.sign_transfer()
    asking = asyncio.create_task(pair.asks.fate_of_transfer(record.tobytes()))
    began_us = pair.town.clock.now_us()
    match way:
        case "paid":
            await pair.seller.submit(record)
        case "overtaken":
            await pair.hold()
    fate = await pair.town.play(asyncio.wait_for(asking, None))
    waited_s = (pair.town.clock.now_us() - began_us) / 1_000_000
    assert fate.fact is (ExternalEvent.SETTLED if way == "paid" else ExternalEvent.UNPAID)
    assert fate.amount == (100 if way == "paid" else 0)
    assert (waited_s >= 30) is (way == "expired")


async def test_a_busy_door_is_no_refusal(pair: Pair) -> None:
    """A record that is turned away comes back until it is judged."""
    record = await pair.sign_transfer()
    pair.town.ledger.endpoint = [Answer(Verdict.BUSY, None, retry_after_s=1.0)] * 3
    outcome = await pair.town.play(pair.sells.collect(record.tobytes()))
    assert outcome.position is not None


async def test_a_voucher_waits_for_a_node_whose_clock_is_behind(pair: Pair) -> None:
    """After a power cut a machine may show the time at which that began."""
    hold = await pair.hold()
    voucher = await pair.buyer.voucher(
        hold_id=hold, amount=1, number=0, digest=bytes(32), valid_for_s=600
    )
    pair.town.ledger.endpoint = [Answer(Verdict.NOT_YET_VALID, None)] * 3
    outcome = await pair.town.play(pair.sells.collect(voucher.tobytes()))
    assert outcome.position is not None


class TestKnownParents:
    """A voucher whose parents nobody knows would be refused at the end."""

    async def voucher(self, pair: Pair) -> bytes:
        record = await pair.buyer.voucher(
            hold_id=bytes(32), amount=1, number=0, digest=bytes(32), valid_for_s=60
        )
        return record.tobytes()

    async def test_what_was_seen_is_not_asked_again(self, pair: Pair) -> None:
        """So a delivery goes on while the node is away."""
        known, voucher = KnownParents(pair.town.ledger), await self.voucher(pair)
        assert await known.are_known(voucher)
        pair.town.ledger.offline = 1_000
        assert await known.are_known(voucher)
        with pytest.raises(UnavailableError):
            await KnownParents(pair.town.ledger).are_known(voucher)

    async def test_unknown_ones_are_found_out(self, pair: Pair) -> None:
        """Both are looked up."""
        voucher = bytearray(await self.voucher(pair))
        voucher[40:72] = bytes(32)
        assert not await KnownParents(pair.town.ledger).are_known(bytes(voucher))

    async def test_an_unknown_first_one_is_no_outage(self, pair: Pair, monkeypatch) -> None:
        """Both are asked for at once, and the node fails before it has answered for the second."""
        known, both_are_asked = KnownParents(pair.town.ledger), asyncio.Barrier(2)
        voucher = bytearray(await self.voucher(pair))
        voucher[8:40] = bytes(32)

        async def is_known(parent: bytes) -> bool:
            await both_are_asked.wait()
            if any(parent):
                raise UnavailableError("the node is offline")
            return False

        monkeypatch.setattr(known, "_is_known", is_known)
        assert not await known.are_known(bytes(voucher))

    async def test_what_is_no_record_has_no_parents(self, pair: Pair) -> None:
        """A record cut short is the buyer's mistake."""
        with pytest.raises(InputError):
            await KnownParents(pair.town.ledger).are_known(b"short")

    async def test_pruned_ones_are_no_parents(self, pair: Pair) -> None:
        """A node that has pruned a parent would not take a record that names it."""
        voucher = await self.voucher(pair)
        pair.town.ledger.pruned = set(pair.town.ledger.records)
        assert not await KnownParents(pair.town.ledger).are_known(voucher)


async def test_a_transfer_that_was_pruned_is_not_asked_for_for_ever(pair: Pair) -> None:
    """Once it can not come to the ledger any more, the dialogue ends."""
    record = await pair.sign_transfer()
    pair.town.ledger.pruned = {record_ids(record)[0].tobytes()}
    asking = asyncio.create_task(pair.asks.fate_of_transfer(record.tobytes()))
    fate = await pair.town.play(asyncio.wait_for(asking, None))
    assert fate.fact is ExternalEvent.UNPAID


async def test_a_transfer_that_was_paid_and_pruned_is_paid(pair: Pair) -> None:
    """A car that was off for long does not buy again what it has paid."""
    record = await pair.sign_transfer()
    assert (await pair.buyer.submit(record)).verdict is Verdict.ACCEPTED
    await pair.town.clock.advance(int(record["valid_for"]) + 1)
    pair.town.ledger.pruned = set(pair.town.ledger.records)
    fate = await pair.town.play(pair.asks.fate_of_transfer(record.tobytes()))
    assert (fate.fact, fate.amount) == (ExternalEvent.SETTLED, int(record["amount"]))


@pytest.mark.parametrize("vouched", [300, 0])
async def test_a_hold_that_was_pruned_counts_as_paid(pair: Pair, vouched: int) -> None:
    """A car that was off for long has paid what it has signed for: unknown is not unpaid."""
    record = await pair.open_hold()
    ledger = pair.town.ledger
    await pair.seller.release(id_of(record))
    await pair.town.clock.advance(int(record["valid_for"]) + 1)
    ledger.pruned = set(ledger.records)
    del ledger.holds[id_of(record)]
    fate = await pair.town.play(pair.asks.fate_of_hold(record.tobytes(), vouched=vouched))
    fact = ExternalEvent.SETTLED if vouched else ExternalEvent.RELEASED
    assert (fate.fact, fate.amount) == (fact, vouched)


async def test_a_hold_whose_closing_was_pruned_is_asked_for_again(pair: Pair) -> None:
    """The node may restore it; nothing false is written into the books meanwhile."""
    record = await pair.open_hold()
    voucher = await pair.buyer.voucher(
        hold_id=id_of(record), amount=300, number=0, digest=bytes(32), valid_for_s=60
    )
    await pair.seller.submit(voucher)
    pair.town.ledger.pruned = {record_ids(voucher)[0].tobytes()}
    fate = asyncio.create_task(pair.asks.fate_of_hold(record.tobytes()))
    for _ in range(20):
        await pair.town.clock.advance(0.5)
    assert not fate.done()
    pair.town.ledger.pruned = set()
    settled = await pair.town.play(asyncio.wait_for(fate, None))
    assert (settled.fact, settled.amount) == (ExternalEvent.SETTLED, 300)


async def test_a_hold_that_its_payer_has_closed_is_seen(pair: Pair) -> None:
    """The seller learns by which SETTLE; while the hold is open, or after a release, there is none.

    A node that is away shows nothing, so a restart of it ends no delivery.
    """
    hold = await pair.hold()
    assert not await pair.sells.is_closed(hold)
    assert await pair.sells.settle_that_closed(hold) is None
    record = await pair.buyer.voucher(
        hold_id=hold, amount=5, number=0, digest=DIGEST, valid_for_s=HOLD_S
    )
    assert (await pair.buyer.submit(record)).verdict is Verdict.ACCEPTED
    pair.town.ledger.offline = 1
    assert not await pair.sells.is_closed(hold)
    assert await pair.sells.is_closed(hold)
    pair.town.ledger.offline = 3
    found = await pair.town.play(pair.sells.settle_that_closed(hold))
    assert found is not None
    assert found.record.tobytes() == record.tobytes()
    released = await pair.hold()
    await pair.sells.give_back(released)
    assert await pair.sells.settle_that_closed(released) is None


VALID_S = 60
"""How long the records of these tests can be applied. [s]"""


class DenyingLedger(TownLedger):
    """A node that says of some records that it has never seen them."""

    denied: frozenset[bytes] = frozenset()
    """Their signed bytes."""

    async def transaction(
        self, transaction_id: bytes, *, issued_at_us: int | None = None
    ) -> Transaction | None:
        """Return an accepted record that it does not deny."""
        found = await super().transaction(transaction_id, issued_at_us=issued_at_us)
        return None if found is None or found.record.tobytes() in self.denied else found

    async def hold(self, hold_id: bytes) -> HoldStatus | None:
        """Return how a hold stands that it does not deny."""
        return await super().hold(hold_id) if await self.transaction(hold_id) else None

    async def history(
        self, public_key: bytes, *, after: int = -1, limit: int = 100
    ) -> Sequence[Transaction]:
        """Return the records of an account that it does not deny."""
        found = await super().history(public_key, after=after, limit=limit)
        return [each for each in found if each.record.tobytes() not in self.denied]


class World:
    """A buyer, and a node that may lie to it."""

    def __init__(self) -> None:
        self.town = Town()
        self.ledger = self.town.ledger = DenyingLedger(self.town.clock)
        self.clock = self.town.clock
        self.buyer = Wallet(key_of("anna"), self.ledger, clock=self.clock, network_number=NETWORK)
        self.asks = LedgerChecks(self.ledger, self.buyer, self.clock)

    async def signed(self, kind: Kind) -> Records:
        """Return a HOLD or a TRANSFER that nobody has submitted."""
        sign = self.buyer.sign_hold if kind is Kind.HOLD else self.buyer.sign_transfer
        async with self.buyer.turn():
            return await sign(
                target=key_of("mill").public_key, amount=100, digest=bytes(32), valid_for_s=VALID_S
            )

    def fate(self, record: Records) -> "asyncio.Task[PaymentOutcome]":
        """Ask what became of a record."""
        is_hold = record["kind"] == Kind.HOLD
        ask = self.asks.fate_of_hold if is_hold else self.asks.fate_of_transfer
        return asyncio.create_task(ask(record.tobytes()))


@pytest.fixture
async def world() -> World:
    """Return a buyer with an account."""
    world = World()
    await world.town.grant("anna")
    return world


@pytest.mark.parametrize(
    ("kind", "fact"), [(Kind.HOLD, ExternalEvent.RECLAIMED), (Kind.TRANSFER, ExternalEvent.SETTLED)]
)
async def test_a_lie_is_outlasted(world: World, kind: Kind, fact: ExternalEvent) -> None:
    """However long the node denies what it has accepted: books and money are right at last."""
    record = await world.signed(kind)
    assert (await world.buyer.submit(record)).verdict is Verdict.ACCEPTED
    world.ledger.denied = frozenset({record.tobytes()})
    fate = world.fate(record)
    await world.clock.advance(3 * VALID_S)
    assert not fate.done()
    world.ledger.denied = frozenset()
    assert (await world.town.play(asyncio.wait_for(fate, None))).fact is fact
    assert world.town.balance("anna") == GRANT - (100 if kind is Kind.TRANSFER else 0)


async def test_what_never_came_never_will(world: World) -> None:
    """Its number is given away, so that nobody can bring it to the ledger later."""
    record = await world.signed(Kind.HOLD)
    began_us = world.clock.now_us()
    fate = await world.town.play(asyncio.wait_for(world.fate(record), None))
    assert fate.fact is ExternalEvent.UNPAID
    assert world.clock.now_us() - began_us < (UNSEEN_S + 1) * 1_000_000
    assert (await world.buyer.submit(record)).verdict is Verdict.SEQUENCE_USED


async def test_a_later_record_shows_that_one_is_out(world: World) -> None:
    """An account gives a number to one record alone."""
    record = await world.signed(Kind.HOLD)
    assert not await can_never_be_accepted(record, world.ledger, world.clock)
    await world.buyer.submit(await world.signed(Kind.TRANSFER))
    assert await can_never_be_accepted(record, world.ledger, world.clock)


async def test_a_number_that_an_old_copy_called_free_is_out(world: World) -> None:
    """What has the number came before the parents of the record that was signed later."""
    await world.buyer.submit(await world.signed(Kind.HOLD))
    record = await world.signed(Kind.TRANSFER)
    record["sequence"] -= 1
    assert await can_never_be_accepted(record, world.ledger, world.clock)


async def test_a_record_is_out_whose_parents_were_lost(world: World) -> None:
    """A disk took them: what has its number is looked for in all that the account has done."""
    record = await world.signed(Kind.TRANSFER)
    await world.buyer.submit(await world.signed(Kind.TRANSFER))
    record["parent_a"] = 1
    assert await can_never_be_accepted(record, world.ledger, world.clock)


async def test_pruned_records_are_believed_once_the_time_is_over(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Before, the node has no reason to have pruned them."""

    async def pruned(*_: object, **__: object) -> None:
        raise RefusedError("the node has pruned these transactions")

    record = await world.signed(Kind.HOLD)
    await world.buyer.submit(record)
    monkeypatch.setattr(world.ledger, "history", pruned)
    assert not await can_never_be_accepted(record, world.ledger, world.clock)
    await world.clock.advance(VALID_S)
    assert await can_never_be_accepted(record, world.ledger, world.clock)
