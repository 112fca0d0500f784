"""A copied ledger goes on when enough of its validators have spoken, and no earlier."""

from pathlib import Path

import pytest
from structlog.testing import capture_logs

from ledger_core import Note, cosign
from tangleway.node.cosigning import Notary, OldCopyGuard, sign_start
from tangleway.node.cosigning.restore_guard import ASKED_FOR_US
from tests.support.node.small_street import OPERATORS, POLICY as SMALL
from tests.support.node.street import HandClock, notary_of, opened
from tests.unit.tangleway.node.cosigning.street_policy import POLICY

pytestmark = pytest.mark.heavy


def test_restored_node_continues_with_enough_validators_after_a_timeout() -> None:
    """They must include a member of every possible quorum."""
    clock, sizes, settled = HandClock(), dict[str, int](), list[str]()
    guard = OldCopyGuard(POLICY, sizes, clock=clock, on_confirmed=lambda: settled.append("once"))
    sizes["city"] = 5
    clock.now_us += 60_000_000
    assert not guard.may_continue()
    sizes["toll"] = 5
    assert guard.may_continue()
    assert guard.may_continue()
    assert settled == ["once"]


def test_restored_node_waits_for_all_validators_before_the_timeout() -> None:
    """The third may have signed more."""
    sizes = {"city": 5, "toll": 5}
    guard = OldCopyGuard(POLICY, sizes, clock=HandClock(), on_confirmed=lambda: None)
    assert not guard.may_continue()
    sizes["auditor"] = 5
    assert guard.may_continue()


def test_restored_node_without_validators_continues_at_once() -> None:
    alone = type(POLICY)(POLICY.log)
    assert OldCopyGuard(alone, {}, clock=HandClock(), on_confirmed=lambda: None).may_continue()


def test_normal_start_waits_briefly_for_validators_and_then_continues() -> None:
    """A disk that was restored from its own snapshot looks like the latest one."""
    clock, sizes = HandClock(), dict[str, int]()
    guard = OldCopyGuard(POLICY, sizes, clock=clock, on_confirmed=lambda: None, is_copy=False)
    assert not guard.may_continue()
    clock.now_us += ASKED_FOR_US
    with capture_logs() as logs:
        assert guard.may_continue()
        assert guard.may_continue()
    assert [line["event"] for line in logs] == ["validators away"]


async def test_replayed_old_signatures_do_not_end_the_wait_for_validators(tmp_path: Path) -> None:
    """Anybody can submit the final checkpoint that the node itself has published."""
    clock = HandClock()
    async with opened(tmp_path, clock) as state:
        with notary_of(state, tmp_path, clock=clock, policy=SMALL) as notary:
            by_all = [signed_now(notary, name, clock) for name in OPERATORS]
            for note in by_all:
                notary.add_cosignatures(note)
            notary.close()
    clock.now_us += 60_000_000
    async with opened(tmp_path, clock) as state:
        with notary_of(state, tmp_path, clock=clock, policy=SMALL) as notary:
            guard = OldCopyGuard(
                SMALL, notary.sizes_since_start, clock=clock, on_confirmed=lambda: None
            )
            for note in by_all:
                notary.add_cosignatures(note)
            assert not guard.may_continue()
            for name in OPERATORS:
                notary.add_cosignatures(signed_now(notary, name, clock))
            assert guard.may_continue()
            assert notary.check_clock(), "they have told the time as well"


async def test_restored_node_waits_until_validators_sign_the_id_of_its_current_start(
    tmp_path: Path,
) -> None:
    """Timestamps are not enough, because the clock may have been set back."""
    clock = HandClock()
    async with opened(tmp_path, clock) as state:
        with notary_of(state, tmp_path, clock=clock, policy=SMALL) as notary:
            notary.start_id = b"this start......"
            guard = OldCopyGuard(
                SMALL,
                notary.sizes_since_start,
                clock=clock,
                on_confirmed=lambda: None,
                proved=notary.proved_names,
            )
            for start_id in (b"", b"an earlier start", notary.start_id):
                assert not guard.may_continue()
                for name, key_pair in OPERATORS.items():
                    note = signed_now(notary, name, clock)
                    notary.add_cosignatures(note, start_proof=sign_start(key_pair, start_id, note))
            assert guard.may_continue()


def signed_now(notary: Notary, name: str, clock: HandClock) -> Note:
    """Sign the latest checkpoint for a validator."""
    note = notary.latest.note
    return Note(note.text, (cosign(OPERATORS[name], name, note, at_s=clock.now_us // 10**6),))


def test_replica_that_takes_over_continues_with_a_quorum_instead_of_all_validators() -> None:
    clock, sizes = HandClock(), {"city": 5}
    guard = OldCopyGuard(POLICY, sizes, clock=clock, on_confirmed=lambda: None, is_promoted=True)
    clock.now_us += ASKED_FOR_US
    assert not guard.may_continue()
    sizes["toll"] = 5
    assert guard.may_continue()
