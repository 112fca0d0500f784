"""Whatever strangers repeat at a till, a car gets its trip tokens."""

import asyncio
from unittest import mock

import msgspec
import pytest

from ledger_core import transfer
from tangleway.basics import limits
from tangleway.basics.turns import QueueFullError
from tangleway.extras.till import till as tills
from tangleway.extras.till.blind_signatures import SecretKey
from tangleway.extras.till.errors import ForgedTokenError
from tangleway.extras.till.key_epochs import change_for, issue_at
from tangleway.extras.till.messages import Purchase, Redemption, digest_of
from tangleway.extras.till.token_store import _read_token
from tests.limits.repeating import key, repeated
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.till import VALUE, bare_token, open_till, payment_for, token_store, trip
from tests.support.town.town import key_of


@repeated(limits.TILL_CONNECTION_REQUESTS, limits.TILL_PURCHASES, limits.TILL_REQUESTS, short=100)
async def test_flood_of_unfunded_e_cash_purchases_is_capped_and_does_not_delay_a_car(
    flood, town
) -> None:
    """They arrive while the till is busy."""
    _, number = bare_token()
    fields = {"network": NETWORK, "amount": VALUE, "digest": digest_of((number,)), "valid_for": 300}
    await town.grant("till")

    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, anna):
        await tokens.value()
        (advert,) = await anna.discovery.find(tills.TILL_ROLE, 10)
        fields |= {"parents": await town.ledger.tips(), "issued_at": town.clock.now_us()}
        lines = [
            anna.transport.connect(advert.endpoint, advert.public_key) for _ in range(flood.keys)
        ]
        async with till._lock:
            for sequence, owner in enumerate(flood.owners()):
                payment = transfer(
                    key(owner), target=key_of("till").public_key, sequence=sequence, **fields
                )
                purchase = Purchase(payment.tobytes(), (number,), issue_at(town.clock.now_us()))
                await lines[owner].send(msgspec.msgpack.encode(purchase))
            await town.clock.sleep(1)
            waiting = len(till._waiting_peers)

        began_us = town.clock.now_us()
        await tokens.buy(anna.wallet, 1)
        assert town.clock.now_us() - began_us < 2_000_000

    most = limits.TILL_PURCHASES.most + 1  # One has its turn.
    assert waiting == (limits.TILL_CONNECTION_REQUESTS.most if flood.keys == 1 else most)


@repeated(short=50)
async def test_e_cash_purchase_replayed_with_extra_fields_gets_its_token_signed_only_once(
    flood, town
) -> None:
    """The extra field makes each a new request. A car does not wait."""
    _, number = bare_token()
    sign = mock.patch.object(SecretKey, "sign", autospec=True, side_effect=SecretKey.sign)

    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.value()
        (advert,) = await anna.discovery.find(tills.TILL_ROLE, 10)
        payment = await payment_for(town, number)
        purchase = Purchase(payment.tobytes(), (number,), issue_at(town.clock.now_us()))
        fields = msgspec.msgpack.decode(msgspec.msgpack.encode(purchase))
        lines = [
            anna.transport.connect(advert.endpoint, advert.public_key) for _ in range(flood.keys)
        ]

        began_us = town.clock.now_us()
        with sign as signing:
            for spelling, owner in enumerate(flood.owners()):
                await lines[owner].send(msgspec.msgpack.encode(fields | {"x": spelling}))
            await tokens.buy(anna.wallet, 1)
            waited_us = town.clock.now_us() - began_us
            await town.clock.sleep(5)

    assert waited_us < 2_000_000
    assert (signing.call_count, town.balance("till")) == (2, 2 * VALUE)


