"""The evidence that a subscriber saves, and its offline check.

Each line is a JSON object, of one of two kinds. A *slice* describes one segment: the publisher's
signed note, the segment's key with the publisher's signature, and each message as it was sent, or
null if it is missing. A *receipt* has the ledger's proof of a DATA record, and the list of its
segments.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from hashlib import sha256
from pathlib import Path

import msgspec

from ledger_core import CheckFailedError, Kind, Policy, verify_receipt
from tangleway.extras.channels.errors import ChannelError, ForgedFrameError
from tangleway.extras.channels.frames import (
    HASH_SIZE,
    Channel,
    SealedMessage,
    SignedSlice,
    SliceKey,
    open_message,
)
from tangleway.extras.channels.private_log import append_line

LINE_SIZE_MAX = 64 * 1024 * 1024
"""Maximum length of a line. A segment with the largest possible messages has 45 MB in Base64.
[bytes]"""

UNWRITTEN_MAX = 3_600
"""Maximum number of lines that are kept in memory while the disk is full. An hour produces as
many."""

RESTART_SKIPS = 1 << 31
"""A publisher that sells messages skips at least this many segment numbers each time it starts. So
if a gap in the numbers is at least this large, no segments count as missing."""

KEY_SIZE = 32
"""Length of a segment's key. In the file, the publisher's signature follows it. [bytes]"""


class SliceEvidence(msgspec.Struct, frozen=True, kw_only=True, tag="slice"):
    """A segment as it was received."""

    note: str
    """The signed note."""
    key: bytes
    """The segment's key, followed by the publisher's signature for it."""
    messages: tuple[bytes | None, ...]
    """Each message as sent; None if it is missing."""


class ReceiptEvidence(msgspec.Struct, frozen=True, kw_only=True, tag="receipt"):
    """The ledger's proof for segments."""

    slices: bytes
    """SHA-256 of the signed text of each segment (`SignedSlice`), concatenated: the record's
    payload."""
    receipt: str
    """The receipt of the DATA record."""


Evidence = SliceEvidence | ReceiptEvidence


