"""A disk takes payments with it that no quorum had signed yet: they come back, or are claimed."""

from collections.abc import Sequence

import msgspec
import pytest

from ledger_core import (
    Checkpoint,
    KeyPair,
    Kind,
    Note,
    Policy,
    RefusedError,
    cosign,
    parse_records,
    validator_key,
)
from tangleway.negotiation import DialogueState, Service, verify_session_receipt
from tangleway.node import PrunedError, Transaction
from tangleway.runtime import BuyerSession, Refunds
from tangleway.runtime.accounts import ACCOUNT_NOTES, SellerAccounts
from tangleway.runtime.debts import DEBT_NOTE
from tangleway.runtime.errors import DeviceFailedError
from tangleway.runtime.journal.receipt_notes import RECEIPT_NOTE, ReceiptNote, ReceiptState
from tangleway.runtime.sessions.settlement.refunds import Refund
from tests.support.town.memory_ledger import POLICY
from tests.support.town.purchases import note, paid
from tests.support.town.shopper import CHARGE, Shopper, shopper
from tests.support.town.shops import TOLL, charger, gate, open_shop
from tests.support.town.town import GRANT, Town, key_of

CITY = KeyPair.from_seed(bytes([5] * 32))
"""An operator that signs what is final."""


@pytest.fixture
async def town(monkeypatch: pytest.MonkeyPatch) -> Town:
    """Return a town whose ledger has a validator; only the grants are final."""
    key = validator_key("city", CITY.public_key)
    policy = Policy(POLICY.log, (key,), quorum=1)
    monkeypatch.setattr("tests.support.town.town.POLICY", policy)
    town = await Town.of("anna", "mill", "gate")
    town.ledger.final_size = len(town.ledger.records)
    signed_by_log = town.ledger.signed

    def signed(checkpoint: Checkpoint) -> Note:
        note = signed_by_log(checkpoint)
        return note.signed_by(cosign(CITY, "city", note, at_s=1))

    monkeypatch.setattr(town.ledger, "signed", signed)
    return town


async def proved(town: Town, name: str) -> Kind:
    """Wait, within a scenario, until an agent has its only receipt; return what it is about."""
    while (await note(town, name)).state is not ReceiptState.KEPT:
        await town.clock.sleep(0.5)
    ((_, content),) = town.receipts[name].kept.items()
    assert not await town.journals[name].notes("renewed/")
    return Kind(int(verify_session_receipt(content, POLICY).ledger.record["kind"]))


async def booked(town: Town, name: str) -> int:
    """Return what a seller's accounts say about its only sale."""
    (entry,) = await town.entries(name)
    accounts = SellerAccounts.of(await town.journals[name].notes(*ACCOUNT_NOTES))
    return accounts.booked(entry, DialogueState.decode(entry.snapshot)).paid


def lose(town: Town) -> None:
    """Lose what no quorum had signed; the node is away, and what it takes then is final."""
    town.ledger.lose(town.ledger.final_size or 0)
    town.ledger.final_size, town.ledger.offline = None, 1_000_000


async def charged(anna: Shopper) -> BuyerSession:
    """Return a session under which a charge was delivered and paid."""
    session = await anna.agree(Service.CHARGE, CHARGE)
    assert await session.begin(22_000)
    assert (await session.result()).paid > 0
    return session


@pytest.mark.parametrize("offline_s", [1, 200])
async def test_toll_payment_that_the_ledger_lost_is_made_again_exactly_once(
    town: Town, offline_s: int
) -> None:
    """While it is valid, the same record is resubmitted; later, the buyer signs it again."""
    async with town.playing(limit_s=2_000), open_shop(town, gate()), shopper(town) as anna:
        session = await paid(anna)
        lose(town)
        await town.clock.sleep(offline_s)
        town.ledger.offline = 0
        assert [await proved(town, name) for name in ("anna", "gate")] == [Kind.TRANSFER] * 2
        assert (session.memory.hold in town.ledger.records) == (offline_s == 1)

    assert (town.balance("anna"), town.balance("gate")) == (GRANT - TOLL, GRANT + TOLL)


