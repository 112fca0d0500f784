"""The server: it serves everybody, bounds what waits for the deaf, and ends cleanly."""

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any

import msgspec
import pytest
import zmq

from ledger_core import RECORD_SIZE, Note, Verdict
from tangleway.node import LogWriteError
from tangleway.node.cosigning import CheckpointRole, CheckpointStore
from tangleway.node.errors import PortInUseError
from tangleway.node.index import RUN_RECORDS
from tangleway.node.protocol import (
    RECORDS_MAX,
    Socket,
    SubmitRecords,
    bind,
    connect,
    encode,
    server_socket,
)
from tangleway.node.protocol.limits import MESSAGE_SIZE_MAX
from tangleway.node.protocol.sockets import REPLIES_QUEUED_MAX
from tangleway.node.server import Node, server as replying
from tangleway.node.server.admission import AdmissionQueue
from tangleway.node.server.server import SMALL_SIZE_MAX, ReplyQueue, Server
from tests.support.node.street import (
    ANN,
    BEN,
    NODE_PAIR,
    HandClock,
    id_of,
    notary_of,
    opened,
    pay,
    payments,
    with_failing_log,
)
from tests.support.node.street_server import raw_socket, receive, serving
from tests.support.patience import PATIENCE_MS, PATIENCE_S, until

LARGE = SMALL_SIZE_MAX + 1


@contextmanager
def linked() -> Iterator[tuple[Socket, Socket, bytes]]:
    """Give a node's socket, that of a client, and the client's name there."""
    context: zmq.Context[Socket] = zmq.Context()
    server = server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR)
    client = context.socket(zmq.DEALER)
    try:
        server.curve_server = False
        client.setsockopt(zmq.RCVHWM, 1)
        server.setsockopt(zmq.SNDBUF, 4_096)
        client.setsockopt(zmq.RCVBUF, 4_096)
        connect(client, bind(server, "tcp://127.0.0.1:*"))
        client.send(b"hello")
        peer, _ = server.recv_multipart()
        yield server, client, peer
    finally:
        for socket in (server, client):
            socket.close(linger=0)
        context.term()


def stuff(box: ReplyQueue, peer: bytes) -> int:
    """Send until the connection is full, and return how many replies were sent on their way."""
    count = 0
    while not len(box):
        box.send([[peer, count.to_bytes(4, "big"), bytes(8_000)]])
        count += 1
    return count


async def read(client: Socket, count: int) -> list[int]:
    """Read replies and return their numbers."""
    numbers = []
    for _ in range(count):
        await asyncio.to_thread(client.poll, PATIENCE_MS)
        numbers.append(int.from_bytes(client.recv_multipart(zmq.NOBLOCK)[0], "big"))
    return numbers


async def test_replies_to_a_slow_client_are_queued_and_delivered_in_order() -> None:
    with linked() as (server, client, peer):
        box = ReplyQueue(server)
        count = stuff(box, peer)
        assert count > REPLIES_QUEUED_MAX
        box.send([[peer, count.to_bytes(4, "big"), b""]])
        assert len(box) == 2
        numbers = []
        while len(box):
            numbers += await read(client, 1)
            box.flush()
        numbers += await read(client, count + 1 - len(numbers))
        assert numbers == list(range(count + 1))


async def test_large_replies_to_a_client_that_does_not_read_are_dropped() -> None:
    """A client that needs them asks again."""
    with linked() as (server, _, peer):
        box = ReplyQueue(server)
        stuff(box, peer)
        for _ in range(10):
            box.send([[peer, bytes(LARGE)]])
        assert len(box) == 1
        assert box.slow_clients == {peer}
        box.clear_slow_clients()
        assert not box.slow_clients


async def test_client_that_does_not_read_does_not_block_replies_to_others() -> None:
    with linked() as (server, _, deaf):
        other = server.context.socket(zmq.DEALER)
        try:
            connect(other, server.get_string(zmq.LAST_ENDPOINT).rstrip("\0"))
            other.send(b"hello")
            peer, _ = server.recv_multipart()
            box = ReplyQueue(server)
            stuff(box, deaf)
            box.send([[peer, b"to you"]])
            assert await asyncio.to_thread(other.poll, PATIENCE_MS)
            assert other.recv() == b"to you"
        finally:
            other.close(linger=0)


async def test_reply_queue_is_bounded_by_count_and_bytes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replying, "HELD_MAX", 20)
    with linked() as (server, _, peer):
        box = ReplyQueue(server)
        stuff(box, peer)
        box.send([[peer, b""] for _ in range(30)])
        assert len(box) == 20
        box.send([[peer, bytes(10_000)] for _ in range(30)])
        assert len(box) == 2


async def test_reply_to_a_disconnected_client_is_dropped() -> None:
    with linked() as (server, _, _):
        box = ReplyQueue(server)
        box.send([[b"nobody", b"hello"]])
        assert len(box) == 0


