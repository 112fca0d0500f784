"""Evidence: the log, its checkpoints and receipts, as strangers get them."""

from pathlib import Path

import pytest
import structlog

from ledger_core import (
    Checkpoint,
    Note,
    Policy,
    cosign,
    log_key,
    network_origin,
    record_ids,
    validator_key,
    verify_inclusion,
)
from tangleway.node.protocol import (
    RECORDS_MAX,
    AlarmHeader,
    AskCheckpoint,
    AskLog,
    AskReceipt,
    CheckpointHeader,
    CheckpointState,
    Cosign,
    FinalHeader,
    LogPart,
    ReceiptPart,
    Refused,
    decode_reply,
    encode,
)
from tangleway.node.server import Node
from tests.support.node.street import (
    ANN,
    GENESIS,
    NODE_PAIR,
    ORIGIN,
    HandClock,
    ask,
    event_header,
    id_of,
    joined,
    payments,
    running,
    submit,
)

POLICY = Policy(
    log_key("street", NODE_PAIR.public_key), (validator_key("city", ANN.public_key),), 1
)


def hand_in(node: Node, note: Note, *, at_s: int = 1_800_000_000) -> object:
    """Cosign a checkpoint, hand it in, and return the reply's header."""
    cosigned = Note(note.text, (cosign(ANN, "city", note, at_s=at_s),))
    answer = node.receive([b"peer", encode(Cosign(request=5)), cosigned.encode()])
    assert answer is not None
    return decode_reply(answer[1])


def latest(node: Node) -> Note:
    """Return the latest checkpoint."""
    _, frames = ask(node, AskCheckpoint(request=4))
    return Note.parse(frames[0])


async def test_log_query_returns_the_original_batches_with_their_times(tmp_path: Path) -> None:
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        await submit(node, payments(2))
        clock.now_us += 7
        await submit(node, payments(3, first=2))
        part, frames = ask(node, AskLog(request=1, first=2))
        assert isinstance(part, LogPart)
        assert (part.first, part.counts) == (1, (2, 3))
        assert part.at_us == (clock.now_us - 7, clock.now_us)
        assert frames == [joined(payments(5)).tobytes()]
        end, frames = ask(node, AskLog(request=1, first=6))
        assert isinstance(end, LogPart)
        assert (end.counts, frames) == ((), [b""])


