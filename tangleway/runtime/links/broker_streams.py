"""Adds limits to amqtt's connections: the size of packets, the version of MQTT, silent clients."""

import asyncio
import re
from collections.abc import Iterator
from contextlib import contextmanager

from amqtt.adapters import StreamReaderAdapter, StreamWriterAdapter
from amqtt.errors import NoDataError

OTHER_VERSION = re.compile(rb"\x10[\x80-\xff]{0,3}[\x00-\x7f]\x00\x04MQTT[^\x04]")
"""The start of a CONNECT packet that is not MQTT 3.1.1: type, length, protocol name and level."""

HEAD_SIZE_MAX = 12
"""The length of the longest such start. [bytes]"""

VERSION_REFUSAL = b"\x20\x02\x00\x01"
"""The CONNACK packet that means "unacceptable protocol version"."""


class LimitedReader(StreamReaderAdapter):  # type: ignore[misc]  # amqtt has no types
    """Closes a connection before it reads a packet that is too large, or of another version.

    amqtt checks the version only after it has read the whole CONNECT packet as MQTT 3.1.1. If one
    of MQTT 5 has a password, amqtt misreads its length, and waits for bytes that never come.

    Args:
        reader: Reads from the client.
        writer: Writes to the client.
        size_max: The largest packet. [bytes]
    """

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, size_max: int
    ) -> None:
        super().__init__(reader)
        self._writer = writer
        self._head = b""
        self._size_max = size_max
        self._peeked = bytearray()
        self._is_peeking = False

    @contextmanager
    def peeking(self) -> Iterator[None]:
        """Keep what is read during a block, so that the same reads return it again."""
        self._is_peeking = True
        try:
            yield
        finally:
            self._is_peeking = False

    async def read(self, n: int = -1) -> bytes:
        """Return `n` bytes; none if the client has disconnected or wants to send too much."""
        if self._peeked and not self._is_peeking:
            data = bytes(self._peeked[:n])
            del self._peeked[:n]
            return data

        if n > self._size_max:
            self._writer.transport.abort()  # amqtt would read the packet's rest as further packets.
            return b""

        data = bytes(await super().read(n))
        if len(self._head) < HEAD_SIZE_MAX:
            self._head += data[:HEAD_SIZE_MAX]
            if OTHER_VERSION.match(self._head):
                self._writer.write(VERSION_REFUSAL)
                raise NoDataError("the client does not use MQTT 3.1.1")
        if self._is_peeking:
            self._peeked += data
        return data


class WelcomingWriter(StreamWriterAdapter):  # type: ignore[misc]  # amqtt has no types
    """Detects whether the broker has answered the client yet.

    Args:
        writer: Writes to the client.
    """

    def __init__(self, writer: asyncio.StreamWriter) -> None:
        super().__init__(writer)
        self._transport = writer.transport
        self._has_answered = False

    def write(self, data: bytes) -> None:
        """Send data; the first data is the answer to the client's connection."""
        self._has_answered = True
        super().write(data)

    def give_up(self) -> None:
        """Disconnect a client that has not identified itself in time."""
        if not self._has_answered:
            self._transport.abort()
