"""A transport within one process, for tests and simulations.

All agents share a `MemoryNetwork`; each has its own `MemoryTransport`. Frames arrive at once; to
simulate delays, losses and repetitions, override `MemoryNetwork.carry`.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Generic, Self, TypeVar

from ledger_core import KeyPair
from tangleway.basics.python_versions import time_limit
from tangleway.runtime.errors import (
    ConnectionClosedError,
    EndpointInUseError,
    PeerUnreachableError,
)
from tangleway.runtime.links.transport import check_endpoint, check_size

QUEUE_FRAMES_MAX = 1_000
"""Maximum number of frames that wait for one reader; more are dropped, as on a real socket."""

_FIRST_PORT = 49_152

_ItemT = TypeVar("_ItemT")


class _Inbox(Generic[_ItemT]):
    """A queue of limited size for one reader. It can be closed."""

    def __init__(self, owner: str) -> None:
        self._owner = owner
        self._items: deque[_ItemT] = deque()
        self._has_changed = asyncio.Event()
        self.is_closed = False

    def put(self, item: _ItemT) -> None:
        """Add an item, or drop it if the queue is full."""
        if len(self._items) < QUEUE_FRAMES_MAX and not self.is_closed:
            self._items.append(item)
            self._has_changed.set()

    async def get(self) -> _ItemT:
        """Wait for an item."""
        while True:
            self.check_open()
            if self._items:
                return self._items.popleft()
            self._has_changed.clear()
            await self._has_changed.wait()

    def check_open(self) -> None:
        """Raise an error if the queue is closed."""
        if self.is_closed:
            raise ConnectionClosedError(f"{self._owner} was closed; open another one")

    def close(self) -> None:
        """Close the queue."""
        self.is_closed = True
        self._has_changed.set()


class MemoryNetwork:
    """The listeners and connections of one simulated network."""

    def __init__(self) -> None:
        self.listeners: dict[str, MemoryListener] = {}
        """All listeners by endpoint."""
        self.connections: dict[bytes, MemoryConnection] = {}
        """All connections by peer name."""
        self._port = _FIRST_PORT
        self._peers = 0
        self.changed = asyncio.Event()
        """An event that is set when a listener starts or a connection ends. A new event replaces it
        then."""

    def carry(
        self,
        deliver: Callable[[], None],
        *,
        source: str,
        target: str,
    ) -> None:
        """Deliver one frame; subclasses may delay, repeat or drop it.

        Args:
            deliver: Delivers the frame; calling it again repeats the frame.
            source: The sender: an endpoint, or a peer's name in hexadecimal.
            target: The receiver, in the same form.
        """
        deliver()

    def free_endpoint(self, endpoint: str) -> str:
        """Return an endpoint; if its port is `*`, replace that with a free one.

        Args:
            endpoint: The requested endpoint, `tcp://host:port` or `tcp://host:*`.
        """
        if not endpoint.endswith(":*"):
            return endpoint
        while True:
            self._port += 1
            if (free := f"{endpoint[:-1]}{self._port}") not in self.listeners:
                return free

    def next_peer(self) -> bytes:
        """Return a new, unique peer name."""
        self._peers += 1
        return self._peers.to_bytes(8, "big")

    def announce(self) -> None:
        """Wake all tasks that wait for a new listener or the end of a connection."""
        self.changed.set()
        self.changed = asyncio.Event()


class MemoryListener:
    """A seller's listener on a `MemoryNetwork`; created by `MemoryTransport.listen`.

    Args:
        network: The shared network.
        endpoint: The listener's address.
        public_key: The listener's key, which buyers must know to connect.
    """

    def __init__(self, network: MemoryNetwork, endpoint: str, public_key: bytes) -> None:
        self._network = network
        self.endpoint = endpoint
        self.public_key = public_key
        self._inbox: _Inbox[tuple[bytes, bytes]] = _Inbox(f"the listener at {endpoint}")

    async def receive(self) -> tuple[bytes, bytes]:
        """Wait for the next frame; return its sender's name and the frame."""
        return await self._inbox.get()

    async def send(self, peer: bytes, frame: bytes) -> None:
        """Send to a known peer; if it has disconnected, do nothing."""
        self._inbox.check_open()
        check_size(frame)

        def deliver() -> None:
            connection = self._network.connections.get(peer)
            if connection is not None and connection.is_linked_to(self):
                connection.inbox.put(frame)

        self._network.carry(deliver, source=self.endpoint, target=peer.hex())

    def receive_from_peer(self, peer: bytes, frame: bytes) -> None:
        """Process a frame from the network.

        Args:
            peer: The sender's name.
        """
        self._inbox.put((peer, frame))

    @property
    def is_closed(self) -> bool:
        return self._inbox.is_closed

    async def close(self) -> None:
        """Stop listening; calling it again changes nothing."""
        if self._network.listeners.get(self.endpoint) is self:
            del self._network.listeners[self.endpoint]
        self._inbox.close()


