"""The format of a reader's request for missed slices, and of the page that answers it.

A request is not signed: a page for a reader's key is encrypted, so only that reader can use it.
"""

import struct
from dataclasses import dataclass
from typing import NamedTuple, Self

from nacl import bindings

from ledger_core import KeyPair, is_account_key
from tangleway.extras.channels.annex import sign_payload, signed_payload
from tangleway.extras.channels.errors import ForgedFrameError
from tangleway.extras.channels.frames import Channel
from tangleway.extras.channels.sealed_boxes import BOX_SIZE, SECRET_SIZE, KeyReader, seal_for
from tangleway.extras.channels.sealing import TAG_SIZE, open_sealed, seal
from tangleway.extras.channels.topics import ChannelTopic, topic_of

NAME_SIZE = 16
"""Size of the random name under which a reader gets its pages. [bytes]"""

NO_KEY = bytes(32)
"""The key of a reader that has none."""

_REQUEST = struct.Struct(f">{NAME_SIZE}s32sQ")
_STATE = struct.Struct(">QQ??")

_NONCE = bytes(24)
"""Each page has its own key, so all can have the same nonce."""


class HistoryRequest(NamedTuple):
    """A reader's request for slices."""

    name: bytes
    reader: bytes
    """The reader's public key, or `NO_KEY`."""
    start: int
    """The lowest slice number that it wants."""

    def encode(self) -> bytes:
        return _REQUEST.pack(*self)

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read a request.

        Raises:
            ForgedFrameError: The data is not a request.
        """
        if len(data) == _REQUEST.size:
            request = cls(*_REQUEST.unpack(data))
            if request.reader == NO_KEY or is_account_key(request.reader):
                return request
        raise ForgedFrameError("a request for slices is invalid")

    def answer_topic(self, channel: Channel) -> str:
        return f"{topic_of(channel, ChannelTopic.HISTORY)}/{self.name.hex()}"


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryPage:
    """The answer to a request."""

    request: HistoryRequest
    lines: bytes
    """Lines of evidence."""
    next_start: int
    """The `start` of the request for the next page."""
    latest: int
    """Number of the latest slice that the publisher had signed when it answered."""
    has_more: bool
    """Whether there is a next page."""
    is_withheld: bool
    """Whether the page is followed by slices that the reader may not read."""

    def sign(self, channel: Channel, publisher: KeyPair) -> bytes:
        """Return the page as it is sent."""
        body = self.lines
        if self.request.reader != NO_KEY:
            key = bindings.randombytes(SECRET_SIZE)
            body = seal_for([self.request.reader], key) + seal(body, _NONCE, key, beside=b"")
        state = _STATE.pack(self.next_start, self.latest, self.has_more, self.is_withheld)
        payload = self.request.encode() + state + body
        return sign_payload(channel, publisher, payload, kind="history")

    @classmethod
    def parse(cls, channel: Channel, data: bytes, reader: KeyReader) -> Self:
        """Check a page's signature, and decrypt it.

        Raises:
            ForgedFrameError: The publisher has not signed it, or it is for another reader.
        """
        begin = _REQUEST.size + _STATE.size
        payload = signed_payload(channel, data, kind="history", size_min=begin)
        request = HistoryRequest(*_REQUEST.unpack_from(payload))
        next_start, latest, has_more, is_withheld = _STATE.unpack_from(payload, _REQUEST.size)
        lines = payload[begin:]
        if request.reader != NO_KEY:
            key = reader.own_copy(lines[:BOX_SIZE]) if len(lines) >= BOX_SIZE + TAG_SIZE else None
            opened = key and open_sealed(lines[BOX_SIZE:], _NONCE, key, beside=b"")
            if key is None or opened is None:
                raise ForgedFrameError("resent slices are encrypted for another reader")
            lines = opened
        return cls(
            request=request,
            lines=lines,
            next_start=next_start,
            latest=latest,
            has_more=has_more,
            is_withheld=is_withheld,
        )
