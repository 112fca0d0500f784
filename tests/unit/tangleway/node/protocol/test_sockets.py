"""Sockets: encrypted, bounded, and named when they can not be had.

A process that does not read outlives whoever floods it and is killed.

libzmq 4.3.5 ends the whole process (`Assertion failed: !_io_error`) when its own heartbeat falls
due on a connection that broke off while nobody took messages from it. So our sockets use TCP's
keep-alive instead.
"""

import asyncio
import subprocess
import sys
from collections.abc import Iterator

import pytest
import zmq

from ledger_core import KeyFormatError, KeyPair
from tangleway.basics.connections import ZERO_COPY_RECV, copy_small_messages
from tangleway.node.errors import EndpointError, PortInUseError
from tangleway.node.protocol.limits import MESSAGE_SIZE_MAX
from tangleway.node.protocol.sockets import (
    EVENTS_QUEUED_MAX,
    RECONNECT_LAST_MS,
    REPLIES_QUEUED_MAX,
    Readable,
    Socket,
    bind,
    client_socket,
    connect,
    has_message,
    receive,
    send,
    server_socket,
)
from tests.support.patience import PATIENCE_S

PAIR = KeyPair.from_seed(bytes([8]) * 32)


class Ends:
    """Sockets of both sides, all of which end with the test."""

    def __init__(self) -> None:
        self._context: zmq.Context[Socket] = zmq.Context()
        self._sockets: list[Socket] = []

    def router(self) -> Socket:
        """Return a socket that takes requests."""
        return self._kept(server_socket(self._context, zmq.ROUTER, key_pair=PAIR))

    def publisher(self) -> Socket:
        """Return a socket that publishes."""
        return self._kept(server_socket(self._context, zmq.PUB, key_pair=PAIR))

    def dealer(self) -> Socket:
        """Return a socket that asks."""
        return self._kept(client_socket(self._context, zmq.DEALER, node_key=PAIR.public_key))

    def connected(self) -> tuple[Socket, Socket]:
        """Return both ends of a connection."""
        router, dealer = self.router(), self.dealer()
        connect(dealer, bind(router, "tcp://127.0.0.1:*"))
        return router, dealer

    def close(self) -> None:
        """End them all."""
        for socket in self._sockets:
            socket.close(linger=0)
        self._context.term()

    def _kept(self, socket: Socket) -> Socket:
        self._sockets.append(socket)
        return socket


@pytest.fixture
def ends() -> Iterator[Ends]:
    """Give sockets that end with the test."""
    ends = Ends()
    yield ends
    ends.close()


def test_binding_a_wildcard_port_returns_the_actual_endpoint(ends: Ends) -> None:
    endpoint = bind(ends.router(), "tcp://127.0.0.1:*")
    assert endpoint.startswith("tcp://127.0.0.1:")
    assert int(endpoint.rpartition(":")[2]) > 0


def test_binding_a_used_port_raises_port_in_use_error(ends: Ends) -> None:
    endpoint = bind(ends.router(), "tcp://127.0.0.1:*")
    with pytest.raises(PortInUseError, match="is in use; stop"):
        bind(ends.publisher(), endpoint)


@pytest.mark.parametrize(
    "endpoint", ["somewhere", "tcp://no.such.host.invalid:1", "tcp://127.0.0.1:99999"]
)
def test_binding_an_invalid_endpoint_raises_endpoint_error(ends: Ends, endpoint: str) -> None:
    """Port numbers must not wrap around."""
    with pytest.raises(EndpointError, match=endpoint):
        bind(ends.router(), endpoint)


@pytest.mark.parametrize("endpoint", ["somewhere", "tcp://127.0.0.1", "tcp://127.0.0.1:70000"])
def test_connecting_to_an_invalid_endpoint_raises_endpoint_error(ends: Ends, endpoint: str) -> None:
    with pytest.raises(EndpointError, match=endpoint):
        connect(ends.dealer(), endpoint)


def test_malformed_node_key_raises_key_format_error() -> None:
    with zmq.Context() as context, pytest.raises(KeyFormatError):
        client_socket(context, zmq.DEALER, node_key=b"short")


def test_sockets_have_queue_size_linger_and_keep_alive_options_set(ends: Ends) -> None:
    router = ends.router()
    publisher = ends.publisher()
    client = ends.dealer()
    assert router.getsockopt(zmq.MAXMSGSIZE) == MESSAGE_SIZE_MAX
    assert router.getsockopt(zmq.SNDHWM) == REPLIES_QUEUED_MAX
    assert publisher.getsockopt(zmq.SNDHWM) == EVENTS_QUEUED_MAX
    for socket in (router, publisher, client):
        assert socket.getsockopt(zmq.TCP_KEEPALIVE) == 1
        assert socket.getsockopt(zmq.TCP_KEEPALIVE_IDLE) == 2
        assert socket.getsockopt(zmq.HEARTBEAT_IVL) == 0, "see KEEP_ALIVE_EVERY_S"
    assert (client.getsockopt(zmq.LINGER), router.getsockopt(zmq.LINGER)) == (0, 500)