async def test_buyer_repeats_a_toll_payment_the_ledger_lost_only_once_the_original_cannot_return(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Once another record with that number is final, the old one cannot return.

    The node has pruned older records.
    """
    history, first = town.ledger.history, len(town.ledger.records)

    async def pruned(key: bytes, *, after: int = -1, limit: int = 100) -> Sequence[Transaction]:
        if after < first - 1:
            raise PrunedError(first=first)
        return await history(key, after=after, limit=limit)

    monkeypatch.setattr(town.ledger, "history", pruned)

    async with town.playing(limit_s=4_000), open_shop(town, gate()), shopper(town) as anna:
        await paid(anna)
        lose(town)
        await town.clock.sleep(200)
        town.ledger.offline = 0
        await anna.runtime.wallet.void(0)
        town.ledger.final_size = 4
        await town.clock.sleep(1_000)
        assert town.balance("anna") == GRANT, "the validator has not signed yet"
        town.ledger.final_size = None
        assert await proved(town, "gate") is Kind.TRANSFER

    assert (town.balance("anna"), town.balance("gate")) == (GRANT - TOLL, GRANT + TOLL)


async def test_toll_payment_that_the_ledger_lost_is_not_booked_as_income_until_paid_again(
    town: Town,
) -> None:
    """The buyer is offline, and pays when it is back."""
    async with town.playing(limit_s=4_000), open_shop(town, gate()):
        async with shopper(town) as anna:
            await paid(anna)
        lose(town)
        await town.clock.sleep(200)
        town.ledger.offline = 0
        while not (found := await note(town, "gate")).reason:
            await town.clock.sleep(1)
        assert found.state is ReceiptState.DUE
        assert "not the buyer's fault" in found.reason
        assert await booked(town, "gate") == 0
        async with shopper(town):
            assert await proved(town, "gate") is Kind.TRANSFER

    assert await booked(town, "gate") == TOLL
    assert town.balance("gate") == GRANT + TOLL


async def test_gate_reads_only_the_newest_ledger_history_to_see_if_a_lost_toll_was_paid_again(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tangleway.runtime.ledger.questions.PAGE", 1)
    last_history, seen = town.ledger.last_history, set()

    async def watched(key: bytes, **places: int) -> Sequence[Transaction]:
        page = await last_history(key, **places)
        seen.update(each.position for each in page)
        return page

    monkeypatch.setattr(town.ledger, "last_history", watched)

    async with town.playing(limit_s=20_000), open_shop(town, gate()):
        async with shopper(town) as anna:
            for _ in range(5):
                town.ledger.final_size = len(town.ledger.records)
                await paid(anna)
                await town.clock.sleep(1_000)
        lose(town)
        town.ledger.offline = 0
        while not any(
            msgspec.json.decode(each, type=ReceiptNote).reason
            for each in (await town.journals["gate"].notes(RECEIPT_NOTE)).values()
        ):
            await town.clock.sleep(1)

    assert seen == {len(town.ledger.records) - 1}


async def test_lost_hold_and_settlement_of_a_charge_are_resubmitted(town: Town) -> None:
    async with town.playing(limit_s=2_000), open_shop(town, charger()), shopper(town) as anna:
        session = await charged(anna)
        lose(town)
        await town.clock.sleep(1)
        town.ledger.offline = 0
        assert [await proved(town, name) for name in ("anna", "mill")] == [Kind.SETTLE] * 2
        cost = session.memory.paid

    assert (town.balance("anna"), town.balance("mill")) == (GRANT - cost, GRANT + cost)


async def test_seller_resubmits_the_lost_hold_of_a_buyer_that_is_offline(town: Town) -> None:
    async with town.playing(limit_s=2_000), open_shop(town, charger()):
        async with shopper(town) as anna:
            cost = (await charged(anna)).memory.paid
        lose(town)
        town.ledger.offline = 0
        assert await proved(town, "mill") is Kind.SETTLE

    assert (town.balance("anna"), town.balance("mill")) == (GRANT - cost, GRANT + cost)


async def test_hold_that_returns_without_its_settlement_is_settled_again(town: Town) -> None:
    """The voucher names a record that nobody resubmits."""
    async with town.playing(limit_s=2_000), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        await anna.runtime.wallet_of(key_of("gate")).void(0)
        anna.runtime.wallet._parents_by_hold.clear()
        cost = (await session.result()).paid
        lose(town)
        town.ledger.offline = 0
        assert [await proved(town, name) for name in ("anna", "mill")] == [Kind.SETTLE] * 2

    assert town.ledger.kinds() == [Kind.HOLD, Kind.SETTLE]
    assert (town.balance("anna"), town.balance("mill")) == (GRANT - cost, GRANT + cost)


async def test_lost_charge_payment_whose_hold_has_expired_is_paid_by_transfer(town: Town) -> None:
    """Both journals name the transaction that replaces it."""
    async with town.playing(limit_s=9_000), open_shop(town, charger()), shopper(town) as anna:
        session = await charged(anna)
        lose(town)
        await town.clock.sleep(4_000)
        town.ledger.offline = 0
        for name in ("anna", "mill"):
            while (found := await note(town, name)).state is not ReceiptState.GONE:
                await town.clock.sleep(0.5)
            assert town.ledger.kinds() == [Kind.TRANSFER]
            assert f"of transaction {list(town.ledger.records)[-1].hex()}" in found.reason
        cost = session.memory.paid

    assert (town.balance("anna"), town.balance("mill")) == (GRANT - cost, GRANT + cost)


async def test_short_lived_buyer_repays_a_lost_payment_before_it_exits(town: Town) -> None:
    """Its payment refers to a record that is never resubmitted, and it has nothing else to do."""
    async with town.playing(limit_s=2_000), open_shop(town, charger()):
        async with shopper(town) as anna:
            await anna.runtime.wallet_of(key_of("gate")).void(0)
            cost = (await charged(anna)).memory.paid
        lose(town)
        town.ledger.offline = 0
        async with shopper(town):
            pass
        assert town.balance("mill") == GRANT + cost

    assert town.balance("anna") == GRANT - cost


@pytest.mark.parametrize("offline_s", [1, 100_000])
async def test_refund_that_the_ledger_lost_is_made_again_exactly_once(
    town: Town, offline_s: int
) -> None:
    """While it is valid, the same record is resubmitted; later, the seller signs it again."""
    async with town.playing(limit_s=200), open_shop(town, gate()), shopper(town) as anna:
        await paid(anna)
    town.ledger.final_size = len(town.ledger.records)

    async def give_back() -> Refund:
        async with town.runtime(gate(), "toll") as runtime:
            refunds = Refunds(runtime)
            refund = await refunds.give_back((await town.entries("gate"))[0], None, within_s=30)
            await refunds.close()
            return refund

    async def go_on() -> None:
        async with town.runtime(gate(), "toll") as runtime:
            refunds = Refunds(runtime)
            await refunds.resume()
            while await runtime.journal.notes(DEBT_NOTE):
                await town.clock.sleep(1)
            await refunds.close()

    refund = await town.play(give_back())
    lose(town)
    town.ledger.offline = 0
    await town.clock.advance(offline_s)
    await town.play(go_on())
    assert (refund.transaction in town.ledger.records) == (offline_s == 1)
    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)


async def test_refund_lost_together_with_an_earlier_transaction_is_paid_once(town: Town) -> None:
    """Until that transaction's sequence number is used again, anyone can resubmit the refund."""
    async with town.playing(limit_s=200), open_shop(town, gate()), shopper(town) as anna:
        await paid(anna)
    town.ledger.final_size = len(town.ledger.records)

    async def scenario() -> None:
        async with town.runtime(gate(), "toll") as runtime:
            refunds = Refunds(runtime)
            await runtime.wallet.void(0)
            refund = await refunds.give_back((await town.entries("gate"))[0], None, within_s=30)
            lose(town)
            town.ledger.offline = 0
            await town.clock.sleep(60)
            assert town.balance("anna") < GRANT
            await runtime.wallet.void(0)
            await town.ledger.submit(parse_records(refund.note))
            while await runtime.journal.notes(DEBT_NOTE):
                await town.clock.sleep(1)
            await refunds.close()

    await town.play(scenario())
    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)


