"""Nobody gets more from a till than was paid to it, whatever he asks and whatever the node forgets.

Those who steal here speak to the till itself, with tokens that they have not hidden: their number
is then right for the keys of all epochs.
"""

import asyncio
from collections.abc import Sequence
from typing import Any
from unittest import mock

import msgspec
import pytest

from ledger_core import InputError, Records, RefusedError, transfer
from tangleway.extras.till.blind_signatures import SecretKey
from tangleway.extras.till.key_epochs import issue_at
from tangleway.extras.till.messages import (
    Answer,
    Paid,
    Purchase,
    Redemption,
    RequestRefused,
    Signed,
    Token,
    digest_of,
)
from tangleway.extras.till.till import QUESTIONS_PER_CONNECTION, TILL_ROLE, TillAgent
from tangleway.extras.till.token_store import HELD_NOTE, TokenStore
from tangleway.node import Transaction
from tangleway.runtime import MemoryJournal
from tangleway.runtime.debts import DEBT_NOTE
from tests.support.town.cars import car
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.till import (
    VALUE,
    ask,
    bare_token,
    be_near_next_epoch,
    copy_of,
    forget_all,
    open_till,
    pay_somebody,
    payment_for,
    token_store,
    trip,
)
from tests.support.town.town import GRANT, Town, key_of


@pytest.mark.parametrize("is_near", [False, True], ids=["within", "at its end"])
async def test_one_payment_cannot_buy_tokens_again_under_another_periods_signing_key(
    town: Town, *, is_near: bool
) -> None:

    async def steal() -> None:
        async with open_till(town) as till, token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 10)  # The till has money.
            message, number = bare_token()
            payment = await payment_for(town, number)
            now = issue_at(town.clock.now_us())
            for account, epoch in enumerate((now, now + 1, 0, now - 1, now)):
                answer = await ask(till, Purchase(payment.tobytes(), (number,), epoch))
                if isinstance(answer, Signed):
                    token = Token(message, answer.signatures[0], epoch)
                    await ask(till, Redemption((token,), trip(account)))

    if is_near:
        await be_near_next_epoch(town)
    await town.play(steal())
    assert [town.balance(f"trip {account}") for account in range(5)] == [VALUE, 0, 0, 0, 0]
    assert town.balance("till") == 10 * VALUE


async def test_payment_replayed_after_a_journal_restore_yields_only_the_same_tokens(
    town: Town,
) -> None:
    """The till cannot tell it from a new one, so it buys tokens of its own epoch alone."""

    async def start() -> None:
        async with open_till(town):
            await town.clock.sleep(1)

    async def buy(payment: Records, number: bytes, epoch: int) -> Answer | str:
        async with open_till(town) as till:
            await town.clock.sleep(1)
            return await ask(till, Purchase(payment.tobytes(), (number,), epoch))

    await be_near_next_epoch(town)
    await town.play(start())
    backup = await copy_of(town.journals["till"])
    _, number = bare_token()
    payment, now = await payment_for(town, number), issue_at(town.clock.now_us())
    bought = await town.play(buy(payment, number, now))
    town.journals["till"] = backup
    assert "is not from the quarter" in str(await town.play(buy(payment, number, now + 1)))
    assert await town.play(buy(payment, number, now)) == bought


async def test_token_cannot_be_redeemed_twice_by_using_another_number_for_its_signing_key(
    town: Town,
) -> None:
    """Epoch 0 is another name for the first one."""

    async def steal() -> tuple[Answer | str, Answer | str]:
        async with open_till(town) as till, token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 2)
            (noted, _) = (await anna.journal.notes(HELD_NOTE)).values()
            token = msgspec.msgpack.decode(noted, type=Token)
            twin = msgspec.structs.replace(token, issue=0)
            both = await ask(till, Redemption((token, twin), trip(1)))
            await ask(till, Redemption((token,), trip(1)))
            return both, await ask(till, Redemption((twin,), trip(1)))

    both, again = await town.play(steal())
    assert both == "the request contains a trip token twice: send each once"
    assert again == "a trip token was already returned in an earlier request"
    assert town.balance("trip 1") == VALUE


async def test_redemption_is_not_paid_again_after_the_ledger_has_pruned_its_payout(
    town: Town,
) -> None:
    """The till answers from its journal, also after a restart."""

    async def hand_in() -> bytes:
        async with open_till(town) as till, token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 5)
            held = (await anna.journal.notes(HELD_NOTE)).values()
            some = tuple(msgspec.msgpack.decode(each, type=Token) for each in held)[:2]
            frame = msgspec.msgpack.encode(Redemption(some, trip(1)))
            await till.answer(frame)
            return frame

    async def again(frame: bytes) -> Answer:
        async with open_till(town) as till:
            await town.clock.sleep(1)  # It has opened its journal.
            return await till.answer(frame)

    frame = await town.play(hand_in())
    await forget_all(town)
    assert isinstance(await town.play(again(frame)), Paid)
    assert town.balance("trip 1") == 2 * VALUE


