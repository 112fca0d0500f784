"""Who reads what on a private ledger, with the real client and sockets."""

from contextlib import aclosing, asynccontextmanager

import pytest

from ledger_core import KeyPair, curve_public_key, data, hold, settle
from tangleway.basics.limits import PROVED_KEYS
from tangleway.node import PrivateError, RefusedEvent
from tangleway.node.client import (
    RequestRefusedError,
    balance_permit,
    keyring as client_keyring,
    successions,
)
from tangleway.node.protocol import (
    AskInfo,
    AskTips,
    Keyring,
    ProveKeys,
    decode_reply,
    encode,
    key_proof,
    successor_channel,
)
from tangleway.node.server import keyrings
from tangleway.node.server.reading_rule import OUTDATED_FOR_US
from tests.support.ledger.signing import START_US
from tests.support.node.small_street import small_street
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    NODE_PAIR,
    STRANGER,
    SUPPLY,
    event_header,
    id_of,
    pay,
    signed,
)
from tests.support.node.street_server import serving

HOLD = signed(hold, BEN, target=CLEO.public_key, amount=70, sequence=0)
SETTLE = signed(settle, BEN, hold_id=id_of(HOLD), amount=30, number=1)


@asynccontextmanager
async def private(path, key_pair, *, records=(HOLD,)):
    """Yield a client of a ledger on which the treasury Ann has paid Ben, and Ben buys from Cleo."""
    async with serving(path, is_public=False) as served:
        async with served.client(key_pair=ANN) as treasury:
            answers = await treasury.submit([pay(ANN, BEN, amount=100), *records])
            assert all(each.is_accepted for each in answers)
        async with served.client(key_pair=key_pair) as client:
            client.served = served
            yield client


def questions_about_ben(client):
    return (
        lambda: client.account(BEN.public_key),
        lambda: client.history(BEN.public_key),
        lambda: client.hold(id_of(HOLD)),
        lambda: client.transaction(id_of(SETTLE)),
    )


async def test_a_stranger_gets_an_error_for_each_question_about_others(tmp_path):
    async with private(tmp_path, STRANGER, records=(HOLD, SETTLE)) as client:
        more = (lambda: client.log(0), lambda: client.history(id_of(HOLD)))
        for ask in (*questions_about_ben(client), *more, lambda: anext(client.events())):
            with pytest.raises(PrivateError):
                await ask()
        assert await client.position(id_of(SETTLE)) == 3


@pytest.mark.parametrize("reader", [BEN, ANN, NODE_PAIR], ids=["owner", "treasury", "node"])
async def test_the_owner_and_the_auditors_read_an_account(tmp_path, reader):
    async with private(tmp_path, reader, records=(HOLD, SETTLE)) as client:
        assert all([await ask() for ask in questions_about_ben(client)])


async def test_a_seller_reads_its_own_sale_but_not_its_buyers_account(tmp_path):
    async with private(tmp_path, CLEO, records=(HOLD, SETTLE)) as client:
        assert (await client.transaction(id_of(SETTLE))).record["amount"] == 30
        with pytest.raises(PrivateError):
            await client.history(BEN.public_key)


async def test_only_auditors_see_the_sum_of_holds_and_the_records_of_tips(tmp_path):
    async with private(tmp_path, STRANGER) as client, client.served.client(key_pair=ANN) as ann:
        info = await client.info()
        assert (info.balances, info.holds, (await ann.info()).holds) == (SUPPLY, 0, 70)
        assert set(await client.tips()) <= {id_of(HOLD), id_of(pay(ANN, BEN, amount=100))}
        assert await client.is_treasury(ANN.public_key)
        assert not await client.is_treasury(BEN.public_key)


@pytest.mark.heavy
async def test_an_auditor_gets_events_and_a_stranger_who_knows_their_address_an_error(tmp_path):
    async with private(tmp_path, ANN) as client, client.served.client(key_pair=STRANGER) as eve:
        eve._publish = client.served.publish
        with pytest.raises(PrivateError):
            await anext(eve.events())
        async with aclosing(client.events()) as events:
            assert not isinstance(await anext(events), RefusedEvent)


async def test_one_connection_proves_many_keys_and_again_after_the_node_forgot_them(tmp_path):
    async with private(tmp_path, STRANGER) as client:
        for key in (BEN, *(KeyPair.from_seed(bytes([99, each] * 16)) for each in range(70))):
            client.prove(key)
        assert (await client.account(BEN.public_key)).balance == 30
        client.served.node.rule.keyrings = keyrings.Keyrings(lambda _: False)
        client.prove(CLEO)
        found, stop = await client.own_log(0)
        assert ([each.position for each in found], stop) == ([1, 2], 3)


async def test_a_full_keyring_drops_its_oldest_keys(tmp_path, monkeypatch):
    monkeypatch.setattr(client_keyring, "KEYRING_MAX", 8)
    async with private(tmp_path, STRANGER) as client:
        client.prove(BEN)
        assert await client.account(BEN.public_key)
        for key in (*(KeyPair.from_seed(bytes([99, each] * 16)) for each in range(7)), CLEO):
            client.prove(key)
        assert await client.hold(id_of(HOLD))
        with pytest.raises(PrivateError):
            await client.account(BEN.public_key)


