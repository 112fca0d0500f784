"""Checks evidence offline, and picks chosen messages from it as a proof for others."""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, field
from hashlib import sha256

import msgspec

from ledger_core import CheckFailedError, Kind, Policy, verify_receipt
from tangleway.extras.channels.absences import Absence
from tangleway.extras.channels.checked_slices import (
    ChannelMessage,
    CheckedSlice,
    check_slice,
    is_of,
)
from tangleway.extras.channels.errors import ChannelError, ForgedFrameError
from tangleway.extras.channels.evidence import Evidence, ReceiptEvidence, SliceEvidence
from tangleway.extras.channels.frames import Channel
from tangleway.extras.channels.gaps import ChannelGap, SlicePosition, absence_after, gap_before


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
    gaps: list[ChannelGap] = field(default_factory=list)
    """Where the `missing_slices` are."""
    foreign: int = 0
    """Number of slices of other channels, which were skipped."""
    is_excerpt: bool = False
    """Whether messages were left out on purpose; these do not count as missing."""
    absences: list[Absence] = field(default_factory=list)
    """The periods in which the publisher may have missed messages of its source."""


def verify_evidence(
    channel: Channel,
    evidence: Iterable[Evidence],
    *,
    policy: Policy | None = None,
    genuine: Callable[[ChannelMessage, int], None] = lambda _message, _at_us: None,
) -> Findings:
    """Check saved evidence without a connection.

    Args:
        channel: The expected channel.
        evidence: The saved evidence.
        policy: The trust policy for the ledger; with None, receipts are ignored.
        genuine: Is called once with each genuine message, and the time of its signature. [µs since
            1970]
    """
    check = _Check(channel, genuine)
    for item in evidence:
        if isinstance(item, SliceEvidence):
            check.add_slice(item)
        elif policy is not None:
            check.add_receipt(item, policy)
    return check.finish()


class _Check:
    """The state of one run of `verify_evidence`."""

    def __init__(self, channel: Channel, genuine: Callable[[ChannelMessage, int], None]) -> None:
        self._channel = channel
        self._on_message = genuine
        self._found = Findings()
        self._digests: dict[int, bytes] = {}
        """The hash of each slice's signed text."""
        self._absent: dict[int, set[int]] = {}
        """For each incomplete slice, the positions of the messages that no line has had so far."""
        self._excerpts: set[int] = set()
        self._proved: set[bytes] = set()
        self._listed_by_others: set[bytes] = set()
        """The slices in receipts that are valid, but are not the publisher's for those slices."""
        self._last: SlicePosition | None = None

    def add_slice(self, item: SliceEvidence) -> None:
        found = self._found
        if not is_of(self._channel, item):
            found.foreign += 1
            return
        try:
            checked = check_slice(self._channel, item)
        except ForgedFrameError as error:
            where = "" if self._last is None else f" (after slice {self._last.number})"
            found.faults.append(f"{error}{where}")
            return

        number = checked.signed.number
        digest = checked.signed.digest(self._channel)
        if number not in self._digests:
            self._digests[number] = digest
            self._add_new_slice(checked)
        elif self._digests[number] != digest:
            found.faults.append(f"the publisher has signed two different slices {number}")
            return
        found.faults += checked.faults

        # A repeated slice only adds the messages that its earlier lines lacked.
        absent = self._absent.pop(number, set())
        for message in checked.messages:
            if message.place in absent:
                found.messages += 1
                self._on_message(message, checked.signed.at_us)
        absent.difference_update(at for at, data in enumerate(item.messages) if data is not None)
        if absent:
            self._absent[number] = absent

    def _add_new_slice(self, checked: CheckedSlice) -> None:
        found = self._found
        signed = checked.signed
        last = self._last
        found.slices += 1
        found.first_us = found.first_us or signed.at_us
        found.last_us = signed.at_us
        self._absent[signed.number] = set(range(len(signed.messages)))

        if checked.evidence.excerpt:
            found.is_excerpt = True
            self._excerpts.add(signed.number)
            return
        if last is not None and signed.number < last.number:
            found.faults.append(f"slice {signed.number} is out of order, after slice {last.number}")
            return
        if last is not None and (gap := gap_before(last, signed, checked.annex)):
            found.gaps.append(gap)
            found.missing_slices += gap.slices
        found.absences += filter(None, (absence_after(last, each) for each in checked.absences))
        self._last = checked.position

    def add_receipt(self, item: ReceiptEvidence, policy: Policy) -> None:
        try:
            record = verify_receipt(item.receipt.encode(), policy).record
        except CheckFailedError as error:
            self._found.faults.append(f"a receipt of the ledger is invalid: {error}")
            return
        is_data = int(record["kind"]) == Kind.DATA
        if not is_data or record["digest"].tobytes() != sha256(item.slices).digest():
            self._found.faults.append("a receipt of the ledger is for other slices")
        elif record["issuer"].tobytes() == self._channel.publisher:
            self._proved |= item.hashes
        else:
            self._listed_by_others |= item.hashes

    def finish(self) -> Findings:
        found = self._found
        found.on_ledger = sum(digest in self._proved for digest in self._digests.values())
        found.missing = sum(
            len(places) for number, places in self._absent.items() if number not in self._excerpts
        )
        if not self._listed_by_others.isdisjoint(self._digests.values()):
            found.faults.append("a receipt of the ledger is not from the publisher")
        if found.foreign and not found.slices:
            found.faults.append(f"the file has other channels, but not {self._channel.origin}")
        return found


def excerpt(
    channel: Channel, evidence: Iterable[Evidence], chosen: Collection[tuple[int, int]]
) -> Iterator[Evidence]:
    """Yield the evidence for some messages, with the ledger's receipts for them.

    Args:
        channel: The expected channel.
        evidence: The saved evidence.
        chosen: The slice number and position of each message.

    Raises:
        ChannelError: The evidence does not prove one of the messages.
    """
    wanted = set(chosen)
    note_starts = tuple({f"{channel.origin}\nslice {number}\n" for number, _ in wanted})
    unproved: set[bytes] = set()
    for item in evidence:
        if isinstance(item, ReceiptEvidence):
            if not unproved.isdisjoint(item.hashes):
                unproved -= item.hashes
                yield item
            continue
        if not item.note.startswith(note_starts):
            continue

        try:
            checked = check_slice(channel, item)
        except ForgedFrameError:
            continue
        number = checked.signed.number
        if places := {each.place for each in checked.messages if (number, each.place) in wanted}:
            wanted -= {(number, place) for place in places}
            unproved.add(checked.signed.digest(channel))
            count = len(checked.signed.messages)
            messages = tuple(item.messages[at] if at in places else None for at in range(count))
            annex = item.annex if checked.annex else None
            yield msgspec.structs.replace(
                item, messages=messages, annex=annex, access=None, excerpt=True, unread=0
            )
    if wanted:
        number, place = min(wanted)
        raise ChannelError(
            f"the file has no genuine message {number}.{place}: choose one that --show prints"
        )
