"""Compares a saved slice with what its publisher has signed, and decrypts its messages."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import sha256

import msgspec

from tangleway.extras.channels.absences import Absence, parse_absences
from tangleway.extras.channels.annex import Annex
from tangleway.extras.channels.errors import ForgedFrameError
from tangleway.extras.channels.evidence import Evidence, SliceEvidence
from tangleway.extras.channels.frames import (
    Channel,
    SealedMessage,
    SignedSlice,
    SliceKey,
    open_message,
)
from tangleway.extras.channels.gaps import SlicePosition

KEY_SIZE = 32
"""Length of a segment's key. In the file, the publisher's signature follows it. [bytes]"""


class ChannelMessage(msgspec.Struct, frozen=True, gc=False):
    """A published message."""

    slice: int
    """Number of the message's segment."""
    place: int
    """The message's position in its segment."""
    content: bytes
    topic: str = ""
    """The MQTT topic from which the publisher took it; empty if there is none, or if the message is
    passed on before its signature."""


@dataclass(slots=True)
class CheckedSlice:
    """A slice whose note the publisher has signed."""

    evidence: SliceEvidence
    signed: SignedSlice
    annex: Annex | None
    messages: list[ChannelMessage] = field(default_factory=list)
    """The genuine messages, once `decrypt` was called."""
    faults: list[str] = field(default_factory=list)
    """A sentence for each difference from what the publisher has signed."""
    absences: list[Absence] = field(default_factory=list)
    """The publisher's absences since the slice before, once `decrypt` was called."""

    @property
    def position(self) -> SlicePosition:
        return SlicePosition(self.signed.number, self.signed.at_us, self.annex)

    def decrypt(self, channel: Channel) -> None:
        """Fill `messages`, `faults` and `absences`."""
        number = self.signed.number
        saved = self.evidence.messages
        key = SliceKey(number, self.evidence.key[:KEY_SIZE], self.evidence.key[KEY_SIZE:])
        has_key = key.digest == self.signed.key_digest and len(key.key) == KEY_SIZE
        if not has_key:
            whose = "the publisher gave" if key.is_signed(channel) else "this file has"
            self.faults.append(f"slice {number}: {whose} a key that differs from the signed one")
        if len(saved) != len(self.signed.messages):
            self.faults.append(
                f"slice {number} was signed with {len(self.signed.messages)} messages, but the file"
                f" has {len(saved)}"
            )

        topics = self.annex.topics(channel, key) if self.annex and has_key else []
        self.absences = parse_absences(topics[len(self.signed.messages) :])
        for place, (digest, data) in enumerate(zip(self.signed.messages, saved, strict=False)):
            if data is None:
                continue
            if sha256(data).digest() != digest:
                self.faults.append(f"message {number}.{place} was changed")
            elif has_key:
                topic = topics[place] if place < len(topics) else ""
                self._open(channel, key, SealedMessage(number, place, data), topic=topic)

    def _open(self, channel: Channel, key: SliceKey, message: SealedMessage, *, topic: str) -> None:
        try:
            SealedMessage.parse(message.data)
            content = open_message(channel, key, message)
        except ForgedFrameError:
            self.faults.append(
                f"message {message.slice}.{message.place} cannot be decrypted, although its"
                " publisher has signed it"
            )
        else:
            self.messages.append(ChannelMessage(message.slice, message.place, content, topic))


def check_slice(channel: Channel, evidence: SliceEvidence) -> CheckedSlice:
    """Check the signatures of a saved slice, and decrypt its messages.

    Raises:
        ForgedFrameError: The publisher has not signed its note.
    """
    signed = SignedSlice.parse(channel, evidence.note.encode())
    checked = CheckedSlice(evidence, signed, None)
    if evidence.annex is not None:
        with suppress(ForgedFrameError):
            annex = Annex.parse(channel, evidence.annex)
            checked.annex = annex if annex.number == signed.number else None
        if checked.annex is None:
            checked.faults.append(f"the annex of slice {signed.number} was changed")
    checked.decrypt(channel)
    return checked


def first_signed(channel: Channel, evidence: Iterable[Evidence]) -> CheckedSlice | None:
    """Return the first slice that the channel's publisher has signed."""
    for item in evidence:
        if isinstance(item, SliceEvidence) and is_of(channel, item):
            with suppress(ForgedFrameError):
                return check_slice(channel, item)
    return None


def is_of(channel: Channel, evidence: SliceEvidence) -> bool:
    """Return whether a slice's note names a channel. The signature is not checked."""
    return evidence.note.startswith(f"{channel.origin}\n")
