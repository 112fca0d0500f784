"""Admission: whose turn it is, how much a turn is, who shares a lane, and who is turned away."""

from pathlib import Path

import pytest

from ledger_core import BATCH_MAX, Verdict
from tangleway.node.protocol import PAYLOAD_SIZE_MAX
from tangleway.node.server import admission as admitting
from tangleway.node.server.admission import (
    ABOUT_BATCHES,
    COMMON_LANE,
    QUICK_COST_MAX,
    RATE_START,
    RETRY_AFTER_MAX_S,
    RETRY_AFTER_MIN_S,
    AdmissionQueue,
    BatchPace,
    LaneClassifier,
)
from tangleway.node.server.submission import LaneKey, PendingSubmission, SubmissionPiece
from tangleway.node.settings import QUANTUM
from tests.support.node.street import (
    ANN,
    BEN,
    STRANGER,
    HandClock,
    data_record,
    opened,
    pay,
    running,
    submission,
    submit,
)


def measured(*, record_us: float, rest_ms: float = 0.5, count: int = 100) -> BatchPace:
    """Return the pace of a node whose batches have 100 records."""
    pace = BatchPace()
    judging_s = 0.0004 + 100 * record_us / 1e6
    for _ in range(count):
        pace.record_duration(100, judging_s + rest_ms / 1e3, judging_s=judging_s)
    return pace


def test_new_node_uses_full_size_batches_before_any_measurement() -> None:
    pace = BatchPace()
    assert pace.batch_records == BATCH_MAX
    assert pace.turn_records > 1_000
    assert pace.rate == RATE_START


@pytest.mark.parametrize(
    ("record_us", "turn", "batch"), [(30, 20, 1_333), (4, 150, 4_096), (1_000, 0, 40)]
)
def test_batch_size_and_issuer_quota_follow_the_measured_time_per_record(
    record_us: float, turn: int, batch: int
) -> None:
    """0.6 ms for a turn, 40 ms for a batch, whatever checks the signatures."""
    pace = measured(record_us=record_us)
    assert pace.turn_records == pytest.approx(turn, abs=1)
    assert pace.batch_records == pytest.approx(batch, abs=1)


@pytest.mark.parametrize("cost", [1, QUICK_COST_MAX])
def test_small_batches_do_not_affect_the_estimated_time_per_record(cost: int) -> None:
    """Their time is mostly the fixed overhead of a batch."""
    pace = measured(record_us=4)
    for _ in range(100):
        pace.record_duration(cost, 0.002, judging_s=0.001)
    assert pace.turn_records == pytest.approx(150, abs=1)


def test_cpu_load_from_other_processes_does_not_shrink_batches() -> None:
    pace = BatchPace()
    for _ in range(100):
        pace.record_duration(100, 0.1, judging_s=0.034, worked_s=0.0034)
    assert pace.batch_records == pytest.approx(1_333, abs=1)


def test_batch_measured_at_zero_time_leaves_the_estimates_unchanged() -> None:
    pace = BatchPace()
    pace.record_duration(100, 0.0, judging_s=0.0)
    assert (pace.rate, pace.batch_records) == (RATE_START, BATCH_MAX)


async def test_sender_with_an_account_gets_its_own_queue_and_those_without_share_one(
    tmp_path: Path,
) -> None:
    async with opened(tmp_path, HandClock()) as state:
        known = LaneClassifier(state.ledger)
        assert known.lane(submission([pay(ANN, BEN)], peer=b"a")) == (b"a", ANN.public_key)
        assert known.lane(submission([pay(ANN, BEN)], peer=b"b")) == (b"b", ANN.public_key)
        assert known.lane(submission([pay(STRANGER, BEN)], peer=b"a")) == (b"a", COMMON_LANE)


