"""Whatever strangers repeat at a node, an honest client is served."""

import asyncio
import socket
from contextlib import ExitStack, suppress
from itertools import cycle
from types import SimpleNamespace

import zmq

from ledger_core import Verdict, hold, release, transfer
from tangleway.basics import limits
from tangleway.basics.connections import ZmqConnectionLimit, allow_many_files
from tangleway.node.errors import RequestRefusedError
from tangleway.node.protocol import (
    Keyring,
    ProveKeys,
    bind,
    client_socket,
    connect,
    key_proof,
    server_socket,
)
from tangleway.node.server import AdmissionQueue, keyrings, period_stakes, queries, server, stakes
from tests.limits.repeating import key, repeated
from tests.support.node.metered_node import DAY_US, EVE, held, metered
from tests.support.node.slow_answers import asking
from tests.support.node.street import ANN, BEN, id_of, pay, signed, submission, submit
from tests.support.patience import until

MINUTE_US = 60_000_000


@repeated(limits.LANE_RECORDS, limits.ROOM_RECORDS)
def test_flooded_admission_queue_is_capped_and_admits_an_honest_client_after_one_batch(
    flood,
) -> None:
    queue, record = AdmissionQueue(lane_max=50, room_max=400), pay(ANN, BEN)
    for owner in flood.owners():
        queue.admit(submission([record]), (b"%d" % owner, b"eve"))
    assert queue.cost == (50 if flood.keys == 1 else 400)

    honest = submission([record])
    if not queue.admit(honest, (b"car", b"ann")):
        assert honest.retry_after_s < 0.1
        queue.take()
        honest = submission([record])
        assert queue.admit(honest, (b"car", b"ann"))
    assert honest in [piece.submission for piece in queue.take()]


@repeated(limits.ROOM_RECORDS, limits.FEW_RECORDS)
def test_flood_of_submissions_of_any_size_leaves_room_for_small_honest_ones(flood) -> None:
    """Each names another issuer, and their sizes fall, so that they would fill the last place."""
    queue, record = AdmissionQueue(), pay(ANN, BEN)
    sizes = [100] * 600 + [8] * 3_000 + [1] * 100
    for number, (size, owner) in enumerate(zip(sizes, cycle(flood.owners()), strict=False)):
        peer = b"first" if size == 100 else b"%d" % owner
        queue.admit(submission([record] * size), (peer, b"%d" % number))
    assert limits.ROOM_RECORDS.most * 7 / 8 - 8 < queue.cost < limits.ROOM_RECORDS.most

    for _ in range(limits.FEW_RECORDS.most):
        assert queue.admit(submission([record]), (b"car", b"ann"))
    assert not queue.admit(submission([record]), (b"car", b"ben"))


@repeated(limits.ROOM_RECORDS)
def test_rejected_records_of_a_queued_submission_count_towards_the_memory_limit(flood) -> None:
    """They cost no turn, but they stay in memory with their submission."""
    queue, record = AdmissionQueue(room_max=1_000), pay(ANN, BEN)
    for owner in flood.owners():
        mostly_refused = submission([record] * 50)
        for index in range(49):
            mostly_refused.refuse(index, Verdict.WRONG_PARTY)
        queue.admit(mostly_refused, (b"%d" % owner, b"eve"))
    assert queue.cost == (15 if flood.keys == 1 else 17)
    assert queue.admit(submission([record]), (b"car", b"ann"))

    while queue.take():
        pass
    assert queue.admit(submission([record] * 1_000), (b"site", b"ben"))


@repeated(limits.LANE_RECORDS)
def test_flood_of_transactions_in_a_victims_name_does_not_starve_the_victims_own(flood) -> None:
    """Ann's own record is judged long before the flood's last ones."""
    queue, own = AdmissionQueue(), pay(ANN, BEN)
    for owner in flood.owners():
        queue.admit(submission([own] * 40), (b"%d" % owner, ANN.public_key))
    honest = submission([own], peer=b"ann")
    assert queue.admit(honest, (b"ann", ANN.public_key))

    for _ in range(4):
        queue.take()
    assert queue.cost
    assert not honest.waiting


