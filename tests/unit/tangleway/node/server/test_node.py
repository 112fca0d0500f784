"""The node's core: what goes in, what comes out, and what nobody hears of, whatever is sent."""

import asyncio
from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import HealthCheck, given, settings, strategies as st

from ledger_core import RECORD_SIZE, Verdict, parse_records
from tangleway.node.errors import LogWriteError
from tangleway.node.protocol import (
    AcceptedHeader,
    AccountState,
    AskAccount,
    AskInfo,
    Info,
    MetricsHeader,
    Refused,
    RefusedHeader,
    RequestRefusal,
    SubmitRecords,
    decode_reply,
    encode,
)
from tangleway.node.protocol.limits import FRAMES_MAX
from tangleway.node.server.admission import AdmissionQueue
from tangleway.node.settings import QUANTUM
from tests.support.node.memory_log import Shelf
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    GENESIS,
    ORIGIN,
    START_US,
    STRANGER,
    SUPPLY,
    HandClock,
    ask,
    data_record,
    event_header,
    id_of,
    joined,
    opened,
    pay,
    payments,
    read_verdicts,
    request,
    running,
    submit,
    with_failing_log,
)


async def test_each_record_gets_a_verdict_and_accepted_ones_a_position(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        answer = await submit(node, [pay(ANN, BEN), pay(BEN, ANN, amount=9), pay(BEN, ANN)])
    assert answer.verdicts == [Verdict.ACCEPTED, Verdict.INSUFFICIENT_FUNDS, Verdict.ACCEPTED]
    assert answer.positions == [1, -1, 2]
    assert answer.retry_after_s is None


async def test_resubmitted_transaction_gets_its_first_position_and_pays_once(
    tmp_path: Path,
) -> None:
    """Within one submission, in a later one, and after a restart."""
    record = pay(ANN, BEN)
    async with running(tmp_path) as node:
        answer = await submit(node, [record, record])
        assert answer.verdicts == [Verdict.ACCEPTED, Verdict.ALREADY_ACCEPTED]
        assert answer.positions == [1, 1]
        assert (await submit(node, [record], number=2)).positions == [1]
    async with running(tmp_path) as node:
        answer = await submit(node, [record])
        assert (answer.verdicts, answer.positions) == ([Verdict.ALREADY_ACCEPTED], [1])
        account, _ = ask(node, AskAccount(request=1, public_key=BEN.public_key))
    assert isinstance(account, AccountState)
    assert account.balance == 1


async def test_parents_and_duplicates_older_than_the_id_window_are_still_found(
    tmp_path: Path,
) -> None:
    records = payments(20)
    async with running(tmp_path, window=4) as node:
        await submit(node, records)
        answer = await submit(node, [records[0]], number=2)
        assert (answer.verdicts, answer.positions) == ([Verdict.ALREADY_ACCEPTED], [1])
        child = pay(BEN, ANN, parents=(id_of(records[0]), id_of(records[1])))
        assert (await submit(node, [child], number=3)).verdicts == [Verdict.ACCEPTED]


async def test_node_that_may_be_an_old_copy_answers_no_account_queries(tmp_path: Path) -> None:
    """A client would reuse a sequence number. Info queries are still answered."""
    is_latest = False
    async with running(tmp_path, may_serve=lambda: is_latest) as node:
        asked = [b"ann", encode(AskAccount(request=1, public_key=ANN.public_key))]
        assert node.receive(asked) is None
        assert node.answer() == []
        info = ask(node, AskInfo(request=2))[0]
        assert isinstance(info, Info)
        assert info.is_unsure
        is_latest = True
        answer = node.receive(asked)
    assert answer is not None
    assert isinstance(decode_reply(answer[1]), AccountState)


async def test_failed_log_write_gives_no_reply_and_stores_nothing(tmp_path: Path) -> None:
    shelf = Shelf()
    async with opened(tmp_path, HandClock()) as state:
        node = await with_failing_log(state, tmp_path, shelf)
        assert node.receive(request([pay(ANN, BEN)])) is None
        with pytest.raises(LogWriteError):
            await node.judge_batch()
    assert [entry.records for entry in shelf.entries] == [GENESIS.tobytes()]


async def test_queries_do_not_see_a_queued_submission(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        node.receive(request([pay(ANN, BEN)]))
        info, _ = ask(node, AskInfo(request=2))
        assert isinstance(info, Info)
        assert (info.size, node.has_records) == (1, True)


@pytest.mark.heavy
async def test_a_submission_over_several_batches_is_answered_once(tmp_path: Path) -> None:
    """All verdicts come together, in the order of the records."""
    count = 2 * QUANTUM + 3
    async with running(tmp_path) as node:
        assert node.receive(request(payments(count))) is None
        replies = []
        for turn in range(3):
            replies.append(await node.judge_batch())
            node.finish_batch()
            assert node.has_records == (turn < 2)
    assert [len(some) for some in replies] == [0, 0, 1]
    answer = read_verdicts(replies[2][0])
    assert answer.verdicts == [Verdict.ACCEPTED] * count
    assert answer.positions == list(range(1, count + 1))


async def test_dependent_transactions_of_a_submission_are_accepted_across_batches(
    tmp_path: Path,
) -> None:
    admission = AdmissionQueue(quantum=2)
    paid = pay(ANN, BEN, amount=5)
    passed = pay(BEN, CLEO, amount=4, parents=(ORIGIN, id_of(paid)))
    spent = pay(CLEO, ANN, amount=3, parents=(id_of(paid), id_of(passed)))
    async with running(tmp_path, admission=admission) as node:
        answer = await submit(node, [paid, passed, spent])
    assert answer.verdicts == [Verdict.ACCEPTED] * 3


@pytest.mark.heavy
async def test_flood_from_one_issuer_does_not_delay_another_beyond_the_next_batch(
    tmp_path: Path,
) -> None:
    async with running(tmp_path) as node:
        await submit(node, [pay(ANN, BEN, amount=5)])
        node.receive(request(payments(2_000, first=1), number=2, peer=b"flood"))
        node.receive(request([pay(BEN, ANN)], number=3, peer=b"quiet"))
        replies = await node.judge_batch()
        node.finish_batch()
        assert [reply[0] for reply in replies] == [b"quiet"]
        assert read_verdicts(replies[0]).verdicts == [Verdict.ACCEPTED]


async def test_forged_flood_in_an_issuers_name_does_not_block_the_real_issuer(
    tmp_path: Path,
) -> None:
    forged = joined([pay(BEN, ANN, sequence=number) for number in range(QUANTUM)])
    forged["signature"] = 0
    async with running(tmp_path, admission=AdmissionQueue(lane_max=QUANTUM)) as node:
        await submit(node, [pay(ANN, BEN, amount=5)])
        for number in range(2):
            node.receive([b"thief", encode(SubmitRecords(request=number)), forged.tobytes()])
        assert node.receive(request([pay(BEN, ANN)], number=9, peer=b"ben")) is None
        replies = await node.judge_batch()
        node.finish_batch()
    assert read_verdicts(replies[-1]).verdicts == [Verdict.ACCEPTED]
    assert replies[-1][0] == b"ben"


async def test_after_a_bad_signature_all_accounts_on_that_connection_share_one_rate_limit(
    tmp_path: Path,
) -> None:
    forged = joined([pay(BEN, ANN)])
    forged["signature"] = 0
    async with running(tmp_path, admission=AdmissionQueue(lane_max=1)) as node:
        await submit(node, [pay(ANN, BEN, amount=5), pay(ANN, CLEO, sequence=1, amount=5)])
        for number, name in ((2, BEN), (3, CLEO)):
            message = request([pay(name, ANN)], number=number, peer=b"honest")
            assert node.receive(message) is None
        node.receive([b"thief", encode(SubmitRecords(request=4)), forged.tobytes()])
        await node.judge_batch()
        node.finish_batch()
        node.receive(request([pay(BEN, ANN, sequence=1)], number=5, peer=b"thief"))
        refused = node.receive(request([pay(CLEO, ANN, sequence=1)], number=6, peer=b"thief"))
    assert read_verdicts(refused).verdicts == [Verdict.RATE_LIMITED]


async def test_issuers_without_an_account_share_one_queue(tmp_path: Path) -> None:
    """Inventing issuers gains no throughput."""
    async with running(tmp_path, admission=AdmissionQueue(lane_max=1)) as node:
        assert node.receive(request([pay(STRANGER, ANN)], number=1)) is None
        refused = node.receive(request([pay(CLEO, ANN)], number=2))
    assert read_verdicts(refused).verdicts == [Verdict.RATE_LIMITED]


async def test_rate_limited_submission_gets_a_retry_delay_and_is_not_queued(tmp_path: Path) -> None:
    async with running(tmp_path, admission=AdmissionQueue(lane_max=2)) as node:
        node.receive(request(payments(2)))
        answer = read_verdicts(node.receive(request(payments(2, first=2), number=2)))
        assert answer.verdicts == [Verdict.RATE_LIMITED] * 2
        assert answer.positions == [-1, -1]
        assert answer.retry_after_s is not None
        await node.judge_batch()
        node.finish_batch()
        assert (await submit(node, payments(2, first=2), number=3)).positions == [3, 4]
        assert node.counts.by_name()["RATE_LIMITED"] == 2


async def test_wrong_payload_is_refused_on_admission_without_affecting_other_records(
    tmp_path: Path,
) -> None:
    record = data_record(b"right")
    async with running(tmp_path) as node:
        alone = read_verdicts(node.receive(request([record], payloads={0: b"wrong"})))
        node.receive(request([record, pay(ANN, BEN)], number=2, payloads={0: b"wrong"}))
        (reply,) = await node.judge_batch()
        node.finish_batch()
        assert alone.verdicts == [Verdict.PAYLOAD_MISMATCH]
        assert read_verdicts(reply).verdicts == [Verdict.PAYLOAD_MISMATCH, Verdict.ACCEPTED]
        assert read_verdicts(reply).positions == [-1, 1]
        assert node.counts.by_name()["PAYLOAD_MISMATCH"] == 2


async def test_request_resent_while_queued_is_processed_once(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        for _ in range(3):
            assert node.receive(request([pay(ANN, BEN)])) is None
        replies = await node.judge_batch()
        node.finish_batch()
        assert (len(replies), node.has_records) == (1, False)


@pytest.mark.parametrize(
    ("frames", "name", "number"),
    [
        ([], RequestRefusal.MALFORMED_REQUEST, 0),
        ([b"\xc1"], RequestRefusal.MALFORMED_REQUEST, 0),
        ([b""] * (FRAMES_MAX + 1), RequestRefusal.MALFORMED_REQUEST, 0),
        (
            [encode(SubmitRecords(request=5)), bytes(RECORD_SIZE - 1)],
            RequestRefusal.RECORD_CUT_SHORT,
            5,
        ),
        (
            [msgspec.msgpack.encode({"type": "x", "request": 5, "version": 9})],
            RequestRefusal.FOREIGN_VERSION,
            5,
        ),
        (
            [msgspec.msgpack.encode({"type": "x", "request": -5})],
            RequestRefusal.MALFORMED_REQUEST,
            0,
        ),
    ],
)
async def test_invalid_request_gets_an_error_reply_and_changes_nothing(
    tmp_path: Path, frames: list[bytes], name: RequestRefusal, number: int
) -> None:
    async with running(tmp_path) as node:
        answer = node.receive([b"peer", *frames])
        assert answer is not None
        refused = decode_reply(answer[1])
        assert isinstance(refused, Refused)
        assert (refused.name, refused.request, node.has_records) == (name, number, False)
        assert node.counts.refused_requests == 1


async def test_batch_publishes_accepted_and_refused_events(tmp_path: Path) -> None:
    async with running(tmp_path, clock=HandClock(START_US + 8)) as node:
        node.receive(request([pay(ANN, BEN), pay(BEN, ANN, sequence=7)]))
        await node.judge_batch()
        accepted, refused = node.finish_batch()
    boot = START_US + 8
    assert event_header(accepted) == AcceptedHeader(boot=boot, number=0, first=1, at_us=boot)
    assert parse_records(accepted[2])[0] == pay(ANN, BEN)
    assert event_header(refused) == RefusedHeader(boot=boot, number=0, at_us=boot)
    assert refused[2][-1] == Verdict.SEQUENCE_GAP


@pytest.mark.heavy
async def test_the_ledgers_time_never_runs_backwards(tmp_path: Path) -> None:
    """Whatever the clock does, also over a restart, a batch is not before the one before it."""
    clock = HandClock(START_US + 50)
    times = []
    for start, number in ((50, 0), (20, 1), (20, 2), (70, 3)):
        clock.now_us = START_US + start
        async with running(tmp_path, clock=clock) as node:
            node.receive(request([pay(ANN, BEN, sequence=number)]))
            await node.judge_batch()
            header = event_header(node.finish_batch()[0])
            assert isinstance(header, AcceptedHeader)
            times.append(header.at_us - START_US)
    assert times == [50, 50, 50, 70]


async def test_metrics_event_reports_rates_queue_sizes_and_balances(tmp_path: Path) -> None:
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        await submit(node, payments(3))
        node.receive(request(payments(2, first=3), number=2))
        clock.now_us += 1_000_000
        header = event_header(node.metrics())
    assert isinstance(header, MetricsHeader)
    assert (header.accepted_per_s, header.batches_per_s, header.batch_records) == (3.0, 1.0, 3.0)
    assert (header.queue_records, header.queue_lanes) == (2, 1)
    assert (header.size, header.supply, header.balances) == (4, SUPPLY, SUPPLY)


async def test_stopping_answers_queued_submissions_with_busy_and_applies_none(
    tmp_path: Path,
) -> None:
    async with running(tmp_path) as node:
        node.receive(request([pay(ANN, BEN)]))
        (reply,) = node.stop()
        assert read_verdicts(reply).verdicts == [Verdict.BUSY]
        assert not node.has_records
    async with opened(tmp_path, HandClock()) as state:
        assert state.ledger.size == 1


RECORD = pay(ANN, BEN).tobytes()

SCALARS = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(-(1 << 63), (1 << 64) - 1),
    st.floats(allow_nan=False),
    st.binary(max_size=40),
    st.sampled_from([ORIGIN, ANN.public_key, b""]),
    st.text(max_size=9),
)

VALUES = st.recursive(SCALARS, lambda inner: st.lists(inner, max_size=3), max_leaves=5)

TYPES = ["submit", "ask_info", "ask_tips", "ask_account", "ask_transaction", "ask_hold"]

HEADERS = st.fixed_dictionaries(
    {"type": st.sampled_from([*TYPES, "ask_history", "other"]), "request": st.integers(0, 9)},
    optional=dict.fromkeys(("version", "payloads", "public_key", "id", "after", "limit"), VALUES),
)

GOOD_KEYS = st.fixed_dictionaries(
    {
        "type": st.sampled_from(["ask_history", "ask_account"]),
        "request": st.just(1),
        "public_key": st.sampled_from([ANN.public_key, bytes(32)]),
    },
    optional={
        "after": st.integers(-(1 << 63), (1 << 64) - 1),
        "limit": st.integers(-5, 300),
    },
)


@st.composite
def bodies(draw: st.DrawFn) -> bytes:
    """Draw records with some of their bytes changed, or cut short."""
    content = bytearray(RECORD * draw(st.integers(0, 3)))
    for _ in range(draw(st.integers(0, 5))):
        if content:
            content[draw(st.integers(0, len(content) - 1))] = draw(st.integers(0, 255))
    return bytes(content[: len(content) - draw(st.sampled_from([0, 0, 0, 1, RECORD_SIZE - 1]))])


MESSAGES = st.tuples(
    st.one_of(HEADERS.map(msgspec.msgpack.encode), GOOD_KEYS.map(msgspec.msgpack.encode),
              st.binary(max_size=60)),
    st.lists(st.one_of(bodies(), st.binary(max_size=40)), max_size=3),
)  # fmt: skip


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Give a ledger with a few payments in it."""
    path = tmp_path_factory.mktemp("noise")

    async def begin() -> None:
        async with running(path) as node:
            await submit(node, payments(3))

    asyncio.run(begin())
    return path


@pytest.mark.heavy
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(messages=st.lists(MESSAGES, min_size=1, max_size=20))
def test_any_random_message_gets_exactly_one_decodable_reply(
    folder: Path, messages: list[tuple[bytes, list[bytes]]]
) -> None:

    async def send_all() -> None:
        async with running(folder) as node:
            for header, frames in messages:
                replies: list[Any] = [node.receive([b"peer", header, *frames])]
                while node.has_records:
                    replies += await node.judge_batch()
                    node.finish_batch()
                answered = [reply for reply in replies if reply is not None]
                assert len(answered) == 1
                assert decode_reply(answered[0][1]) is not None

    asyncio.run(send_all())
