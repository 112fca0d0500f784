"""Single rounds of the server's loop: when it sleeps, waits for a crowd, and trims its heap."""

from collections.abc import AsyncIterator
from contextlib import closing
from itertools import count, cycle
from pathlib import Path
from unittest.mock import Mock

import pytest
import zmq

from tangleway.node.process import HeapTrimTimer
from tangleway.node.protocol import AskInfo, AskLog, AskTips, Readable, encode
from tangleway.node.server import admission, server as serving
from tangleway.node.server.server import BACKLOG_MAX, CROWD, NEXT_REQUEST_MS, Server
from tests.patience import PATIENCE_S
from tests.unit.tangleway.node.street import ANN, BEN, NODE_PAIR, pay, request, running

FRAME = {"User-Id": "00" * 32}
"""What the server reads from a message's last frame: the key of its connection."""


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[Server]:
    """Return a server that does not listen, and whose loop the test drives."""
    async with running(tmp_path) as node:
        with closing(Server(node, Mock(behind=0), key_pair=NODE_PAIR)) as unbound:
            yield unbound


@pytest.mark.parametrize(
    ("question", "sleeps_ms"),
    [(AskLog(request=1, first=0), [NEXT_REQUEST_MS]), (AskInfo(request=1), [])],
    ids=["resting log reader", "customer"],
)
async def test_the_server_sleeps_only_if_no_waiting_question_can_be_answered(
    server: Server,
    monkeypatch: pytest.MonkeyPatch,
    question: AskLog | AskInfo,
    sleeps_ms: list[int],
) -> None:
    node = server._node
    monkeypatch.setattr(node, "answer", list)  # the round has no time for the question
    node.queries._left_us = 0
    node.queries._log_rest_us = range(2**62)
    assert node.receive([b"peer", encode(question)]) is None
    readable = Mock(Readable)

    await server._work_then_wait(readable)

    assert [call.args[0] for call in readable.block.call_args_list] == sleeps_ms
    readable.wait.assert_not_called()


