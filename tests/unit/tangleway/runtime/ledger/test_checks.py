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


async def test_open_hold_is_found_with_amount_and_digest_after_an_outage(pair: Pair) -> None:
    hold = await pair.hold()
    pair.town.ledger.offline = 20
    found = await pair.town.play(pair.sells.open_hold(hold, pair.in_s(60)))
    assert found is not None
    assert (found.amount, found.digest) == (1_000, DIGEST)


async def test_hold_that_reaches_the_ledger_slightly_late_is_still_found(pair: Pair) -> None:
    record = await pair.sign_hold()
    looking = asyncio.create_task(pair.sells.open_hold(id_of(record), pair.in_s(60)))
    await pair.town.clock.advance(UNSEEN_S / 2)
    await pair.buyer.submit(record)
    found = await pair.town.play(asyncio.wait_for(looking, None))
    assert found is not None


async def test_unknown_closed_or_expired_hold_is_not_returned_as_open(pair: Pair) -> None:
    """Only an unknown hold is waited for briefly."""
    began_us = pair.town.clock.now_us()
    assert await pair.town.play(pair.sells.open_hold(bytes(32), pair.in_s(60))) is None
    assert pair.town.clock.now_us() - began_us >= UNSEEN_S * 1_000_000
    hold = await pair.hold()
    await pair.sells.give_back(hold)
    assert await pair.sells.open_hold(hold, pair.in_s(60)) is None
    assert await pair.sells.open_hold(await pair.hold(), pair.in_s(0)) is None


async def test_collecting_a_voucher_retries_through_an_outage_and_a_lost_reply(pair: Pair) -> None:
    hold = await pair.hold()
    voucher = await pair.buyer.voucher(
        hold_id=hold, amount=300, number=0, digest=bytes(32), valid_for_s=60
    )
    pair.town.ledger.lost_answers, pair.town.ledger.offline = 1, 100
    outcome = await pair.town.play(pair.sells.collect(voucher.tobytes()))
    assert (outcome.transaction, outcome.refusal) == (id_of(voucher), "")
    assert outcome.position is not None
    assert pair.town.balance("mill") == GRANT + 300


async def test_refused_payment_reports_the_verdict_and_moves_no_money(pair: Pair) -> None:
    transfer = await pair.sign_transfer(amount=GRANT + 1)
    outcome = await pair.sells.collect(transfer.tobytes())
    assert outcome.position is None
    assert str(outcome.refusal) == "the ledger refused the payment: INSUFFICIENT_FUNDS"
    assert pair.town.balance("mill") == GRANT


async def test_hold_is_released_despite_an_outage_and_a_second_release_is_refused(
    pair: Pair,
) -> None:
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


async def test_release_of_a_hold_is_retried_until_the_clock_is_correct(pair: Pair) -> None:
    """A seller's wrong clock must not lock the money until the hold expires."""
    hold, release = await pair.hold(), pair.sells.wallet.release
    wrong = [SimpleNamespace(verdict=each) for each in (Verdict.NOT_YET_VALID, Verdict.EXPIRED)]

    async def release_by_the_clock(hold: bytes) -> object:
        return (wrong.pop(), b"") if wrong else await release(hold)

    with patch.object(type(pair.sells.wallet), "release", side_effect=release_by_the_clock):
        outcome = await pair.town.play(pair.sells.give_back(hold))
    assert outcome.position is not None
    assert pair.town.balance("anna") == GRANT


async def test_release_gives_up_with_the_reason_if_the_clock_stays_wrong(pair: Pair) -> None:
    wrong = (SimpleNamespace(verdict=Verdict.NOT_YET_VALID), b"")
    with patch.object(type(pair.sells.wallet), "release", return_value=wrong) as released:
        outcome = await pair.town.play(pair.sells.give_back(bytes(32)))
    assert outcome.refusal == "the ledger refused to release the hold: NOT_YET_VALID"
    assert 2 < released.call_count <= WRONG_CLOCK_S / UNSEEN_S + 1


async def test_hold_outcome_is_settled_with_its_amount_or_released(pair: Pair) -> None:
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