async def test_a_batch_of_keys_is_read_apart_and_displaces_no_proved_key(tmp_path, monkeypatch):
    monkeypatch.setattr(client_keyring, "KEYRING_MAX", 8)
    others = tuple(KeyPair.from_seed(bytes([99, each] * 16)) for each in range(7))
    async with private(tmp_path, STRANGER) as client:
        client.prove(BEN)
        for batch, positions in [((*others, CLEO), [2]), (others, []), ((), [1, 2])]:
            found, _ = await client.own_log(0, batch=batch)
            assert [each.position for each in found] == positions


def proofs(name, *, made_for):
    proof = key_proof(BEN, connection=made_for)
    return ProveKeys(request=1, id=name, start=0, proofs=((BEN.public_key, proof),))


def test_a_proof_for_another_connection_is_refused():
    rings = keyrings.Keyrings(lambda _: False)
    with pytest.raises(RequestRefusedError, match="proof is invalid"):
        rings.add(b"eve", proofs(b"", made_for=b"ben"))
    assert not rings.proved(b"eve", Keyring(b"", 1)).keys


def test_the_keyring_that_was_unused_longest_makes_room(monkeypatch):
    monkeypatch.setattr(keyrings, "KEYRING_COST", PROVED_KEYS.most // 2 - 1)
    rings = keyrings.Keyrings(lambda _: False)
    for name in (b"a", b"b", b"a", b"c"):
        rings.add(b"ben", proofs(name, made_for=b"ben"))
        rings.proved(b"ben", Keyring(name, 1))
    assert [len(rings.proved(b"ben", Keyring(it, 1)).keys) for it in (b"a", b"b", b"c")] == [
        1,
        0,
        1,
    ]


async def test_a_permit_shows_a_balance_only_to_its_seller_and_only_in_time(tmp_path):
    async with private(tmp_path, CLEO) as client:
        valid = balance_permit(BEN, seller=CLEO.public_key, until_us=START_US)
        assert (await client.partner_account(BEN.public_key, permit=valid)).balance == 30
        for permit in (
            balance_permit(BEN, seller=CLEO.public_key, until_us=START_US - 1),
            balance_permit(BEN, seller=STRANGER.public_key, until_us=START_US),
            balance_permit(CLEO, seller=CLEO.public_key, until_us=START_US),
            valid[:-1],
        ):
            with pytest.raises(PrivateError):
                await client.partner_account(BEN.public_key, permit=permit)


async def test_a_signed_payment_shows_its_payee_only_whether_it_can_be_accepted(tmp_path):
    paid, later = pay(BEN, CLEO, sequence=1), pay(BEN, STRANGER, sequence=2)
    async with private(tmp_path, CLEO, records=(HOLD, paid, later)) as client:

        async def seen(payment):
            state = await client.partner_account(BEN.public_key, payment=payment.tobytes())
            return state.balance, state.next_sequence

        assert await seen(paid) == (0, 2)
        assert await seen(pay(BEN, CLEO, sequence=3, amount=5)) == (5, 3)
        forged = paid.copy()
        forged["amount"] = 99
        for payment in (later, forged):
            with pytest.raises(PrivateError):
                await seen(payment)


async def test_the_treasurys_rights_follow_its_new_key_which_everybody_can_find(tmp_path):
    channel = successor_channel(ANN.public_key)
    change = (
        pay(ANN, CLEO, sequence=1, amount=SUPPLY - 100),
        signed(data, ANN, sequence=2, digest=CLEO.public_key, target=channel),
    )
    async with private(tmp_path, ANN, records=change) as old:
        with pytest.raises(PrivateError):
            await old.log(0)
        async with old.served.client(key_pair=CLEO) as new, old.served.client() as stranger:
            assert await new.log(0)
            old.prove(CLEO)
            assert (await old.account(BEN.public_key)).balance == 100
            assert [it.key for it in await successions(stranger, ANN.public_key)] == [
                CLEO.public_key
            ]


async def test_an_earlier_release_is_refused_and_counted_if_it_has_an_account(tmp_path):
    async with small_street(tmp_path, is_public=False) as street:
        await street.take([pay(ANN, BEN)])

        def refusal(question, key_pair):
            sender = curve_public_key(key_pair.public_key)
            return decode_reply(street.node.receive([b"peer", encode(question)], sender)[1])

        assert "upgrade Tangleway" in refusal(AskInfo(request=1), STRANGER).text
        assert not event_header(street.node.metrics()).outdated_clients
        assert refusal(AskTips(request=1), BEN).name == "OUTDATED_CLIENT"
        assert event_header(street.node.metrics()).outdated_clients == 1
        street.clock.now_us += OUTDATED_FOR_US
        assert not event_header(street.node.metrics()).outdated_clients