def test_clients_reconnect_at_different_moments(ends: Ends) -> None:
    """A node's clients must not all reconnect at once."""
    intervals = {ends.dealer().getsockopt(zmq.RECONNECT_IVL_MAX) for _ in range(20)}
    assert len(intervals) > 1
    assert all(RECONNECT_LAST_MS <= each < 2 * RECONNECT_LAST_MS for each in intervals)


async def test_wait_returns_when_a_message_arrives(ends: Ends) -> None:
    server, client = ends.connected()
    with Readable(server) as readable:
        waiting = asyncio.create_task(readable.wait())
        send(client, [b"one", b"two"])
        await asyncio.wait_for(waiting, 5)
        while not int(server.getsockopt(zmq.EVENTS)) & zmq.POLLIN:
            await readable.wait()
        assert server.recv_multipart(zmq.NOBLOCK)[1:] == [b"one", b"two"]


async def test_wait_returns_at_once_if_a_message_is_already_queued(ends: Ends) -> None:
    """The file descriptor does not signal such a message."""
    server, client = ends.connected()
    send(client, [b"one"])
    assert server.poll(5_000)
    with Readable(server) as readable:
        await asyncio.wait_for(readable.wait(), 5)


async def test_blocking_wait_ends_on_a_message_or_a_timeout(ends: Ends) -> None:
    """Also for a message that was already queued, which the descriptor does not signal."""
    server, client = ends.connected()
    with Readable(server) as readable:
        readable.block(1)
        assert not has_message(server)

        send(client, [b"one"])
        while not has_message(server):
            readable.block(3_600_000)
        readable.block(3_600_000)
        assert receive(server)[0][1:] == [b"one"]


async def test_wake_ends_a_pending_wait(ends: Ends) -> None:
    server, _ = ends.connected()
    with Readable(server) as readable:
        waiting = asyncio.create_task(readable.wait())
        await asyncio.sleep(0)
        readable.wake()
        await asyncio.wait_for(waiting, 5)


FLOOD = """
import zmq
from ledger_core import KeyPair
from tangleway.node.protocol import bind, server_socket

server = server_socket(zmq.Context(), zmq.PUB, key_pair=KeyPair.from_seed(bytes(32)))
print(bind(server, "tcp://127.0.0.1:*"), flush=True)
while True:
    server.send(bytes(4_096))
    server.poll(1)
"""

DEAF = """
import sys, time, zmq
from ledger_core import KeyPair
from tangleway.node.protocol import client_socket, connect

client = client_socket(zmq.Context(), zmq.SUB, node_key=KeyPair.from_seed(bytes(32)).public_key)
client.setsockopt(zmq.SUBSCRIBE, b"")
connect(client, sys.argv[1])
assert client.poll(20_000), "the first message comes"
time.sleep(2)  # more comes than is kept
print("full", flush=True)
sys.stdin.readline()
time.sleep(6)  # two heartbeats of what sockets used to have, and more
print("alive", flush=True)
"""


def started(program: str, *words: str) -> "subprocess.Popen[str]":
    """Start a program of these."""
    return subprocess.Popen(
        [sys.executable, "-c", program, *words],
        text=True,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )


@pytest.mark.heavy
def test_client_with_full_buffers_does_not_crash_when_its_server_is_killed() -> None:
    with started(FLOOD) as server:
        assert server.stdout is not None
        endpoint = server.stdout.readline().strip()
        with started(DEAF, endpoint) as deaf:
            try:
                assert deaf.stdout is not None
                assert deaf.stdout.readline() == "full\n"
                server.kill()
                out, errors = deaf.communicate("gone\n", timeout=40)
            finally:
                deaf.kill()
                server.kill()
    assert (deaf.returncode, out, errors) == (0, "alive\n", "")


def test_a_message_is_received_whole_and_without_waiting(ends: Ends) -> None:
    router, dealer = ends.connected()
    send(dealer, [b"header", b"", b"records"])
    send(dealer, [b"next"])
    for sent in ([b"header", b"", b"records"], [b"next"]):
        assert router.poll(PATIENCE_S * 1_000)
        assert receive(router)[0][1:] == sent
    with pytest.raises(zmq.Again):
        receive(router)


def test_installed_libzmq_allows_turning_off_zero_copy_receive() -> None:
    """The option is a draft, and its loss would be silent."""
    with zmq.Context() as context:
        assert context.get(ZERO_COPY_RECV) == 1
        copy_small_messages(context)
        assert context.get(ZERO_COPY_RECV) == 0
