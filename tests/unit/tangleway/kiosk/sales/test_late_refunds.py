"""A kiosk finds each credit note of an ended charge, and passes it on when it is final."""

import pytest
from structlog.testing import capture_logs

from ledger_core import Verdict, data, format_sum
from tangleway.buying.seller_keys import SUCCESSOR_NOTE
from tangleway.kiosk.errors import PaymentServiceUnavailableError
from tangleway.kiosk.sales.refunds import BY_HAND, CHECK_S, UNKNOWN_SALE, watch_new_keys
from tangleway.node.client import successor_channel
from tangleway.runtime import BuyerSession, DebtKind, Wallet
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.town.ended_sales import MILL
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.shops import open_shop
from tests.support.town.town import GRANT, Town, key_of

MILL_KEY = key_of("mill").public_key


def wallet_of(town: Town, name: str) -> Wallet:
    return Wallet(key_of(name), town.ledger, clock=town.clock, network_number=NETWORK)


async def charge(at: TownKiosk) -> str:
    """Charge most of a kWh, so that the site returns a small advance; return the card."""
    town, card = at.town, await at.card()
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop:
        live = await at.kiosk.begin("a", card, await at.kiosk.quote("mill", "left"))
        await live.is_charging.wait()
        await town.clock.sleep_story(30)
        live.stop()
        await town.until_idle(shop.desk)
        await town.clock.sleep(1)
    return card


async def credit(town: Town, amount: int, *, by: str = "mill", digest: bytes = b"") -> None:
    """Send the kiosk a credit note, by default for its charge."""
    (entry,) = [each for each in await town.entries("mill") if each.paid]
    answer = await wallet_of(town, by).pay(
        key_of("kiosk").public_key,
        amount,
        digest=digest or bytes.fromhex(entry.transactions[-2]),
        deadline_us=town.clock.now_us() + 10**7,
    )
    assert answer.verdict is Verdict.ACCEPTED


async def announce_successor(town: Town, new_key: bytes) -> None:
    record = data(
        key_of("mill"),
        network=NETWORK,
        parents=await town.ledger.tips(),
        sequence=(await town.ledger.account(MILL_KEY)).next_sequence,
        issued_at=town.clock.now_us(),
        valid_for=60,
        digest=new_key,
        target=successor_channel(MILL_KEY),
    )
    await town.ledger.submit(record.reshape(1))


async def spent(at: TownKiosk, card: str) -> int:
    """Return what a card has paid, after the kiosk has looked for refunds a few times."""
    for _ in range(3):
        await at.town.clock.advance(CHECK_S)
    return GRANT - await at.cards.balance(card)


async def owed(at: TownKiosk) -> list[tuple[int, str]]:
    debts = await at.kiosk._buyer.runtime.debts.open(DebtKind.VISITOR_REFUND)
    return [(each.amount, each.obstacle) for each in debts]


def earned(town: Town) -> int:
    return town.balance("mill") - GRANT


@pytest.mark.parametrize("is_as_large", [False, True])
async def test_sellers_refund_is_not_mistaken_for_the_return_of_an_unused_prepayment(
    town, is_as_large
):
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        *_, advance = town.ledger.records.values()
        amount = int(advance.record["amount"]) if is_as_large else 100
        await credit(town, amount)
        await at.kiosk._refunds.start_watching(MILL_KEY)  # The next purchase does this.
        assert await spent(at, card) == cost - amount > 0
        assert await owed(at) == []


@pytest.mark.parametrize("is_together", [False, True])
async def test_prepayment_returned_late_and_a_separate_refund_both_reach_the_card(
    town, monkeypatch, is_together
):
    async def find_nothing(*_: object, after: int) -> None:
        pass

    monkeypatch.setattr(BuyerSession, "_find_credit_note", find_nothing)
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        assert GRANT - await at.cards.balance(card) > cost
        if not is_together:
            assert await spent(at, card) == cost
        await credit(town, 100)
        assert await spent(at, card) == cost - 100


