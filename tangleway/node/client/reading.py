"""Converts a node's replies to values, and checks them as far as possible.

This module contains all parts of the client that need NumPy.
"""

from collections.abc import Iterator, Sequence

import numpy as np

from ledger_core import (
    ID_SIZE,
    RECORD,
    RECORD_SIZE,
    Hold,
    MalformedRecordError,
    Records,
    Verdict,
    id_of_record,
    parse_records,
    record_ids,
    signed_parts,
    verify_batch,
)
from ledger_core.units import US_PER_S
from tangleway.node.client.replies import (
    AcceptedEvent,
    AlarmEvent,
    Answer,
    CheckpointEvent,
    Event,
    FinalEvent,
    MetricsEvent,
    RefusedEvent,
)
from tangleway.node.client.subscription import GapWatch, receive
from tangleway.node.errors import ForgedRecordError, RequestError
from tangleway.node.protocol import (
    PAYLOADS_SIZE_MAX,
    POSITION_SIZE,
    RECORDS_MAX,
    AcceptedHeader,
    AlarmHeader,
    CheckpointHeader,
    EventHeader,
    FinalHeader,
    MetricsHeader,
    RefusedHeader,
    Verdicts,
)

__all__ = [
    "CheckedTips",
    "GapWatch",
    "answers",
    "check_submission",
    "event_of",
    "one_batch",
    "opened_hold",
    "read_event",
    "record_with_id",
    "whole_records",
]

CHECKED_MAX = 1_024
"""Maximum number of checked records whose ids are remembered (100 kB). A node repeatedly offers the
same records as parents, and this avoids checking them again."""

REFUSED_ROW = 2 * ID_SIZE + 1
"""Size of a refused record's entry in an event: the issuer, the record's id and the verdict.
[bytes]"""


class CheckedTips:
    """Checks the records that a node proposes as parents (tips), and remembers the valid ones."""

    def __init__(self) -> None:
        self._valid_ids: dict[bytes, None] = {}

    def ids(self, content: bytes) -> tuple[bytes, bytes]:
        """Return the ids of two records after checking their signatures.

        The ids are computed from the records, so they cannot be forged.

        Args:
            content: Two records, one after the other.

        Raises:
            ForgedRecordError: These are not two records, or a signature is invalid.
        """
        records = whole_records(content)
        if len(records) != 2:
            raise ForgedRecordError(
                f"The node offered {len(records)} tips instead of two; ask another node."
            )
        ids = [row.tobytes() for row in record_ids(records)]
        unknown = np.array([row not in self._valid_ids for row in ids])
        if unknown.any():
            self._check_signatures(records[unknown])
        for row in ids:
            self._valid_ids[row] = None
        while len(self._valid_ids) > CHECKED_MAX:
            del self._valid_ids[next(iter(self._valid_ids))]
        return ids[0], ids[1]

    def _check_signatures(self, records: Records) -> None:
        is_valid = verify_batch(records["issuer"], signed_parts(records), records["signature"])
        if not is_valid.all():
            raise ForgedRecordError(
                "The node offered a tip with an invalid signature: ask another node."
            )


def whole_records(content: bytes) -> Records:
    """Return a node's data as records, shape (n,), without copying.

    Raises:
        ForgedRecordError: The last one is incomplete.
    """
    if len(content) % RECORD_SIZE:
        raise ForgedRecordError("The node sent an incomplete record: ask another node.")
    return parse_records(content)


def one_batch(records: Records | Sequence[Records]) -> Records:
    """Return one record or several as one array, shape (n,).

    Args:
        records: One record, shape (), several records, shape (n,), or a sequence of arrays with one
            record each.

    Raises:
        RequestError: There are no records, or the data does not consist of records.
    """
    is_single = isinstance(records, np.ndarray | np.void)
    rows = [np.asarray(record) for record in ([records] if is_single else records)]
    if not rows or any(row.dtype != RECORD for row in rows):
        raise RequestError("There are no transactions to submit.")
    return np.concatenate([row.reshape(-1) for row in rows])


