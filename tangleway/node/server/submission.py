"""Submissions: the records of one request, from their frames to the verdict of each.

First a submission's format is checked, without the ledger, so it is either complete or refused with
a reason. Then its records are taken from the front, in pieces. A batch joins pieces of several
submissions, is judged at once, and returns the verdicts to each submission.

Submissions wait in *lanes*, one queue for each issuer and connection (see `admission`). Their room
there is measured in *cost*: 1 for a record, and more if it has a payload (`COST_UNIT`).
"""

from hashlib import sha256
from itertools import accumulate, pairwise

import msgspec
import numpy as np
import numpy.typing as npt

from ledger_core import RECORD_SIZE, Kind, Records, Verdict, parse_records
from ledger_core.units import ceil_div
from tangleway.node.errors import RequestRefusedError
from tangleway.node.log import DIGEST, ISSUER, KIND
from tangleway.node.protocol import (
    PAYLOAD_SIZE_MAX,
    PAYLOADS_SIZE_MAX,
    POSITION_SIZE,
    RECORDS_MAX,
    RequestRefusal,
    SubmitRecords,
)

Codes = npt.NDArray[np.uint8]
"""The numbers of verdicts, shape (n,)."""

Mask = npt.NDArray[np.bool_]
"""A selection of a batch's records, shape (n,)."""

Positions = npt.NDArray[np.int64]
"""Positions in the ledger's order, shape (n,)."""


COST_UNIT = 1_024
"""Number of payload bytes that cost a lane as much as one record. [bytes]

A record costs a signature check (about 40 µs). Hashing and writing a kibibyte of payload takes
less, so this slightly favours clients without payloads."""

NO_POSITION = (-1).to_bytes(POSITION_SIZE, "little", signed=True)
"""The bytes in a reply if a record has no position: -1."""

LaneKey = tuple[bytes, bytes]
"""The connection and the issuer whose records wait in a lane."""


