"""Submissions: checked for their form, taken from the front, and answered once."""

from collections.abc import Sequence

import numpy as np
import pytest

from ledger_core import RECORD_SIZE, Records, Verdict
from tangleway.node.errors import RequestRefusedError
from tangleway.node.protocol import (
    PAYLOAD_SIZE_MAX,
    PAYLOADS_SIZE_MAX,
    RECORDS_MAX,
    PayloadPlace,
    RequestRefusal,
    SubmitRecords,
)
from tangleway.node.server.submission import (
    COST_UNIT,
    NO_POSITION,
    PendingSubmission,
    SubmissionBatch,
    receive_submission,
)
from tests.support.node.street import ANN, data_record, joined, pay, payments, submission


def taken(one: PendingSubmission, allowance: int) -> tuple[int, int, int] | None:
    """Take a piece and return start, stop and cost."""
    piece = one.take(allowance)
    return None if piece is None else (piece.start, piece.stop, piece.cost)


def test_submission_is_split_into_consecutive_pieces_from_the_front() -> None:
    one = submission(payments(5))
    assert [taken(one, 2), taken(one, 2), taken(one, 2), taken(one, 2)] == [
        (0, 2, 2), (2, 4, 2), (4, 5, 1), None,
    ]  # fmt: skip
    assert one.cost == 0


def test_pieces_together_contain_exactly_the_submissions_records() -> None:
    one = submission(payments(3))
    first, second = one.take(1), one.take(2)
    assert first is not None
    assert second is not None
    assert bytes(first.records) + bytes(second.records) == one.records


def test_taking_zero_records_from_a_submission_returns_none() -> None:
    assert submission(payments(1)).take(0) is None


def test_submission_is_complete_when_all_pieces_are_answered_in_any_order() -> None:
    """Verdicts and positions stand where their records stood."""
    one = submission(payments(3))
    one.answer(2, bytes([Verdict.EXPIRED]), NO_POSITION)
    assert one.unanswered == 2
    one.answer(0, bytes([0, 0]), (7).to_bytes(8, "little") + (8).to_bytes(8, "little"))
    assert one.unanswered == 0
    assert list(one.codes) == [0, 0, Verdict.EXPIRED]
    assert bytes(one.positions[:16]) == (7).to_bytes(8, "little") + (8).to_bytes(8, "little")
    assert bytes(one.positions[16:]) == NO_POSITION


def test_refusing_a_submission_answers_all_waiting_records_with_a_retry_delay() -> None:
    one = submission(payments(3))
    one.take(1)
    one.turn_away(Verdict.BUSY, 0.5)
    assert list(one.codes) == [0, Verdict.BUSY, Verdict.BUSY]
    assert (one.cost, one.unanswered, one.retry_after_s) == (0, 0, 0.5)
    assert one.take(9) is None


def test_payload_adds_one_cost_unit_per_started_kibibyte() -> None:
    payload = bytes(COST_UNIT + 1)
    one = submission(
        [data_record(payload), data_record(b"", sequence=1)], payloads={0: payload, 1: b""}
    )
    assert one.cost == 3 + 1
    assert taken(one, 2) is None
    assert taken(one, 3) == (0, 1, 3)
    assert taken(one, 3) == (1, 2, 1)


@pytest.mark.parametrize(
    ("record", "payload", "verdict"),
    [
        (data_record(b"right"), b"wrong", Verdict.PAYLOAD_MISMATCH),
        (payments(1)[0], b"right", Verdict.PAYLOAD_MISMATCH),
        (
            data_record(bytes(PAYLOAD_SIZE_MAX + 1)),
            bytes(PAYLOAD_SIZE_MAX + 1),
            Verdict.PAYLOAD_TOO_LARGE,
        ),
    ],
    ids=["another hash", "another kind", "too large"],
)
def test_record_with_a_wrong_payload_is_refused_and_its_neighbours_are_taken(
    record: Records, payload: bytes, verdict: Verdict
) -> None:
    before, after = payments(2)
    one = submission([before, record, after], payloads={1: payload})
    one.check_payloads()
    assert (one.unanswered, one.cost) == (2, 2)
    assert [taken(one, 9), taken(one, 9), taken(one, 9)] == [(0, 1, 1), (2, 3, 1), None]
    assert one.codes[1] == verdict


def test_payload_of_exactly_the_size_limit_is_accepted() -> None:
    payload = bytes(PAYLOAD_SIZE_MAX)
    one = submission([data_record(payload)], payloads={0: payload})
    assert (list(one.codes), one.unanswered) == ([0], 1)


