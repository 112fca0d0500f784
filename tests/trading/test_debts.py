"""The book of debts: no error ends a debt, each can be seen, and those of releases are paid."""

import asyncio
from collections.abc import Sequence

import msgspec
import pytest

from ledger_core import Kind, Records, RefusedError, UnavailableError
from tangleway.dashboard.drawing.spans import PageLink
from tangleway.dashboard.feeds.agent_feed import observe
from tangleway.dashboard.model import Model, advance, new_model, take
from tangleway.dashboard.model.debts import OVERDUE_S, REPORT_VALID_US
from tangleway.dashboard.status import status_of
from tangleway.dashboard.summary import summary
from tangleway.extras.till.key_epochs import issue_at
from tangleway.extras.till.messages import Purchase, Redemption, Signed, Token, request_id_of
from tangleway.extras.till.sold_tokens import TokenSale, notes_of_sale
from tangleway.extras.till.spent_tokens import SpentTokens
from tangleway.extras.till.token_store import HELD_NOTE
from tangleway.negotiation import Service
from tangleway.node import Answer
from tangleway.node.errors import RequestRefusedError
from tangleway.runtime import (
    Address,
    JournalDamagedError,
    LedgerUnavailableError,
    MemoryLink,
    Refunds,
    TopicKind,
    read_news,
)
from tangleway.runtime.debts import DEBT_NOTE
from tangleway.runtime.errors import DeviceFailedError
from tangleway.runtime.sessions.settlement.ledger_receipts import ReceiptFetcher
from tests.support.dashboard.page_text import lines_of, text
from tests.support.dashboard.received import at, model_of, news
from tests.support.old_journals import convert_all, plant
from tests.support.town.purchases import paid
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import charger, gate, open_shop
from tests.support.town.till import (
    TILL,
    VALUE,
    ask,
    bare_token,
    copy_of,
    forget_all,
    open_till,
    payment_for,
    token_store,
    trip,
)
from tests.support.town.town import GRANT, Town, key_of


@pytest.fixture
async def town() -> Town:
    return await Town.of("anna", "eve", "gate", "mill")


async def watching(town: Town) -> Model:
    """Return a dashboard's model, which follows the town's telemetry from now on."""
    model, link = new_model(town.clock.now_us(), sources={"broker": ""}), MemoryLink(town.broker)

    def receive(topic: str, payload: bytes) -> None:
        if (received := read_news(topic, payload)) is not None:
            take(model, observe(received, town.clock.now_us(), place=""))
            advance(model, town.clock.now_us())

    await link.__aenter__()
    for kind in (TopicKind.STATE, TopicKind.TELEMETRY):
        link.listen(Address("town", "+", "+").topic(kind), receive)
    return model


async def debts_of(town: Town, name: str) -> dict[str, bytes]:
    return await town.journals[name].notes(DEBT_NOTE)


async def sell_a_toll(town: Town) -> None:
    async with town.playing(limit_s=200), open_shop(town, gate()), shopper(town) as anna:
        await paid(anna)


@pytest.mark.alerts("debts-overdue")
@pytest.mark.cures("debts-overdue")
async def test_toll_refund_refused_by_the_node_is_shown_as_a_debt_until_it_is_paid(
    town: Town,
) -> None:
    """The gate jams, and the node does not admit the gate's records for some minutes."""
    judge, model = town.ledger.submit, await watching(town)

    async def jam(*_: object) -> None:
        raise DeviceFailedError("the barrier is stuck")

    async def admit_others(records: Records) -> Sequence[Answer]:
        is_gates = records[0]["issuer"].tobytes() == key_of("gate").public_key
        if is_gates and records[0]["kind"] == Kind.TRANSFER:
            raise RequestRefusedError("NOT_ADMITTED", "not here")
        return await judge(records)

    town.ledger.submit = admit_others
    async with town.playing(limit_s=2_000), open_shop(town, gate()) as shop, shopper(town) as anna:
        shop.backend.deliver = jam
        passing = asyncio.create_task(paid(anna))
        await town.clock.sleep(OVERDUE_S + 5)

        (debt,) = status_of(model).debts
        assert (debt.agent, debt.kind, debt.creditor) == (
            "gate", "refund", key_of("anna").public_key.hex()
        )  # fmt: skip
        assert debt.amount == GRANT - town.balance("anna") > 0
        sentence = f"as a refund ({debt.id}): the node does not admit the refund"
        assert any(line.startswith("debt ") and sentence in line for line in summary(model))
        assert any(sentence in alert.text for alert in model.alerts.open)
        assert "gate owes" in text(lines_of(model, PageLink("agent", "gate")))

        town.ledger.submit = judge
        while await debts_of(town, "gate"):
            await town.clock.sleep(1)
        await town.clock.sleep(3)
        await asyncio.gather(passing, return_exceptions=True)

    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)
    advance(model, town.clock.now_us() + 1_000_000)
    assert not status_of(model).debts
    assert not [each for each in model.alerts.open if each.about == "debts"]