class PendingSubmission(msgspec.Struct, eq=False, gc=False):
    """The records of one request, until all of them have verdicts.

    A submission goes through these steps:

    1. Admission may refuse single records (`refuse`, `check_payloads`) or all (`turn_away`).
    2. `take` moves the others into batches, and `cost` falls. It takes them from the front, so the
       ledger gets them in their order. The only exception is `take_ahead`, after an outage.
    3. `answer` stores each batch's verdicts. When `unanswered` is 0, the node sends its reply.
    """

    peer: bytes
    """The connection that waits for the answer."""
    request: int
    """The request's number."""
    records: bytes
    """The records, one after another."""
    payloads: dict[int, bytes] = {}
    """The payloads by the index of their record."""
    codes: bytearray = bytearray()
    """The verdict of each record, as far as it is known. uint8, shape (n,)"""
    positions: bytearray = bytearray()
    """The position of each record that has one. int64 little-endian, shape (n,)"""
    count: int = 0
    """The number of records."""
    cost: int = 0
    """The cost of the records that still wait. [records]"""
    ballast: int = 0
    """The number of records refused at admission. They cost nothing, but still take memory."""
    unanswered: int = 0
    """The number of records without a verdict."""
    received_us: int = 0
    """When the submission was received. [µs]"""
    retry_after_s: float | None = None
    """If the node was too busy for a record: how long the client should wait before it tries again.
    [s]"""
    _next: int = 0
    """The index at which `take` continues."""
    _costs: list[int] | None = None
    """The cost of each record, 0 if it was refused or taken ahead; None while each costs 1."""
    _are_payloads_checked: bool = True

    def __post_init__(self) -> None:
        self.count = len(self.records) // RECORD_SIZE
        self.codes = bytearray(self.count)
        self.positions = bytearray(NO_POSITION * self.count)
        self.cost = self.count
        self.unanswered = self.cost
        if self.payloads:
            self._set_costs_and_refuse_oversized()

    @property
    def issuer(self) -> bytes:
        """The issuer of the first record, which determines the lane (queue) of the submission."""
        return self.records[ISSUER]

    @property
    def waiting(self) -> int:
        """Number of records that are not in a batch yet.

        Records that were refused at admission are included.
        """
        return self.count - self._next

    def take(self, allowance: int) -> "SubmissionPiece | None":
        """Remove records from the start of this submission, for the next batch.

        Args:
            allowance: The highest cost of these records. [records]

        Returns:
            As many records as fit; None if no record fits or none is left.
        """
        if self._costs is None:
            start = self._next
            stop = min(self.count, self._next + allowance)
            cost = stop - start
        else:
            start, stop, cost = self._next_waiting(self._costs, allowance)
        if stop == start:
            return None
        self._next = stop
        self.cost -= cost
        return SubmissionPiece(self, start, stop, cost)

    def can_go_ahead(self, index: int) -> bool:
        """Return whether `take_ahead` may take a record: it is waiting, and has no payload."""
        return index not in self.payloads and (self._costs is None or self._costs[index] > 0)

    def take_ahead(self, index: int) -> "SubmissionPiece":
        """Take a single record before earlier ones; `take` leaves it out afterwards.

        After an outage, `LateVouchers` needs this to have each voucher judged before its hold ends,
        while the rest of the submission still waits.
        """
        assert self.can_go_ahead(index), (
            "a record is taken only once, and after its payload was checked"
        )
        costs = self._costs or [1] * self.count
        self._costs = costs
        self.cost -= costs[index]
        costs[index] = 0
        return SubmissionPiece(self, index, index + 1, cost=1)

    def answer(self, start: int, codes: bytes, positions: bytes) -> None:
        """Store the verdicts on one piece of this submission.

        Args:
            start: The index of its first record.
            codes: The verdicts, uint8, shape (n,).
            positions: The positions, int64 little-endian, shape (n,).
        """
        stop = start + len(codes)
        assert stop <= self.count, "a piece lies within its submission"
        self.codes[start:stop] = codes
        self.positions[start * POSITION_SIZE : stop * POSITION_SIZE] = positions
        self.unanswered -= len(codes)
        assert self.unanswered >= 0, "a record gets one verdict"

    def turn_away(self, verdict: Verdict, retry_after_s: float) -> None:
        """Refuse all waiting records with the same verdict, before they reach a batch."""
        for index in range(self._next, self.count):
            if self._costs is None or self._costs[index]:
                self.codes[index] = verdict
        self.unanswered = 0
        self.cost = 0
        self._next = self.count
        self.retry_after_s = retry_after_s

    def refuse(self, index: int, verdict: Verdict) -> None:
        """Refuse a record at admission, so that it is never queued.

        Args:
            index: The record's index.
        """
        costs = self._costs or [1] * self.count
        self._costs = costs
        if costs[index]:
            self.cost -= costs[index]
            self._refuse(index, verdict, costs)

    def check_payloads(self) -> None:
        """Check the payloads. If a payload does not match its record, the record is refused.

        This takes a millisecond for each mebibyte. So call it only when there is room for the
        submission.
        """
        if self._are_payloads_checked or self._costs is None:
            return
        self._are_payloads_checked = True
        for index, payload in list(self.payloads.items()):
            if self._costs[index] and not self._payload_matches(index, payload):
                self._refuse(index, Verdict.PAYLOAD_MISMATCH, self._costs)
        self.cost = sum(self._costs)

    def _set_costs_and_refuse_oversized(self) -> None:
        """Calculate the cost of records with payloads.

        If a payload is too large, refuse its record.
        """
        costs = [1] * self.count
        for index, payload in list(self.payloads.items()):
            costs[index] += ceil_div(len(payload), COST_UNIT)
            if len(payload) > PAYLOAD_SIZE_MAX:
                self._refuse(index, Verdict.PAYLOAD_TOO_LARGE, costs)
        self._costs = costs
        self._are_payloads_checked = False
        self.cost = sum(costs)

    def _refuse(self, index: int, verdict: Verdict, costs: list[int]) -> None:
        """Store a record's verdict, and drop its payload, which will not be written."""
        self.payloads.pop(index, None)
        costs[index] = 0
        self.codes[index] = verdict
        self.ballast += 1
        self.unanswered -= 1

    def _payload_matches(self, index: int, payload: bytes) -> bool:
        """Return whether a payload belongs to its record."""
        record = self.records[index * RECORD_SIZE : (index + 1) * RECORD_SIZE]
        is_data = record[KIND] == Kind.DATA
        return is_data and sha256(payload).digest() == record[DIGEST]

    def _next_waiting(self, costs: list[int], allowance: int) -> tuple[int, int, int]:
        """Find the next queued records within an allowance.

        Returns:
            The index of the first record, the index after the last one, and their total cost.
        """
        start = self._next
        while start < self.count and not costs[start]:
            start += 1
        stop = start
        cost = 0
        while stop < self.count and costs[stop] and cost + costs[stop] <= allowance:
            cost += costs[stop]
            stop += 1
        return start, stop, cost


class SubmissionPiece(msgspec.Struct, frozen=True, gc=False):
    """Consecutive records of a submission that go into one batch."""

    submission: PendingSubmission
    start: int
    """The index of the first record."""
    stop: int
    """The index after the last record."""
    cost: int
    """The cost of the records. [records]"""

    @property
    def count(self) -> int:
        """The number of records."""
        return self.stop - self.start

    @property
    def records(self) -> bytes | memoryview:
        """The records, one after another."""
        records = self.submission.records
        if self.stop - self.start == self.submission.count:
            return records
        return memoryview(records)[self.start * RECORD_SIZE : self.stop * RECORD_SIZE]


