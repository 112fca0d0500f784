"""What a publisher signs beside a slice's note: its place in the channel, topics and absences.

A note's lines are fixed, so these facts travel as a message of their own.
The latest annex is retained, so that a returning reader can find out what it has missed.
"""

import struct
from collections.abc import Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Self

from ledger_core import KeyPair, base64_text
from tangleway.extras.channels.absences import Absence
from tangleway.extras.channels.errors import ForgedFrameError
from tangleway.extras.channels.frames import Channel, SignedSlice, SliceKey
from tangleway.extras.channels.sealing import TAG_SIZE, open_sealed, seal

SIGNATURE_SIZE = 64
"""Size of an Ed25519 signature. [bytes]"""

_FIELDS = struct.Struct(">6Q?")

_TOPICS_NONCE = struct.Struct(">12xQI")
_TOPICS_PLACE = 0xFFFF_FFFF
"""The position in the nonce of a slice's topics; no message has it."""


def sign_payload(channel: Channel, publisher: KeyPair, payload: bytes, *, kind: str) -> bytes:
    """Return a payload followed by the publisher's signature."""
    return payload + publisher.sign(_signed_bytes(channel, payload, kind))


def signed_payload(channel: Channel, data: bytes, *, kind: str, size_min: int) -> bytes:
    """Check the result of `sign_payload`, and return the payload.

    Raises:
        ForgedFrameError: The payload is too short, or the publisher has not signed it.
    """
    payload = data[:-SIGNATURE_SIZE]
    signature = data[-SIGNATURE_SIZE:]
    signed = _signed_bytes(channel, payload, kind)
    if len(payload) < size_min or not channel.key.has_signed(signed, signature):
        raise ForgedFrameError(f"the {kind} of a slice is not signed by the publisher")
    return payload


def _signed_bytes(channel: Channel, payload: bytes, kind: str) -> bytes:
    return f"{channel.origin}\n{kind}\n{base64_text(sha256(payload).digest())}\n".encode()


@dataclass(frozen=True, slots=True)
class Annex:
    """The facts that a publisher signs beside a slice's note."""

    number: int
    """Number of the slice."""
    at_us: int
    """The time in the slice's note. [µs since 1970]"""
    first: int
    """Number of the slice with which the publisher began to count."""
    previous: int
    """Number of the slice that was signed before; 0 if the publisher knows none."""
    slices: int
    """Number of slices from `first` up to and including this one."""
    messages: int
    """Number of messages in those slices."""
    has_history: bool = False
    """Whether the publisher resends slices on request."""
    sealed_topics: bytes = b""
    """The result of `seal_topics`."""

    @classmethod
    def of(
        cls, signed: SignedSlice, before: Self | None, *, has_history: bool, topics: bytes = b""
    ) -> Self:
        """Return the annex of a slice, given that of the slice before."""
        return cls(
            number=signed.number,
            at_us=signed.at_us,
            first=before.first if before else signed.number,
            previous=before.number if before else 0,
            slices=1 + (before.slices if before else 0),
            messages=len(signed.messages) + (before.messages if before else 0),
            has_history=has_history,
            sealed_topics=topics,
        )

    def sign(self, channel: Channel, publisher: KeyPair) -> bytes:
        """Return the annex as it is sent."""
        counts = (self.number, self.at_us, self.first, self.previous, self.slices, self.messages)
        payload = _FIELDS.pack(*counts, self.has_history) + self.sealed_topics
        return sign_payload(channel, publisher, payload, kind="annex")

    @classmethod
    def parse(cls, channel: Channel, data: bytes) -> Self:
        """Read an annex, and check its signature.

        Raises:
            ForgedFrameError: The publisher has not signed it.
        """
        payload = signed_payload(channel, data, kind="annex", size_min=_FIELDS.size)
        number, at_us, first, previous, slices, messages, has_history = _FIELDS.unpack_from(payload)
        topics = payload[_FIELDS.size :]
        return cls(number, at_us, first, previous, slices, messages, has_history, topics)

    def topics(self, channel: Channel, key: SliceKey) -> list[str]:
        """Return the MQTT topic of each message, then the encoded absences; there may be none."""
        if len(self.sealed_topics) < TAG_SIZE:
            return []
        nonce = _TOPICS_NONCE.pack(self.number, _TOPICS_PLACE)
        text = open_sealed(self.sealed_topics, nonce, key.key, beside=channel.context)
        return [] if text is None else text.decode(errors="replace").split("\0")


def seal_topics(
    channel: Channel, key: SliceKey, topics: Sequence[str], *, absences: Sequence[Absence] = ()
) -> bytes:
    """Encrypt the MQTT topics of a slice's messages; return nothing if they have none.

    The absences follow the last topic, where readers that do not know them never look.
    """
    topics = [*topics, *(absence.encode() for absence in absences)]
    if not any(topics):
        return b""
    nonce = _TOPICS_NONCE.pack(key.number, _TOPICS_PLACE)
    return seal("\0".join(topics).encode(), nonce, key.key, beside=channel.context)