async def test_unsettled_payment_is_listed_as_a_debt_while_the_node_is_offline(town: Town) -> None:
    model = await watching(town)
    async with town.playing(limit_s=900), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(11_000)
        await town.clock.sleep(3)
        town.ledger.offline = 10**6
        await session.stop("enough")
        await town.clock.sleep(20)
        (debt,) = status_of(model).debts
        assert (debt.kind, debt.creditor) == ("voucher", "mill")

        town.ledger.offline = 0
        await session.result()
        await town.until_idle(shop.desk)
        assert town.balance("mill") == GRANT + debt.amount
        assert not await debts_of(town, "mill")


def test_status_drops_debts_that_an_agent_no_longer_reports() -> None:
    odd = [{"kind": "refund", "amount": "much", "obstacle": "\x1b[31m"}, 7]
    model = model_of(news(0, "mill", "debts", debts=odd, count=3))
    (debt,) = status_of(model).debts
    assert (debt.amount, "\x1b" in debt.obstacle) == (0, False)
    assert "debt      and 2 more at mill" in summary(model)
    advance(model, at(2) + REPORT_VALID_US)
    assert not status_of(model).debts


async def test_promised_refund_waits_while_the_account_is_empty_and_is_paid_later(
    town: Town,
) -> None:
    """The operator was told not to repeat the command; the gate signs nothing in vain."""
    await sell_a_toll(town)
    async with town.playing(limit_s=2_000), town.runtime(gate(), "toll") as runtime:
        money, until_us = town.balance("gate"), town.clock.now_us() + 10**7
        await runtime.wallet.pay(trip(1), money, digest=bytes(32), deadline_us=until_us)
        refunds, (entry,) = Refunds(runtime), await town.entries("gate")
        town.ledger.offline = 10**6
        with pytest.raises(LedgerUnavailableError):
            await refunds.give_back(entry, None, within_s=1)

        town.ledger.offline, size = 0, len(town.ledger.records)
        await town.clock.sleep(60)
        assert await debts_of(town, "gate")
        assert len(town.ledger.records) == size
        await town.grant("gate")
        await town.clock.sleep(10)
        await refunds.close()

    assert town.balance("anna") == GRANT
    assert not await debts_of(town, "gate")


@pytest.mark.parametrize("state", ["unsigned", "signed", "accepted"])
async def test_refund_saved_by_an_old_release_is_paid_once(town: Town, state: str) -> None:
    await sell_a_toll(town)
    (entry,) = await town.entries("gate")
    anna, paid_by = key_of("anna").public_key, bytes.fromhex(entry.transactions[0])
    refund = {"dialogue": entry.dialogue, "target": anna, "paid_by": paid_by, "amount": entry.paid}
    async with town.runtime(gate(), "toll") as runtime, runtime.wallet.turn():
        note = await runtime.wallet.sign_transfer(
            target=anna, amount=entry.paid, digest=paid_by, valid_for_s=86_400
        )
    if state == "accepted":
        await town.ledger.submit(note.reshape(1))
    refund["note"] = b"" if state == "unsigned" else note.tobytes()
    await plant(town.journals["gate"], {f"refund/{entry.dialogue}": msgspec.msgpack.encode(refund)})
    await convert_all(town)

    async with town.playing(), open_shop(town, gate()):
        await town.clock.sleep(12)
    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)
    assert not await town.journals["gate"].notes("refund/", DEBT_NOTE)


@pytest.mark.parametrize("offline_s", [1, 1_000], ids=["valid", "expired"])
async def test_ecash_purchase_and_payout_left_unfinished_by_an_old_release_are_completed(
    town: Town, offline_s: int
) -> None:
    """It has stopped after signing a payout, and before submitting a car's payment."""
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 2)
        held = (await anna.journal.notes(HELD_NOTE)).values()
    some = tuple(msgspec.msgpack.decode(each, type=Token) for each in held)
    frame, epoch = msgspec.msgpack.encode(Redemption(some, trip(1))), issue_at(town.clock.now_us())
    async with town.runtime(TILL, "till") as till, till.wallet.turn():
        payout = await till.wallet.sign_transfer(
            target=trip(1), amount=2 * VALUE, digest=b"t" * 32, valid_for_s=300
        )
        asked = {f"till/asked/{request_id_of(frame).hex()}": frame}
        spent = await SpentTokens.open(till.journal, epoch)
        await spent.take(request_id_of(frame), some, payout.tobytes(), notes=asked)

        _, number = bare_token()
        payment = await payment_for(town, number, valid_for=10_000)
        frame = msgspec.msgpack.encode(Purchase(payment.tobytes(), (number,), epoch))
        asked = {f"till/asked/{request_id_of(frame).hex()}": frame}
        await plant(till.journal, asked | notes_of_sale(payment, TokenSale(epoch, False)))

    await town.clock.advance(offline_s)
    async with town.playing(), open_till(town):
        await town.clock.sleep(6)
    assert (town.balance("trip 1"), town.balance("till")) == (2 * VALUE, VALUE)
    assert not await town.journals["till"].notes("till/asked/", DEBT_NOTE)


