"""Snapshot notes: who stands by a state, and never by a checkpoint instead."""

import pytest

from ledger_core import (
    Checkpoint,
    CheckpointFormatError,
    Note,
    NoteSignatureError,
    SnapshotFormatError,
    SnapshotHead,
    check_checkpoint,
    cosign,
    has_signed_snapshot,
    network_origin,
    sign_snapshot,
    verify_cosignature,
    verify_snapshot_note,
)
from ledger_core.errors import QuorumError
from ledger_core.proofs.snapshot_notes import check_snapshot_note
from tests.support.ledger.operators import (
    AT_S,
    LOG,
    NAMES,
    NETWORK,
    POLICY,
    VALIDATORS,
    cosigned,
    log_note,
)

HEAD = SnapshotHead(network_origin(NETWORK), 262_144, bytes([3]) * 32, bytes([4]) * 32)


def signed(head: SnapshotHead, *names: str) -> Note:
    """Return a note about a snapshot with the log's signature and those of validators."""
    note = Note(head.text(), (sign_snapshot(LOG, network_origin(NETWORK), head),))
    return note.signed_by(*(sign_snapshot(VALIDATORS[name], name, head) for name in names))


def test_snapshot_note_signed_by_a_quorum_verifies_and_lists_its_signers() -> None:
    note = Note.parse(signed(HEAD, *NAMES[1:]).encode())
    found = verify_snapshot_note(note, POLICY)
    assert (found.head, found.names, found.missing) == (HEAD, NAMES[1:], NAMES[:1])


def test_snapshot_note_below_the_quorum_is_refused_naming_missing_validators() -> None:
    with pytest.raises(QuorumError, match=NAMES[3]):
        verify_snapshot_note(signed(HEAD, *NAMES[:2]), POLICY)
    assert check_snapshot_note(signed(HEAD, *NAMES[:2]), POLICY).names == NAMES[:2]


def test_snapshot_note_without_the_logs_signature_is_refused() -> None:
    note = signed(HEAD, *NAMES)
    with pytest.raises(NoteSignatureError, match="not signed with the trusted key of the log"):
        verify_snapshot_note(Note(note.text, note.signatures[1:]), POLICY)


def test_signature_over_a_different_ledger_state_is_refused() -> None:
    other = SnapshotHead(HEAD.origin, HEAD.size, HEAD.root, bytes(32))
    note = Note(HEAD.text(), signed(HEAD).signatures + signed(other, NAMES[0]).signatures[1:])
    with pytest.raises(NoteSignatureError, match=NAMES[0]):
        check_snapshot_note(note, POLICY)


def test_snapshot_note_of_another_log_is_refused() -> None:
    other = SnapshotHead("tangleway/paris", HEAD.size, HEAD.root, HEAD.digest)
    with pytest.raises(SnapshotFormatError, match="tangleway/paris"):
        check_snapshot_note(signed(other), POLICY)


def test_snapshot_note_is_never_accepted_as_a_checkpoint() -> None:
    """Neither its text nor its signatures are."""
    note = signed(HEAD, *NAMES)
    with pytest.raises(CheckpointFormatError):
        Checkpoint.parse(note.text)
    with pytest.raises(NoteSignatureError):
        check_checkpoint(note, POLICY)
    with pytest.raises(CheckpointFormatError):
        cosign(VALIDATORS[NAMES[0]], NAMES[0], note, at_s=AT_S)
    assert not any(note.signatures_of(key) for key in (POLICY.log, *POLICY.validators))


def test_checkpoint_is_never_accepted_as_a_snapshot_note() -> None:
    note = cosigned(log_note(HEAD.size, HEAD.root), *NAMES)
    with pytest.raises(SnapshotFormatError):
        SnapshotHead.parse(note.text)
    assert not any(has_signed_snapshot(note, key) for key in (POLICY.log, *POLICY.validators))


def test_snapshot_signature_cannot_be_reused_as_a_checkpoint_cosignature() -> None:
    key = POLICY.validators[0]
    line = signed(HEAD, key.name).signatures[1]
    note = Note(HEAD.text())
    with pytest.raises(NoteSignatureError):
        verify_cosignature(note, key, AT_S.to_bytes(8, "big") + line.signature)
    checkpoint = cosigned(log_note(HEAD.size, HEAD.root), key.name)
    moved = Note(HEAD.text(), (line, *checkpoint.signatures))
    assert has_signed_snapshot(moved, key)
    assert key.key_id != line.key_id


@pytest.mark.parametrize(
    "text",
    [
        HEAD.text() + "more\n",
        HEAD.text().replace("size ", "size 0"),
        HEAD.text().replace("v1", "v2"),
        HEAD.text().replace("root ", "root"),
        HEAD.text().replace("log tangleway/berlin", "log two words"),
        HEAD.text().removesuffix("\n"),
        f"{network_origin(NETWORK)}\n7\n",
    ],
)
def test_non_canonical_snapshot_note_text_is_refused(text: str) -> None:
    with pytest.raises(SnapshotFormatError):
        SnapshotHead.parse(text)


def test_snapshot_head_round_trips_through_text() -> None:
    assert SnapshotHead.parse(HEAD.text()) == HEAD