class EvidenceFile:
    """Saves evidence in a private file, because it contains the messages' keys.

    Args:
        path: The file; existing content is kept.

    Raises:
        ChannelError: The file cannot be written.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._unwritten: deque[bytes] = deque(maxlen=UNWRITTEN_MAX)
        append_line(path, b"")

    def add(self, evidence: Evidence) -> None:
        """Write one more line, and all lines that could not be written before.

        Raises:
            ChannelError: The disk refuses the line; it is written together with the next one.
        """
        self._unwritten.append(msgspec.json.encode(evidence) + b"\n")
        self.finish()

    def finish(self) -> None:
        """Write all lines that could not be written to the disk before.

        Raises:
            ChannelError: They still cannot be written.
        """
        while self._unwritten:
            append_line(self._path, self._unwritten[0])
            self._unwritten.popleft()


def read_evidence(path: Path) -> Iterator[Evidence]:
    """Read a file of evidence line by line.

    An incomplete last line, from an interrupted write, is ignored.

    Raises:
        ChannelError: The file contains no evidence.
    """
    decoder = msgspec.json.Decoder(Evidence)
    try:
        with path.open("rb") as file:
            number = 0
            while line := file.readline(LINE_SIZE_MAX):
                number += 1
                try:
                    yield decoder.decode(line)
                except msgspec.MsgspecError as error:
                    if not line.endswith(b"\n") and not file.read(1):
                        return
                    raise ChannelError(
                        f"{path}: line {number} is not evidence of a channel: {error}"
                    ) from error
    except OSError as error:
        raise ChannelError(f"cannot read {path}: {error.strerror}") from error


@dataclass(slots=True)
class Findings:
    """The result of checking evidence."""

    slices: int = 0
    """Number of segments that the publisher has signed."""
    messages: int = 0
    """Number of genuine messages."""
    missing: int = 0
    """Number of missing messages in the signed segments."""
    missing_slices: int = 0
    """Number of slices (parts of the channel) of which no message was received. Only slices between
    the first and the last received slice count."""
    on_ledger: int = 0
    """Number of segments that the ledger proves."""
    first_us: int = 0
    """When the first segment of the checked evidence ended, by the publisher's clock. [µs since
    1970]"""
    last_us: int = 0
    """End of the last segment."""
    faults: list[str] = field(default_factory=list)
    """Faults, each a sentence; empty if everything is genuine."""


def verify_evidence(
    channel: Channel, evidence: Iterable[Evidence], *, policy: Policy | None = None
) -> Findings:
    """Check saved evidence without a connection.

    Args:
        channel: The expected channel.
        evidence: The saved evidence.
        policy: The trust policy for the ledger; with None, receipts are ignored.
    """
    found = Findings()
    texts: dict[int, str] = {}
    proved: set[bytes] = set()
    last = -1
    for item in evidence:
        if isinstance(item, ReceiptEvidence):
            if policy is not None:
                proved |= _proved_slice_hashes(channel, item, policy, found=found)
            continue

        try:
            signed = SignedSlice.parse(channel, item.note.encode())
        except ForgedFrameError as error:
            found.faults.append(f"{error} (after slice {last})" if last >= 0 else str(error))
            continue

        text = signed.text(channel)
        if texts.setdefault(signed.number, text) != text:
            found.faults.append(f"the publisher has signed two different slices {signed.number}")
            continue

        if signed.number <= last:
            found.faults.append(f"slice {signed.number} is out of order, after slice {last}")
        elif last >= 0 and signed.number - last < RESTART_SKIPS:
            found.missing_slices += signed.number - last - 1
        last = max(last, signed.number)
        _add_slice_findings(channel, signed, item, found=found)

    found.on_ledger = sum(sha256(text.encode()).digest() in proved for text in texts.values())
    return found


def _add_slice_findings(
    channel: Channel, signed: SignedSlice, evidence: SliceEvidence, *, found: Findings
) -> None:
    """Compare a group of messages (segment) with the note that the publisher signed for it."""
    found.slices += 1
    found.first_us = found.first_us or signed.at_us
    found.last_us = signed.at_us
    key = SliceKey(signed.number, evidence.key[:KEY_SIZE], evidence.key[KEY_SIZE:])
    has_key = key.digest == signed.key_digest
    if not has_key:
        whose = "the publisher gave" if key.is_signed(channel) else "this file has"
        found.faults.append(
            f"slice {signed.number}: {whose} a key that differs from the signed one"
        )

    if len(evidence.messages) != len(signed.messages):
        found.faults.append(
            f"slice {signed.number} was signed with {len(signed.messages)} messages, but the file"
            f" has {len(evidence.messages)}"
        )

    for place, (digest, data) in enumerate(zip(signed.messages, evidence.messages, strict=False)):
        if data is None:
            found.missing += 1
        elif sha256(data).digest() != digest:
            found.faults.append(f"message {signed.number}.{place} was changed")
        elif has_key:
            try:
                open_message(channel, key, SealedMessage(signed.number, place, data))
            except ForgedFrameError:
                found.faults.append(
                    f"message {signed.number}.{place} cannot be decrypted, although its"
                    " publisher has signed it"
                )
            else:
                found.messages += 1


def _proved_slice_hashes(
    channel: Channel, evidence: ReceiptEvidence, policy: Policy, *, found: Findings
) -> set[bytes]:
    """Return the hashes of the segments that a receipt proves to be on the ledger."""
    try:
        verified = verify_receipt(evidence.receipt.encode(), policy)
    except CheckFailedError as error:
        found.faults.append(f"a receipt of the ledger is invalid: {error}")
        return set()

    record = verified.record
    is_own = int(record["kind"]) == Kind.DATA and record["issuer"].tobytes() == channel.publisher
    if not is_own or record["digest"].tobytes() != sha256(evidence.slices).digest():
        found.faults.append("a receipt of the ledger is for other slices")
        return set()
    starts = range(0, len(evidence.slices), HASH_SIZE)
    return {evidence.slices[at : at + HASH_SIZE] for at in starts}
