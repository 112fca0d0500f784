"""The notary: one root for each size, and a quorum of those who derived the same."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from ledger_core import (
    MICROSECONDS,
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


async def test_it_signs_when_there_is_news_and_else_by_heartbeat(tmp_path: Path) -> None:
    """Silence shows: the same note is told anew when nothing happens."""
    async with open_notary(tmp_path) as bench:
        first = sign(bench.notary)
        assert (first.size, bench.notary.is_due) == (1, False)
        bench.clock.now_us += int(HEARTBEAT_EVERY_S * MICROSECONDS)
        assert bench.notary.is_due
        assert sign(bench.notary) is first
        bench.grow()
        assert bench.notary.is_due
        assert sign(bench.notary).size == 2


@pytest.mark.heavy
async def test_an_old_copy_is_told_by_its_own_signature(tmp_path: Path) -> None:
    """Who has signed more records than it has must not go on; nobody else can say so."""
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


async def test_a_quorum_makes_it_final(tmp_path: Path) -> None:
    """One validator is not enough, nor is he twice; the second one makes it final."""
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


async def test_a_late_signature_never_moves_finality_back(tmp_path: Path) -> None:
    """An older checkpoint that waits no more is refused, and the newer one stays final."""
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
async def test_another_tree_is_shown(tmp_path: Path, size: int) -> None:
    """A validator that truly signed another tree is named; nothing becomes of his signature."""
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
async def test_useless_signatures_are_refused(
    tmp_path: Path, name: str, key_pair: KeyPair, size: int, reason: str
) -> None:
    """Strangers, and checkpoints that were never signed, change nothing."""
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


async def test_without_validators_the_log_alone_is_final(tmp_path: Path) -> None:
    """A policy without validators trusts the log's own signature."""
    async with open_notary(tmp_path, None) as bench:
        bench.grow()
        sign(bench.notary)
        assert bench.notary.final == bench.notary.latest


async def test_waiting_checkpoints_are_bounded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without a quorum the oldest ones are let go of."""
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


async def test_a_restart_remembers(tmp_path: Path) -> None:
    """What was signed and final is so behind a restart, in the same words."""
    async with open_notary(tmp_path) as bench:
        note = bench.notary.latest.note
        for name in ("city", "auditor"):
            bench.notary.add_cosignatures(by(name, note))
        bench.notary.close()
    async with open_notary(tmp_path) as two:
        assert two.notary.final is not None
        assert two.notary.final.names == {"city", "auditor"}
        assert two.notary.latest.note.text == note.text


async def test_a_shorter_log_is_not_served(tmp_path: Path) -> None:
    """A log that was put back behind a signed checkpoint is recognised."""
    async with open_notary(tmp_path) as bench:
        bench.grow(3)
        sign(bench.notary)
    with pytest.raises(CheckpointMismatchError, match="of 4 transactions was signed") as caught:
        async with open_notary(tmp_path):
            pass
    assert caught.value.position == 1


async def test_another_log_is_not_served(tmp_path: Path) -> None:
    """A log whose records are others than those that were signed is recognised."""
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


async def test_another_key_is_not_used(tmp_path: Path) -> None:
    """A node with another key does not go on where the first one ended."""
    async with opened(tmp_path, HandClock()) as state:
        with notary_of(state, tmp_path):
            pass
        with (
            pytest.raises(CheckpointMismatchError, match="not this node's"),
            notary_of(state, tmp_path, key_pair=STRANGER),
        ):
            pass


async def test_a_new_key_goes_on_where_the_old_one_ended(tmp_path: Path) -> None:
    """What was final stays final: validators have signed the tree, not the log's key."""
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
async def test_validators_tell_that_a_clock_is_wrong(
    tmp_path: Path, ahead_s: int, way: str
) -> None:
    """So many that one who lies does not stop the node, and only by what they sign anew."""
    async with open_notary(tmp_path) as bench:
        at_s = bench.clock.now_us // MICROSECONDS - ahead_s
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


async def test_validators_confirm_a_clock(tmp_path: Path) -> None:
    """A signature that arrives an hour late is no sign that the clock is ahead."""
    async with open_notary(tmp_path) as bench:
        bench.grow()
        note = sign(bench.notary).note
        at_s = bench.clock.now_us // MICROSECONDS
        bench.clock.now_us += 3_600 * MICROSECONDS
        bench.notary.add_cosignatures(Note(note.text, (cosign(ANN, "city", note, at_s=at_s),)))
        assert not bench.notary.check_clock()
        bench.notary.add_cosignatures(Note(note.text, (cosign(BEN, "auditor", note, at_s=at_s),)))
        assert bench.notary.check_clock()


@pytest.mark.parametrize("age_s", [0, 3_600])
async def test_only_new_signatures_confirm_a_clock(tmp_path: Path, age_s: int) -> None:
    """Anybody can copy one from before the start, and hand it in again."""
    async with open_notary(tmp_path) as bench:
        note = sign(bench.notary).note
        at_s = bench.clock.now_us // MICROSECONDS - age_s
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
def test_a_ruined_store_is_named(tmp_path: Path, content: bytes) -> None:
    """A file that is no database is damage, not an empty store."""
    (tmp_path / "checkpoints.sqlite").write_bytes(content + b"x")
    with pytest.raises(CheckpointDamagedError, match=r"checkpoints\.sqlite"):
        CheckpointStore(tmp_path / "checkpoints.sqlite").read(CheckpointRole.SIGNED)


async def test_a_validator_is_silent_once_it_stops_repeating_its_signature(tmp_path: Path) -> None:
    async with open_notary(tmp_path) as bench:
        note = bench.notary.latest.note
        assert not bench.notary.silent_names
        for name in NAMES:
            bench.notary.add_cosignatures(by(name, note))

        bench.clock.now_us += 21 * MICROSECONDS
        bench.notary.add_cosignatures(by("city", note))
        assert set(bench.notary.silent_names) == NAMES.keys() - {"city"}