async def test_issuer_gets_its_own_queue_once_its_account_exists(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        known = LaneClassifier(node.answers._ledger)
        assert known.lane(submission([pay(BEN, ANN)]))[1] == COMMON_LANE
        await submit(node, [pay(ANN, BEN)])
        assert known.lane(submission([pay(BEN, ANN)]))[1] == BEN.public_key


async def test_connection_that_sent_a_bad_signature_loses_its_separate_queue_per_account(
    tmp_path: Path,
) -> None:
    """Other connections keep their own queues."""
    async with opened(tmp_path, HandClock()) as state:
        known = LaneClassifier(state.ledger)
        known.distrust(b"liar")
        assert known.lane(submission([pay(ANN, BEN)], peer=b"liar")) == (b"liar", COMMON_LANE)
        assert known.lane(submission([pay(ANN, BEN)], peer=b"ann")) == (b"ann", ANN.public_key)


async def test_list_of_distrusted_connections_drops_the_oldest_at_its_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(admitting, "DISTRUSTED_MAX", 2)
    async with opened(tmp_path, HandClock()) as state:
        known = LaneClassifier(state.ledger)
        for peer in (b"1", b"2", b"3"):
            known.distrust(peer)
        lanes = [known.lane(submission([pay(ANN, BEN)], peer=peer))[1] for peer in (b"1", b"3")]
        assert lanes == [ANN.public_key, COMMON_LANE]


FLOOD, QUIET, OTHER = (b"peer", b"flood"), (b"peer", b"quiet"), (b"peer", b"other")


def waiting(count: int) -> PendingSubmission:
    """Make a submission of records that nobody looks at."""
    return PendingSubmission(b"peer", 1, bytes(256 * count))


def counts(pieces: list[SubmissionPiece]) -> list[int]:
    """Return how many records each piece has."""
    return [piece.count for piece in pieces]


def test_few_submissions_all_go_into_the_next_batch_grouped_by_issuer() -> None:
    admission = AdmissionQueue()
    first, second, third = waiting(1), waiting(2), waiting(3)
    for one, key in ((first, QUIET), (second, OTHER), (third, QUIET)):
        assert admission.admit(one, key)
    pieces = admission.take()
    assert [piece.submission for piece in pieces] == [first, third, second]
    assert (admission.cost, admission.lanes, admission.take()) == (0, 0, [])


def test_a_flood_does_not_hold_up_others() -> None:
    """However much one lane has, another's few records are in the very next batch."""
    admission = AdmissionQueue()
    for _ in range(2):
        admission.admit(waiting(BATCH_MAX), FLOOD)
    admission.take()
    mine = waiting(3)
    admission.admit(mine, QUIET)
    pieces = admission.take()
    assert counts(pieces) == [3]
    assert pieces[0].submission is mine


def test_fast_path_for_single_payments_does_not_starve_a_large_submission() -> None:
    """However often single payments come, every other batch is a round for all."""
    admission = AdmissionQueue()
    admission.admit(waiting(BATCH_MAX), FLOOD)

    batches = []
    for _ in range(4):
        admission.admit(waiting(1), QUIET)
        batches.append(counts(admission.take()))

    assert batches == [[1], [QUANTUM, 1], [1], [QUANTUM, 1]]


@pytest.mark.parametrize(
    "keys",
    [
        pytest.param([(b"peer", b"%d" % n) for n in range(QUICK_COST_MAX + 1)], id="many issuers"),
        pytest.param([(b"one", b"quiet"), (b"two", b"quiet")], id="several connections"),
    ],
)
def test_flood_split_over_keys_or_connections_misses_the_fast_path_for_single_payments(
    keys: list[LaneKey],
) -> None:
    admission = AdmissionQueue()
    admission.admit(waiting(BATCH_MAX), FLOOD)
    for key in keys:
        admission.admit(waiting(1), key)

    assert sorted(counts(admission.take())) == [1] * len(keys) + [QUANTUM]


def test_queues_get_equal_throughput_whatever_their_submission_sizes() -> None:
    """Many small submissions and one large one get the same number of records through."""
    admission = AdmissionQueue()
    for _ in range(QUANTUM * 3):
        admission.admit(waiting(1), QUIET)
    admission.admit(waiting(QUANTUM * 3), FLOOD)
    for _ in range(3):
        pieces = admission.take()
        large = sum(piece.count for piece in pieces if piece.submission.count > 1)
        small = sum(piece.count for piece in pieces if piece.submission.count == 1)
        assert (large, small) == (QUANTUM, QUANTUM)
    assert admission.cost == 0


def test_queues_left_out_of_a_full_batch_come_first_in_the_next() -> None:
    admission = AdmissionQueue()
    lanes = BATCH_MAX // QUANTUM + 2
    for number in range(lanes):
        admission.admit(waiting(2 * QUANTUM), (b"peer", bytes([number])))
    first, second = admission.take(), admission.take()
    assert sum(counts(first)) == sum(counts(second)) == BATCH_MAX
    left_over = {id(piece.submission) for piece in second} - {id(p.submission) for p in first}
    assert [id(piece.submission) in left_over for piece in second[:3]] == [True, True, False]


def test_sender_whose_turn_is_cut_short_by_a_full_batch_gets_the_rest_in_the_next() -> None:
    admission = AdmissionQueue(quantum=3_000)
    for key in (QUIET, FLOOD):
        admission.admit(waiting(4_000), key)
    assert counts(admission.take()) == [3_000, 1_096]
    assert counts(admission.take()) == [1_904, 1_000]
    assert counts(admission.take()) == [1_000]


def test_records_of_a_submission_keep_their_order_over_batches() -> None:
    """Its pieces follow each other, and a later submission of the lane comes behind."""
    admission = AdmissionQueue(quantum=64)
    first, second = waiting(100), waiting(10)
    admission.admit(first, QUIET)
    admission.admit(second, QUIET)
    taken = [
        (piece.submission, piece.start, piece.stop) for _ in range(2) for piece in admission.take()
    ]
    assert taken == [(first, 0, 64), (first, 64, 100), (second, 0, 10)]


def test_issuer_on_several_connections_shares_one_quota() -> None:
    admission = AdmissionQueue(quantum=90)
    for peer in (b"one", b"two", b"three"):
        admission.admit(waiting(200), (peer, b"flood"))
    admission.admit(waiting(200), QUIET)
    assert admission.issuers == 2
    assert counts(admission.take()) == [30, 30, 30, 90]


def test_flooding_issuers_quota_shrinks_while_other_issuers_are_active() -> None:
    """Alone it may fill batches; after another issuer's submission it gets 0.6 ms."""
    admission = AdmissionQueue()
    for _ in range(200):
        admission.record_duration(100, 0.0042, judging_s=0.0034)  # 30 µs a record
    admission.admit(waiting(4_000), FLOOD)
    assert counts(admission.take()) == [QUANTUM]
    admission.admit(waiting(1), QUIET)
    assert counts(admission.take()) == [1]
    assert counts(admission.take()) == [20]


def test_quota_grows_again_once_other_issuers_have_been_idle() -> None:
    """That takes a thousand batches."""
    admission = AdmissionQueue(lane_max=100_000, room_max=200_000)
    for _ in range(200):
        admission.record_duration(100, 0.0042, judging_s=0.0034)
    for _ in range(10):
        admission.admit(waiting(BATCH_MAX), FLOOD)
    admission.admit(waiting(1), QUIET)
    admission.take()
    sizes = [sum(counts(admission.take())) for _ in range(ABOUT_BATCHES + 1)]
    assert (set(sizes[:-2]), sizes[-1]) == ({20}, QUANTUM)


def test_several_busy_issuers_each_get_a_large_quota() -> None:
    """No single one is flooding, and batches stay long enough to be efficient."""
    admission = AdmissionQueue()
    for _ in range(200):
        admission.record_duration(100, 0.0042, judging_s=0.0034)
    for number in range(16):
        admission.admit(waiting(512), (b"peer", bytes([number])))
    assert counts(admission.take()) == [177] * 7 + [94]  # A round is two batches of 1,333.


def crowd_of_issuers(*, record_us: float, issuers: int = 1_000) -> AdmissionQueue:
    """Return a queue in which each issuer has 48 records, on a connection of its own."""
    admission, judging_s = AdmissionQueue(), 0.0004 + 100 * record_us / 1e6
    for _ in range(200):
        admission.record_duration(100, judging_s + 0.0008, judging_s=judging_s)
    for number in range(issuers):
        assert admission.admit(waiting(48), (b"%d" % number, b"%d" % number))
    return admission


@pytest.mark.parametrize(("record_us", "turn", "batch"), [(30, 2, 1_024), (1, 8, BATCH_MAX)])
def test_very_many_issuers_each_get_a_small_quota(record_us: float, turn: int, batch: int) -> None:
    """A round takes two batches."""
    sizes = counts(crowd_of_issuers(record_us=record_us).take())
    assert sizes[0] == turn
    assert sum(sizes) == pytest.approx(batch, abs=1)


def test_batch_is_limited_to_a_maximum_number_of_queues() -> None:
    admission = AdmissionQueue()
    for number in range(2_000):
        admission.admit(waiting(1), (b"flood", b"%d" % number))
    assert len(admission.take()) == admitting.BATCH_LANES_MAX


def test_largest_payload_is_not_starved_by_many_issuers_on_a_slow_node() -> None:
    admission, payload = crowd_of_issuers(record_us=5_000, issuers=40), bytes(PAYLOAD_SIZE_MAX)
    large = submission([data_record(payload)], payloads={0: payload})
    admission.admit(large, QUIET)
    for _ in range(200):
        for issuer in range(40):  # The crowd stays.
            admission.admit(waiting(2), (b"%d" % issuer, b"%d" % issuer))
        admission.admit(waiting(1), (b"car", b"car"))
        admission.take()
    assert not large.waiting


def test_largest_payload_is_not_starved_with_the_smallest_quota_setting() -> None:
    admission, payload = AdmissionQueue(quantum=64), bytes(PAYLOAD_SIZE_MAX)
    for _ in range(200):
        admission.record_duration(100, 0.101, judging_s=0.1)
    large = submission([data_record(payload)], payloads={0: payload})
    admission.admit(large, QUIET)
    admission.admit(waiting(500), FLOOD)
    for _ in range(200):
        for number in range(4):
            admission.admit(waiting(8), (b"%d" % number, COMMON_LANE))
        admission.take()
    assert not large.waiting


def test_slow_disk_increases_the_quota_per_issuer() -> None:
    """A turn lasts half the write time: shorter ones would gain nothing."""
    admission = AdmissionQueue()
    for _ in range(200):
        admission.record_duration(100, 0.0134, judging_s=0.0034)  # 10 ms to write
    admission.admit(waiting(4_000), FLOOD)
    admission.admit(waiting(1), QUIET)
    assert counts(admission.take()) == [1]
    assert counts(admission.take()) == [166]


def test_batch_holds_only_what_can_be_validated_in_40_ms() -> None:
    admission = AdmissionQueue()
    for _ in range(200):
        admission.record_duration(100, 0.0042, judging_s=0.0034)
    for number in range(32):
        admission.admit(waiting(128), (b"peer", bytes([number])))
    assert sum(counts(admission.take())) == 1_333


def test_payload_larger_than_the_quota_is_still_taken_into_a_batch() -> None:
    admission = AdmissionQueue(quantum=4)
    payload = bytes(PAYLOAD_SIZE_MAX)
    large = submission([data_record(payload)], payloads={0: payload})
    assert admission.admit(large, FLOOD)
    assert counts(admission.take()) == [1]


def test_rate_limited_submission_is_refused_without_checking_its_payload() -> None:
    admission = AdmissionQueue(lane_max=3)
    wrong = [submission([data_record(b"right")], payloads={0: b"wrong"}) for _ in range(2)]
    admission.admit(waiting(2), FLOOD)
    assert not admission.admit(wrong[0], FLOOD)
    assert not admission.admit(wrong[1], QUIET)
    verdicts = [list(one.codes) for one in wrong]
    assert verdicts == [[Verdict.RATE_LIMITED], [Verdict.PAYLOAD_MISMATCH]]
    assert (admission.cost, admission.lanes) == (2, 1)


def test_full_issuer_queue_returns_rate_limited_and_others_are_still_admitted() -> None:
    admission = AdmissionQueue(lane_max=10)
    assert admission.admit(waiting(10), FLOOD)
    late = waiting(1)
    assert not admission.admit(late, FLOOD)
    assert list(late.codes) == [Verdict.RATE_LIMITED]
    assert late.retry_after_s is not None
    assert RETRY_AFTER_MIN_S <= late.retry_after_s <= RETRY_AFTER_MAX_S
    assert admission.cost == 10
    assert admission.admit(waiting(5), QUIET)


def test_submission_larger_than_a_senders_queue_limit_is_admitted_if_that_queue_is_empty() -> None:
    assert AdmissionQueue(lane_max=10).admit(waiting(11), FLOOD)


def test_submission_beyond_the_total_queue_capacity_is_refused_as_busy() -> None:
    admission = AdmissionQueue(room_max=100)
    admission.admit(waiting(90), FLOOD)
    late = waiting(11)
    assert not admission.admit(late, QUIET)
    assert set(late.codes) == {Verdict.BUSY}
    assert late.retry_after_s is not None
    assert (admission.cost, admission.lanes) == (90, 1)


def test_last_quarter_of_the_capacity_is_reserved_for_issuers_not_yet_queued() -> None:
    admission = AdmissionQueue(room_max=100)
    assert admission.admit(waiting(70), FLOOD)
    assert not admission.admit(waiting(10), FLOOD)
    assert admission.admit(waiting(10), QUIET)


def test_retry_delay_is_longer_on_a_slower_node() -> None:
    slow, fast = AdmissionQueue(lane_max=1_000), AdmissionQueue(lane_max=1_000)
    for admission, seconds in ((slow, 10.0), (fast, 0.001)):
        for _ in range(50):
            admission.record_duration(1_000, seconds)
        admission.admit(waiting(1_000), FLOOD)
    late = [waiting(1), waiting(1)]
    for admission, one in zip((slow, fast), late, strict=True):
        admission.admit(one, FLOOD)
    assert late[0].retry_after_s == RETRY_AFTER_MAX_S
    assert late[1].retry_after_s == RETRY_AFTER_MIN_S


def test_batch_measured_at_zero_time_does_not_change_the_retry_delay() -> None:
    admission = AdmissionQueue(lane_max=1)
    admission.record_duration(1_000, 0.0)
    admission.admit(waiting(1), FLOOD)
    late = waiting(1)
    admission.admit(late, FLOOD)
    assert late.retry_after_s == RETRY_AFTER_MIN_S


def test_clearing_the_queue_refuses_all_waiting_records_as_busy() -> None:
    admission = AdmissionQueue(quantum=64)
    begun, untouched = waiting(100), waiting(2)
    admission.admit(begun, QUIET)
    admission.admit(untouched, OTHER)
    admission.take()
    assert admission.clear() == [begun]
    assert list(begun.codes[64:]) == [Verdict.BUSY] * 36
    assert (admission.cost, admission.lanes, admission.take()) == (0, 0, [])