@repeated(limits.CONNECTION_QUESTIONS, limits.ROOM_QUESTIONS, limits.WAITING_ASKERS)
def test_query_flood_is_capped_and_a_client_from_another_address_is_answered(
    flood, monkeypatch
) -> None:
    """Each query takes a whole round."""
    monkeypatch.setattr(queries, "ASKER_MAX", 100)
    monkeypatch.setattr(queries, "ROOM_MAX", 200)
    monkeypatch.setattr(queries, "WAITING_ASKERS", limits.WAITING_ASKERS._replace(most=300))
    waiting, ask = asking()
    ask(b"first", queries.ROUND_US)
    for owner in 5 * flood.owners():
        with suppress(RequestRefusedError):
            ask(b"%d" % owner, queries.ROUND_US)
    assert waiting.waiting == (100 if flood.keys == 1 else 300 * queries.FEW_QUESTIONS)

    ask(b"car", 1, address="elsewhere")
    assert [b"car", b"1"] in waiting.answer(spent_us=0) + waiting.answer(spent_us=0)


class Unread:
    """A ROUTER socket on which only the car reads its replies."""

    def __init__(self):
        self.sent = []

    def send(self, frame, flags):
        if flags & zmq.SNDMORE and frame != b"car":
            raise zmq.Again
        self.sent.append(frame)


@repeated(limits.UNREAD_REPLIES)
def test_unread_replies_are_capped_and_do_not_block_other_replies(flood, monkeypatch) -> None:
    monkeypatch.setattr(server, "HELD_MAX", 100)
    replies = server.ReplyQueue(router := Unread())
    replies.send([b"%d" % owner, b"verdicts"] for owner in flood.owners())
    replies.send([[b"car", b"verdicts"]])

    assert (len(replies), router.sent) == (100, [b"car", b"verdicts"])


@repeated(limits.NODE_CONNECTIONS, limits.AGENT_CONNECTIONS, short=100)
async def test_connection_flood_is_capped_and_old_and_new_clients_are_served(flood) -> None:
    """The new client has the flood's own address."""
    allow_many_files()
    limit = ZmqConnectionLimit(40)
    with zmq.Context() as context, ExitStack() as stack:
        router = stack.enter_context(server_socket(context, zmq.ROUTER, key_pair=ANN))
        endpoint = bind(router, "tcp://127.0.0.1:*")
        limit.watch(router)
        stack.callback(limit.release, router)

        async def served_client():
            client = stack.enter_context(
                client_socket(context, zmq.DEALER, node_key=ANN.public_key)
            )
            connect(client, endpoint)
            await is_served(client)
            return client

        async def is_served(client):
            name = b"%d" % id(client)

            def has_arrived():
                client.send(name)  # Like agents, it repeats its request.
                return any(router.recv_multipart()[1] == name for _ in iter(waiting, 0))

            await until(has_arrived, "the client's request")

        def waiting():
            return router.poll(0)

        early = await served_client()
        port, silent = int(endpoint.rpartition(":")[2]), []
        for owner in flood.owners():
            source = (f"127.0.{owner // 250}.{1 + owner % 250}", 0)
            opening = asyncio.to_thread(socket.create_connection, ("127.0.0.1", port), None, source)
            silent.append(stack.enter_context(await opening))

        await until(lambda: sum(map(is_open, silent)) <= 40, "the end of the oldest connections")
        await served_client()
        await is_served(early)


def is_open(connection: socket.socket) -> bool:
    try:
        while connection.recv(1_000, socket.MSG_DONTWAIT):
            pass
    except BlockingIOError:
        return True
    except OSError:
        pass
    return False


