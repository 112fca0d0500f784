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


def test_it_waits_for_all_and_then_for_enough() -> None:
    """One in every quorum has to be among them; who is away for long is not waited for."""
    clock, sizes, settled = HandClock(), dict[str, int](), list[str]()
    guard = OldCopyGuard(POLICY, sizes, clock=clock, on_confirmed=lambda: settled.append("once"))
    sizes["city"] = 5
    clock.now_us += 60_000_000
    assert not guard.may_continue()
    sizes["toll"] = 5
    assert guard.may_continue()
    assert guard.may_continue()
    assert settled == ["once"]


def test_within_seconds_everybody_is_heard() -> None:
    """The third may be the one that knows more."""
    sizes = {"city": 5, "toll": 5}
    guard = OldCopyGuard(POLICY, sizes, clock=HandClock(), on_confirmed=lambda: None)
    assert not guard.may_continue()
    sizes["auditor"] = 5
    assert guard.may_continue()


def test_where_nobody_can_know_more_it_goes_on() -> None:
    """A node without validators has nobody to ask."""
    alone = type(POLICY)(POLICY.log)
    assert OldCopyGuard(alone, {}, clock=HandClock(), on_confirmed=lambda: None).may_continue()


def test_each_start_asks_for_a_moment() -> None:
    """A disk that was put back from its own snapshot looks like the latest one."""
    clock, sizes = HandClock(), dict[str, int]()
    guard = OldCopyGuard(POLICY, sizes, clock=clock, on_confirmed=lambda: None, is_copy=False)
    assert not guard.may_continue()
    clock.now_us += ASKED_FOR_US
    with capture_logs() as logs:
        assert guard.may_continue()
        assert guard.may_continue()
    assert [line["event"] for line in logs] == ["validators away"]


async def test_an_old_signature_is_no_sign_of_life(tmp_path: Path) -> None:
    """Anybody can hand in the final checkpoint that the node itself has shown."""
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


async def test_a_clock_that_was_set_back_makes_no_old_signature_new(tmp_path: Path) -> None:
    """Copied signatures and proofs of another start do not end the wait for the validators."""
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


def test_after_a_promotion_the_lost_validator_is_not_awaited() -> None:
    clock, sizes = HandClock(), {"city": 5}
    guard = OldCopyGuard(POLICY, sizes, clock=clock, on_confirmed=lambda: None, is_promoted=True)
    clock.now_us += ASKED_FOR_US
    assert not guard.may_continue()
    sizes["toll"] = 5
    assert guard.may_continue()
