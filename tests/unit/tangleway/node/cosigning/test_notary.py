"""The notary: one root for each size, and a quorum of those who derived the same."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from ledger_core import (
    Checkpoint,
    KeyPair,
    Note,
    Policy,
    cosign,
    log_key,
    network_origin,
    record_ids,
    verify_checkpoint,
)
from ledger_core.units import US_PER_S
from tangleway.node.cosigning import notary
from tangleway.node.cosigning.checkpoint_store import CheckpointRole, CheckpointStore
from tangleway.node.cosigning.notary import HEARTBEAT_EVERY_S, Notary
from tangleway.node.errors import (
    CheckpointDamagedError,
    CheckpointMismatchError,
    OtherTreeError,
    PolicyFileError,
    RequestRefusedError,
    WrongClockError,
)
from tangleway.node.store import OpenedLedger
from tests.support.node.street import (
    ANN,
    BEN,
    STRANGER,
    HandClock,
    joined,
    notary_of,
    opened,
    payments,
    sign,
)
from tests.unit.tangleway.node.cosigning.street_policy import NAMES, POLICY


@dataclass(frozen=True)
class OpenNotary:
    """A notary with what it stands on."""

    notary: Notary
    state: OpenedLedger
    clock: HandClock

    def grow(self, count: int = 1) -> None:
        """Let the tree grow, as accepted payments would."""
        first = self.state.tree.size
        self.state.tree.append(record_ids(joined(payments(count, first=first))))


@asynccontextmanager
async def open_notary(path: Path, policy: Policy | None = POLICY) -> AsyncIterator[OpenNotary]:
    """Open the street's ledger and its notary."""
    clock = HandClock()
    async with opened(path, clock) as state:
        with notary_of(state, path, clock=clock, policy=policy) as notary:
            yield OpenNotary(notary, state, clock)


def by(name: str, note: Note, *, key_pair: KeyPair | None = None) -> Note:
    """Cosign a checkpoint as a validator; nothing but the cosignature is sent."""
    return Note(note.text, (cosign(key_pair or NAMES[name], name, note, at_s=1_800_000_000),))


def other_tree(size: int) -> Note:
    """Return a checkpoint that the street's log has never signed."""
    return Note(Checkpoint(network_origin("street"), size, bytes([7]) * 32).text())


async def test_checkpoint_is_due_after_new_transactions_or_the_heartbeat_interval(
    tmp_path: Path,
) -> None:
    """Without new transactions, the same checkpoint is published again."""
    async with open_notary(tmp_path) as bench:
        first = sign(bench.notary)
        assert (first.size, bench.notary.is_due) == (1, False)
        bench.clock.now_us += int(HEARTBEAT_EVERY_S * US_PER_S)
        assert bench.notary.is_due
        assert sign(bench.notary) is first
        bench.grow()
        assert bench.notary.is_due
        assert sign(bench.notary).size == 2


@pytest.mark.heavy
async def test_node_notices_its_data_is_outdated_when_shown_a_later_checkpoint_that_it_signed(
    tmp_path: Path,
) -> None:
    """Only the node's own signature proves that; a validator's alone does not."""
    async with open_notary(tmp_path / "copy") as copy, open_notary(tmp_path / "whole") as whole:
        whole.grow(3)
        note = sign(whole.notary).note
        known = note.signed_by(cosign(ANN, "city", note, at_s=1_800_000_000))
        with pytest.raises(
            CheckpointMismatchError, match=r"ends at 1 transactions, but .* signed 4"
        ):
            copy.notary.add_cosignatures(known)
        with pytest.raises(RequestRefusedError):
            copy.notary.add_cosignatures(by("city", note))


async def test_checkpoint_becomes_final_with_a_quorum_of_distinct_validators(
    tmp_path: Path,
) -> None:
    async with open_notary(tmp_path) as bench:
        note = bench.notary.latest.note
        for _ in range(2):
            assert bench.notary.add_cosignatures(by("city", note)).names == {"city"}
            assert bench.notary.final is None
        bench.notary.add_cosignatures(by("auditor", note))
        final = bench.notary.final
        assert final is not None
        assert sorted(verify_checkpoint(final.note, POLICY).signed_at_s) == ["auditor", "city"]
        bench.notary.add_cosignatures(by("toll", note))
        assert bench.notary.final is not None
        assert len(bench.notary.final.names) == 3


async def test_late_cosignature_of_an_older_checkpoint_does_not_reduce_finality(
    tmp_path: Path,
) -> None:
    async with open_notary(tmp_path) as bench:
        old = bench.notary.latest.note
        bench.grow()
        new = sign(bench.notary).note
        for name in ("city", "auditor"):
            bench.notary.add_cosignatures(by(name, new))
        with pytest.raises(
            RequestRefusedError, match="No signatures are needed for a checkpoint of"
        ):
            bench.notary.add_cosignatures(by("toll", old))
        assert bench.notary.final is not None
        assert bench.notary.final.size == 2