async def test_advance_returned_again_after_a_ledger_loss_is_not_counted_as_a_refund(town):
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        *_, advance = town.ledger.records.values()
        town.ledger.lose(advance.position)
        await credit(town, int(advance.record["amount"]))
        assert await spent(at, card) == cost


@pytest.mark.parametrize("is_lost", [False, True])
async def test_sellers_refund_reaches_the_card_only_once_it_is_final_on_the_ledger(town, is_lost):
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        town.ledger.final_size = size = len(town.ledger.records)
        await credit(town, 100)
        assert await spent(at, card) == cost

        town.ledger.final_size = None
        if is_lost:
            town.ledger.lose(size)
        assert await spent(at, card) == (cost if is_lost else cost - 100)
        assert await owed(at) == [(100, "the node has lost the seller's refund")] * is_lost


async def test_refund_is_held_back_until_the_visitors_payment_has_been_captured(town, monkeypatch):
    async def offline(*_: object) -> None:
        raise PaymentServiceUnavailableError("no answer")

    async with town_kiosk(town, "mill") as at:
        with monkeypatch.context() as patched:
            patched.setattr(at.cards, "capture", offline)
            card, cost = await charge(at), earned(town)
            await credit(town, 100)
            assert await spent(at, card) > cost
        await spent(at, card)
        assert await spent(at, card) == cost - 100


async def test_refund_for_an_unknown_sale_becomes_a_debt_and_unrelated_transfers_do_not(town):
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        await wallet_of(town, "mill").pay(
            key_of("ben").public_key, 50, digest=b"b" * 32, deadline_us=2**62
        )
        await credit(town, 70, digest=bytes(32))
        await credit(town, 100, digest=b"x" * 32)
        with capture_logs() as lines:
            assert await spent(at, card) == cost
        assert await owed(at) == [(100, f"{UNKNOWN_SALE} (payment {'78' * 8})")]
    assert [each["amount"] for each in lines if each["event"] == UNKNOWN_SALE] == [format_sum(100)]


async def test_each_outage_is_logged_once_and_loses_no_refund(town):
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        await credit(town, 100)
        with capture_logs() as lines:
            for town.ledger.offline in (10**6, 0, 10**6):
                paid = await spent(at, card)
    assert paid == cost - 100
    assert [each["event"] for each in lines].count("cannot pass on refunds now") == 2


async def test_bank_card_refund_is_left_to_staff_if_bank_cards_are_turned_off(town):
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        await at.kiosk._past.change("a", payment_id="pi_1")
        await credit(town, 100)
        with capture_logs() as lines:
            assert await spent(at, card) == cost
        assert await owed(at) == [(100, BY_HAND)]

        await at.kiosk._past.forget("a")
        await spent(at, card)
        assert await owed(at) == []
    (line,) = [each for each in lines if each["event"] == BY_HAND]
    assert (line["amount"], line["reason"][-4:]) == (format_sum(100), "pi_1")


@pytest.mark.parametrize(("refunded", "due"), [(0, 100), (100, 0)])
async def test_sale_saved_by_an_earlier_release_gets_its_refund_unless_already_refunded(
    town, refunded, due
):
    """It has no parts, and its bill includes a debt of the kiosk."""
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        await at.kiosk._past.change("a", parts={}, refunded=refunded, old_debt=cost)
        await credit(town, 100)
        assert await spent(at, card) == cost - due


@pytest.mark.parametrize("is_followed", [False, True])
async def test_refund_from_a_sellers_successor_key_reaches_the_card(town, is_followed):
    new_key = key_of("port").public_key
    async with town_kiosk(town, "mill") as at:
        card, cost = await charge(at), earned(town)
        await credit(town, 100, by="port")
        assert await spent(at, card) == cost

        runtime = at.kiosk._buyer.runtime
        if is_followed:
            for old_key in (key_of("square").public_key, MILL_KEY):
                await runtime.journal.note(SUCCESSOR_NOTE + old_key.hex(), new_key)
            await at.kiosk._refunds.watch_successors()
        else:
            await announce_successor(town, new_key)
            await watch_new_keys(runtime)
        assert await spent(at, card) == cost - 100