async def fund(server, flood) -> None:
    """Give each of the flood's keys some base units: far less than a stake."""
    payments = [pay(EVE, key(each), sequence=each, amount=100) for each in range(flood.keys)]
    assert set((await submit(server.node, payments)).verdicts) == {Verdict.ACCEPTED}


def lent_to(flood) -> int:
    """Return how many stakes Eve lends: she has one, and a single key is soon no longer fresh."""
    return int(flood.keys > 1)


async def accepted_of(flood, send) -> int:
    """Let each key call `send` with its next sequence number; return how often it was accepted."""
    sequences = [0] * flood.keys
    for owner in flood.owners():
        verdict = await send(key(owner), sequences[owner])
        assert verdict in {Verdict.ACCEPTED, Verdict.BUSY}
        sequences[owner] += verdict is Verdict.ACCEPTED
    return sum(sequences)


@repeated(limits.FREE_ACCOUNTS, limits.STAKE, short=50)
async def test_account_creation_flood_is_capped_but_a_funded_payer_can_open_one(
    flood, tmp_path
) -> None:
    fresh = map(key, range(-1, -2 * flood.times, -1))
    async with metered(tmp_path, accounts_per_day=2 + flood.keys + 10) as server:
        await fund(server, flood)

        async def open_account(payer, sequence):
            return await server.send(pay(payer, next(fresh), sequence=sequence))

        assert await accepted_of(flood, open_account) == 10 + lent_to(flood)
        assert await open_account(BEN, 0) is Verdict.ACCEPTED


@repeated(limits.FREE_HOLDS, short=50)
async def test_flood_of_small_holds_is_capped_but_a_funded_payer_can_open_one(
    flood, tmp_path
) -> None:
    async with metered(tmp_path, open_holds=10) as server:
        await fund(server, flood)

        accepted = await accepted_of(flood, lambda *signer: server.send(held(*signer)))
        assert accepted == 10 + lent_to(flood)
        assert await server.send(held(BEN, 0)) is Verdict.ACCEPTED