async def test_expired_hold_returns_to_the_payer_despite_a_node_outage(pair: Pair) -> None:
    """As soon as it has expired, outages included."""
    record = await pair.open_hold()
    pair.town.ledger.offline = 50
    fate = await pair.town.play(pair.asks.fate_of_hold(record.tobytes()))
    assert fate.fact is ExternalEvent.RECLAIMED
    assert pair.town.balance("anna") == GRANT


async def test_hold_that_never_reached_the_ledger_counts_as_unpaid_after_a_wait(pair: Pair) -> None:
    record = await pair.sign_hold()
    began_us = pair.town.clock.now_us()
    fate = await pair.town.play(pair.asks.fate_of_hold(record.tobytes()))
    assert fate.fact is ExternalEvent.UNPAID
    assert pair.town.clock.now_us() - began_us >= UNSEEN_S * 1_000_000


@pytest.mark.parametrize("way", ["paid", "expired", "overtaken"])
async def test_transfer_is_settled_if_accepted_and_unpaid_if_expired_or_superseded(
    pair: Pair, way: str
) -> None:
    """It is superseded if another transaction has its sequence number."""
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


async def test_payment_is_resubmitted_while_the_node_replies_busy(pair: Pair) -> None:
    record = await pair.sign_transfer()
    pair.town.ledger.next_answers = [Answer(Verdict.BUSY, None, retry_after_s=1.0)] * 3
    outcome = await pair.town.play(pair.sells.collect(record.tobytes()))
    assert outcome.position is not None


async def test_collecting_a_voucher_is_retried_while_the_node_rejects_it_as_not_yet_valid(
    pair: Pair,
) -> None:
    """After a power cut a machine may show the time at which that began."""
    hold = await pair.hold()
    voucher = await pair.buyer.voucher(
        hold_id=hold, amount=1, number=0, digest=bytes(32), valid_for_s=600
    )
    pair.town.ledger.next_answers = [Answer(Verdict.NOT_YET_VALID, None)] * 3
    outcome = await pair.town.play(pair.sells.collect(voucher.tobytes()))
    assert outcome.position is not None


class TestKnownParents:
    """A voucher whose parents nobody knows would be refused at the end."""

    async def voucher(self, pair: Pair) -> bytes:
        record = await pair.buyer.voucher(
            hold_id=bytes(32), amount=1, number=0, digest=bytes(32), valid_for_s=60
        )
        return record.tobytes()

    async def test_check_of_a_vouchers_parent_transactions_is_answered_from_cache_in_a_node_outage(
        self, pair: Pair
    ) -> None:
        """Delivery can then continue while the node is offline."""
        known, voucher = KnownParents(pair.town.ledger), await self.voucher(pair)
        assert await known.are_known(voucher)
        pair.town.ledger.offline = 1_000
        assert await known.are_known(voucher)
        with pytest.raises(UnavailableError):
            await KnownParents(pair.town.ledger).are_known(voucher)

    async def test_voucher_with_an_unknown_second_parent_is_detected(self, pair: Pair) -> None:
        voucher = bytearray(await self.voucher(pair))
        voucher[40:72] = bytes(32)
        assert not await KnownParents(pair.town.ledger).are_known(bytes(voucher))

    async def test_unknown_first_parent_is_reported_although_the_second_lookup_fails(
        self, pair: Pair, monkeypatch
    ) -> None:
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

    async def test_parent_check_of_a_truncated_record_raises_input_error(self, pair: Pair) -> None:
        with pytest.raises(InputError):
            await KnownParents(pair.town.ledger).are_known(b"short")

    async def test_vouchers_parent_transactions_count_as_unknown_once_the_node_has_pruned_them(
        self, pair: Pair
    ) -> None:
        """The node would not accept a record that refers to them."""
        voucher = await self.voucher(pair)
        pair.town.ledger.pruned = set(pair.town.ledger.records)
        assert not await KnownParents(pair.town.ledger).are_known(voucher)


