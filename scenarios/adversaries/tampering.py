"""Parts for agents that cheat: another wallet, or a transport that changes messages.

Changed messages are signed again with the owner's own key, because a liar can sign its lies.
Received messages can be observed, so that the liar knows when it is believed.
"""

import dataclasses
from collections.abc import Callable
from typing import Self

import msgspec

from ledger_core import KeyPair
from tangleway.negotiation import Body, Envelope, FrameError, seal, unseal
from tangleway.negotiation.messages import attach_ticket, detach_ticket
from tangleway.runtime import Connection, LedgerPort, Listener, Runtime, Transport, Wallet

Tamper = Callable[[Envelope], Body]
"""Returns the content to send for an outgoing message; unless the agent cheats, this is the
original."""

Watch = Callable[[Envelope], None]
"""Is called with each received message."""


def ignore(_: Envelope) -> None:
    """Ignore received messages."""


def tampered(runtime: Runtime, say: Tamper, *, receive: Watch = ignore) -> Runtime:
    """Return an agent's runtime with a transport that changes outgoing messages.

    Args:
        runtime: The agent's connections, journal and clock.
        say: Changes each outgoing message.
        receive: Is called with each received message.
    """
    transport = TamperingTransport(runtime.transport, runtime.key_pair, say=say, receive=receive)
    return dataclasses.replace(runtime, transport=transport)


def with_wallet(
    runtime: Runtime, wallet_type: type[Wallet], *, ledger: LedgerPort | None = None
) -> Runtime:
    """Return an agent's runtime with another wallet, and perhaps another connection to the node."""
    ledger = ledger or runtime.ledger
    wallet = wallet_type(
        runtime.key_pair,
        ledger,
        clock=runtime.clock,
        network_number=runtime.network_number,
    )
    return dataclasses.replace(runtime, ledger=ledger, wallet=wallet)


class _FrameTamperer:
    """Changes an agent's outgoing messages, and observes its incoming messages."""

    def __init__(self, key_pair: KeyPair, say: Tamper, receive: Watch) -> None:
        self._key_pair = key_pair
        self._say = say
        self._receive = receive

    def tamper_with(self, frame: bytes) -> bytes:
        """Return the frame to send instead of the original frame."""
        signed, ticket = detach_ticket(frame)
        try:
            envelope = unseal(signed)
        except FrameError:  # A question to a gate's queue is no message.
            return frame
        body = self._say(envelope)
        if body is envelope.body or envelope.sender != self._key_pair.public_key:
            return frame
        changed = seal(self._key_pair, msgspec.structs.replace(envelope, body=body))
        return attach_ticket(changed, ticket)

    def observe(self, frame: bytes) -> bytes:
        """Observe a received frame, and return it unchanged."""
        try:
            self._receive(unseal(detach_ticket(frame)[0]))
        except FrameError:
            return frame
        return frame


class TamperingListener:
    """A seller's listener that changes messages.

    Args:
        listener: The real listener.
        tamperer: Changes the frames.
    """

    def __init__(self, listener: Listener, tamperer: _FrameTamperer) -> None:
        self._listener = listener
        self._tamperer = tamperer

    @property
    def endpoint(self) -> str:
        """The address at which this listener accepts connections."""
        return self._listener.endpoint

    async def receive(self) -> tuple[bytes, bytes]:
        """Wait for the next frame, and return the sender's name and the frame."""
        peer, frame = await self._listener.receive()
        return peer, self._tamperer.observe(frame)

    async def send(self, peer: bytes, frame: bytes) -> None:
        """Send to a peer that has sent something before.

        Raises:
            FrameTooLargeError: The frame is over the limit.
        """
        await self._listener.send(peer, self._tamperer.tamper_with(frame))

    async def close(self) -> None:
        """Stop listening."""
        await self._listener.close()


class TamperingConnection:
    """A buyer's connection that changes messages.

    Args:
        connection: The real connection.
        tamperer: Changes the frames.
    """

    def __init__(self, connection: Connection, tamperer: _FrameTamperer) -> None:
        self._connection = connection
        self._tamperer = tamperer

    async def ready(self, timeout_s: float) -> None:
        """Wait until the seller has proved that it owns its key. [s]"""
        await self._connection.ready(timeout_s)

    async def send(self, frame: bytes) -> None:
        """Send to the seller."""
        await self._connection.send(self._tamperer.tamper_with(frame))

    async def receive(self) -> bytes:
        """Wait for the next frame and return it."""
        return self._tamperer.observe(await self._connection.receive())

    async def close(self) -> None:
        await self._connection.close()


class TamperingTransport:
    """A transport that changes messages.

    Args:
        transport: The real transport.
        key_pair: The owner's identity, which signs the changed messages.
        say: Changes each outgoing message.
        receive: Is called with each received message.
    """

    def __init__(
        self, transport: Transport, key_pair: KeyPair, *, say: Tamper, receive: Watch = ignore
    ) -> None:
        self._transport = transport
        self._tamperer = _FrameTamperer(key_pair, say, receive)

    def listen(self, endpoint: str, key_pair: KeyPair) -> TamperingListener:
        """Return a listener that changes messages."""
        return TamperingListener(self._transport.listen(endpoint, key_pair), self._tamperer)

    def connect(self, endpoint: str, server_key: bytes) -> TamperingConnection:
        """Return a connection that changes messages."""
        return TamperingConnection(self._transport.connect(endpoint, server_key), self._tamperer)

    async def close(self) -> None:
        """Close the real transport."""
        await self._transport.close()

    async def __aenter__(self) -> Self:
        """Return the transport, which is closed at the end of the block."""
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Close the transport."""
        await self.close()