async def test_the_trim_timer_runs_once_a_second(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It runs with the metrics: at shorter intervals, a busy node would seem calm."""
    tick = Mock()
    monkeypatch.setattr(HeapTrimTimer, "return_if_calm", tick)

    server._metrics_due = True
    await server._do_upkeep()
    assert tick.call_count == 1

    await server._do_upkeep()
    assert tick.call_count == 1


@pytest.mark.parametrize(
    ("connections", "has_paused", "is_each_received"),
    [
        pytest.param(CROWD + 1, False, True, id="crowd with a backlog"),
        pytest.param(CROWD + 1, True, False, id="crowd that has paused"),
        pytest.param(CROWD, False, False, id="no crowd"),
    ],
)
async def test_a_batch_waits_for_each_connection_only_behind_a_crowds_backlog(
    server: Server,
    monkeypatch: pytest.MonkeyPatch,
    connections: int,
    has_paused: bool,
    is_each_received: bool,
) -> None:
    payment = request([pay(ANN, BEN)])[1:]
    messages = [([b"%d" % number, *payment], FRAME) for number in range(connections)]
    has_message, receive = Mock(return_value=True), Mock(side_effect=cycle(messages))
    monkeypatch.setattr(serving, "has_message", has_message)
    monkeypatch.setattr(serving, "receive", receive)
    monkeypatch.setattr(serving, "RECEIVED_MAX", BACKLOG_MAX)
    monkeypatch.setattr(serving, "RECEIVE_S", PATIENCE_S)  # only the count ends a round
    monkeypatch.setattr(serving, "RECEIVE_MAX_S", PATIENCE_S)
    monkeypatch.setattr(serving, "BACKLOG_MAX_S", PATIENCE_S)
    monkeypatch.setattr(server, "_connections", range(connections))

    server._receive()
    assert receive.call_count == BACKLOG_MAX, "the first batch never waits"

    if has_paused:
        has_message.return_value = False
        server._receive()
        has_message.return_value = True
    server._receive()

    # The round through all connections ends with the first one that comes again.
    assert receive.call_count - 2 * BACKLOG_MAX == (connections + 1 if is_each_received else 0)


async def test_a_short_backlog_counts_once_it_is_old(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Between slow batches, only a few messages are received."""
    message = [b"car", *request([pay(ANN, BEN)])[1:]], FRAME
    monkeypatch.setattr(serving, "has_message", Mock(return_value=True))
    monkeypatch.setattr(serving, "receive", Mock(return_value=message))
    monkeypatch.setattr(serving, "RECEIVED_MAX", 3)
    monkeypatch.setattr(serving, "RECEIVE_S", PATIENCE_S)
    monkeypatch.setattr(serving, "RECEIVE_MAX_S", PATIENCE_S)
    monkeypatch.setattr(serving, "BACKLOG_MAX_S", PATIENCE_S)
    monkeypatch.setattr(server, "_connections", range(CROWD + 1))

    server._receive()
    assert not server._is_behind_a_crowd
    server._backlog_since_s -= PATIENCE_S
    server._receive()
    assert server._is_behind_a_crowd


@pytest.mark.parametrize(
    ("peers", "connections", "received"),
    [([b"site"], 2, 9), ([b"site", b"site", b"car"], 2, 3), ([b"site", b"car"], CROWD + 1, 9)],
)
async def test_a_batch_waits_for_more_messages_of_one_connection_or_of_a_crowd(
    server: Server,
    monkeypatch: pytest.MonkeyPatch,
    peers: list[bytes],
    connections: int,
    received: int,
) -> None:
    monkeypatch.setattr(server, "_connections", range(connections))
    monkeypatch.setattr(serving, "BACKLOG_MAX_S", PATIENCE_S)
    payment = request([pay(ANN, BEN)])[1:]
    receive = Mock(side_effect=cycle([([peer, *payment], FRAME) for peer in peers]))
    monkeypatch.setattr(serving, "has_message", Mock(return_value=True))
    monkeypatch.setattr(serving, "receive", receive)
    monkeypatch.setattr(serving, "RECEIVED_MAX", 9)
    monkeypatch.setattr(serving, "RECEIVE_S", 0.0)
    monkeypatch.setattr(serving, "RECEIVE_MAX_S", PATIENCE_S)

    server._receive()

    assert receive.call_count == received


async def test_a_stream_of_messages_is_received_without_asking_for_each(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    message = [b"site", *request([pay(ANN, BEN)])[1:]], FRAME
    has_message, receive = Mock(return_value=True), Mock(side_effect=[*[message] * 20, zmq.Again])
    monkeypatch.setattr(serving, "has_message", has_message)
    monkeypatch.setattr(serving, "receive", receive)
    monkeypatch.setattr(serving, "RECEIVE_MAX_S", PATIENCE_S)

    assert server._receive()

    assert (has_message.call_count, receive.call_count) == (serving.CHECKED_RECEIVES, 21)
    assert server._backlog == 0


async def test_slow_questions_get_into_lanes(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each takes longer than the time for receiving. One in each round would never be queued."""
    question = encode(AskInfo(request=1))
    messages = (([b"%d" % number, question], FRAME) for number in count())
    monkeypatch.setattr(serving, "has_message", Mock(return_value=True))
    monkeypatch.setattr(serving, "receive", Mock(side_effect=messages))
    monkeypatch.setattr(serving, "time", Mock(perf_counter=count(step=0.0006).__next__))
    monkeypatch.setattr(server, "_replies", Mock())
    server._node.queries._clock = count(step=2_000).__next__

    server._receive()

    assert server._node.has_questions


@pytest.mark.parametrize(("connections", "is_first"), [(CROWD + 1, True), (CROWD, False)])
async def test_questions_go_before_a_batch_while_a_crowds_records_pile_up(
    server: Server, monkeypatch: pytest.MonkeyPatch, connections: int, is_first: bool
) -> None:
    node, answered = server._node, []
    monkeypatch.setattr(server, "_connections", range(connections))
    monkeypatch.setattr(server, "_replies", Mock(send=answered.extend))
    monkeypatch.setattr(node._admission, "_batch_size", lambda: 1)
    monkeypatch.setattr(serving, "BACKLOG_MAX_S", PATIENCE_S)
    node.receive([b"crowd", *request([pay(ANN, BEN)] * 2)[1:]])
    await server._work_then_wait(Mock(Readable))
    assert server._is_behind_a_crowd == is_first

    node.queries._left_us = 0
    node.receive([b"car", encode(AskInfo(request=1))])
    await server._work_then_wait(Mock(Readable))

    assert [each[0] for each in answered] == (
        [b"car", b"crowd"] if is_first else [b"crowd", b"car"]
    )
    assert not server._is_behind_a_crowd


@pytest.mark.parametrize(
    ("lanes", "is_refused", "is_asked", "rests"),
    [
        pytest.param(5, True, True, True, id="crowd with refused records"),
        pytest.param(5, False, True, False, id="crowd with good records"),
        pytest.param(5, True, False, False, id="nobody asks"),
        pytest.param(2, True, True, False, id="few lanes"),
    ],
)
async def test_a_node_takes_time_for_questions_after_a_crowds_refused_records(
    server, monkeypatch, lanes, is_refused, is_asked, rests
) -> None:
    node, receive = server._node, Mock(return_value=False)
    monkeypatch.setattr(admission, "ANSWERED_LANES_MAX", 2)
    monkeypatch.setattr(node._admission, "_batch_size", lambda: 1)
    monkeypatch.setattr(node, "_clock", count(node._clock() + 10_000).__next__)
    monkeypatch.setattr(serving, "time", Mock(perf_counter=count(step=0.001).__next__))
    monkeypatch.setattr(server, "_connections", range(CROWD + 1))
    monkeypatch.setattr(server, "_receive", receive)

    payment = request([pay(ANN, BEN, amount=10**17 if is_refused else 1)])[1:]
    for lane in range(lanes):
        node.receive([b"%d" % lane, *payment])
    if is_asked:
        node.receive([b"car", encode(AskTips(request=1))])
    await server._work_then_wait(Mock(Readable))

    assert node.counts.batches == 1
    assert (receive.call_count > 1) == rests
