"""One publisher with many subscribers, without a broker: PUB and SUB of ZeroMQ, always with CURVE.

Topics are the same as with a broker. Each message has two frames: the topic and the payload. ZeroMQ
sends it to all subscribers, but slow subscribers lose some messages.

The *kept* messages are repeated for new subscribers. So that the others do not receive them again,
each new subscriber also subscribes to a name of its own, and gets the kept messages under this
name. A subscriber that receives nothing asks for them under a second name, as a sign of life.
"""

import asyncio
import hashlib
from collections.abc import Callable
from contextlib import suppress
from typing import Self

import zmq
from zmq.utils.monitor import parse_monitor_message

from ledger_core import KeyPair
from tangleway.basics.connections import allow_sockets, allowed_files
from tangleway.basics.silence import SilenceWatch
from tangleway.node.client import end_context, is_address
from tangleway.runtime.clock import pass_turns
from tangleway.runtime.errors import EndpointError, EndpointInUseError
from tangleway.runtime.links.link import Receiver, matches
from tangleway.runtime.links.transport import check_endpoint
from tangleway.runtime.links.zmq_transport import (
    limit_connections,
    limit_queues,
    listen_at,
    prepare_to_connect,
)

PAYLOAD_SIZE_MAX = 256 * 1_024
"""Maximum size of a payload. This is enough for a batch on a data channel, or for its keys for a
thousand subscribers. [bytes]"""

TOPIC_SIZE_MAX = 1_024
"""Maximum length of a topic. [bytes]"""

TOPICS_MAX = 1_024
"""Maximum number of topics whose callbacks are cached, to find them faster."""

QUEUE_FRAMES_MAX = 1_024
"""Maximum number of messages that wait for one subscriber. This is enough for a few seconds of
measurements."""

AT_ONCE = 64
"""Maximum number of messages that are processed before other tasks can run."""

LEAVE_MS = 1_000
"""How long the last messages may take to be sent. [ms]"""

_NOW, _MORE, _EVENTS, _IN = (
    int(each) for each in (zmq.DONTWAIT, zmq.RCVMORE, zmq.EVENTS, zmq.POLLIN)
)
"""ZeroMQ's constants as plain numbers: with PyZMQ's names, each check of a socket takes twice as
long."""

_WELCOME = b"welcome "
"""Prefix of the subscription topic with which a client requests the retained messages."""

_WELCOME_SIZE = len(_WELCOME) + 32


class _SocketReader:
    """Processes all messages of a socket when they arrive, without waiting or polling.

    ZeroMQ reports new messages only if no others were waiting. So all waiting messages must be read
    each time. The socket must also be checked for new messages after every other use, such as
    sending.

    Args:
        receive: Reads one message from it, without waiting.
    """

    def __init__(self, socket: "zmq.Socket[bytes]", receive: Callable[[], None]) -> None:
        self._socket = socket
        self._receive = receive
        self._loop = asyncio.get_running_loop()
        self._is_scheduled = False
        self._is_over = False
        self._loop.add_reader(socket.fileno(), self.read_waiting)
        self.read_waiting()

    def read_waiting(self) -> None:
        """Process the messages; if there are many, let other tasks run in between."""
        self._is_scheduled = False
        if self._is_over:
            return
        for _ in range(AT_ONCE):
            try:
                self._receive()
            except zmq.Again:
                return
            if self._is_empty():
                return
        if not self._is_scheduled:
            self._is_scheduled = True
            self._loop.call_soon(self.read_waiting)

    def _is_empty(self) -> bool:
        """Return whether no message is left; twice as fast as trying to read one."""
        return self._is_over or not int(self._socket.get(_EVENTS)) & _IN

    def end(self) -> None:
        """Stop processing; call this before the socket is closed."""
        self._is_over = True
        self._loop.remove_reader(self._socket.fileno())


def _read_remaining_frames(socket: "zmq.Socket[bytes]") -> list[bytes]:
    frames = []
    while socket.get(_MORE):
        frames.append(socket.recv(_NOW))
    return frames


def _new_socket(context: "zmq.Context[zmq.Socket[bytes]]", kind: int) -> "zmq.Socket[bytes]":
    """Return a socket that detects broken connections and limits its queue."""
    socket = context.socket(kind)
    socket.linger = LEAVE_MS
    limit_queues(socket, frames_max=QUEUE_FRAMES_MAX)
    return socket


