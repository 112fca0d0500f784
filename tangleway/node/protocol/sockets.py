"""The ZeroMQ sockets of the node and its clients: encrypted, with limited queues and keep-alive.

The encryption is CURVE. The key of the node's socket is derived from its Ed25519 identity, so a
client that knows the identity can be sure of the node. A client uses a new key for each connection,
unless it wants to be recognized by its own.

Sockets are read with `Readable`: the event loop watches the descriptor of a plain ZeroMQ socket,
which takes a third of the time that a future for each message would take.
"""

import asyncio
import select
import sys
from contextlib import suppress
from functools import cached_property
from random import SystemRandom
from typing import Self

import zmq

from ledger_core import KeyPair, curve_public_key
from tangleway.node.errors import EndpointError, PortInUseError
from tangleway.node.protocol.limits import MESSAGE_SIZE_MAX

Socket = zmq.Socket[bytes]
"""A ZeroMQ socket."""

CLOSE_WAIT_MS = 500
"""How long a stopping node waits for its last answers to be sent. [ms]"""

KEEP_ALIVE_EVERY_S = 2
"""How often TCP checks an idle connection. [s]

ZeroMQ's own heartbeats would do the same, but they can crash the process: libzmq 4.3.5 aborts with
`Assertion failed: !_io_error` if a heartbeat is due on a broken connection whose messages the
process has not yet read. An attacker could cause this by flooding a process and disconnecting."""

KEEP_ALIVE_MISSED_MAX = 3
"""Number of checks without an answer after which a connection is closed: enough to survive a short
pause."""

HANDSHAKE_PATIENCE_MS = 120_000
"""The time limit for the CURVE handshake, on both sides. When a node restarts, all its clients
start their handshakes at the same time, and most of them end only when the node has done the work
of all: a minute of a core for 65,000 clients. Clients that gave up earlier would repeat all their
work. A longer limit helps no attacker, who could also complete the handshake and stay connected.
[ms]"""

CONNECTING_MAX = 4_096
"""Maximum number of clients that may wait to be accepted, as many as Linux allows. ZeroMQ's default
of 100 is too small when all clients return after a node's restart: the kernel drops the others, and
they wait for seconds."""

CONNECT_MS = 1_500
"""The time limit for one attempt to connect. Without it, a client would notice too late that a node
is back: a machine that is off does not refuse a connection, and the kernel repeats its own attempts
up to a minute apart. [ms]"""

RECONNECT_FIRST_MS = 50
"""A client's first wait before it reconnects to a node that is offline; each further one takes
twice as long. As with the two limits below, a client adds up to as much again by chance. Otherwise
all clients of a node that has ended would always try at the same moment. [ms]"""

RECONNECT_LAST_MS = 1_000
"""Longest time between a client's attempts to reconnect, so that it is soon back after the node's
restart. [ms]"""

LOST_NODE_MS = 10_000
"""How long data to a node may remain unacknowledged before a client reconnects. A machine that
loses power closes no connection. Without this limit, the kernel repeats the data at ever longer
intervals, and the client notices only then that the machine is back. [ms]"""

STANDBY_LAST_MS = 250
"""A client's longest wait between two attempts if it knows several nodes. It is short, because
another node may take over at any moment, and the nodes that have not taken over refuse an attempt
at once. [ms]"""

QUEUED_MAX = 1_000
"""Maximum number of messages that ZeroMQ queues for a client's connection. Further messages wait at
their sender."""

REQUESTS_QUEUED_MAX = 16
"""Maximum number of requests that ZeroMQ queues for one connection of a node; further requests wait
in the kernel and at their sender. ZeroMQ has no limit for all connections together, so a busy node
holds this many for each of them. It refills a queue while the node reads it."""

REPLIES_QUEUED_MAX = 64
"""Maximum number of replies that ZeroMQ queues for one connection that reads slowly (see
`tangleway.node.server`)."""

SLOW_CLIENT_TIMEOUT_MS = 10_000
"""A client that receives nothing for this long, although data is waiting, is disconnected. [ms]"""

EVENTS_QUEUED_MAX = 64
"""Maximum number of events that ZeroMQ queues for one subscriber: enough for several seconds on a
busy node. They take at most 64 MiB, however many subscribers are slow, since all queues share them.
A slower subscriber loses events, and detects this by the gaps in their numbers."""

PORT_MAX = 65_535
"""The highest TCP port."""

# ZeroMQ's constants as plain numbers: with PyZMQ's names, each check of a socket takes twice as
# long.
_EVENTS = int(zmq.EVENTS)
_IN = int(zmq.POLLIN)

_NOW = int(zmq.NOBLOCK)
_MORE = int(zmq.NOBLOCK) | int(zmq.SNDMORE)