def refusal(frames: list[bytes], payloads: Sequence[tuple[int, int]] = ()) -> str:
    """Return why a submission is refused."""
    header = SubmitRecords(request=3, payloads=tuple(PayloadPlace(*one) for one in payloads))
    with pytest.raises(RequestRefusedError) as error:
        receive_submission(b"peer", header, frames)
    return error.value.name


def test_parsed_submission_has_its_sender_request_number_and_record_count() -> None:
    one = receive_submission(b"peer", SubmitRecords(request=3), [bytes(2 * RECORD_SIZE)])
    assert (one.peer, one.request, one.count, one.unanswered) == (b"peer", 3, 2, 2)


@pytest.mark.parametrize("frames", [[], [b""]])
def test_empty_submission_is_refused_as_malformed(frames: list[bytes]) -> None:
    assert refusal(frames) == RequestRefusal.MALFORMED_REQUEST


@pytest.mark.parametrize("size", [1, RECORD_SIZE - 1, RECORD_SIZE + 1])
def test_submission_with_a_partial_record_is_refused(size: int) -> None:
    assert refusal([bytes(size)]) == RequestRefusal.RECORD_CUT_SHORT


def test_more_records_than_a_batch_are_refused() -> None:
    """The largest submission passes, one record more does not."""
    receive_submission(b"peer", SubmitRecords(request=3), [bytes(RECORDS_MAX * RECORD_SIZE)])
    assert refusal([bytes((RECORDS_MAX + 1) * RECORD_SIZE)]) == RequestRefusal.TOO_MANY_RECORDS


def test_payload_frame_is_split_among_the_records_named_in_the_header() -> None:
    records = data_record(b"ab").tobytes() + bytes(RECORD_SIZE) + data_record(b"cde").tobytes()
    header = SubmitRecords(request=3, payloads=(PayloadPlace(0, 2), PayloadPlace(2, 3)))
    one = receive_submission(b"peer", header, [records, b"abcde"])
    assert one.payloads == {0: b"ab", 2: b"cde"}
    assert one.unanswered == 3


@pytest.mark.parametrize(
    ("payloads", "content"),
    [
        ([(0, 3)], b"ab"),
        ([(0, 1)], b"ab"),
        ([], b"ab"),
        ([(1, 1), (0, 1)], b"ab"),
        ([(0, 1), (0, 1)], b"ab"),
        ([(2, 2)], b"ab"),
    ],
    ids=["too few", "too many", "unannounced", "out of order", "twice", "no such record"],
)
def test_payload_sizes_or_indexes_that_do_not_match_the_frame_are_refused(
    payloads: list[tuple[int, int]], content: bytes
) -> None:
    assert refusal([bytes(2 * RECORD_SIZE), content], payloads) == RequestRefusal.PAYLOADS_MISPLACED


def test_payloads_above_the_total_size_limit_are_refused() -> None:
    size = PAYLOADS_SIZE_MAX + 1
    assert (
        refusal([bytes(RECORD_SIZE), bytes(size)], [(0, size)]) == RequestRefusal.MESSAGE_TOO_LARGE
    )


def test_batch_joins_the_records_of_its_pieces_in_order() -> None:
    first, second = submission(payments(3)), submission(payments(2, first=3))
    pieces = [first.take(9), second.take(1)]
    batch = SubmissionBatch([piece for piece in pieces if piece])
    assert batch.records().tobytes() == joined(payments(4)).tobytes()
    assert batch.cost == 4


def test_payload_indexes_are_remapped_from_submission_to_batch() -> None:
    bodies = [b"zero", b"one", b"two"]
    records = [data_record(body, sequence=number) for number, body in enumerate(bodies)]
    one = submission(records, payloads=dict(enumerate(bodies)))
    other = submission(payments(2))
    one.take(4)
    pieces = [other.take(9), one.take(9)]
    assert SubmissionBatch([piece for piece in pieces if piece]).payloads() == {2: b"two"}


def test_batch_results_go_to_their_submissions_and_only_completed_ones_get_a_reply() -> None:
    """A submission that goes on in another batch is not answered yet."""
    whole, begun = submission(payments(2)), submission([pay(ANN, ANN), pay(ANN, ANN, sequence=1)])
    pieces = [whole.take(9), begun.take(1)]
    batch = SubmissionBatch([piece for piece in pieces if piece])
    positions = np.array([5, -1, 6], "<i8").tobytes()
    codes = bytes([Verdict.ACCEPTED, Verdict.SEQUENCE_GAP, Verdict.ACCEPTED])
    assert batch.distribute(codes, positions) == [whole]
    assert bytes(whole.codes) == codes[:2]
    assert np.frombuffer(whole.positions, "<i8").tolist() == [5, -1]
    assert (begun.unanswered, begun.codes[0]) == (1, Verdict.ACCEPTED)
