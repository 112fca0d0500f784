"""What agents keep of each finished session: its receipt, sooner or later, and never in the way."""

import msgspec

from ledger_core import Kind
from tangleway.negotiation import Needs, Service, State
from tangleway.runtime import BuyerSession, LedgerSettings
from tangleway.runtime.journal.receipt_notes import (
    RECEIPT_NOTE,
    PaymentFinality,
    ReceiptNote,
    ReceiptState,
)
from tangleway.runtime.ledger.proofs import FINAL_S
from tests.support.town.purchases import kept, note
from tests.support.town.shopper import CHARGE, Shopper, shopper
from tests.support.town.shops import TOLL, charger, gate, open_shop
from tests.support.town.town import LEDGER, Town

FINAL: LedgerSettings = msgspec.structs.replace(LEDGER, final_from=1)
"""Every settlement counts only when it is final."""


async def noted(town: Town, name: str, state: ReceiptState) -> ReceiptNote:
    """Wait, within a scenario, until an agent's only receipt has come to a state."""
    while (found := await note(town, name)).state is not state:
        await town.clock.sleep(0.1)
    return found


async def charged(anna: Shopper) -> BuyerSession:
    """Return a session under which a whole charge was delivered and paid."""
    session = await anna.agree(Service.CHARGE, CHARGE)
    assert await session.begin(22_000)
    await session.result()
    return session


async def test_both_sides_keep_the_receipt_of_a_charge(town: Town) -> None:
    """It proves terms, bill and payment, and is the same on both sides."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await charged(anna)
        found = await kept(town, "anna")
        assert found.terms == session.terms
        assert found.bill == session.memory.bill
        assert int(found.ledger.record["amount"]) == session.memory.paid > 0
        twin = await kept(town, "mill")
        assert (twin.terms, twin.bill) == (found.terms, found.bill)
        done = ReceiptNote(state=ReceiptState.KEPT, finality=PaymentFinality.FINAL)
        assert await noted(town, "mill", ReceiptState.KEPT) == done
        assert await noted(town, "anna", ReceiptState.KEPT) == done

    await town.check_books("anna", "mill")


async def test_toll_produces_a_receipt_for_both_sides(town: Town) -> None:
    async with town.playing(), open_shop(town, gate()), shopper(town) as anna:
        session = await anna.agree(Service.TOLL, Needs())
        await session.pay()
        for name in ("anna", "gate"):
            found = await kept(town, name)
            assert found.ledger.record["kind"] == Kind.TRANSFER
            assert int(found.ledger.record["amount"]) == TOLL


async def test_released_hold_produces_a_receipt_for_both_sides(town: Town) -> None:
    """The payer can show that the payee has released it."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session._open_hold()
        await session.withdraw("the plans have changed")
        assert (await session.result()).state is State.RELEASED
        for name in ("anna", "mill"):
            assert (await kept(town, name)).ledger.record["kind"] == Kind.RELEASE


async def test_reclaimed_hold_produces_a_receipt_for_the_buyer(town: Town) -> None:
    """The payer has reclaimed it; the seller has vanished."""
    async with town.playing(limit_s=20_000), shopper(town) as anna:
        async with open_shop(town, charger()):
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert await session._open_hold()
        assert (await session.result()).state is State.RECLAIMED
        assert (await kept(town, "anna")).ledger.record["kind"] == Kind.RECLAIM


async def test_rejected_offer_produces_no_receipt(town: Town) -> None:
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        await session.reject("too dear")
        await town.clock.sleep(5)

    assert await town.journals["anna"].notes(RECEIPT_NOTE) == {}
    assert town.receipts["anna"].kept == town.receipts["mill"].kept == {}


async def test_receipt_is_fetched_later_if_the_payment_is_not_yet_final(town: Town) -> None:
    """The customer does not wait for it."""
    town.ledger.final_size = 1

    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await charged(anna)
        assert session.memory.state is State.SETTLED
        await town.clock.sleep(60)
        assert (await note(town, "anna")).state is ReceiptState.DUE
        town.ledger.final_size = None
        assert (await kept(town, "anna")).terms == session.terms


async def test_pending_receipts_are_fetched_after_a_restart(town: Town) -> None:
    town.ledger.final_size = 1

    async def first() -> None:
        async with open_shop(town, charger()) as shop, shopper(town) as anna:
            await charged(anna)
            await town.until_idle(shop.desk)

    async def second() -> None:
        async with open_shop(town, charger()), shopper(town):
            assert (await kept(town, "anna")).bill == (await kept(town, "mill")).bill

    await town.play(first())
    assert town.receipts["anna"].kept == town.receipts["mill"].kept == {}
    town.ledger.final_size = None
    await town.play(second())


async def test_receipt_of_a_pruned_transaction_is_marked_as_unavailable(town: Town) -> None:
    """It is not requested again, and the journal stores the reason."""
    town.ledger.final_size = 1

    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await charged(anna)
        town.ledger.pruned = set(session.memory.transactions)
        gone = await noted(town, "anna", ReceiptState.GONE)
        assert gone.reason == "the node has pruned this transaction"


