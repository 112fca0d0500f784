"""Single gRPC calls over TLS, one at a time, with just enough HTTP/2 and Protocol Buffers for etcd.

Every payment waits for such a call, and etcd's JSON gateway would double its cost. Headers of
replies are not decoded: a call has failed if its reply has no message.

`grpcio` would be a large dependency for four calls.
"""

import socket
import ssl
import struct
from collections import defaultdict
from typing import Any

from ledger_core import DamagedError

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

# Types of frames, see RFC 9113.
DATA = 0
HEADERS = 1
RST_STREAM = 3
SETTINGS = 4
PING = 6
GOAWAY = 7
WINDOW_UPDATE = 8

# Flags of frames.
END_STREAM = 1
ACK = 1
END_HEADERS = 4

STREAM_MAX = 2**31 - 1

_FRAME = struct.Struct(">BHBBI")
"""A frame's head: its length in three bytes, type, flags and stream."""

_MESSAGE = struct.Struct(">BI")
"""A message's head: whether it is compressed, and its length."""

# The only wire types of Protocol Buffers in etcd's messages.
VARINT = 0
BYTES = 2


def encode_fields(*fields: tuple[int, int | bytes]) -> bytes:
    """Return a message with some numbered fields. Its integers are not negative."""
    parts = []
    for number, value in fields:
        if isinstance(value, int):
            parts += [_varint(number << 3 | VARINT), _varint(value)]
        else:
            parts += [_varint(number << 3 | BYTES), _varint(len(value)), value]
    return b"".join(parts)


def decode_fields(message: bytes) -> defaultdict[int, list[Any]]:
    """Return the values of a message's fields by their numbers.

    Raises:
        DamagedError: The message is cut off, or has another wire type.
    """
    fields = defaultdict[int, list[Any]](list)
    place = 0
    while place < len(message):
        tag, place = _read_varint(message, place)
        number, place = _read_varint(message, place)
        if tag & 7 == VARINT:
            fields[tag >> 3].append(number)
        elif tag & 7 == BYTES and place + number <= len(message):
            fields[tag >> 3].append(message[place : place + number])
            place += number
        else:
            raise DamagedError("the message is malformed")
    return fields


def _varint(number: int) -> bytes:
    digits = bytearray()
    while number > 0x7F:
        digits.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes([*digits, number])


def _read_varint(message: bytes, start: int) -> tuple[int, int]:
    """Return an integer, and the place after it."""
    number = 0
    for count, digit in enumerate(message[start : start + 10]):
        number |= (digit & 0x7F) << 7 * count
        if digit <= 0x7F:
            return number, start + count + 1
    raise DamagedError("the message is malformed")


class GrpcLink:
    """A connection to a server on this machine. After any error, only `close` is allowed.

    Args:
        tls: Offers the protocol `h2`.

    Raises:
        OSError: The server cannot be reached.
    """

    def __init__(self, port: int, tls: ssl.SSLContext, *, timeout_s: float) -> None:
        with socket.create_connection(("127.0.0.1", port), timeout_s) as plain:
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._socket = tls.wrap_socket(plain, server_hostname="127.0.0.1")
        self._reader = self._socket.makefile("rb")
        self._unsent = PREFACE + _frame(SETTINGS, b"")
        self._stream = -1

    def call(self, method: str, request: bytes) -> bytes:
        """Return the reply to a small request.

        Raises:
            OSError: The server has not answered, or has refused the call.
        """
        self._stream += 2
        if self._stream > STREAM_MAX:
            raise ConnectionError("the connection is used up")
        headers = _frame(HEADERS, _headers(method), flags=END_HEADERS, stream=self._stream)
        message = _MESSAGE.pack(0, len(request)) + request
        data = _frame(DATA, message, flags=END_STREAM, stream=self._stream)
        self._socket.sendall(self._unsent + headers + data)
        self._unsent = b""

        reply = self._receive()
        if (
            len(reply) < _MESSAGE.size
            or _MESSAGE.unpack_from(reply)[1] != len(reply) - _MESSAGE.size
        ):
            raise ConnectionError("it has refused the call")
        self._unsent += _frame(WINDOW_UPDATE, len(reply).to_bytes(4, "big"))
        return reply[_MESSAGE.size :]

    def close(self) -> None:
        self._reader.close()
        self._socket.close()

    def _receive(self) -> bytes:
        """Return the data of the present stream, once it has ended."""
        data = b""
        while True:
            high, low, kind, flags, stream = _FRAME.unpack(self._read(_FRAME.size))
            content = self._read(high << 16 | low)
            if kind == GOAWAY or (kind == RST_STREAM and stream == self._stream):
                raise ConnectionError("it has ended the call")
            if kind in {SETTINGS, PING} and not flags & ACK:
                self._socket.sendall(_frame(kind, content if kind == PING else b"", flags=ACK))
            elif kind in {DATA, HEADERS} and stream == self._stream:
                data += content if kind == DATA else b""
                if flags & END_STREAM:
                    return data

    def _read(self, size: int) -> bytes:
        content = self._reader.read(size)
        if len(content) < size:
            raise ConnectionError("it has closed the connection")
        return content


def _frame(kind: int, content: bytes, *, flags: int = 0, stream: int = 0) -> bytes:
    return _FRAME.pack(0, len(content), kind, flags, stream) + content


def _headers(method: str) -> bytes:
    """Return a request's headers as literals of HPACK, each shorter than 127 bytes."""
    headers = {
        ":method": "POST",
        ":scheme": "https",
        ":path": method,
        ":authority": "127.0.0.1",
        "content-type": "application/grpc",
        "te": "trailers",
    }
    return "".join(
        f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items()
    ).encode("ascii")