async def test_car_still_gets_its_tokens_after_the_ledger_has_pruned_its_payment(
    town: Town,
) -> None:
    """The car missed the till's answer, and asks again much later."""

    async def lose_the_answer() -> None:
        async with token_store(town) as (tokens, anna), open_till(town) as till:
            await tokens.value()
            answer = till.answer

            async def mute(frame: bytes) -> Answer:
                await answer(frame)
                till.answer = answer
                raise RuntimeError("the machine stops")

            till.answer = mute
            with pytest.raises(Exception, match="does not answer"):
                await tokens.buy(anna.wallet, 5)

    async def come_back() -> int:
        async with open_till(town), token_store(town) as (tokens, _):
            await tokens.finish()
            return await tokens.count()

    await town.play(lose_the_answer())
    assert town.balance("anna") == GRANT - 5 * VALUE
    await forget_all(town)
    assert await town.play(come_back()) == 5


async def test_redemption_to_an_invalid_account_is_refused_and_the_till_keeps_running(
    town: Town,
) -> None:
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 2)
        noted, _ = (await anna.journal.notes(HELD_NOTE)).values()
        token = msgspec.msgpack.decode(noted, type=Token)
        (advert,) = await anna.discovery.find(TILL_ROLE, 10)
        connection = anna.transport.connect(advert.endpoint, advert.public_key)
        for account in (b"x" * 31, bytes(32), key_of("till").public_key):
            await connection.send(msgspec.msgpack.encode(Redemption((token,), account)))
            answer = await connection.receive()
            assert isinstance(msgspec.msgpack.decode(answer, type=Answer), RequestRefused)
        await tokens.redeem(trip(1), 2)

    assert town.balance("trip 1") == 2 * VALUE


async def test_till_survives_an_internal_error_and_the_retried_request_succeeds(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    sell, errors = TillAgent._sell, [InputError("your settings are wrong")]

    async def fails_once(till: TillAgent, *asked: Any) -> tuple[bytes, ...]:
        if errors:
            raise errors.pop()
        return await sell(till, *asked)

    monkeypatch.setattr(TillAgent, "_sell", fails_once)
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 2)
        assert await tokens.count() == 2
    assert not errors


async def test_payment_with_a_bad_signature_is_not_forwarded_to_the_node(town: Town) -> None:
    """Otherwise, an attacker could get the till's connection penalised for forgeries."""

    async def scenario() -> Answer | str:
        async with open_till(town) as till, token_store(town) as (tokens, _):
            await tokens.value()
            _, number = bare_token()
            payment = await payment_for(town, number)
            payment["signature"][0] ^= 1
            town.ledger.submitted.clear()
            epoch = issue_at(town.clock.now_us())
            return await ask(till, Purchase(payment.tobytes(), (number,), epoch))

    assert await town.play(scenario()) == "this payment is not signed by its account: sign it again"
    assert town.ledger.submitted == []


async def test_payment_with_a_used_and_pruned_sequence_number_is_refused_at_once(
    town: Town,
) -> None:
    """Otherwise, it would stay in the till's journal for its whole validity."""

    async def scenario() -> Answer | str:
        async with open_till(town) as till, token_store(town) as (tokens, _):
            await tokens.value()
            _, number = bare_token()
            payment = await payment_for(town, number, sequence=first, valid_for=10**9)
            epoch = issue_at(town.clock.now_us())
            answer = await ask(till, Purchase(payment.tobytes(), (number,), epoch))
            assert not await town.journals["till"].notes(DEBT_NOTE)
            return answer

    async def kept(account: bytes, *, after: int = -1, limit: int = 100) -> Sequence[Transaction]:
        if after + 1 < kept_from:
            raise RefusedError("the node has pruned these transactions")
        return await history(account, after=after, limit=limit)

    first = town.ledger.ledger.next_sequence(key_of("eve").public_key)
    await town.play(pay_somebody(town))
    await town.clock.advance(400)
    history, kept_from = town.ledger.history, len(town.ledger.records)
    await town.grant("ben")  # There are records to name as parents.
    await town.grant("ben")
    town.ledger.history = kept
    refusal = "the ledger refuses the payment: check the account's balance"
    assert await town.play(scenario()) == refusal


async def test_one_client_cannot_fill_the_ecash_issuers_request_queue(town: Town) -> None:
    """A car gets its tokens while another client floods the till."""

    async def scenario() -> int:
        async with open_till(town) as till, token_store(town) as (tokens, anna):
            await tokens.value()
            (advert,) = await anna.discovery.find(TILL_ROLE, 10)
            connection = anna.transport.connect(advert.endpoint, advert.public_key)
            async with till._lock:
                for number in range(100):
                    forged = Redemption((Token(b"%d" % number, b""),), trip(1))
                    await connection.send(msgspec.msgpack.encode(forged))
                await town.clock.sleep(1)
                waiting = len(till._waiting_peers)
            await tokens.buy(anna.wallet, 1)
            return waiting

    assert await town.play(scenario()) == QUESTIONS_PER_CONNECTION


