"""Keeps the records that a node has shown, in case the node loses them.

A record is saved when the node has it, and final when a quorum has signed it. If a disk fails in
between, the node loses the record, but its bytes are still valid. Each record names two earlier
ones, which its author has downloaded. So together, the ledger's users have copies of all its latest
records.
"""

import asyncio
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Self

from ledger_core import RECORD_SIZE, Records, Verdict, id_of_record, parse_records, rules
from tangleway.node.client.replies import Answer

KEPT_MAX = 1_024
"""Maximum number of records to keep, a quarter of a megabyte: enough for an agent's day."""

PAYLOADS_KEPT_MAX = 524_288
"""Maximum total size of the payloads of all kept records. [bytes]"""

REPEATED_FOR_S = 60.0
"""A record may have been lost together with other clients' records that it depends on. For this
long, it is submitted again, while these clients reconnect and submit theirs. [s]"""

NOT_YET = frozenset(
    {
        Verdict.UNKNOWN_PARENT,
        Verdict.UNKNOWN_ISSUER,
        Verdict.UNKNOWN_HOLD,
        Verdict.SEQUENCE_GAP,
        Verdict.INSUFFICIENT_FUNDS,
        Verdict.RATE_LIMITED,
        Verdict.BUSY,
    }
)
"""Verdicts that may change later: the record was submitted before another one that it depends
on."""


class KeptRecords:
    """The latest records that a node has sent to this client, in order of arrival."""

    def __init__(self) -> None:
        self._records: dict[bytes, bytes | None] = {}
        self._payloads_size = 0
        self._lost: dict[bytes, bytes | None] = {}
        self._closed: dict[bytes, None] = {}
        self._repeated_until_s = 0.0

    def add(self, records: Records, payloads: Mapping[int, bytes]) -> None:
        """Add records, and remove the oldest ones if there are too many.

        Args:
            records: The records, shape (n,).
            payloads: Payloads of DATA records, by index.
        """
        for index in range(max(0, len(records) - KEPT_MAX), len(records)):
            record = records[index].tobytes()
            payload = payloads.get(index)
            if record not in self._records:
                self._records[record] = payload
                self._payloads_size += len(payload or b"")
        while len(self._records) > KEPT_MAX or self._payloads_size > PAYLOADS_KEPT_MAX:
            payload = self._records.pop(next(iter(self._records)))
            self._payloads_size -= len(payload or b"")

    def share_closed_holds(self, other: Self) -> None:
        """Use the same list of closed holds as `other`."""
        self._closed = other._closed

    def note_closed(self, hold_id: bytes) -> None:
        """Never submit a closed hold again: it would return without the record that closed it."""
        self._closed[hold_id] = None
        if len(self._closed) > KEPT_MAX:
            del self._closed[next(iter(self._closed))]

    def note_seen(self, record: Records) -> None:
        """Take note of an accepted record, which may close a hold."""
        if int(record["kind"]) in rules.CLOSING:
            self.note_closed(record["target"].tobytes())

    def mark_lost(self) -> None:
        """Record that the node may have lost any of the records.

        Calling this again is harmless.
        """
        kept = self._records.items()
        self._lost = {it: payload for it, payload in kept if id_of_record(it) not in self._closed}
        self._repeated_until_s = math.inf  # The time counts from the node's first verdicts.

    def lost(self) -> tuple[Records, list[tuple[int, bytes]]] | None:
        """Return the records that the node has lost, to submit them again; None if there are none.

        Their payloads are returned by index.
        """
        if self._lost and asyncio.get_running_loop().time() > self._repeated_until_s:
            self._lost = {}
        if not self._lost:
            return None
        payloads = enumerate(self._lost.values())
        indexed_payloads = [(index, payload) for index, payload in payloads if payload is not None]
        return parse_records(b"".join(self._lost)), indexed_payloads

    def start_countdown(self) -> None:
        """Record that the node has judged the lost records: `REPEATED_FOR_S` counts from then."""
        until_s = asyncio.get_running_loop().time() + REPEATED_FOR_S
        self._repeated_until_s = min(self._repeated_until_s, until_s)

    def process_answers(self, records: Records, found: Sequence[Answer]) -> None:
        """Process the answers to records that the node had lost and that were submitted again.

        Records that are refused only temporarily will be submitted once more.
        """
        if any(answer.verdict is not Verdict.BUSY for answer in found):
            self.start_countdown()
        for record, answer in zip(_split_records(records), found, strict=True):
            if answer.verdict not in NOT_YET:
                self._lost.pop(record, None)


def _split_records(records: Records) -> Iterable[bytes]:
    content = records.tobytes()
    return (content[at : at + RECORD_SIZE] for at in range(0, len(content), RECORD_SIZE))