def receive_submission(
    peer: bytes, header: SubmitRecords, frames: list[bytes]
) -> PendingSubmission:
    """Check the format of a submission, without the ledger.

    Args:
        peer: The connection's identity.
        header: The request's header.
        frames: The frames after the header: the records, and the payloads if there are any.

    Raises:
        RequestRefusedError: The records are incomplete or too many, or the payloads' sizes do not
            add up.
    """
    if not frames or not frames[0]:
        raise RequestRefusedError(
            RequestRefusal.MALFORMED_REQUEST, "The submission has no records; send at least one."
        )
    records = frames[0]
    if len(records) % RECORD_SIZE:
        raise RequestRefusedError(
            RequestRefusal.RECORD_CUT_SHORT,
            f"{len(records)} bytes are not a whole number of records; "
            f"send all {RECORD_SIZE} bytes of each.",
        )
    if len(records) > RECORDS_MAX * RECORD_SIZE:
        raise RequestRefusedError(
            RequestRefusal.TOO_MANY_RECORDS,
            f"The submission has {len(records) // RECORD_SIZE} transactions; "
            f"send at most {RECORDS_MAX} at a time.",
        )

    if not header.payloads and len(frames) == 1:
        return PendingSubmission(peer, header.request, records)
    payloads = _split_payloads(header, frames[1] if len(frames) > 1 else b"")
    if max(payloads, default=0) >= len(records) // RECORD_SIZE:
        raise RequestRefusedError(
            RequestRefusal.PAYLOADS_MISPLACED,
            "A payload belongs to a transaction that is not in the submission: count transactions"
            " from 0.",
        )
    return PendingSubmission(peer, header.request, records, payloads)


def _split_payloads(header: SubmitRecords, content: bytes) -> dict[int, bytes]:
    """Split the payloads, by the index of their record."""
    if len(content) > PAYLOADS_SIZE_MAX:
        raise RequestRefusedError(
            RequestRefusal.MESSAGE_TOO_LARGE,
            f"The payloads have {len(content)} bytes; send at most {PAYLOADS_SIZE_MAX} at a time.",
        )

    indexes = [payload.index for payload in header.payloads]
    stops = list(accumulate(payload.size for payload in header.payloads))
    if (stops[-1] if stops else 0) != len(content):
        raise RequestRefusedError(
            RequestRefusal.PAYLOADS_MISPLACED,
            f"The payloads have {len(content)} bytes, but the sizes in the header add up to a"
            " different number: correct them.",
        )
    if any(later <= earlier for earlier, later in pairwise(indexes)):
        raise RequestRefusedError(
            RequestRefusal.PAYLOADS_MISPLACED,
            "The payloads are not in rising order of their records; sort them.",
        )

    starts = [0, *stops]
    return {
        index: content[start:stop]
        for index, start, stop in zip(indexes, starts, stops, strict=False)
    }


class SubmissionBatch(msgspec.Struct, frozen=True):
    """The records that are judged and written to the log together."""

    pieces: list[SubmissionPiece]
    """The pieces of submissions, in the order of judgement."""

    @property
    def cost(self) -> int:
        """The batch's cost, as counted for the limits of lanes, see `COST_UNIT`. [records]"""
        return sum(piece.cost for piece in self.pieces)

    def records(self) -> Records:
        """Join the records, shape (n,)."""
        if len(self.pieces) == 1:
            return parse_records(self.pieces[0].records)
        return parse_records(b"".join(piece.records for piece in self.pieces))

    def payloads(self) -> dict[int, bytes]:
        """Collect the payloads by the index of their record in the batch."""
        found: dict[int, bytes] = {}
        offset = 0
        for piece in self.pieces:
            for index, payload in piece.submission.payloads.items():
                if piece.start <= index < piece.stop:
                    found[offset + index - piece.start] = payload
            offset += piece.count
        return found

    def distribute(self, codes: bytes, positions: bytes) -> list[PendingSubmission]:
        """Pass the verdicts of this batch to the submissions that its records come from.

        Args:
            codes: The verdicts, uint8, shape (n,).
            positions: The positions, int64 little-endian, shape (n,).

        Returns:
            The submissions that now have a verdict for every record.
        """
        answered: list[PendingSubmission] = []
        start = 0
        for piece in self.pieces:
            stop = start + piece.count
            piece.submission.answer(
                piece.start,
                codes[start:stop],
                positions[start * POSITION_SIZE : stop * POSITION_SIZE],
            )
            if not piece.submission.unanswered:
                answered.append(piece.submission)
            start = stop
        assert start == len(codes), "every record of the batch has one verdict"
        return answered

    def forgers(self, codes: Codes) -> list[bytes]:
        """Return the connections that have sent invalid signatures.

        Args:
            codes: The verdicts of this batch, shape (n,).
        """
        verdicts = codes.tobytes()  # Searching bytes is faster than small arrays.
        if Verdict.BAD_SIGNATURE not in verdicts:
            return []

        stops = accumulate(piece.count for piece in self.pieces)
        return [
            piece.submission.peer
            for piece, stop in zip(self.pieces, stops, strict=True)
            if Verdict.BAD_SIGNATURE in verdicts[stop - piece.count : stop]
        ]