async def test_receipt_is_marked_as_unavailable_if_the_sessions_messages_are_lost(
    town: Town,
) -> None:
    """It is not requested forever."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await charged(anna)
        town.journals["anna"]._messages[session.memory.dialogue.hex()].clear()
        gone = await noted(town, "anna", ReceiptState.GONE)
        assert (
            gone.reason
            == "the propose of this session was not stored, so there is no receipt of it"
        )


async def test_journal_pruning_keeps_paid_sessions_and_their_receipts(town: Town) -> None:

    async def scenario(kept_max: int) -> None:
        kept = {"dialogues_kept": kept_max}
        async with open_shop(town, charger(**kept)), shopper(town, **kept) as anna:
            for _ in range(2):
                await charged(anna)
                await town.clock.sleep(3)

    await town.play(scenario(1))
    assert len(await town.entries("anna")) == 2
    await town.play(scenario(1))
    assert len(await town.entries("anna")) == 4
    assert len(await town.entries("mill")) == 4
    assert len(town.receipts["anna"].kept) == 4
    assert len(await town.journals["anna"].notes(RECEIPT_NOTE)) == 4


async def test_settlement_above_the_threshold_waits_for_finality(town: Town) -> None:
    """Both sides wait for the quorum."""
    town.ledger.final_size = 1

    async with (
        town.playing(),
        open_shop(town, charger(ledger=FINAL)) as shop,
        shopper(town, ledger=FINAL) as anna,
    ):
        purchase = await anna.agree(Service.CHARGE, CHARGE)
        assert await purchase.begin(22_000)
        while Kind.SETTLE not in town.ledger.kinds():
            await town.clock.sleep(0.1)
        await town.clock.sleep(FINAL_S / 3)
        (session,) = shop.desk._open.values()
        assert (session.memory.state, purchase.memory.ended) == (State.CLOSING, False)
        assert session.summary.news(session.memory)["final"] is False
        town.ledger.final_size = None
        assert (await purchase.result()).state is State.SETTLED
        await town.until_idle(shop.desk)
        assert session.summary.news(session.memory)["final"] is True

    assert (await note(town, "mill")).finality is PaymentFinality.FINAL
    await town.check_books("anna", "mill")


async def test_settlement_below_the_configured_amount_does_not_wait_for_finality(
    town: Town,
) -> None:
    """It is durable, and that is enough."""
    town.ledger.final_size = 1
    some = msgspec.structs.replace(LEDGER, final_from=1_000_000)

    async with (
        town.playing(),
        open_shop(town, charger(ledger=some)),
        shopper(town, ledger=some) as anna,
    ):
        session = await charged(anna)
        assert session.memory.state is State.SETTLED

    assert (await note(town, "anna")).finality is PaymentFinality.DURABLE


async def test_waiting_for_finality_times_out_and_the_receipt_is_fetched_later(town: Town) -> None:
    """The journal stores why the payment is not final."""
    town.ledger.final_size = 1

    async def first() -> None:
        async with open_shop(town, charger(ledger=FINAL)) as shop, shopper(town) as anna:
            session = await charged(anna)
            assert session.memory.state is State.SETTLED
            await town.until_idle(shop.desk)

    await town.play(first())
    late = await note(town, "mill")
    assert (late.state, late.finality) == (ReceiptState.DUE, PaymentFinality.DURABLE)
    assert late.reason == "no quorum stands over it yet"
    town.ledger.final_size = None

    async def later() -> None:
        async with open_shop(town, charger(ledger=FINAL)):
            found = await noted(town, "mill", ReceiptState.KEPT)
            assert (found.finality, found.reason) == (PaymentFinality.FINAL, "")

    await town.play(later())
    await town.check_books("anna", "mill")


async def test_seller_crash_while_waiting_for_finality_still_settles_once(town: Town) -> None:
    town.ledger.final_size = 1

    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger(ledger=FINAL)):
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert await session.begin(22_000)
            while Kind.SETTLE not in town.ledger.kinds():
                await town.clock.sleep(0.1)
        town.ledger.final_size = None
        async with open_shop(town, charger(ledger=FINAL)) as shop:
            await town.until_idle(shop.desk)
            assert (await session.result()).state is State.SETTLED

    assert town.ledger.kinds() == [Kind.HOLD, Kind.SETTLE]
    assert (await note(town, "mill")).finality is PaymentFinality.FINAL
    await town.check_books("anna", "mill")


async def test_toll_never_waits_for_finality(town: Town) -> None:
    """The gate opens when the payment is durable, however large it is."""
    town.ledger.final_size = 1

    async with (
        town.playing(),
        open_shop(town, gate(ledger=FINAL)),
        shopper(town, ledger=FINAL) as anna,
    ):
        session = await anna.agree(Service.TOLL, Needs())
        await session.pay()
        began_us = town.clock.now_us()
        assert (await session.result()).state is State.SETTLED
        assert town.clock.now_us() - began_us < 1_000_000