async def test_ecash_issuer_completes_a_payout_after_a_node_outage_without_being_asked_again(
    town: Town,
) -> None:
    async with (
        town.playing(limit_s=600),
        open_till(town) as till,
        token_store(town) as (tokens, anna),
    ):
        await tokens.buy(anna.wallet, 1)
        (held,) = (await anna.journal.notes(HELD_NOTE)).values()
        town.ledger.offline = 10**6
        with pytest.raises(UnavailableError):
            await ask(till, Redemption((msgspec.msgpack.decode(held, type=Token),), trip(1)))
        assert await debts_of(town, "till")
        town.ledger.offline = 0
        await town.clock.sleep(10)
    assert town.balance("trip 1") == VALUE


@pytest.mark.parametrize("is_pruned_first", [False, True])
async def test_token_sale_missing_from_a_restored_till_journal_is_not_lost(
    town: Town, *, is_pruned_first: bool
) -> None:
    """The till finds it on the ledger in time, or else waits for its latest journal."""

    async def start() -> bool | None:
        async with open_till(town) as till:
            await town.clock.sleep(1)
            return till.is_old_copy

    async def buy() -> object:
        async with open_till(town) as till:
            await town.clock.sleep(1)
            return await ask(till, purchase)

    await town.play(start())
    backup, (_, number) = await copy_of(town.journals["till"]), bare_token()
    payment = await payment_for(town, number)
    purchase = Purchase(payment.tobytes(), (number,), issue_at(town.clock.now_us()))
    bought = await town.play(buy())
    assert isinstance(bought, Signed)

    latest, town.journals["till"] = town.journals["till"], backup
    if not is_pruned_first:
        assert await town.play(start()) is False
    await forget_all(town)
    if is_pruned_first:
        with pytest.raises(UnavailableError, match="only the latest journal"):
            await town.play(buy())
        assert await town.play(start()) is False, "an owner without a later journal can go on"
        town.journals["till"] = latest
    assert await town.play(buy()) == bought


async def test_two_payments_with_the_same_sequence_number_buy_ecash_only_once(
    town: Town,
) -> None:
    """Eve dates a payment before the node's oldest record, and uses its number for another one."""
    submit, transaction, first_us = town.ledger.submit, town.ledger.transaction, town.clock.now_us()
    (_, one), (_, other) = bare_token(), bare_token()
    backdated = await payment_for(town, one)
    await town.clock.advance(3_600)
    real, epoch = await payment_for(town, other), issue_at(town.clock.now_us())

    async def submit_after_eve(records: Records) -> Sequence[Answer]:
        await submit(real.reshape(1))
        return await submit(records)

    async def find_on_a_pruned_node(wanted: bytes, *, issued_at_us: int | None = None) -> object:
        found = await transaction(wanted)
        if found is None and (issued_at_us or 0) <= first_us:
            raise RefusedError("the node may have pruned this transaction")
        return found

    town.ledger.submit, town.ledger.transaction = submit_after_eve, find_on_a_pruned_node
    async with town.playing(), open_till(town) as till:
        await town.clock.sleep(1)
        await ask(till, Purchase(backdated.tobytes(), (one,), epoch))
        assert isinstance(await ask(till, Purchase(real.tobytes(), (other,), epoch)), Signed)
    assert till.sold * VALUE == town.balance("till") == VALUE


@pytest.mark.parametrize("name", ["receipt/aa", f"{DEBT_NOTE}refund/aa"])
async def test_damaged_journal_entry_raises_an_error_that_advises_a_restore(
    town: Town, name: str
) -> None:
    async with town.runtime(gate(), "toll") as runtime:
        await runtime.journal.note(name, b"\xff{")
        with pytest.raises(JournalDamagedError, match="cannot be read: restore the journal"):
            await (ReceiptFetcher(runtime).run() if "receipt" in name else read_debts(runtime))


async def read_debts(runtime) -> None:
    refunds = Refunds(runtime)
    try:
        await refunds.resume()
        await runtime.debts.open()
    finally:
        await refunds.close()