_QUEUED_MAX: dict[int, int] = {zmq.PUB: EVENTS_QUEUED_MAX, zmq.SUB: EVENTS_QUEUED_MAX}


def server_socket(
    context: "zmq.Context[Socket]", kind: zmq.SocketType, *, key_pair: KeyPair
) -> Socket:
    """Create a socket to which clients can connect.

    Args:
        context: The ZeroMQ context.
        kind: `zmq.ROUTER` or `zmq.PUB`.
        key_pair: The node's identity.
    """
    socket = _create_socket(context, kind, linger_ms=CLOSE_WAIT_MS)
    if kind == zmq.ROUTER:
        socket.setsockopt(zmq.RCVHWM, REQUESTS_QUEUED_MAX)
        socket.setsockopt(zmq.SNDHWM, REPLIES_QUEUED_MAX)
        socket.setsockopt(zmq.ROUTER_MANDATORY, 1)  # to notice when a connection's queue is full
        socket.setsockopt(zmq.TCP_MAXRT, SLOW_CLIENT_TIMEOUT_MS)
    socket.setsockopt(zmq.BACKLOG, CONNECTING_MAX)
    socket.curve_server = True
    socket.curve_secretkey = key_pair.curve_secret_key()
    socket.curve_publickey = curve_public_key(key_pair.public_key)
    socket.setsockopt(zmq.MAXMSGSIZE, MESSAGE_SIZE_MAX)
    return socket


def client_socket(
    context: "zmq.Context[Socket]",
    kind: zmq.SocketType,
    *,
    node_key: bytes,
    key_pair: KeyPair | None = None,
) -> Socket:
    """Create a socket that connects to a node.

    Args:
        context: The ZeroMQ context.
        kind: `zmq.DEALER` or `zmq.SUB`.
        node_key: The node's Ed25519 public key, 32 bytes.
        key_pair: The client's key pair; None creates a new one.

    Raises:
        KeyFormatError: The node's key is invalid.
    """
    server_key = curve_public_key(node_key)
    identity = key_pair or KeyPair.generate()
    socket = _create_socket(context, kind, linger_ms=0)
    socket.curve_serverkey = server_key
    socket.curve_secretkey = identity.curve_secret_key()
    socket.curve_publickey = curve_public_key(identity.public_key)
    socket.setsockopt(zmq.RECONNECT_IVL, _with_jitter(RECONNECT_FIRST_MS))
    socket.setsockopt(zmq.RECONNECT_IVL_MAX, _with_jitter(RECONNECT_LAST_MS))
    socket.setsockopt(zmq.CONNECT_TIMEOUT, CONNECT_MS)
    if sys.platform != "win32":  # Windows gives up early by itself, and Wine refuses the option.
        socket.setsockopt(zmq.TCP_MAXRT, LOST_NODE_MS)
    return socket


def bind(socket: Socket, endpoint: str) -> str:
    """Bind a socket and return its real address, with the port number.

    Args:
        endpoint: The address to bind; port ``*`` selects a free port.

    Raises:
        PortInUseError: Another program uses the port.
        EndpointError: This machine does not have this address.
    """
    _check_port_and_set_ipv6(socket, endpoint)
    try:
        socket.bind(endpoint)
    except zmq.ZMQError as error:
        if error.errno == zmq.EADDRINUSE:
            raise PortInUseError(
                f"{endpoint} is in use; stop the process that listens there or choose another port."
            ) from error
        raise EndpointError(
            f"{endpoint} cannot be used as an address ({_error_text(error)}); name an address of "
            "this machine, like tcp://127.0.0.1:5600."
        ) from error
    return socket.get_string(zmq.LAST_ENDPOINT).rstrip("\0")


def connect(socket: Socket, endpoint: str) -> None:
    """Connect a socket to a node, which may still be offline.

    Args:
        endpoint: The node's address. Several addresses, separated by commas, mean nodes that take
            over from each other. Each connection gets its own thread if the context has enough of
            them, because the look-up of a host name can block a thread for long.

    Raises:
        EndpointError: An address is invalid.
    """
    addresses = endpoints_of(endpoint)
    if len(addresses) > 1:
        socket.setsockopt(zmq.RECONNECT_IVL_MAX, _with_jitter(STANDBY_LAST_MS))
    for number, address in enumerate(addresses):
        _check_port_and_set_ipv6(socket, address)
        if len(addresses) > 1:
            socket.setsockopt(zmq.AFFINITY, 1 << number % socket.context.get(zmq.IO_THREADS))
        try:
            socket.connect(address)
        except zmq.ZMQError as error:
            raise EndpointError(
                f"{address} is not an endpoint ({_error_text(error)}); write it like "
                "tcp://127.0.0.1:5600."
            ) from error


