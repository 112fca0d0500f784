"""The snapshot desk: taken where everybody takes them, signed once, and kept while they count."""

from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import (
    SIGNATURES_MAX,
    Note,
    SnapshotHead,
    log_key,
    sign_snapshot,
    verify_snapshot_note,
)
from tangleway.node.errors import OtherTreeError, RequestRefusedError, SnapshotDamagedError
from tangleway.node.snapshots import SnapshotFolder, SnapshotManager, SnapshotSigner
from tests.support.node.small_street import (
    ALONE,
    EVERY,
    OPERATORS,
    POLICY,
    signed_by,
    small_street,
    snapshots_of,
)
from tests.support.node.street import NODE_PAIR, STRANGER, payments

pytestmark = pytest.mark.heavy


async def test_snapshot_is_taken_at_the_first_batch_end_after_each_interval(tmp_path: Path) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(8))
        assert street.snapshots.sizes == []
        await street.take(payments(3, first=8))
        assert street.snapshots.sizes == [12]
        await street.take(payments(7, first=11))
        assert street.snapshots.sizes == [12], "the next place is behind 20"
        await street.take(payments(1, first=18))
        assert street.snapshots.sizes == [20, 12]
        snapshot = street.snapshots.folder.snapshot(20)
        assert (snapshot.size, snapshot.root) == (20, street.state.tree.root())
        assert snapshot.at_us == street.clock.now_us


async def test_snapshot_becomes_final_with_a_quorum_and_stays_so_after_a_restart(
    tmp_path: Path,
) -> None:
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        latest = street.snapshots.latest
        assert latest is not None
        assert street.snapshots.final is None
        street.snapshots.receive(signed_by(latest, "city"))
        assert street.snapshots.final is None
        merged = street.snapshots.receive(signed_by(latest, "auditor"))
        assert street.snapshots.receive(signed_by(latest, "auditor")) == merged
        assert street.snapshots.final == (EVERY + 1, merged)
    again = snapshots_of(tmp_path, POLICY)
    assert again.final == (EVERY + 1, merged)
    assert verify_snapshot_note(merged, POLICY).names == ("city", "auditor")


async def test_snapshot_stays_usable_and_final_after_the_log_key_is_rotated(tmp_path: Path) -> None:
    """A pruned ledger must open with the log's next key, and let newcomers join."""
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        assert street.snapshots.latest is not None
        street.snapshots.receive(signed_by(street.snapshots.latest, "city", "auditor"))
    renewed = replace(POLICY, log=log_key("street", STRANGER.public_key))
    for former, sizes in (((), []), ((POLICY.log,), [EVERY + 1])):
        signer = SnapshotSigner(STRANGER, renewed.log.name, former)
        snapshots = SnapshotManager(
            SnapshotFolder(tmp_path / "snapshots"), policy=renewed, signer=signer
        )
        assert [snapshot.size for snapshot in snapshots.usable()] == sizes
    assert snapshots.final is not None
    assert verify_snapshot_note(snapshots.final[1], renewed).names == ("city", "auditor")


async def test_two_newest_snapshots_and_the_latest_final_one_are_kept(tmp_path: Path) -> None:
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        first = street.snapshots.latest
        assert first is not None
        street.snapshots.receive(signed_by(first, "city", "auditor"))
        for number in range(1, 4):
            await street.take(payments(EVERY, first=number * EVERY))
        assert street.snapshots.sizes == [41, 31, 11]
        files = sorted(path.name for path in (tmp_path / "snapshots").glob("*.snapshot"))
        assert files == ["11.snapshot", "31.snapshot", "41.snapshot"]


async def test_cosignatures_arriving_during_a_write_do_not_delete_the_new_snapshot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        first = street.snapshots.latest
        assert first is not None
        write, arriving = street.snapshots.folder.save_note, [signed_by(first, "city", "auditor")]

        def write_later(size: int, note: Note) -> None:
            if arriving:
                street.snapshots.receive(arriving.pop())
            write(size, note)

        monkeypatch.setattr(street.snapshots.folder, "save_note", write_later)
        await street.take(payments(EVERY, first=EVERY))
        assert street.snapshots.folder.snapshot(2 * EVERY + 1).size == 2 * EVERY + 1
        assert street.snapshots.final is not None
        assert street.snapshots.final[0] == EVERY + 1