async def test_transfer_never_accepted_ends_as_unpaid_although_the_node_reports_it_as_pruned(
    pair: Pair,
) -> None:
    """The session ends once the ledger can no longer accept the transfer."""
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
async def test_pruned_hold_counts_as_settled_for_the_amount_of_the_last_voucher(
    pair: Pair, vouched: int
) -> None:
    """Without a voucher, it counts as released."""
    record = await pair.open_hold()
    ledger = pair.town.ledger
    await pair.seller.release(id_of(record))
    await pair.town.clock.advance(int(record["valid_for"]) + 1)
    ledger.pruned = set(ledger.records)
    del ledger.holds[id_of(record)]
    fate = await pair.town.play(pair.asks.fate_of_hold(record.tobytes(), vouched=vouched))
    fact = ExternalEvent.SETTLED if vouched else ExternalEvent.RELEASED
    assert (fate.fact, fate.amount) == (fact, vouched)


async def test_hold_outcome_is_polled_until_its_pruned_settlement_is_available_again(
    pair: Pair,
) -> None:
    """The node may restore it, so no wrong outcome is recorded meanwhile."""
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


async def test_seller_detects_a_hold_that_the_payer_has_settled(pair: Pair) -> None:
    """An open or released hold has no SETTLE.

    While the node is offline, a hold counts as open, so a restart of the node ends no delivery.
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
async def test_payment_stays_undecided_while_the_node_wrongly_denies_having_accepted_it(
    world: World, kind: Kind, fact: ExternalEvent
) -> None:
    """In the end, the outcome and the balance are correct."""
    record = await world.signed(kind)
    assert (await world.buyer.submit(record)).verdict is Verdict.ACCEPTED
    world.ledger.denied = frozenset({record.tobytes()})
    fate = world.fate(record)
    await world.clock.advance(3 * VALID_S)
    assert not fate.done()
    world.ledger.denied = frozenset()
    assert (await world.town.play(asyncio.wait_for(fate, None))).fact is fact
    assert world.town.balance("anna") == GRANT - (100 if kind is Kind.TRANSFER else 0)


async def test_unsubmitted_hold_is_voided_so_it_cannot_be_accepted_later(world: World) -> None:
    record = await world.signed(Kind.HOLD)
    began_us = world.clock.now_us()
    fate = await world.town.play(asyncio.wait_for(world.fate(record), None))
    assert fate.fact is ExternalEvent.UNPAID
    assert world.clock.now_us() - began_us < (UNSEEN_S + 1) * 1_000_000
    assert (await world.buyer.submit(record)).verdict is Verdict.SEQUENCE_USED


async def test_record_can_never_be_accepted_once_another_has_its_sequence_number(
    world: World,
) -> None:
    record = await world.signed(Kind.HOLD)
    assert not await can_never_be_accepted(record, world.ledger, world.clock)
    await world.buyer.submit(await world.signed(Kind.TRANSFER))
    assert await can_never_be_accepted(record, world.ledger, world.clock)


async def test_record_that_reuses_an_old_sequence_number_can_never_be_accepted(
    world: World,
) -> None:
    """The transaction with that number is older than the record's parents."""
    await world.buyer.submit(await world.signed(Kind.HOLD))
    record = await world.signed(Kind.TRANSFER)
    record["sequence"] -= 1
    assert await can_never_be_accepted(record, world.ledger, world.clock)


async def test_transfer_with_a_used_sequence_number_is_ruled_out_even_if_its_parent_is_unknown(
    world: World,
) -> None:
    """The account's whole history is searched."""
    record = await world.signed(Kind.TRANSFER)
    await world.buyer.submit(await world.signed(Kind.TRANSFER))
    record["parent_a"] = 1
    assert await can_never_be_accepted(record, world.ledger, world.clock)


async def test_with_pruned_history_a_record_counts_as_never_acceptable_only_after_it_expires(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Before that, the node has no reason to have pruned it."""

    async def pruned(*_: object, **__: object) -> None:
        raise RefusedError("the node has pruned these transactions")

    record = await world.signed(Kind.HOLD)
    await world.buyer.submit(record)
    monkeypatch.setattr(world.ledger, "history", pruned)
    assert not await can_never_be_accepted(record, world.ledger, world.clock)
    await world.clock.advance(VALID_S)
    assert await can_never_be_accepted(record, world.ledger, world.clock)