@pytest.mark.parametrize("size", [1, 9], ids=["as long", "longer"])
async def test_cosignature_of_a_conflicting_tree_raises_and_names_the_validator(
    tmp_path: Path, size: int
) -> None:
    async with open_notary(tmp_path) as bench:
        with pytest.raises(
            OtherTreeError, match=f"city signed another ledger of {size} "
        ) as caught:
            bench.notary.add_cosignatures(by("city", other_tree(size)))
        assert (caught.value.names, caught.value.size) == ("city", size)
        assert bench.notary.latest.names == frozenset()


@pytest.mark.parametrize(
    ("name", "key_pair", "size", "reason"),
    [
        ("city", STRANGER, 1, "No validator"),
        ("stranger", STRANGER, 1, "No validator"),
    ],
)
async def test_cosignature_by_a_key_outside_the_policy_is_refused(
    tmp_path: Path, name: str, key_pair: KeyPair, size: int, reason: str
) -> None:
    async with open_notary(tmp_path) as bench:
        with pytest.raises(RequestRefusedError, match=reason):
            bench.notary.add_cosignatures(by(name, other_tree(size), key_pair=key_pair))
        assert bench.notary.latest.names == frozenset()


async def test_a_forged_signature_is_refused(tmp_path: Path) -> None:
    """A signature moved under another text is nobody's: no alarm, no count."""
    async with open_notary(tmp_path) as bench:
        moved = Note(other_tree(1).text, by("city", bench.notary.latest.note).signatures)
        with pytest.raises(RequestRefusedError, match="forged or damaged") as caught:
            bench.notary.add_cosignatures(moved)
        assert not isinstance(caught.value, OtherTreeError)


async def test_without_validators_a_checkpoint_is_final_once_the_node_signs_it(
    tmp_path: Path,
) -> None:
    async with open_notary(tmp_path, None) as bench:
        bench.grow()
        sign(bench.notary)
        assert bench.notary.final == bench.notary.latest


async def test_oldest_checkpoints_without_a_quorum_are_dropped_at_the_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(notary, "PENDING_MAX", 3)
    async with open_notary(tmp_path) as bench:
        first = bench.notary.latest.note
        for _ in range(3):
            bench.grow()
            sign(bench.notary)
        with pytest.raises(
            RequestRefusedError, match="No signatures are needed for a checkpoint of"
        ):
            bench.notary.add_cosignatures(by("city", first))


async def test_signed_and_final_checkpoints_survive_a_restart(tmp_path: Path) -> None:
    async with open_notary(tmp_path) as bench:
        note = bench.notary.latest.note
        for name in ("city", "auditor"):
            bench.notary.add_cosignatures(by(name, note))
        bench.notary.close()
    async with open_notary(tmp_path) as two:
        assert two.notary.final is not None
        assert two.notary.final.names == {"city", "auditor"}
        assert two.notary.latest.note.text == note.text


async def test_startup_fails_if_the_log_is_shorter_than_a_signed_checkpoint(tmp_path: Path) -> None:
    async with open_notary(tmp_path) as bench:
        bench.grow(3)
        sign(bench.notary)
    with pytest.raises(CheckpointMismatchError, match="of 4 transactions was signed") as caught:
        async with open_notary(tmp_path):
            pass
    assert caught.value.position == 1


async def test_startup_fails_if_the_log_differs_from_a_signed_checkpoint(tmp_path: Path) -> None:
    async with opened(tmp_path, HandClock()) as state:
        state.tree.append(record_ids(joined(payments(2))))
        with notary_of(state, tmp_path):
            pass
    async with opened(tmp_path, HandClock()) as state:
        state.tree.append(record_ids(joined(payments(2, first=5))))
        with (
            pytest.raises(CheckpointMismatchError, match="first 3 transactions"),
            notary_of(state, tmp_path),
        ):
            pass


async def test_startup_fails_if_stored_checkpoints_were_signed_with_another_key(
    tmp_path: Path,
) -> None:
    async with opened(tmp_path, HandClock()) as state:
        with notary_of(state, tmp_path):
            pass
        with (
            pytest.raises(CheckpointMismatchError, match="not this node's"),
            notary_of(state, tmp_path, key_pair=STRANGER),
        ):
            pass