@repeated(limits.STAKED_HOLDS, short=50)
async def test_passing_the_same_money_from_key_to_key_does_not_evade_the_cap_on_tiny_holds(
    flood, tmp_path, monkeypatch
) -> None:
    """Eve tries once a minute. After each hold, she passes her money on to her next key."""
    monkeypatch.setattr(stakes, "STAKED_HOLDS", limits.STAKED_HOLDS._replace(most=3))
    async with metered(tmp_path, open_holds=0) as server:
        ledger, payer = server.node._ledger, EVE

        def wait_a_minute():
            server.clock.now_us += MINUTE_US
            server.node.gate.check()  # Otherwise the node takes it for an outage.

        async def send(build, issuer, target, amount):
            fields = {
                "target": target.public_key,
                "amount": amount,
                "issued_at": server.clock.now_us,
            }
            sequence = ledger.next_sequence(issuer.public_key)
            return await server.send(signed(build, issuer, sequence=sequence, **fields))

        for owner in flood.owners():
            wait_a_minute()
            if await send(hold, payer, ANN, 1) is Verdict.ACCEPTED and flood.keys > 1:
                await send(transfer, payer, key(owner), ledger.balance(payer.public_key))
                payer = key(owner)

        assert ledger.open_hold_count == 3 + 1 + lent_to(flood)
        assert await send(hold, BEN, ANN, 1) is Verdict.ACCEPTED
        assert await send(hold, payer, ANN, stakes.SMALL_HOLD) is Verdict.ACCEPTED

        for _ in range(DAY_US // MINUTE_US):
            wait_a_minute()
        assert await send(hold, payer, ANN, 1) is Verdict.ACCEPTED


@repeated(limits.LENT_STAKES, short=50)
async def test_accounts_funded_by_the_e_cash_issuer_can_open_only_a_limited_number_of_holds(
    flood, tmp_path, monkeypatch
) -> None:
    """Ann is the till. Ben's kiosk pays for parking, which returns the rest to a new account."""
    monkeypatch.setattr(period_stakes, "STAKE", limits.STAKE._replace(most=1_000))
    async with metered(tmp_path, open_holds=0, accounts_per_day=2) as server:
        for owner in range(flood.keys):
            await server.send(pay(ANN, key(owner), sequence=2 + owner, amount=100))

        accepted = await accepted_of(flood, lambda *signer: server.send(held(*signer)))
        assert accepted == (8 if flood.keys == 1 else min(flood.times, limits.LENT_STAKES.most))

        stay = key(-1)
        records = pay(BEN, stay, amount=500), held(stay, 0), pay(stay, key(-2), sequence=1)
        for record in (*records, held(BEN, 1)):
            assert await server.send(record) is Verdict.ACCEPTED
        assert await server.send(held(key(-2), 0)) is Verdict.BUSY


@repeated(limits.FREE_PAYLOAD_BYTES, short=50)
async def test_payload_flood_stops_at_the_daily_quota_but_a_funded_account_can_store(
    flood, tmp_path
) -> None:
    async with metered(tmp_path, payload_bytes_per_day=10_000) as server:
        await fund(server, flood)

        assert await accepted_of(flood, server.store) == 10
        assert await server.store(BEN, 0) is Verdict.ACCEPTED


@repeated(limits.DISK_KEPT_FREE, short=50)
async def test_payload_flood_on_a_small_disk_leaves_room_for_payments(flood, tmp_path) -> None:
    async with metered(tmp_path) as server:
        server.spare_bytes = 10_000
        await fund(server, flood)

        assert 0 < await accepted_of(flood, server.store) <= 10
        assert await server.send(pay(BEN, ANN)) is Verdict.ACCEPTED


@repeated(limits.FULL_DISK_RECORDS, short=50)
async def test_nearly_full_disk_limits_poor_accounts_but_still_accepts_funded_payments(
    flood, tmp_path, monkeypatch
) -> None:
    """A seller without money can still close a hold, and free space lifts the limit."""
    monkeypatch.setattr(stakes, "FULL_DISK_RECORDS", limits.FULL_DISK_RECORDS._replace(most=10))
    monkeypatch.setattr(stakes, "RECOUNT_RECORDS", 1)
    async with metered(tmp_path) as server:
        await fund(server, flood)
        server.is_disk_nearly_full = True

        async def pay_eve(payer, sequence):
            return await server.send(pay(payer, EVE, sequence=sequence))

        assert await accepted_of(flood, pay_eve) == 10 + lent_to(flood)
        purchase = signed(hold, BEN, target=key(0).public_key, amount=50_000, sequence=0)
        for record in (purchase, signed(release, key(0), hold_id=id_of(purchase))):
            assert await server.send(record) is Verdict.ACCEPTED

        sequence = 10 if flood.keys == 1 else 1
        assert await pay_eve(key(0), sequence) is Verdict.BUSY
        server.is_disk_nearly_full = False
        assert await pay_eve(key(0), sequence) is Verdict.ACCEPTED


@repeated(limits.PROVED_KEYS, short=200)
def test_flood_of_keyrings_is_capped_and_an_honest_client_can_prove_its_key(
    flood, monkeypatch
) -> None:
    most = 10 * (keyrings.KEYRING_COST + 1)
    monkeypatch.setattr(keyrings, "PROVED_KEYS", SimpleNamespace(most=most))
    rings = keyrings.Keyrings(lambda _: False)

    def prove(sender, name):
        proofs = ((BEN.public_key, key_proof(BEN, connection=sender)),)
        return rings.add(sender, ProveKeys(request=1, id=name, start=0, proofs=proofs))

    names = [(b"%d" % owner, b"%d" % number) for number, owner in enumerate(flood.owners())]
    for sender, name in names:
        prove(sender, name)
    assert sum(len(rings.proved(sender, Keyring(name, 1)).keys) for sender, name in names) == 10

    assert prove(b"car", b"own") == 1
    assert rings.proved(b"car", Keyring(b"own", 1)).keys == {BEN.public_key}