def reconnect(socket: Socket, endpoint: str) -> None:
    """Replace a socket's connections by new ones; messages that wait in them are dropped.

    Args:
        endpoint: What was passed to `connect`.
    """
    for address in endpoints_of(endpoint):
        with suppress(zmq.ZMQError):  # ZeroMQ gives up an address after a failed handshake.
            socket.disconnect(address)
    connect(socket, endpoint)


def endpoints_of(text: str) -> list[str]:
    """Split a text into addresses, which are separated by commas.

    Args:
        text: One or several addresses.
    """
    return [endpoint.strip() for endpoint in text.split(",")]


def send(socket: Socket, frames: list[bytes]) -> None:
    """Send a message without waiting, four times as fast as `send_multipart`.

    Args:
        frames: The message, with at least one frame.

    Raises:
        zmq.Again: The socket's queue is full.
    """
    for frame in frames[:-1]:
        socket.send(frame, _MORE)
    socket.send(frames[-1], _NOW)


def receive(socket: Socket) -> tuple[list[bytes], zmq.Frame]:
    """Receive a message of several frames without waiting, faster than `recv_multipart`.

    Returns:
        The message, and its last frame with ZeroMQ's facts about the connection.

    Raises:
        zmq.Again: No message is waiting.
    """
    message = [socket.recv(_NOW)]  # at a ROUTER socket, the connection's identity
    while True:
        frame = socket.recv(_NOW, copy=False)
        message.append(frame.bytes)
        if not frame.more:
            return message, frame


def has_message(socket: Socket) -> bool:
    """Return whether a message is waiting; twice as fast as a failed attempt to receive one."""
    return bool(int(socket.get(_EVENTS)) & _IN)


class Readable:
    """Waits until a socket has something to receive.

    Args:
        socket: The socket; closing this object does not close it.
    """

    def __init__(self, socket: Socket) -> None:
        self._socket = socket
        self._descriptor = int(socket.getsockopt(zmq.FD))
        self._woken = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(self._descriptor, self._woken.set)

    async def wait(self) -> None:
        """Wait until there may be something to receive, or until `wake` is called."""
        if has_message(self._socket):
            # checked each time: the descriptor only signals changes, and sending consumes these
            # signals.
            return
        await self._woken.wait()
        self._woken.clear()

    def block(self, wait_ms: int) -> None:
        """Stop the thread, with its event loop, until there may be something to receive.

        Args:
            wait_ms: The longest wait; `wake` does not end it. [ms]
        """
        if not has_message(self._socket):
            self._poller.poll(wait_ms)

    @cached_property
    def _poller(self) -> "select.poll":
        """Watches the descriptor. Only nodes create it: clients also run on Windows, without it."""
        poller = select.poll()
        poller.register(self._descriptor, select.POLLIN)
        return poller

    def wake(self) -> None:
        """End a wait."""
        self._woken.set()

    def close(self) -> None:
        """Stop watching the socket."""
        self._loop.remove_reader(self._descriptor)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *reason: object) -> None:
        self.close()


def _check_port_and_set_ipv6(socket: Socket, endpoint: str) -> None:
    """Check the port, because ZeroMQ does not, and enable IPv6 if the address needs it.

    Raises:
        EndpointError: The port is invalid; ZeroMQ would silently use another one.
    """
    port = endpoint.rpartition(":")[2]
    if port.isdigit() and int(port) > PORT_MAX:
        raise EndpointError(f"{endpoint} has no port; write one from 1 to {PORT_MAX}, or *.")
    socket.setsockopt(zmq.IPV6, int("[" in endpoint))


def _with_jitter(wait_ms: int) -> int:
    """Return this wait, extended by up to as much again by chance. [ms]"""
    return wait_ms + SystemRandom().randrange(wait_ms)


def _error_text(error: zmq.ZMQError) -> str:
    return zmq.strerror(error.errno or zmq.EINVAL)


def _create_socket(
    context: "zmq.Context[Socket]", kind: zmq.SocketType, *, linger_ms: int
) -> Socket:
    socket = context.socket(kind)
    queued_max = _QUEUED_MAX.get(kind, QUEUED_MAX)
    for option, value in (
        (zmq.LINGER, linger_ms),
        (zmq.SNDHWM, queued_max),
        (zmq.RCVHWM, queued_max),
        (zmq.HANDSHAKE_IVL, HANDSHAKE_PATIENCE_MS),
        (zmq.TCP_KEEPALIVE, 1),
        (zmq.TCP_KEEPALIVE_IDLE, KEEP_ALIVE_EVERY_S),
        (zmq.TCP_KEEPALIVE_INTVL, KEEP_ALIVE_EVERY_S),
        (zmq.TCP_KEEPALIVE_CNT, KEEP_ALIVE_MISSED_MAX),
    ):
        socket.setsockopt(option, value)
    return socket
