"""Whatever strangers repeat at a node, an honest client is served."""

import asyncio
import socket
from contextlib import ExitStack
from itertools import cycle

import pytest
import zmq

from ledger_core import Verdict, hold, release, transfer
from tangleway import limits
from tangleway.connections import ZmqConnectionLimit, allow_many_files
from tangleway.node.errors import RequestRefusedError
from tangleway.node.protocol import (
    POSITION_SIZE,
    AskInfo,
    bind,
    client_socket,
    connect,
    encode,
    server_socket,
)
from tangleway.node.server import AdmissionQueue, period_stakes, queries, server, stakes
from tests.patience import until
from tests.scarcity.repeating import key, repeated
from tests.unit.tangleway.node.server.test_admission import crowd_of_issuers
from tests.unit.tangleway.node.server.test_queries import asking
from tests.unit.tangleway.node.server.test_stakes import DAY_US, EVE, held, metered
from tests.unit.tangleway.node.street import (
    ANN,
    BEN,
    HandClock,
    id_of,
    pay,
    running,
    signed,
    submission,
    submit,
)

MINUTE_US = 60_000_000


@repeated(limits.LANE_RECORDS, limits.ROOM_RECORDS)
def test_waiting_records(flood) -> None:
    """A thousand connections that each send once fill the room, but only for one batch."""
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
def test_first_submissions_of_any_size(flood) -> None:
    """Each names another issuer, and their sizes fall, so that they would fill the last place."""
    queue, record = AdmissionQueue(), pay(ANN, BEN)
    sizes = [100] * 600 + [8] * 3_000 + [1] * 100
    for number, (size, owner) in enumerate(zip(sizes, cycle(flood.owners()), strict=False)):
        peer = b"first" if size == 100 else b"%d" % owner
        queue.admit(submission([record] * size), (peer, b"%d" % number), lambda _: True)
    assert limits.ROOM_RECORDS.most * 7 / 8 - 8 < queue.cost < limits.ROOM_RECORDS.most

    for _ in range(limits.FEW_RECORDS.most):
        assert queue.admit(submission([record]), (b"car", b"ann"))
    assert not queue.admit(submission([record]), (b"car", b"ben"))


@repeated(limits.STAKED_HEAD_STARTS)
def test_single_records_that_take_the_head_starts(flood) -> None:
    """Each has a connection of its own. The flood's money is enough for one account."""
    queue, record = crowd_of_issuers(record_us=400, issuers=300), pay(ANN, BEN)
    for number, owner in enumerate(flood.owners()):
        lane = b"stranger %d" % number, b"eve %d" % owner
        queue.admit(submission([record]), lane, has_stake=lambda _, owner=owner: owner == 0)

    penniless, funded = submission([record]), submission([record])
    queue.admit(penniless, (b"other car", b"ben"))
    queue.admit(funded, (b"car", b"ann"), has_stake=lambda _: True)
    queue.take()
    assert (funded.waiting, penniless.waiting) == (0, 1)

    while queue.take():
        pass
    assert not penniless.waiting


@repeated(limits.CROWD_BACKLOG)
def test_a_crowd_adds_only_single_records_to_seconds_of_work(flood) -> None:
    queue, record = AdmissionQueue(), pay(ANN, BEN)
    for number, owner in enumerate(flood.owners()):
        assert queue.admit(submission([record] * 16), (b"%d" % owner, b"issuer %d" % number))
    voucher = record.tobytes()
    assert not queue.is_crowded_out(b"0", 2 * voucher)

    for _ in range(50):  # 16,000 records now take four seconds.
        queue.record_duration(100, 0.026, judging_s=0.025)
    assert queue.is_crowded_out(b"0", 2 * voucher)
    assert not queue.is_crowded_out(b"0", voucher)
    assert not queue.is_crowded_out(b"car", 2 * voucher)


