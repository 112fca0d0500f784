"""Single rounds of the server's loop: when it sleeps, waits for a crowd, and trims its heap."""

from collections.abc import AsyncIterator
from contextlib import closing
from itertools import count, cycle
from pathlib import Path
from unittest.mock import Mock

import pytest
import zmq

from tangleway.node.process import HeapTrimTimer
from tangleway.node.protocol import AskInfo, Readable, encode
from tangleway.node.server import server as serving
from tangleway.node.server.server import CROWD, Server
from tests.support.node.street import ANN, BEN, NODE_PAIR, pay, request, running
from tests.support.patience import PATIENCE_S

FRAME = {"User-Id": "00" * 32}
"""What the server reads from a message's last frame: the key of its connection."""


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[Server]:
    """Return a server that does not listen, and whose loop the test drives."""
    async with running(tmp_path) as node:
        with closing(Server(node, Mock(behind=0), key_pair=NODE_PAIR)) as unbound:
            yield unbound
            if unbound._saving_checkpoint:  # As `serve` does, before the database is closed.
                await unbound._saving_checkpoint


async def test_server_does_not_sleep_while_a_query_is_queued(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = server._node
    monkeypatch.setattr(node, "answer", list)  # the round has no time for the question
    node.queries._left_us = 0
    assert node.receive([b"peer", encode(AskInfo(request=1))]) is None
    readable = Mock(Readable)

    await server._work_then_wait(readable)

    readable.block.assert_not_called()
    readable.wait.assert_not_called()


async def test_heap_trim_check_runs_only_with_the_periodic_metrics(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    """That is once a second: at shorter intervals, a busy node would seem idle."""
    tick = Mock()
    monkeypatch.setattr(HeapTrimTimer, "return_if_calm", tick)

    server._metrics_due = True
    await server._do_upkeep()
    assert tick.call_count == 1

    await server._do_upkeep()
    assert tick.call_count == 1


@pytest.mark.parametrize(
    ("peers", "connections", "received"),
    [([b"site"], 2, 9), ([b"site", b"site", b"car"], 2, 3), ([b"site", b"car"], CROWD + 1, 9)],
)
async def test_server_reads_more_messages_per_batch_with_one_sender_or_very_many_connections(
    server: Server,
    monkeypatch: pytest.MonkeyPatch,
    peers: list[bytes],
    connections: int,
    received: int,
) -> None:
    monkeypatch.setattr(server, "_connections", range(connections))
    payment = request([pay(ANN, BEN)])[1:]
    receive = Mock(side_effect=cycle([([peer, *payment], FRAME) for peer in peers]))
    monkeypatch.setattr(serving, "has_message", Mock(return_value=True))
    monkeypatch.setattr(serving, "receive", receive)
    monkeypatch.setattr(serving, "RECEIVED_MAX", 9)
    monkeypatch.setattr(serving, "RECEIVE_S", 0.0)
    monkeypatch.setattr(serving, "RECEIVE_MAX_S", PATIENCE_S)

    server._receive()

    assert receive.call_count == received


async def test_message_stream_is_received_without_polling_before_each_message(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    message = [b"site", *request([pay(ANN, BEN)])[1:]], FRAME
    has_message, receive = Mock(return_value=True), Mock(side_effect=[*[message] * 20, zmq.Again])
    monkeypatch.setattr(serving, "has_message", has_message)
    monkeypatch.setattr(serving, "receive", receive)
    monkeypatch.setattr(serving, "RECEIVE_MAX_S", PATIENCE_S)

    assert server._receive()

    assert (has_message.call_count, receive.call_count) == (serving.CHECKED_RECEIVES, 21)


async def test_server_keeps_receiving_after_a_slow_query_and_queues_the_following_ones(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each takes longer than the time allowed for receiving."""
    question = encode(AskInfo(request=1))
    messages = (([b"%d" % number, question], FRAME) for number in count())
    monkeypatch.setattr(serving, "has_message", Mock(return_value=True))
    monkeypatch.setattr(serving, "receive", Mock(side_effect=messages))
    monkeypatch.setattr(serving, "time", Mock(perf_counter=count(step=0.0006).__next__))
    monkeypatch.setattr(server, "_replies", Mock())
    server._node.queries._clock = count(step=2_000).__next__

    server._receive()

    assert server._node.has_questions