class MemoryConnection:
    """A buyer's connection on a `MemoryNetwork`; created by `MemoryTransport.connect`.

    Args:
        network: The shared network.
        endpoint: The seller's address.
        server_key: The seller's public key.
    """

    def __init__(self, network: MemoryNetwork, endpoint: str, server_key: bytes) -> None:
        self._network = network
        self._endpoint = endpoint
        self._server_key = server_key
        self._peer = network.next_peer()
        self.inbox: _Inbox[bytes] = _Inbox(f"the connection to {endpoint}")
        """The frames that have arrived for the buyer."""
        network.connections[self._peer] = self

    @property
    def name(self) -> str:
        """This connection's name in the network."""
        return self._peer.hex()

    def is_linked_to(self, listener: MemoryListener) -> bool:
        """Return whether this connection belongs to a listener."""
        return (listener.endpoint, listener.public_key) == (self._endpoint, self._server_key)

    async def ready(self, timeout_s: float) -> None:
        """Wait until the seller has proved that it owns its key."""
        try:
            async with time_limit(timeout_s):
                while self._find_listener() is None:
                    self.inbox.check_open()
                    await self._network.changed.wait()
        except TimeoutError as error:
            raise PeerUnreachableError(
                f"{self._endpoint} did not prove the expected key within {timeout_s:g} s: check"
                " that it runs, and its key"
            ) from error

    async def send(self, frame: bytes) -> None:
        """Send to the seller, if it listens."""
        self.inbox.check_open()
        check_size(frame)

        def deliver() -> None:
            listener = self._find_listener()
            if listener is not None:
                listener.receive_from_peer(self._peer, frame)

        self._network.carry(deliver, source=self.name, target=self._endpoint)

    async def receive(self) -> bytes:
        """Wait for the next frame."""
        return await self.inbox.get()

    @property
    def is_closed(self) -> bool:
        return self.inbox.is_closed

    async def close(self) -> None:
        """Close the connection; calling it again changes nothing."""
        self._network.connections.pop(self._peer, None)
        self.inbox.close()
        self._network.announce()

    def _find_listener(self) -> MemoryListener | None:
        """Return the listener if it has the expected key."""
        listener = self._network.listeners.get(self._endpoint)
        return listener if listener is not None and self.is_linked_to(listener) else None


class MemoryTransport:
    """A transport within one process.

    Args:
        network: The network that all agents' transports share.
    """

    def __init__(self, network: MemoryNetwork) -> None:
        self._network = network
        self._open: list[MemoryListener | MemoryConnection] = []

    def listen(self, endpoint: str, key_pair: KeyPair) -> MemoryListener:
        """Return a listener that uses an identity's key."""
        check_endpoint(endpoint, any_port=True)
        endpoint = self._network.free_endpoint(endpoint)
        if endpoint in self._network.listeners:
            raise EndpointInUseError(
                f"{endpoint} is in use: stop the program that listens there, or choose another port"
            )
        listener = MemoryListener(self._network, endpoint, key_pair.public_key)
        self._network.listeners[endpoint] = listener
        self._network.announce()
        self._remember(listener)
        return listener

    def connect(self, endpoint: str, server_key: bytes) -> MemoryConnection:
        """Return a connection to the seller that owns a public key."""
        check_endpoint(endpoint)
        connection = MemoryConnection(self._network, endpoint, server_key)
        self._remember(connection)
        return connection

    def _remember(self, end: MemoryListener | MemoryConnection) -> None:
        """Add a new socket to those that are closed with the transport.

        Drop sockets that are already closed.
        """
        self._open = [each for each in self._open if not each.is_closed]
        self._open.append(end)

    async def close(self) -> None:
        """Close all listeners and connections; calling it again changes nothing."""
        while self._open:
            await self._open.pop().close()

    async def __aenter__(self) -> Self:
        """Return the transport, to be closed at the end of the block."""
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Close the transport."""
        await self.close()