@repeated(limits.FEW_RECORDS)
def test_proven_records_beyond_a_full_queue(flood) -> None:
    """Strangers fill the room with 8,192 connections, and the flood's accounts add their proofs."""
    queue, eight = AdmissionQueue(), [pay(ANN, BEN)] * 8
    for number in range(limits.ROOM_RECORDS.most // 8):
        assert queue.admit(submission(eight), (b"stranger %d" % number, b"ann"))
    assert not queue.admit(submission(eight[:1]), (b"late stranger", b"ann"))

    for number, owner in enumerate(flood.owners()):
        queue.admit(submission(eight), (b"%d" % number, b"%d" % owner), lambda _: True)
    assert queue.cost == limits.ROOM_RECORDS.most + 8 * max(8, flood.keys)

    honest = submission(eight[:1])
    assert queue.admit(honest, (b"car", b"ann"), lambda _: True)
    while queue.take():
        pass
    assert (honest.waiting, honest.retry_after_s, queue._size_by_peer) == (0, None, {})


@repeated(limits.ROOM_RECORDS)
def test_refused_records_beside_a_waiting_one(flood) -> None:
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


@pytest.mark.parametrize("sizes", [[100], [1] * 100], ids=["together", "singly"])
@pytest.mark.parametrize(
    "verdict", [Verdict.ALREADY_ACCEPTED, Verdict.BAD_SIGNATURE, Verdict.ACCEPTED]
)
@repeated(limits.LANE_RECORDS)
def test_records_in_another_issuers_name(flood, verdict, sizes) -> None:
    """Each submission begins with a copy or a forgery of Ann's record; the rest may be valid."""
    queue, own, others = AdmissionQueue(), pay(ANN, BEN), [pay(BEN, ANN)] * 40
    for owner in flood.owners():
        queue.admit(submission([own, *others]), (b"%d" % owner, ANN.public_key))
    honest = [submission([own] * size, peer=b"ann") for size in sizes]
    assert all(queue.admit(each, (b"ann", ANN.public_key)) for each in honest)

    for _ in range(8):
        for piece in queue.take():
            codes = [verdict] * piece.count
            if piece.submission.peer == b"ann":
                codes = [Verdict.ACCEPTED] * piece.count
            elif piece.start == 0 and verdict is Verdict.ACCEPTED:
                codes[0] = Verdict.ALREADY_ACCEPTED
            piece.submission.answer(piece.start, bytes(codes), bytes(POSITION_SIZE * piece.count))
    assert not any(each.unanswered for each in honest)


@repeated(limits.CONNECTION_QUESTIONS, limits.ROOM_QUESTIONS)
def test_waiting_questions(flood, monkeypatch) -> None:
    """The flood's connections have asked before, and each question takes a whole round."""
    monkeypatch.setattr(queries, "ASKER_MAX", 100)
    monkeypatch.setattr(queries, "ROOM_MAX", 4_096)
    waiting, ask = asking()
    ask(b"first", queries.ROUND_US)
    for owner in 5 * flood.owners():
        try:
            ask(b"%d" % owner, queries.ROUND_US)
        except RequestRefusedError:
            assert waiting.waiting == 100
    assert waiting.waiting == (100 if flood.keys == 1 else 4_096)
    for _ in range(3 * flood.keys):  # until each connection has had its first turn
        waiting.answer(spent_us=0)

    ask(b"car", 1)
    assert [b"car", b"1"] in [answer for _ in range(3) for answer in waiting.answer(spent_us=0)]


@repeated(limits.WAITING_ASKERS)
def test_only_a_crowd_rests_and_a_car_is_answered_meanwhile(flood) -> None:
    waiting, ask = asking(HandClock())
    ask(b"first", queries.ROUND_US)
    for owner in flood.owners() * (1 if flood.keys == 1 else 4):
        ask(b"%d" % owner, queries.ROUND_US)

    assert waiting.forget_if_crowded_out(b"0") == (flood.keys > 1), "although there is room"
    assert waiting.answer(spent_us=0)
    assert waiting.can_answer_now == (flood.keys == 1)
    ask(b"car", 1)
    assert [b"car", b"1"] in waiting.answer(spent_us=0) + waiting.answer(spent_us=0)


@pytest.mark.parametrize("padding", [[], [b""]], ids=["plain", "with an empty frame"])
async def test_further_frames_get_a_busy_stranger_no_more_room(tmp_path, padding) -> None:
    question, crowd = encode(AskInfo(request=1)), limits.WAITING_ASKERS.most
    async with running(tmp_path) as node:
        node.queries._left_us = 0
        for peer in [b"%d" % number for number in range(crowd)] * 10:
            if not node.forget_if_crowded_out(message := [peer, question, *padding]):
                node.receive(message)

        assert node.queries.waiting == crowd * queries.STRANGER_QUESTIONS_MAX


class Unread:
    """A ROUTER socket on which only the car reads its replies."""

    def __init__(self):
        self.sent = []

    def send(self, frame, flags):
        if flags & zmq.SNDMORE and frame != b"car":
            raise zmq.Again
        self.sent.append(frame)


@repeated(limits.UNREAD_REPLIES)
def test_replies_that_nobody_reads(flood, monkeypatch) -> None:
    monkeypatch.setattr(server, "HELD_MAX", 100)
    replies = server.ReplyQueue(router := Unread())
    replies.send([b"%d" % owner, b"verdicts"] for owner in flood.owners())
    replies.send([[b"car", b"verdicts"]])

    assert (len(replies), router.sent) == (100, [b"car", b"verdicts"])


@repeated(limits.NODE_CONNECTIONS, limits.AGENT_CONNECTIONS, short=100)
async def test_connections(flood) -> None:
    """A client from before the flood and a newcomer from the flood's own address are served."""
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


async def fund(door, flood) -> None:
    """Give each of the flood's keys some base units: far less than a stake."""
    payments = [pay(EVE, key(each), sequence=each, amount=100) for each in range(flood.keys)]
    assert set((await submit(door.node, payments)).verdicts) == {Verdict.ACCEPTED}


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
async def test_new_accounts(flood, tmp_path) -> None:
    fresh = map(key, range(-1, -2 * flood.times, -1))
    async with metered(tmp_path, accounts_per_day=2 + flood.keys + 10) as door:
        await fund(door, flood)

        async def open_account(payer, sequence):
            return await door.send(pay(payer, next(fresh), sequence=sequence))

        assert await accepted_of(flood, open_account) == 10 + lent_to(flood)
        assert await open_account(BEN, 0) is Verdict.ACCEPTED


@repeated(limits.FREE_HOLDS, short=50)
async def test_small_holds(flood, tmp_path) -> None:
    async with metered(tmp_path, open_holds=10) as door:
        await fund(door, flood)

        accepted = await accepted_of(flood, lambda *signer: door.send(held(*signer)))
        assert accepted == 10 + lent_to(flood)
        assert await door.send(held(BEN, 0)) is Verdict.ACCEPTED


@repeated(limits.STAKED_HOLDS, short=50)
async def test_small_holds_with_one_stake_for_hours(flood, tmp_path, monkeypatch) -> None:
    """Eve tries once a minute. After each hold, she passes her money on to her next key."""
    monkeypatch.setattr(stakes, "STAKED_HOLDS", limits.STAKED_HOLDS._replace(most=3))
    async with metered(tmp_path, open_holds=0) as door:
        ledger, payer = door.node._ledger, EVE

        def wait_a_minute():
            door.clock.now_us += MINUTE_US
            door.node.gate.check()  # Otherwise the node takes it for an outage.

        async def send(build, issuer, target, amount):
            fields = {"target": target.public_key, "amount": amount, "issued_at": door.clock.now_us}
            sequence = ledger.next_sequence(issuer.public_key)
            return await door.send(signed(build, issuer, sequence=sequence, **fields))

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
async def test_holds_of_accounts_that_a_till_has_paid(flood, tmp_path, monkeypatch) -> None:
    """Ann is the till. Ben's kiosk pays for a stay, which returns the rest to a new account."""
    monkeypatch.setattr(period_stakes, "STAKE", limits.STAKE._replace(most=1_000))
    async with metered(tmp_path, open_holds=0, accounts_per_day=2) as door:
        for owner in range(flood.keys):
            await door.send(pay(ANN, key(owner), sequence=2 + owner, amount=100))

        accepted = await accepted_of(flood, lambda *signer: door.send(held(*signer)))
        assert accepted == (8 if flood.keys == 1 else min(flood.times, limits.LENT_STAKES.most))

        stay = key(-1)
        records = pay(BEN, stay, amount=500), held(stay, 0), pay(stay, key(-2), sequence=1)
        for record in (*records, held(BEN, 1)):
            assert await door.send(record) is Verdict.ACCEPTED
        assert await door.send(held(key(-2), 0)) is Verdict.BUSY


@repeated(limits.FREE_PAYLOAD_BYTES, short=50)
async def test_payloads(flood, tmp_path) -> None:
    async with metered(tmp_path, payload_bytes_per_day=10_000) as door:
        await fund(door, flood)

        assert await accepted_of(flood, door.store) == 10
        assert await door.store(BEN, 0) is Verdict.ACCEPTED


@repeated(limits.DISK_KEPT_FREE, short=50)
async def test_payloads_on_a_small_disk(flood, tmp_path) -> None:
    async with metered(tmp_path) as door:
        door.spare_bytes = 10_000
        await fund(door, flood)

        assert 0 < await accepted_of(flood, door.store) <= 10
        assert await door.send(pay(BEN, ANN)) is Verdict.ACCEPTED


@repeated(limits.FULL_DISK_RECORDS, short=50)
async def test_payments_on_a_nearly_full_disk(flood, tmp_path, monkeypatch) -> None:
    """An account with money still pays, a seller without any closes a hold, and room ends it."""
    monkeypatch.setattr(stakes, "FULL_DISK_RECORDS", limits.FULL_DISK_RECORDS._replace(most=10))
    monkeypatch.setattr(stakes, "RECOUNT_RECORDS", 1)
    async with metered(tmp_path) as door:
        await fund(door, flood)
        door.is_disk_nearly_full = True

        async def pay_eve(payer, sequence):
            return await door.send(pay(payer, EVE, sequence=sequence))

        assert await accepted_of(flood, pay_eve) == 10 + lent_to(flood)
        purchase = signed(hold, BEN, target=key(0).public_key, amount=50_000, sequence=0)
        for record in (purchase, signed(release, key(0), hold_id=id_of(purchase))):
            assert await door.send(record) is Verdict.ACCEPTED

        sequence = 10 if flood.keys == 1 else 1
        assert await pay_eve(key(0), sequence) is Verdict.BUSY
        door.is_disk_nearly_full = False
        assert await pay_eve(key(0), sequence) is Verdict.ACCEPTED
