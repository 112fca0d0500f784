"""The watch over finality: how long each record waits, and whose signatures count."""

from scenarios.checks.finality import FinalityDelay, FinalityWatch
from tests.unit.scenarios.signed_trees import POLICY, ROOT, signed


def test_finality_delay_is_measured_for_each_transaction_under_a_checkpoint() -> None:
    watch = FinalityWatch(POLICY)
    watch.accepted(0, 2, at_us=100)
    watch.accepted(2, 1, at_us=200)
    assert watch.final(signed(2), at_us=250) == FinalityDelay(1, 100, 150)
    assert watch.waits == [FinalityDelay(0, 100, 150), FinalityDelay(1, 100, 150)]
    assert watch.waiting == 1
    assert watch.final(signed(2), at_us=300) is None
    assert watch.final(signed(3), at_us=350) == FinalityDelay(2, 200, 150)
    assert (watch.size, watch.root, watch.waiting) == (3, ROOT, 0)


def test_finality_delay_restarts_for_a_log_position_reused_after_data_loss() -> None:
    """A disk lost two transactions before they were final."""
    watch = FinalityWatch(POLICY)
    watch.accepted(0, 3, at_us=100)
    watch.accepted(1, 1, at_us=500)
    assert watch.final(signed(2), at_us=600) == FinalityDelay(1, 500, 100)
    assert watch.waiting == 0


def test_last_checkpoints_signers_and_each_validators_last_signed_log_size_are_tracked() -> None:
    watch = FinalityWatch(POLICY)
    watch.final(signed(2, ("city", "operator", "toll")), at_us=1)
    watch.final(signed(5, ("city", "operator", "auditor")), at_us=2)
    assert watch.signers == ("city", "operator", "auditor")
    assert watch.signed_last == {"city": 5, "operator": 5, "toll": 2, "auditor": 5}


def test_checkpoint_without_a_valid_quorum_makes_nothing_final() -> None:
    watch = FinalityWatch(POLICY)
    watch.accepted(0, 1, at_us=1)
    forged = signed(1).replace(b"\n1\n", b"\n2\n", 1)
    for note in (signed(1, ("city", "toll")), forged, b"garbage"):
        assert watch.final(note, at_us=2) is None
    assert (watch.size, watch.waiting, watch.waits) == (0, 1, [])
    assert len(watch.faults) == 3
    assert "2 of 3" in watch.faults[0] or "operator" in watch.faults[0]