async def test_replayed_ecash_purchase_is_not_signed_again_even_with_extra_fields_or_a_restart(
    town: Town,
) -> None:
    _, number = bare_token()
    sign = mock.patch.object(SecretKey, "sign", autospec=True, side_effect=SecretKey.sign)
    answers = set()

    async with town.playing():
        payment = await payment_for(town, number)
        purchase = Purchase(payment.tobytes(), (number,), issue_at(town.clock.now_us()))
        fields = msgspec.msgpack.decode(msgspec.msgpack.encode(purchase))
        with sign as signing:
            for _ in range(2):
                async with open_till(town) as till, token_store(town) as (tokens, _):
                    await tokens.value()
                    frames = [msgspec.msgpack.encode(fields | {"x": each}) for each in range(10)]
                    signed = await asyncio.gather(*map(till.answer, frames))
                    answers |= {answer.signatures for answer in signed}

    assert (signing.call_count, len(answers)) == (1, 1)
    assert town.balance("till") == VALUE


@pytest.mark.parametrize("keys", [1, 1_000])
async def test_valid_purchase_overtakes_a_flood_of_unfunded_purchases(
    town: Town, keys: int
) -> None:
    """A thousand of them arrive first, while the till is busy."""
    _, number = bare_token()
    fields = {"network": NETWORK, "amount": VALUE, "digest": digest_of((number,)), "valid_for": 300}

    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, _):
        await tokens.value()
        fields |= {"parents": await town.ledger.tips(), "issued_at": town.clock.now_us()}
        payments = [
            transfer(
                key_of(f"stranger {each % keys}"),
                target=key_of("till").public_key,
                sequence=each,
                **fields,
            )
            for each in range(1_000)
        ]
        payments.append(await payment_for(town, number))
        epoch = issue_at(town.clock.now_us())
        frames = [
            msgspec.msgpack.encode(Purchase(each.tobytes(), (number,), epoch)) for each in payments
        ]
        with mock.patch.object(till, "_collect_payment", wraps=till._collect_payment) as handled:
            async with till._lock:
                answers = asyncio.gather(*map(till.answer, frames), return_exceptions=True)
                await town.clock.sleep(1)
            *_, answer = await answers

    assert isinstance(answer, Signed)
    assert [call.args[2] for call in handled.call_args_list].index(frames[-1]) <= 2


@pytest.mark.parametrize("has_sold", [False, True], ids=["at once", "after it has sold"])
async def test_till_with_an_outdated_journal_pays_nothing_out(
    town: Town, *, has_sold: bool
) -> None:
    """It does not know what was spent since the backup; with the latest journal it pays again."""

    async def day() -> dict[str, bytes]:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 5)
            if has_sold:
                await tokens.redeem(trip(1), 1)
            backups.append(await copy_of(town.journals["till"]))
            kept = await anna.journal.notes(HELD_NOTE)
            await tokens.redeem(trip(1), 3)
            return kept

    async def spend_again(kept: dict[str, bytes]) -> None:
        async with open_till(town), town.runtime(car("anna"), "vehicle") as anna:
            await anna.journal.note_all(kept)
            with pytest.raises(RefusedError, match="pays nothing out at the moment"):
                await TokenStore(anna, "till").redeem(trip(2), 1)

    async def spend_the_rest() -> None:
        async with open_till(town), token_store(town) as (tokens, _):
            await tokens.redeem(trip(2), 1)

    backups: list[MemoryJournal] = []
    kept = await town.play(day())
    latest, town.journals["till"] = town.journals["till"], backups[0]
    await town.play(spend_again(kept))
    assert town.balance("trip 2") == 0
    town.journals["till"] = latest
    await town.play(spend_the_rest())
    assert town.balance("trip 2") == VALUE


async def test_till_keeps_working_after_its_owner_withdraws_money(town: Town) -> None:
    """Also after its next start, when the node has pruned that payment."""

    async def start(count: int) -> None:
        async with open_till(town) as till, token_store(town) as (tokens, anna):
            await town.clock.sleep(10)
            assert till.is_old_copy is False
            await tokens.buy(anna.wallet, count)
            await tokens.redeem(trip(count), 1)

    async def take_out() -> None:
        async with token_store(town) as (_, anna):
            owner, until_us = anna.wallet_of(key_of("till")), town.clock.now_us() + 10_000_000
            await owner.pay(trip(9), 1, digest=bytes(32), deadline_us=until_us)

    async def idle() -> None:
        async with open_till(town):
            await town.clock.sleep(10)

    await town.play(start(2))
    await town.play(take_out())
    await town.play(idle())
    await forget_all(town)
    await town.play(start(1))
    assert town.balance("trip 1") == VALUE
