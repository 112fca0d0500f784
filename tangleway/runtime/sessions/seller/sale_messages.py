"""The messages of a sale: the queue for the buyer's, and the connections for the answers."""

import asyncio
from collections import deque
from collections.abc import Iterator

from tangleway.negotiation import (
    DialogueState,
    Envelope,
    Instant,
    SellerDialogue,
    Send,
    Stop,
)
from tangleway.runtime.clock import Clock
from tangleway.runtime.links import Listener

ARRIVALS_MAX = 32
"""Maximum number of waiting messages from one partner; normally there are two or three."""


class Arrivals:
    """A limited queue of messages, without duplicates."""

    def __init__(self) -> None:
        self._waiting: deque[tuple[Envelope, bytes]] = deque()
        self._has_message = asyncio.Event()
        self._delayed_stop: asyncio.Queue[tuple[Envelope, bytes]] = asyncio.Queue(1)

    def __contains__(self, envelope: Envelope) -> bool:
        """Return whether a message with this number is waiting."""
        return any(waiting.number == envelope.number for waiting, _ in self._waiting)

    def put(self, envelope: Envelope, frame: bytes) -> None:
        """Add a message, unless it is already waiting or the queue is full."""
        if envelope in self or len(self._waiting) >= ARRIVALS_MAX:
            return
        if self._waiting and isinstance(envelope.body, Stop) and self._delayed_stop.empty():
            self._delayed_stop.put_nowait((envelope, frame))
        self._waiting.append((envelope, frame))
        self._has_message.set()

    async def delayed_stop(self) -> tuple[Envelope, bytes]:
        """Wait until a stop is added behind other messages, and return it."""
        return await self._delayed_stop.get()

    async def first(self) -> tuple[Envelope, bytes]:
        """Wait until there is a message.

        Return the oldest one, without removing it from the queue.
        """
        while not self._waiting:
            self._has_message.clear()
            await self._has_message.wait()
        return self._waiting[0]

    def drop_first(self) -> None:
        """Remove the oldest message."""
        self._waiting.popleft()


PEERS_MAX = 3
"""Maximum number of connections to which an answer is sent, if several claim to belong to the
buyer."""


class Peers:
    """The connections to which one dialogue's answers are sent.

    An attacker that has read a frame can send it again over another connection. Only the buyer can
    send a message that is newer than all earlier ones, so the answer to such a message goes only to
    its own connection. If the latest message arrives again over another connection, the sender may
    be the buyer or an attacker. So the answer goes to both connections.

    Args:
        memory: The dialogue's state; it contains the latest connection.
    """

    def __init__(self, memory: DialogueState) -> None:
        self._memory = memory
        self._doubtful_connections: tuple[bytes, ...] = ()

    def note(self, number: int, peer: bytes) -> None:
        """Store the connection over which a message has arrived.

        Args:
            number: The message's number.
            peer: The connection.
        """
        memory = self._memory
        connections = tuple(self)
        if number > memory.heard:
            memory.peer = peer
            self._doubtful_connections = ()
        elif number == memory.heard and peer not in connections:
            memory.peer = peer
            self._doubtful_connections = connections[: PEERS_MAX - 1]

    def __iter__(self) -> Iterator[bytes]:
        """Yield the connections, the latest first."""
        yield from (peer for peer in (self._memory.peer, *self._doubtful_connections) if peer)


class LastWord:
    """Answers a buyer that has not received the end of its dialogue.

    It replaces a `SellerSession` that has ended, because a seller keeps many and this needs less
    memory.

    Args:
        peers: The buyer's connections.
        listener: The socket.
        clock: Real time.
    """

    def __init__(
        self, dialogue: SellerDialogue, peers: Peers, listener: Listener, clock: Clock
    ) -> None:
        self.memory = dialogue.memory
        """The dialogue's state."""
        self._dialogue = dialogue
        self._peers = peers
        self._listener = listener
        self._clock = clock

    async def receive_from_peer(self, envelope: Envelope, _frame: bytes, *, peer: bytes) -> None:
        """Send the closing message again if the buyer has apparently not received it.

        Args:
            envelope: A message from the buyer that shows this.
            peer: The connection from which it came.
        """
        self._peers.note(envelope.number, peer)
        now = Instant(self._clock.now_us(), self._clock.story_s())
        for command in self._dialogue.receive(envelope, now):
            if isinstance(command, Send):
                for each in self._peers:
                    await self._listener.send(each, command.frame)