async def test_unknown_forged_or_mismatched_snapshot_signatures_are_refused(tmp_path: Path) -> None:
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        note = street.snapshots.latest
        assert note is not None
        head = SnapshotHead.parse(note.text)
        stranger = Note(note.text, (sign_snapshot(NODE_PAIR, "stranger", head),))
        other = SnapshotHead(head.origin, head.size, head.root, bytes(32))
        unknown = SnapshotHead(head.origin, head.size + 1, head.root, head.digest)
        [line] = signed_by(note, "city").signatures
        forged = Note(Note(other.text()).text, (line,))
        for wrong, reason in (
            (stranger, "No validator of this node's policy has signed this snapshot"),
            (signed_by(Note(unknown.text()), "city"), "no snapshot of 12 transactions"),
            (forged, "does not fit this snapshot"),
            (Note("hello\n", (line,)), "Not a snapshot note"),
        ):
            with pytest.raises(RequestRefusedError, match=reason) as caught:
                street.snapshots.receive(wrong)
            assert caught.value.name == "COSIGNATURE_REFUSED"
        with pytest.raises(OtherTreeError, match="city signed another ledger"):
            street.snapshots.receive(signed_by(Note(other.text()), "city"))
        assert street.snapshots.latest == note


async def test_different_snapshot_of_an_already_signed_size_is_refused(tmp_path: Path) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        note = street.snapshots.latest
        street.snapshots.take(street.state.ledger, street.state.tree, at_us=5)
        with pytest.raises(SnapshotDamagedError, match="transactions differs from the signed one"):
            street.snapshots.store()
        assert street.snapshots.folder.note(EVERY + 1) == note


async def test_taking_the_same_snapshot_again_keeps_its_cosignatures(tmp_path: Path) -> None:
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        note = street.snapshots.latest
        assert note is not None
        merged = street.snapshots.receive(signed_by(note, "city"))
        street.snapshots.take(street.state.ledger, street.state.tree, at_us=street.clock.now_us)
        street.snapshots.store()
        assert street.snapshots.latest == merged


async def test_snapshot_is_usable_only_under_a_policy_that_its_signatures_satisfy(
    tmp_path: Path,
) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        assert street.snapshots.final is not None, "the log alone is trusted here"
    stranger = snapshots_of(tmp_path, POLICY, key_pair=OPERATORS["city"], name="city")
    assert list(stranger.usable()) == []
    assert stranger.final is None
    assert stranger.latest is None
    reader = snapshots_of(tmp_path, ALONE, key_pair=None)
    assert [found.size for found in reader.usable()] == [EVERY + 1]


async def test_corrupt_snapshot_is_skipped_in_favour_of_the_older_one(tmp_path: Path) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        await street.take(payments(EVERY, first=EVERY))
    path = tmp_path / "snapshots" / f"{2 * EVERY + 1}.snapshot"
    path.write_bytes(path.read_bytes()[:-1] + b"\xff")
    snapshots = snapshots_of(tmp_path)
    assert [found.size for found in snapshots.usable()] == [EVERY + 1]
    with pytest.raises(SnapshotDamagedError, match="does not match its note"):
        snapshots.folder.snapshot(2 * EVERY + 1)


async def test_partial_files_of_a_killed_process_are_deleted_at_startup(tmp_path: Path) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        before = street.snapshots.folder.disk_bytes
    for name in (".20.snapshot.4711.part", ".20.note.4711.part"):
        (street.snapshots.folder.path / name).write_bytes(bytes(1_000))
    again = snapshots_of(tmp_path)
    assert again.folder.disk_bytes == before
    assert again.sizes == [EVERY + 1]


async def test_signatures_with_made_up_keys_cannot_fill_a_snapshots_signature_list(
    tmp_path: Path,
) -> None:
    """They are also removed from a list that was stored earlier."""
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        latest = street.snapshots.latest
        assert latest is not None
        [own] = latest.signatures
        stuffed = latest.signed_by(
            *(replace(own, key_id=bytes([number] * 4)) for number in range(SIGNATURES_MAX - 1))
        )
        assert street.snapshots.receive(stuffed) == latest
        [line] = signed_by(latest, "city").signatures
        copied = latest.signed_by(line, replace(line, key_id=bytes(4)), replace(own, name="city"))
        assert street.snapshots.receive(copied) == latest.signed_by(line)
        street.snapshots.folder.save_note(EVERY + 1, stuffed)
    again = snapshots_of(tmp_path, POLICY)
    again.receive(signed_by(latest, "city", "auditor"))
    assert again.final is not None
