"""The judge: it keeps what the rules allow, and signs nothing else."""

from contextlib import closing
from pathlib import Path

import numpy as np
import pytest

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Note,
    Policy,
    Records,
    cosign,
    log_key,
    reclaim,
    validator_key,
    verify_cosignature,
)
from ledger_core.units import US_PER_S
from tangleway.node.cosigning import CheckpointRole, CheckpointStore
from tangleway.node.errors import CheckpointMismatchError, DivergedError, LogDamagedError
from tangleway.node.log import LogEntry
from tangleway.node.validator.judge import judged_at_once
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    GENESIS,
    NODE_PAIR,
    START_US,
    held,
    id_of,
    pay,
    payments,
    signed,
)
from tests.support.node.street_judge import batch, judging, signed_note

KEY = validator_key("city", CLEO.public_key)


async def test_validator_cosigns_a_checkpoint_that_matches_its_own_log(tmp_path: Path) -> None:
    async with judging(tmp_path) as judge:
        await judge.take([batch(1, payments(2)), batch(3, payments(1, first=2))])
        note = judge.cosign(signed_note(payments(3)))
        assert note is not None
        [signature] = note.signatures_of(KEY)
        assert verify_cosignature(note, KEY, signature) == START_US // US_PER_S
        assert judge.size == 4


async def test_repeated_checkpoint_gets_the_same_signature_and_an_older_one_none(
    tmp_path: Path,
) -> None:
    """This holds after a restart too."""
    async with judging(tmp_path) as judge:
        await judge.take([batch(1, payments(3))])
        first = judge.cosign(signed_note(payments(3)))
        assert judge.cosign(signed_note(payments(1))) is None
    async with judging(tmp_path) as judge:
        assert judge.cosign(signed_note(payments(3))) == first
        assert judge.cosign(signed_note(payments(1))) is None


async def test_validator_restored_from_backup_signs_only_after_enough_other_validators_have(
    tmp_path: Path,
) -> None:
    """Every quorum must include one of them. Older signatures do not count."""
    others = {"auditor": ANN, "toll": BEN}
    keys = [validator_key(name, pair.public_key) for name, pair in others.items()]
    policy = Policy(log_key("street", NODE_PAIR.public_key), (KEY, *keys), 2)
    note, now_s = signed_note(payments(1)), START_US // US_PER_S
    async with judging(tmp_path, unsure_of=policy) as judge:
        await judge.take([batch(1, payments(1))])
        assert judge.cosign(note) is None
        first, second = (cosign(pair, name, note, at_s=now_s) for name, pair in others.items())
        stale = cosign(BEN, "toll", note, at_s=now_s - 1)
        for signatures in ((first,), (first, stale)):
            judge.try_resume_signing(note.signed_by(*signatures))
            assert judge.cosign(note) is None
        judge.try_resume_signing(note.signed_by(first, second))
        assert judge.cosign(note) is not None


async def test_cosignature_is_stored_before_it_is_returned(tmp_path: Path) -> None:
    async with judging(tmp_path) as judge:
        note = judge.cosign(signed_note([]))
        with closing(CheckpointStore(tmp_path / "checkpoints.sqlite")) as store:
            assert store.read(CheckpointRole.COSIGNED) == note


def altered(record: Records) -> Records:
    """Return a record with one bit of its signature flipped."""
    content = bytearray(record.tobytes())
    content[255] ^= 1
    return np.frombuffer(bytes(content), record.dtype).reshape(())


@pytest.mark.parametrize(
    ("entries", "position", "reason"),
    [
        ([batch(1, [*payments(2), altered(pay(ANN, BEN, sequence=2))])], 3, "BAD_SIGNATURE"),
        ([batch(1, payments(1)), batch(2, [pay(ANN, BEN, sequence=7)])], 2, "SEQUENCE_GAP"),
        ([batch(2, payments(1))], 1, "continues at 2"),
        ([batch(1, payments(1)), batch(3, payments(1, first=1))], 2, "continues at 3"),
        (
            [batch(1, payments(1), at_us=START_US - 1)],
            1,
            "which is before the last batch or in the future",
        ),
        (
            [batch(1, payments(1), at_us=START_US + CLOCK_SKEW_MAX_US + 1)],
            1,
            "which is before the last batch or in the future",
        ),
    ],
)
async def test_invalid_batch_is_rejected_with_its_first_wrong_position(
    tmp_path: Path, entries: list[LogEntry], position: int, reason: str
) -> None:
    async with judging(tmp_path) as judge:
        with pytest.raises(DivergedError, match=reason) as caught:
            await judge.take(entries)
        assert (caught.value.position, judge.size) == (position, 1)


