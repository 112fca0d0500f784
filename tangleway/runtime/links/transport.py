"""The interface for messages between agents: a seller listens, buyers connect.

Every transport gives these guarantees, which one test suite checks for all:

- A frame arrives complete and encrypted at the owner of the expected key, or not at all. It may be
  lost or, after a reconnection, late; if an answer is needed, it must be sent again.
- `send` never waits, and never fails because the other side is offline.
- A connection keeps its peer name at the listener when it is interrupted and restored.
- Frames larger than `FRAME_SIZE_MAX` are never accepted.
"""

import re
from collections.abc import Callable, Iterable
from typing import Protocol, Self

from ledger_core import KeyPair
from tangleway.basics.python_versions import runtime_checkable
from tangleway.runtime.errors import EndpointError, FrameTooLargeError

FRAME_SIZE_MAX = 64 * 1024
"""Maximum size of a frame. A negotiation message has a few kilobytes, so a larger frame is an
attack or a mistake. [bytes]"""

_ENDPOINT = re.compile(
    r"tcp://([A-Za-z0-9_.-]{1,253}|\[[0-9A-Fa-f:.]{2,45}\]):(\*|[1-9][0-9]{0,4})"
)


def check_endpoint(endpoint: str, *, any_port: bool = False) -> None:
    """Check that a text is an endpoint. Endpoints in adverts may come from anybody.

    Args:
        endpoint: `tcp://host:port`.
        any_port: Whether the port may be `*`, for any free port.

    Raises:
        EndpointError: The text is not an endpoint.
    """
    found = _ENDPOINT.fullmatch(endpoint)
    port = found.group(2) if found else ""
    if found is None or (port == "*" and not any_port) or (port != "*" and int(port) > 65_535):
        raise EndpointError(f"{endpoint!r} is not an endpoint: write tcp://host:port")


def check_size(frame: bytes) -> None:
    """Check that a frame is not too large.

    Args:
        frame: The frame to send.

    Raises:
        FrameTooLargeError: The frame is over the limit.
    """
    if len(frame) > FRAME_SIZE_MAX:
        raise FrameTooLargeError(
            f"cannot send a message of {len(frame)} bytes: keep it under {FRAME_SIZE_MAX}"
        )


class Listener(Protocol):
    """A seller's listening socket, for many buyers."""

    @property
    def endpoint(self) -> str:
        """The listener's endpoint, with the real port, for the advert."""

    async def receive(self) -> tuple[bytes, bytes]:
        """Wait for the next frame; return its sender's name and the frame.

        Raises:
            ConnectionClosedError: The listener was closed in the meantime.
        """

    async def send(self, peer: bytes, frame: bytes) -> None:
        """Send to a known peer; if it has disconnected, do nothing.

        Args:
            peer: The name from `receive`.

        Raises:
            FrameTooLargeError: The frame is over the limit.
            ConnectionClosedError: The listener is closed.
        """

    async def close(self) -> None:
        """Stop listening; calling it again changes nothing."""


@runtime_checkable
class SupportsSparing(Protocol):
    """A listener that closes connections if there are too many, and can spare some."""

    def spare(self, peers: Callable[[], Iterable[bytes]]) -> None:
        """Close the connections that `peers` returns last; they have something at stake."""


@runtime_checkable
class SupportsAddresses(Protocol):
    """A listener that knows where frames come from, so that network addresses can take turns."""

    def address_of(self, peer: bytes) -> str:
        """Return the network of the peer whose frame was received last; empty if it is unknown."""


class Connection(Protocol):
    """A buyer's connection to one seller. It reconnects by itself until it is closed."""

    async def ready(self, timeout_s: float) -> None:
        """Wait until the seller has proved that it owns its key.

        Args:
            timeout_s: The longest wait. [s]

        Raises:
            PeerUnreachableError: The seller is offline, or has another key.
            ConnectionClosedError: The connection was closed in the meantime.
        """

    async def send(self, frame: bytes) -> None:
        """Send a frame; before the connection is made, frames wait in a limited queue.

        Raises:
            FrameTooLargeError: The frame is over the limit.
            ConnectionClosedError: The connection is closed.
        """

    async def receive(self) -> bytes:
        """Wait for the next frame.

        Raises:
            ConnectionClosedError: The connection was closed in the meantime.
        """

    async def close(self) -> None:
        """Close the connection; calling it again changes nothing."""


class Transport(Protocol):
    """Creates listeners and connections, and closes them all together."""

    def listen(self, endpoint: str, key_pair: KeyPair) -> Listener:
        """Open an endpoint for incoming connections, which are encrypted with an identity's key.

        Args:
            endpoint: The endpoint; `*` as the port means any free one.
            key_pair: The identity that peers expect.

        Raises:
            EndpointInUseError: Another program uses the address.
            EndpointError: The endpoint is invalid, or this machine does not have the address.
        """

    def connect(self, endpoint: str, server_key: bytes) -> Connection:
        """Return a connection to the seller that owns a public key.

        Each connection creates a key pair of its own, so that sellers cannot recognise a buyer by
        it.

        Args:
            endpoint: The seller's endpoint.
            server_key: The seller's Ed25519 public key.

        Raises:
            EndpointError: The endpoint is invalid.
        """

    async def close(self) -> None:
        """Close all listeners and connections; calling it again changes nothing."""

    async def __aenter__(self) -> Self:
        """Return the transport, to be closed at the end of the block."""

    async def __aexit__(self, *reason: object) -> None:
        """Close the transport."""