async def test_final_checkpoint_stays_final_after_the_node_key_is_rotated(tmp_path: Path) -> None:
    """Validators have signed the tree, not the log's key."""
    renewed = replace(POLICY, log=log_key("street", STRANGER.public_key))
    async with open_notary(tmp_path) as bench:
        bench.grow(3)
        note = sign(bench.notary).note
        bench.notary.add_cosignatures(by("city", note))
        bench.notary.add_cosignatures(by("auditor", note))
        bench.notary.close()
    async with opened(tmp_path, HandClock()) as state:
        state.tree.append(record_ids(joined(payments(3, first=1))))
        former = [POLICY.log]
        with notary_of(state, tmp_path, policy=renewed, key_pair=STRANGER, former=former) as notary:
            assert notary.final is not None
            assert verify_checkpoint(notary.final.note, renewed).checkpoint.size == 4
            assert verify_checkpoint(notary.final.note, POLICY).checkpoint.size == 4


@pytest.mark.parametrize(("ahead_s", "way"), [(3_600, "ahead of"), (-3_600, "behind")])
async def test_wrong_node_clock_is_detected_from_two_validators_fresh_signatures(
    tmp_path: Path, ahead_s: int, way: str
) -> None:
    """A single dishonest validator cannot stop the node."""
    async with open_notary(tmp_path) as bench:
        at_s = bench.clock.now_us // US_PER_S - ahead_s
        old = sign(bench.notary).note
        bench.notary.add_cosignatures(Note(old.text, (cosign(ANN, "city", old, at_s=at_s),)))
        bench.notary.add_cosignatures(Note(old.text, (cosign(BEN, "auditor", old, at_s=at_s),)))
        bench.grow()
        new = sign(bench.notary).note
        bench.notary.add_cosignatures(Note(new.text, (cosign(ANN, "city", new, at_s=at_s),)))
        assert not bench.notary.check_clock()
        bench.notary.add_cosignatures(Note(new.text, (cosign(BEN, "auditor", new, at_s=at_s),)))
        with pytest.raises(
            WrongClockError, match=rf"clock is 3,\d+ s {way} those of city, auditor"
        ):
            bench.notary.check_clock()


async def test_node_trusts_its_clock_once_a_quorum_has_signed_even_if_signatures_arrive_late(
    tmp_path: Path,
) -> None:
    """A signature that arrives an hour late is no sign that the clock is ahead."""
    async with open_notary(tmp_path) as bench:
        bench.grow()
        note = sign(bench.notary).note
        at_s = bench.clock.now_us // US_PER_S
        bench.clock.now_us += 3_600 * US_PER_S
        bench.notary.add_cosignatures(Note(note.text, (cosign(ANN, "city", note, at_s=at_s),)))
        assert not bench.notary.check_clock()
        bench.notary.add_cosignatures(Note(note.text, (cosign(BEN, "auditor", note, at_s=at_s),)))
        assert bench.notary.check_clock()


@pytest.mark.parametrize("age_s", [0, 3_600])
async def test_signatures_made_before_the_node_started_do_not_prove_its_clock_right(
    tmp_path: Path, age_s: int
) -> None:
    """Anybody could replay them."""
    async with open_notary(tmp_path) as bench:
        note = sign(bench.notary).note
        at_s = bench.clock.now_us // US_PER_S - age_s
        for name in ("city", "auditor"):
            line = cosign(NAMES[name], name, note, at_s=at_s)
            bench.notary.add_cosignatures(Note(note.text, (line,)))
        assert bench.notary.check_clock() == (age_s == 0)


async def test_a_policy_for_another_log_is_refused(tmp_path: Path) -> None:
    """The policy has to trust the key with which this node signs."""
    async with opened(tmp_path, HandClock()) as state:
        with (
            pytest.raises(PolicyFileError, match="put this node's key into"),
            notary_of(state, tmp_path, policy=POLICY, key_pair=STRANGER),
        ):
            pass
    assert not (await stored(tmp_path))


async def stored(path: Path) -> list[CheckpointRole]:
    """Return which notes are stored."""
    store = CheckpointStore(path / "checkpoints.sqlite")
    try:
        return [role for role in CheckpointRole if store.read(role) is not None]
    finally:
        store.close()


@pytest.mark.parametrize("content", [b"no database at all", b"\0" * 4096])
def test_corrupt_checkpoint_database_raises_a_damage_error(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "checkpoints.sqlite").write_bytes(content + b"x")
    with pytest.raises(CheckpointDamagedError, match=r"checkpoints\.sqlite"):
        CheckpointStore(tmp_path / "checkpoints.sqlite").read(CheckpointRole.SIGNED)


async def test_validator_counts_as_silent_once_it_stops_repeating_its_signature(
    tmp_path: Path,
) -> None:
    async with open_notary(tmp_path) as bench:
        note = bench.notary.latest.note
        assert not bench.notary.silent_names
        for name in NAMES:
            bench.notary.add_cosignatures(by(name, note))

        bench.clock.now_us += 21 * US_PER_S
        bench.notary.add_cosignatures(by("city", note))
        assert set(bench.notary.silent_names) == NAMES.keys() - {"city"}
