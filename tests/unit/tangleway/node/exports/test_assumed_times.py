"""Times for records that came without: the earliest that the rules allow."""

from collections.abc import Sequence

import numpy as np
import pytest

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Kind,
    Ledger,
    Records,
    parse_records,
    record_ids,
    transfer,
)
from ledger_core.units import US_PER_S
from tangleway.node.audit import Inspector
from tangleway.node.exports.assumed_times import with_assumed_times
from tangleway.node.log import LogEntry, Stored
from tests.support.node.stored_town import HOLD_S, Town, town_with_history
from tests.support.node.street import ANN, BEN, GENESIS, ORIGIN, START_US, id_of, signed

pytestmark = pytest.mark.heavy


class Nothing:
    """Know no record."""

    def stored(self, position: int) -> Stored | None:
        """Return nothing."""
        return None


def raw(town: Town) -> bytes:
    """Return the records of a town."""
    return b"".join(entry.records for entry in town.entries)


def judged(entries: Sequence[LogEntry]) -> Ledger:
    inspector = Inspector(Nothing())
    for _ in inspector.check(entries):
        pass
    return inspector.ledger


@pytest.mark.parametrize("width", [1, 3, 16, 1_000])
def test_replay_with_estimated_acceptance_times_gives_the_original_balances(width: int) -> None:
    """The size of the input buffers does not matter."""
    town = town_with_history(3)
    buffers = [
        raw(town)[start : start + width * 256] for start in range(0, len(raw(town)), width * 256)
    ]
    entries = list(with_assumed_times(buffers))
    assert b"".join(entry.records for entry in entries) == raw(town)
    assert entries[0].count == 1
    ledger = judged(entries)
    for key in (ANN.public_key, BEN.public_key):
        assert ledger.balance(key) == town.ledger.balance(key)
    assert ledger.size == town.size


def test_estimated_acceptance_times_are_in_order_and_never_later_than_the_real_ones() -> None:
    town = town_with_history(2)
    assumed = np.concatenate(
        [np.full(entry.count, entry.at_us) for entry in with_assumed_times([raw(town)])]
    )
    real = np.concatenate([np.full(entry.count, entry.at_us) for entry in town.entries])
    assert (assumed <= real).all()
    assert (np.diff(assumed) >= 0).all()


def test_reclaim_of_held_money_without_a_recorded_time_is_dated_to_the_holds_expiry() -> None:
    town = town_with_history()
    entries = list(with_assumed_times([raw(town)]))
    [reclaimed] = [
        entry
        for entry in entries
        if parse_records(entry.records)["kind"].tolist() == [Kind.RECLAIM]
    ]
    assert reclaimed.at_us == START_US + HOLD_S * US_PER_S


def payment(sequence: int, *, issued_at: int, valid_for: int) -> Records:
    """Sign a payment that is valid for some time."""
    return signed(
        transfer,
        ANN,
        parents=(ORIGIN, ORIGIN) if not sequence else (ORIGIN, id_of(payment_before(sequence))),
        target=BEN.public_key,
        sequence=sequence,
        issued_at=issued_at,
        valid_for=valid_for,
    )


def payment_before(sequence: int) -> Records:
    """Return the payment in front of one."""
    return payment(sequence - 1, issued_at=START_US, valid_for=70)


def test_payments_with_disjoint_validity_periods_get_separate_batches() -> None:
    late = START_US + 131 * US_PER_S
    records = [
        payment(0, issued_at=START_US, valid_for=70),
        payment(1, issued_at=late, valid_for=9),
    ]
    buffer = GENESIS.tobytes() + b"".join(record.tobytes() for record in records)
    entries = list(with_assumed_times([buffer]))
    assert [entry.count for entry in entries] == [1, 1, 1]
    assert entries[2].at_us == late - CLOCK_SKEW_MAX_US
    assert judged(entries).size == 3


def test_huge_issue_timestamp_does_not_overflow_the_estimated_acceptance_time() -> None:
    record = GENESIS.copy()
    record["issued_at"] = 2**64 - 1
    [entry] = with_assumed_times([record.tobytes()])
    assert 0 < entry.at_us < 1 << 62
    assert len(record_ids(parse_records(entry.records))) == 1