@pytest.mark.heavy
async def test_log_reply_is_limited_to_the_maximum_number_of_records(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        await submit(node, payments(RECORDS_MAX))
        part, frames = ask(node, AskLog(request=1, first=0))
        assert isinstance(part, LogPart)
        assert sum(part.counts) <= RECORDS_MAX
        assert frames[0].startswith(GENESIS.tobytes())


async def test_receipt_has_an_inclusion_proof_only_once_the_transaction_is_final(
    tmp_path: Path,
) -> None:
    async with running(tmp_path, policy=POLICY) as node:
        await submit(node, payments(3))
        node.evidence.sign_if_due()
        missing, _ = ask(node, AskReceipt(request=1, id=bytes(32)))
        early, _ = ask(node, AskReceipt(request=1, id=id_of(payments(3)[1])))
        assert isinstance(missing, ReceiptPart)
        assert isinstance(early, ReceiptPart)
        assert (missing.position, early.position, early.path_length) == (-1, 2, -1)
        hand_in(node, latest(node))
        state, frames = ask(node, AskReceipt(request=1, id=id_of(payments(3)[1])))
        assert isinstance(state, ReceiptPart)
        record, hold, proof = frames
        assert (record, hold) == (payments(3)[1].tobytes(), b"")
        stop = 32 * state.path_length
        checkpoint = Checkpoint.parse(Note.parse(proof[stop:]).text)
        path = [proof[start : start + 32] for start in range(0, stop, 32)]
        leaf = record_ids(payments(3)[1]).tobytes()
        verify_inclusion(leaf, index=2, size=checkpoint.size, path=path, root=checkpoint.root)


async def test_checkpoint_is_announced_when_signed_and_once_when_final(tmp_path: Path) -> None:
    async with running(tmp_path, policy=POLICY) as node:
        await submit(node, payments(1))
        node.evidence.sign_if_due()
        [event] = node.take_events()
        assert isinstance(event_header(event), CheckpointHeader)
        for _ in range(2):
            state = hand_in(node, Note.parse(event[2]))
            assert isinstance(state, CheckpointState)
            assert (state.size, state.final_size, state.signatures) == (2, 2, 1)
        [final] = node.take_events()
        header = event_header(final)
        assert isinstance(header, FinalHeader)
        assert (header.size, header.signatures) == (2, 1)
        assert node.take_events() == []


async def test_cosignature_of_a_conflicting_tree_is_refused_and_publishes_an_alarm(
    tmp_path: Path,
) -> None:
    async with running(tmp_path, policy=POLICY) as node:
        lie = Note(Checkpoint(network_origin("street"), 1, bytes([7]) * 32).text())
        refused = hand_in(node, lie)
        assert isinstance(refused, Refused)
        assert refused.name == "OTHER_TREE"
        [alarm] = node.take_events()
        header = event_header(alarm)
        assert isinstance(header, AlarmHeader)
        assert (header.names, header.size) == ("city", 1)
        assert "city signed another ledger of 1 transactions" in header.reason
        assert Note.parse(alarm[2]).text == lie.text


async def test_disagreement_of_the_signature_engines_publishes_an_alarm(tmp_path: Path) -> None:
    """The alarm names no validator."""
    async with running(tmp_path, policy=POLICY) as node:
        node.evidence.warn("Lanes and libsodium differ.")
        [alarm] = node.take_events()
        header = event_header(alarm)
        assert isinstance(header, AlarmHeader)
        assert (header.names, header.size, alarm[2]) == ("", 1, b"")
        assert header.reason == "Lanes and libsodium differ."


async def test_repeated_conflicting_cosignature_is_counted_but_raises_one_alarm(
    tmp_path: Path,
) -> None:
    """A different conflicting tree raises a new alarm."""
    with structlog.testing.capture_logs() as lines:
        async with running(tmp_path, policy=POLICY) as node:
            for root in (7, 7, 7, 8):
                text = Checkpoint(network_origin("street"), 1, bytes([root]) * 32).text()
                hand_in(node, Note(text))
            assert node.evidence.refused_cosignatures == {"city": 4}
            assert len(node.take_events()) == 2
    said = [line for line in lines if line["event"] == "alarm"]
    assert [(line["validators"], line["size"]) for line in said] == [("city", 1)] * 2


async def test_alarm_for_a_lasting_conflict_is_published_again_after_a_minute(
    tmp_path: Path,
) -> None:
    clock = HandClock()
    async with running(tmp_path, policy=POLICY, clock=clock) as node:
        for _ in range(2):
            hand_in(node, Note(Checkpoint(network_origin("street"), 1, bytes(32)).text()))
            assert len(node.take_events()) == 1
            clock.now_us += 60_000_000


@pytest.mark.parametrize("frames", [[], [b"no note"], [b"\xff" * 40]])
async def test_malformed_cosignature_is_refused_and_changes_nothing(
    tmp_path: Path, frames: list[bytes]
) -> None:
    async with running(tmp_path, policy=POLICY) as node:
        answer = node.receive([b"peer", encode(Cosign(request=5)), *frames])
        assert answer is not None
        assert b"COSIGNATURE_REFUSED" in answer[1]
        assert node.take_events() == []
        state, _ = ask(node, AskCheckpoint(request=4))
        assert isinstance(state, CheckpointState)
        assert (state.size, state.final_size, state.quorum) == (1, 0, 1)


async def test_genesis_has_a_receipt_with_an_empty_inclusion_path(tmp_path: Path) -> None:
    """Without validators, the log's own signature is final at once."""
    async with running(tmp_path) as node:
        state, _ = ask(node, AskReceipt(request=1, id=ORIGIN))
        assert isinstance(state, ReceiptPart)
        assert (state.position, state.path_length) == (0, 0)