async def test_seller_refuses_to_refund_a_payment_that_the_ledger_has_lost(town: Town) -> None:
    """The buyer has its money already."""
    async with town.playing(limit_s=200), open_shop(town, gate()), shopper(town) as anna:
        await paid(anna)

    async def refund() -> None:
        async with town.runtime(gate(), "toll") as runtime:
            refunds = Refunds(runtime)
            (entry,) = await town.entries("gate")
            with pytest.raises(RefusedError, match="does not have the payment"):
                await refunds.give_back(entry, None, within_s=30)
            assert not await runtime.journal.notes(DEBT_NOTE)
            await refunds.close()

    lose(town)
    town.ledger.offline = 0
    await town.play(refund())
    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)


async def test_lost_refund_for_a_stuck_barrier_is_resubmitted(town: Town) -> None:

    async def jam(*_: object) -> None:
        raise DeviceFailedError("the barrier is stuck")

    async with town.playing(limit_s=2_000), open_shop(town, gate()) as shop:
        shop.backend.deliver = jam
        async with shopper(town) as anna:
            await paid(anna)
            town.ledger.final_size = len(town.ledger.records) - 1  # The payment, not the credit.
            await town.until_idle(shop.desk)
        lose(town)
        town.ledger.offline = 0
        while (await note(town, "gate")).state is ReceiptState.DUE:
            await town.clock.sleep(1)

    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)