@pytest.mark.heavy
async def test_submitted_transactions_get_positions_and_survive_a_restart(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, served.client() as client:
        answers = await client.submit(payments(3))
        assert [answer.position for answer in answers] == [1, 2, 3]
    async with serving(tmp_path) as served, served.client() as client:
        assert (await client.info()).size == 4


@pytest.mark.heavy
async def test_a_port_in_use_is_refused_before_anything_is_served(tmp_path: Path) -> None:
    """The second server says so and leaves the first alone."""
    async with serving(tmp_path / "one") as served, served.client() as client:
        with pytest.raises(PortInUseError):
            async with serving(tmp_path / "two", endpoint=served.endpoint):
                pass
        assert (await client.info()).size == 1


@pytest.mark.heavy
async def test_oversized_message_is_dropped_and_the_ledger_is_unchanged(tmp_path: Path) -> None:
    """Its sender loses the connection. One with too many records gets an error reply."""
    async with serving(tmp_path) as served, served.client() as client:
        async with raw_socket(served.endpoint) as socket:
            socket.send_multipart(
                [encode(SubmitRecords(request=1)), bytes((RECORDS_MAX + 1) * RECORD_SIZE)]
            )
            answer = msgspec.msgpack.decode((await receive(socket))[0])
            assert answer["name"] == "TOO_MANY_RECORDS"
            socket.send_multipart([encode(SubmitRecords(request=2)), bytes(MESSAGE_SIZE_MAX + 1)])
            answer = await reported_again(socket, [encode(SubmitRecords(request=3)), b"short"])
            assert (answer["request"], answer["name"]) == (3, "RECORD_CUT_SHORT")
        assert (await client.info()).size == 1


async def reported_again(socket: Socket, message: list[bytes]) -> dict[str, Any]:
    """Send a message until it is answered: what is sent into a connection that breaks is lost."""
    loop = asyncio.get_running_loop()
    while True:
        socket.send_multipart(message)
        if await loop.run_in_executor(None, socket.poll, 200):
            answer: dict[str, Any] = msgspec.msgpack.decode(socket.recv_multipart()[0])
            return answer


@pytest.mark.heavy
async def test_index_is_written_to_disk_in_the_background_while_serving(tmp_path: Path) -> None:
    admission = AdmissionQueue(quantum=RECORDS_MAX)
    async with (
        serving(tmp_path, admission=admission) as served,
        served.client(timeout_s=30) as client,
    ):
        for start in range(0, RUN_RECORDS, RECORDS_MAX):
            answers = await client.submit(payments(RECORDS_MAX, first=start))
            assert answers[-1].verdict is Verdict.ACCEPTED
        first = await client.transaction(id_of(pay(ANN, BEN)))
        assert first is not None
        assert first.position == 1
        index = served.server._index
        await until(lambda: index.covered == RUN_RECORDS, "the index is filled")
    async with opened(tmp_path, HandClock()) as state:
        assert state.index.covered == RUN_RECORDS


async def test_log_write_failure_stops_the_server_without_a_reply(tmp_path: Path) -> None:
    async with opened(tmp_path, HandClock()) as state:
        node = await with_failing_log(state, tmp_path)
        server = Server(node, state.index, key_pair=NODE_PAIR)
        endpoint, _ = server.bind("tcp://127.0.0.1:*", "tcp://127.0.0.1:*")
        try:
            async with raw_socket(endpoint) as socket:
                socket.send_multipart([encode(SubmitRecords(request=1)), pay(ANN, BEN).tobytes()])
                with pytest.raises(LogWriteError):
                    await asyncio.wait_for(server.serve(), 10)
                assert not socket.poll(100)
        finally:
            server.close()


async def test_payments_do_not_wait_for_a_checkpoint(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The checkpoint is not published before it is saved."""
    is_saving, may_go_on = threading.Event(), threading.Event()
    save = CheckpointStore.save

    def save_slowly(self: CheckpointStore, notes: dict[CheckpointRole, Note]) -> None:
        if threading.current_thread() is not threading.main_thread():
            is_saving.set()
            assert may_go_on.wait(PATIENCE_S)
        save(self, notes)

    monkeypatch.setattr(CheckpointStore, "save", save_slowly)
    async with serving(tmp_path) as served, served.client() as client:
        try:
            [answer] = await client.submit(pay(ANN, BEN))
            assert answer.verdict is Verdict.ACCEPTED
            assert await asyncio.to_thread(is_saving.wait, PATIENCE_S)
            [answer] = await client.submit(pay(ANN, BEN, sequence=1))
            assert answer.verdict is Verdict.ACCEPTED
            assert served.node.evidence._notary.latest.size == 1
        finally:
            may_go_on.set()
        await until(lambda: served.node.evidence._notary.latest.size == 3)


async def test_a_checkpoint_that_cannot_be_saved_stops_the_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The error ends the server, and the checkpoint is never announced."""
    async with opened(tmp_path, HandClock()) as state:
        with notary_of(state, tmp_path) as notary:
            node = Node(
                state,
                admission=AdmissionQueue(),
                notary=notary,
                clock=HandClock(),
                random=Random(1),
            )
            server = Server(node, state.index, key_pair=NODE_PAIR)
            endpoint, _ = server.bind("tcp://127.0.0.1:*", "tcp://127.0.0.1:*")

            def fail(_self: CheckpointStore, _notes: object) -> None:
                raise LogWriteError("The disk is full.")

            monkeypatch.setattr(CheckpointStore, "save", fail)
            try:
                async with raw_socket(endpoint) as socket:
                    socket.send_multipart(
                        [encode(SubmitRecords(request=1)), pay(ANN, BEN).tobytes()]
                    )
                    with pytest.raises(LogWriteError, match="disk is full"):
                        await asyncio.wait_for(server.serve(), PATIENCE_S)
                assert notary.latest.size == 1
            finally:
                server.close()