@pytest.mark.parametrize(
    ("note", "reason"),
    [
        (
            signed_note(payments(1), root=bytes([7]) * 32),
            (
                "The checkpoint of 2 transactions does not agree with the log: this validator does"
                " not sign it."
            ),
        ),
        (signed_note(payments(2)), "log ends at 2"),
        (signed_note(payments(1), key_pair=BEN), "The node sent an invalid checkpoint"),
        (
            Note("no checkpoint\n", signed_note([]).signatures),
            "The node sent an invalid checkpoint",
        ),
    ],
)
async def test_checkpoint_with_a_wrong_root_length_signer_or_format_is_not_signed(
    tmp_path: Path, note: Note, reason: str
) -> None:
    """They have a wrong root, an unknown length, a foreign signer or no valid text."""
    async with judging(tmp_path) as judge:
        await judge.take([batch(1, payments(1))])
        with pytest.raises(DivergedError, match=reason):
            judge.cosign(note)
    with closing(CheckpointStore(tmp_path / "checkpoints.sqlite")) as store:
        assert store.read_all() == {}


async def test_first_differing_position_is_found_regardless_of_batch_boundaries(
    tmp_path: Path,
) -> None:
    true, other = payments(6), pay(ANN, CLEO, sequence=3)
    async with judging(tmp_path) as judge:
        await judge.take([batch(1, true[:2]), batch(3, true[2:])])
        assert judge.first_difference([batch(0, [GENESIS, *true[:3]]), batch(4, true[3:])]) is None
        # What is new here is not judged.
        assert judge.first_difference([batch(1, [*true, other])]) is None
        forked = [*true[:3], other, *true[4:]]
        assert judge.first_difference([batch(1, forked[:1]), batch(2, forked[1:])]) == 4
        assert judge.first_difference([batch(4, forked[3:])]) == 4


async def test_validator_refuses_to_start_on_data_that_was_signed_under_another_name(
    tmp_path: Path,
) -> None:
    """A validator must keep the name with which it has signed."""
    async with judging(tmp_path) as judge:
        judge.cosign(signed_note([]))
    with pytest.raises(
        CheckpointMismatchError, match="The last signature belongs to another log or validator"
    ):
        async with judging(tmp_path, name="toll"):
            pass


@pytest.mark.heavy
async def test_log_shorter_than_the_last_signed_checkpoint_is_refused(tmp_path: Path) -> None:
    """A validator whose log was restored must not sign that size again."""
    async with judging(tmp_path):
        pass
    earlier = (tmp_path / "log.sqlite").read_bytes()
    async with judging(tmp_path) as judge:
        await judge.take([batch(1, payments(1))])
        judge.cosign(signed_note(payments(1)))
    (tmp_path / "log.sqlite").write_bytes(earlier)
    with pytest.raises(CheckpointMismatchError, match="of 2 transactions was signed"):
        async with judging(tmp_path):
            pass


async def test_validator_that_has_signed_refuses_to_start_without_its_log(tmp_path: Path) -> None:
    async with judging(tmp_path) as judge:
        await judge.take([batch(1, payments(1))])
        judge.cosign(signed_note(payments(1)))
    for path in tmp_path.glob("log.sqlite*"):
        path.unlink()
    with pytest.raises(LogDamagedError, match="although this node has signed transactions"):
        async with judging(tmp_path):
            pass


def test_batch_is_validated_with_earlier_ones_only_if_their_timestamp_gives_equal_results() -> None:
    """Expired, early and closing records are validated at their own time."""
    opening = held(0)
    closing_late = signed(reclaim, ANN, hold_id=id_of(opening))
    late_us = START_US + 600 * US_PER_S
    assert judged_at_once(START_US, batch(1, [*payments(1), opening], at_us=START_US + 5))
    assert judged_at_once(START_US, batch(1, payments(1), at_us=late_us - 1))
    assert not judged_at_once(START_US, batch(1, payments(1), at_us=late_us))
    assert not judged_at_once(START_US - CLOCK_SKEW_MAX_US - 1, batch(1, payments(1)))
    assert not judged_at_once(START_US, batch(1, [closing_late]))