def check_submission(batch: Records, payloads: list[tuple[int, bytes]]) -> None:
    """Check that a node can accept a submission.

    Args:
        batch: The records, shape (n,).
        payloads: Payloads with the index of their record.

    Raises:
        RequestError: There are no records, or too many, or the payloads do not match them.
    """
    if not 1 <= len(batch) <= RECORDS_MAX:
        raise RequestError(
            f"A submission may have 1 to {RECORDS_MAX} transactions, not {len(batch)}:"
            " split larger ones."
        )
    size = sum(len(payload) for _, payload in payloads)
    if size > PAYLOADS_SIZE_MAX:
        raise RequestError(
            f"The payloads have {size} bytes; send at most {PAYLOADS_SIZE_MAX} at a time."
        )
    if any(not 0 <= index < len(batch) for index, _ in payloads):
        raise RequestError(
            "A payload belongs to a transaction that is not in the submission: count from 0."
        )


def answers(verdicts: Verdicts, frames: list[bytes], *, count: int) -> list[Answer]:
    """Return the result for each record of a submission.

    Args:
        verdicts: The reply's header.
        frames: The frames after it.
        count: The number of submitted records.

    Raises:
        ForgedRecordError: The reply contains a different number of results.
    """
    body = b"".join(frames)  # First a byte for each verdict, then all positions.
    if len(body) != (1 + POSITION_SIZE) * count:
        raise ForgedRecordError(
            f"The node's answer does not have one result for each of the {count} submitted"
            " transactions: ask another node."
        )
    positions = np.frombuffer(body, "<i8", offset=count).tolist()
    return [
        _answer(Verdict(code), position, verdicts)
        for code, position in zip(body[:count], positions, strict=True)
    ]


def _answer(verdict: Verdict, position: int, verdicts: Verdicts) -> Answer:
    was_not_queued = verdict in (Verdict.RATE_LIMITED, Verdict.BUSY)
    return Answer(
        verdict,
        position if position >= 0 else None,
        verdicts.retry_after_s if was_not_queued else None,
    )


def record_with_id(frames: list[bytes], record_id: bytes) -> Records:
    """Return the record in the first frame, shape (), after checking its id.

    Raises:
        ForgedRecordError: The record has a different id.
    """
    records = whole_records(frames[0]) if frames else whole_records(b"")
    if len(records) != 1 or id_of_record(frames[0]) != record_id:
        raise ForgedRecordError(
            "The node sent a different transaction from the requested one: ask another node."
        )
    return records.reshape(())


def opened_hold(record: Records, hold_id: bytes) -> Hold:
    """Return the hold that a HOLD record opened."""
    ends_at_us = int(record["issued_at"]) + int(record["valid_for"]) * US_PER_S
    return Hold(
        id=hold_id,
        payer=record["issuer"].tobytes(),
        payee=record["target"].tobytes(),
        amount=int(record["amount"]),
        ends_at=ends_at_us,
        digest=record["digest"].tobytes(),
    )


def read_event(message: list[bytes], watch: GapWatch) -> Iterator[Event]:
    """Yield a message's event; if events are missing before it, first yield `LostEvents`.

    Args:
        message: The frames.
        watch: Detects missing events.
    """
    return receive(message, watch, event_of)


def event_of(header: EventHeader, body: bytes) -> Event | None:
    """Return an event, or None if this client cannot read its buffer."""
    try:
        match header:
            case AcceptedHeader():
                records = parse_records(body)
                return AcceptedEvent(first=header.first, at_us=header.at_us, records=records)
            case RefusedHeader():
                return _refused_event(header, body)
            case CheckpointHeader():
                return CheckpointEvent(size=header.size, at_us=header.at_us, note=body)
            case FinalHeader():
                return FinalEvent(
                    size=header.size,
                    signatures=header.signatures,
                    at_us=header.at_us,
                    signed_at_us=header.signed_at_us,
                    note=body,
                )
            case AlarmHeader():
                return AlarmEvent(
                    size=header.size,
                    at_us=header.at_us,
                    names=header.names,
                    reason=header.reason,
                    note=body,
                )
            case MetricsHeader():
                return MetricsEvent(metrics=header)
    except (MalformedRecordError, ValueError):
        return None


def _refused_event(header: RefusedHeader, body: bytes) -> RefusedEvent:
    """Read an event's body: first all issuers, then all ids, then a byte for each verdict."""
    count = len(body) // REFUSED_ROW
    rows = np.frombuffer(body, np.uint8, count=2 * count * ID_SIZE).reshape(2, count, ID_SIZE)
    verdicts = tuple(Verdict(code) for code in body[2 * count * ID_SIZE :])
    return RefusedEvent(at_us=header.at_us, issuers=rows[0], ids=rows[1], verdicts=verdicts)