@pytest.mark.parametrize("forged", [0, -1, None], ids=["first forged", "last forged", "spent"])
@repeated(limits.TILL_PURCHASES, short=100)
async def test_flood_of_forged_or_spent_redemptions_does_not_delay_a_valid_one(
    flood, town, forged
) -> None:
    """Each names another account, and costs no token. They arrive while the till is busy."""
    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 3)
        shown = [_read_token(entry) for _, entry in await tokens._all_entries()]
        own = shown.pop()
        if forged is None:
            await till.answer(msgspec.msgpack.encode(Redemption(tuple(shown), trip(0))))
        else:
            shown[forged] = msgspec.structs.replace(shown[forged], signature=own.signature)

        (advert,) = await anna.discovery.find(tills.TILL_ROLE, 10)
        *lines, car = (
            anna.transport.connect(advert.endpoint, advert.public_key)
            for _ in range(flood.keys + 1)
        )
        with mock.patch.object(till, "_redeem", wraps=till._redeem) as redeem:
            async with till._lock:
                for number, owner in enumerate(flood.owners()):
                    request = Redemption(tuple(shown), key(number).public_key)
                    await lines[owner].send(msgspec.msgpack.encode(request))
                await town.clock.sleep(1)
                await car.send(msgspec.msgpack.encode(Redemption((own,), trip(1))))
                await town.clock.sleep(1)
            await town.clock.sleep(5)

    assert town.balance("trip 1") == VALUE
    assert trip(1) in [call.args[0].account for call in redeem.call_args_list[:3]]


@pytest.mark.parametrize("pays_in_change", [False, True], ids=["a token", "a token in change"])
@repeated(limits.TILL_RETURNS, short=100)
async def test_flood_of_tiny_redemptions_is_capped_and_does_not_delay_a_cars_redemption(
    flood, town, monkeypatch, pays_in_change
) -> None:
    """Each is valid, and its money comes back. They arrive while the till is busy."""
    room = flood.times // 2
    monkeypatch.setattr(tills, "TILL_RETURNS", limits.TILL_RETURNS._replace(most=room))
    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 1)
        for _ in range(flood.times // 50 + 1):
            await tokens._buy(anna.wallet, 0, change=50)
        whole, *change = (_read_token(entry) for _, entry in await tokens._all_entries())
        own = tuple(change[-change_for(VALUE) :]) if pays_in_change else (whole,)

        (advert,) = await anna.discovery.find(tills.TILL_ROLE, 10)
        *lines, car = (
            anna.transport.connect(advert.endpoint, advert.public_key)
            for _ in range(flood.keys + 1)
        )
        with mock.patch.object(till, "_redeem", wraps=till._redeem) as redeem:
            async with till._lock:
                for piece, owner in zip(change, flood.owners(), strict=False):
                    request = Redemption((piece,), key(owner).public_key)
                    await lines[owner].send(msgspec.msgpack.encode(request))
                await town.clock.sleep(1)
                await car.send(msgspec.msgpack.encode(Redemption(own, trip(1))))
                await town.clock.sleep(1)
                assert len(till._waiting_peers) <= room + 1
            await town.clock.sleep(5)

    assert town.balance("trip 1") == VALUE
    assert trip(1) in [call.args[0].account for call in redeem.call_args_list[:3]]


async def test_token_in_a_queued_redemption_cannot_be_redeemed_by_a_second_request(town) -> None:
    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 1)
        shown = tuple(_read_token(entry) for _, entry in await tokens._all_entries())
        first, second = (msgspec.msgpack.encode(Redemption(shown, trip(each))) for each in (0, 1))

        async with till._returns.turn("another return"):
            waiting = asyncio.create_task(till.answer(first))
            await town.clock.sleep(1)
            with pytest.raises(QueueFullError):
                await till.answer(second)
        await waiting

    assert (town.balance("trip 0"), town.balance("trip 1")) == (VALUE, 0)


async def test_replayed_e_cash_redemptions_do_not_hold_up_a_new_one(town) -> None:
    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 3)
        first, second, third = (_read_token(entry) for _, entry in await tokens._all_entries())
        forged = msgspec.structs.replace(third, signature=first.signature)
        paid = msgspec.msgpack.encode(Redemption((first,), trip(0)))
        refused = msgspec.msgpack.encode(Redemption((second, forged), trip(0)))

        answer = await till.answer(paid)
        async with till._lock:
            assert await till.answer(paid) == answer

        async with till._purchases.turn("another buyer"):
            with pytest.raises(ForgedTokenError):
                await till.answer(refused)
            again = asyncio.create_task(till.answer(refused))
            await till.answer(msgspec.msgpack.encode(Redemption((second, third), trip(1))))
            await town.clock.sleep(1)
            assert till._purchases.waiting == 1

        await asyncio.gather(again, return_exceptions=True)
    assert (town.balance("trip 0"), town.balance("trip 1")) == (VALUE, 2 * VALUE)