class ZmqPublisher:
    """Publishes to all connected subscribers; a context manager.

    Args:
        endpoint: The publisher's endpoint; `*` as the port means any free one.
        key_pair: The identity that subscribers expect.

    Raises:
        EndpointInUseError: Another program uses the address.
        EndpointError: This machine does not have the address.
    """

    def __init__(self, endpoint: str, key_pair: KeyPair) -> None:
        check_endpoint(endpoint, any_port=True)
        self._context = zmq.Context()
        self._socket = _new_socket(self._context, zmq.XPUB)
        self._socket.maxmsgsize = TOPIC_SIZE_MAX
        self._retained: dict[str, bytes] = {}
        self._last_published: tuple[str, bytes] | None = None
        """The message just sent, so that `retain` right after `publish` does not send it twice."""
        self._reader: _SocketReader | None = None
        self._connections = limit_connections()
        try:
            real_endpoint = listen_at(self._socket, endpoint, key_pair)
        except (EndpointError, EndpointInUseError):
            self._context.term()
            raise
        self.endpoint = real_endpoint
        """Its endpoint for subscribers, with the real port."""

    def retain(self, topic: str, payload: bytes) -> None:
        """Publish a message and keep it for later subscribers; an empty one (`b""`) deletes it."""
        self._retained[topic] = payload
        if not payload:
            del self._retained[topic]
        last_published, self._last_published = self._last_published, None
        if last_published != (topic, payload):  # otherwise all subscribers have just received it
            self.publish(topic, payload)

    def publish(self, topic: str, payload: bytes) -> None:
        """Publish a message that is not retained, so only current subscribers receive it."""
        self._last_published = topic, payload
        self._send([topic.encode(), payload])
        if self._reader is not None:  # Sending can hide new subscriptions: see `_SocketReader`.
            self._reader.read_waiting()

    async def flush(self) -> None:
        """Give ZeroMQ time to send the published messages.

        Call this while publishing many messages, so that none is dropped.
        """
        await pass_turns(1)

    def _send(self, frames: list[bytes]) -> None:
        self._socket.send_multipart(frames, zmq.DONTWAIT)  # dropped if the queue is full

    def _handle_subscription(self) -> None:
        """Read a subscription; if it asks for the kept messages, send them to its subscriber."""
        subscription, *_ = self._socket.recv_multipart(_NOW)
        # ZeroMQ's first byte is 1 for a new subscription, and 0 for one that has ended.
        is_new = subscription[:1] == b"\1"
        name = subscription[1:]
        if is_new and len(name) == _WELCOME_SIZE and name.startswith(_WELCOME):
            for topic, payload in self._retained.items():
                self._send([name, topic.encode(), payload])

    async def __aenter__(self) -> Self:
        """Accept subscribers."""
        self._reader = _SocketReader(self._socket, self._handle_subscription)
        self._connections.watch(self._socket)
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Wait briefly until the last messages are sent, and free the port."""
        assert self._reader is not None, "the block was never entered"
        self._reader.end()
        self._connections.release(self._socket)
        self._socket.close()
        await asyncio.to_thread(self._context.term)


class ZmqSubscriber:
    """Receives the messages of one `ZmqPublisher`, and reconnects forever; a context manager.

    Args:
        endpoint: The publisher's endpoint.
        server_key: The publisher's Ed25519 public key, which proves its identity.

    Raises:
        EndpointError: The endpoint is invalid.
    """

    def __init__(self, endpoint: str, server_key: bytes) -> None:
        check_endpoint(endpoint)
        self._endpoint = endpoint
        self._own_context = None if is_address(endpoint) else zmq.Context()
        # All other messages of a process arrive through one thread; hundreds of threads would wake
        # each other.
        context = self._own_context or zmq.Context.instance()
        if self._own_context is None:
            allow_sockets(context, allowed_files())
        socket = _new_socket(context, zmq.SUB)
        self._socket = socket
        socket.maxmsgsize = PAYLOAD_SIZE_MAX
        self._name_seed = hashlib.sha256(prepare_to_connect(socket, endpoint, server_key))
        self._name = self._new_name()
        self._probe_name = b""
        self._silence: SilenceWatch | None = None
        self._subscriptions: list[tuple[str, Receiver]] = []
        self._callbacks: dict[bytes, tuple[str, tuple[Receiver, ...]]] = {}
        """A cache by encoded topic: the topic as a text, and the callbacks that match it."""
        self._readers: list[_SocketReader] = []
        self._monitor: zmq.Socket[bytes] | None = None
        self._is_request_planned = False
        self.is_up = False
        """Whether the publisher is connected."""

    def listen(self, topics: str, receive: Receiver) -> None:
        """Subscribe to retained and future messages."""
        self._subscriptions.append((topics, receive))
        self._callbacks.clear()
        # ZeroMQ only filters by prefix; `matches` checks the part from the first wildcard on.
        self._socket.subscribe(topics.partition("+")[0].encode())
        if not self._is_request_planned:
            self._is_request_planned = True
            asyncio.get_running_loop().call_soon(self._request_retained)

    def _request_retained(self) -> None:
        """Ask for the retained messages, once for all subscriptions made in a turn of the loop."""
        self._is_request_planned = False
        if not self._socket.closed:  # The publisher only sees a subscription that is new.
            self._socket.unsubscribe(self._name)
            self._socket.subscribe(self._name)

    def _new_name(self) -> bytes:
        self._name_seed.update(b"next")
        return _WELCOME + self._name_seed.hexdigest()[:32].encode()

    def _probe(self) -> None:
        if self._probe_name:
            self._socket.unsubscribe(self._probe_name)
        self._probe_name = self._new_name()
        self._socket.subscribe(self._probe_name)
        self._readers[0].read_waiting()

    def _replace(self) -> None:
        """Replace a silent connection. The new one brings the retained messages again."""
        self.is_up = False
        with suppress(zmq.ZMQError):  # ZeroMQ gives up an address after a failed handshake.
            self._socket.disconnect(self._endpoint)
        # The publisher may still have the old connection, and only sees subscriptions that are new.
        self._socket.unsubscribe(self._name)
        self._name = self._new_name()
        self._socket.subscribe(self._name)
        self._socket.connect(self._endpoint)
        self._readers[0].read_waiting()

    def _receive(self) -> None:
        """Process a message."""
        topic = self._socket.recv(_NOW)
        if self._silence is not None:
            self._silence.record_message()
        if topic not in self._callbacks:
            self._process_new_topic([topic, *_read_remaining_frames(self._socket)])
            return
        payload = self._socket.recv(_NOW)
        name, receivers = self._callbacks[topic]
        for receive in receivers:
            receive(name, payload)

    def _process_new_topic(self, frames: list[bytes]) -> None:
        """Process the first message on a topic, or a message that the publisher has retained.

        A retained message starts with an additional frame, which contains this subscriber's name.
        """
        if len(frames) == 3 and frames[0] == self._name:
            frames = frames[1:]
        if len(frames) != 2:
            return
        topic, payload = frames
        name = topic.decode(errors="replace")
        receivers = tuple(
            receive for topics, receive in self._subscriptions if matches(topics, name)
        )
        if len(self._callbacks) == TOPICS_MAX:
            self._callbacks.clear()
        self._callbacks[topic] = name, receivers
        for receive in receivers:
            receive(name, payload)

    def _update_is_up(self) -> None:
        """Record whether the publisher is connected."""
        assert self._monitor is not None, "the monitor is open while it is read"
        event = parse_monitor_message(self._monitor.recv_multipart(_NOW))["event"]
        self.is_up = event == zmq.Event.HANDSHAKE_SUCCEEDED

    async def __aenter__(self) -> Self:
        """Start to connect to the publisher, without waiting for it."""
        events = zmq.Event.HANDSHAKE_SUCCEEDED | zmq.Event.DISCONNECTED
        self._monitor = self._socket.get_monitor_socket(events)
        try:
            self._socket.connect(self._endpoint)
        except zmq.ZMQError as error:
            self._close()
            raise EndpointError(
                f"cannot connect to {self._endpoint!r}: {error.strerror}: write tcp://host:port"
            ) from error
        self._readers = [
            _SocketReader(self._socket, self._receive),
            _SocketReader(self._monitor, self._update_is_up),
        ]
        self._silence = SilenceWatch(self._replace, probe=self._probe)
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Stop receiving."""
        if self._silence is not None:
            self._silence.close()
        for reader in self._readers:
            reader.end()
        self._close()

    def _close(self) -> None:
        self._socket.disable_monitor()
        if self._monitor is not None:
            self._monitor.close()
        self._socket.close(linger=0)
        if self._own_context is not None:
            end_context(self._own_context, self._endpoint)
