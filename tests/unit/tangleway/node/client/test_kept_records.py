"""What a client keeps of what a node has accepted, and when it is handed in again."""

import pytest

from ledger_core import Records, Verdict
from tangleway.node import Answer
from tangleway.node.client import kept_records
from tangleway.node.client.kept_records import KeptRecords
from tests.support.node.street import joined, payments


@pytest.fixture
def three() -> Records:
    """Return three payments."""
    return joined(payments(3))


def lost(kept: KeptRecords) -> bytes:
    """Return the bytes of what is to be handed in again."""
    found = kept.lost()
    return b"" if found is None else found[0].tobytes()


async def test_transactions_are_resubmitted_only_after_being_marked_as_lost(three: Records) -> None:
    kept = KeptRecords()
    kept.add(three, {})
    assert kept.lost() is None
    kept.mark_lost()
    assert lost(kept) == three.tobytes()


async def test_resubmitted_transaction_is_retried_only_if_refused_for_a_missing_parent(
    three: Records,
) -> None:
    """Another client may still resubmit the parent."""
    kept = KeptRecords()
    kept.add(three, {})
    kept.mark_lost()
    verdicts = (Verdict.ACCEPTED, Verdict.UNKNOWN_PARENT, Verdict.EXPIRED)
    kept.process_answers(three, [Answer(verdict, None) for verdict in verdicts])
    assert lost(kept) == three[1:2].tobytes()
    kept.process_answers(three[1:2], [Answer(Verdict.ALREADY_ACCEPTED, 7)])
    assert kept.lost() is None


async def test_resubmission_is_given_up_after_a_time_limit(
    three: Records, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The client that has the parents may never come back."""
    monkeypatch.setattr(kept_records, "REPEATED_FOR_S", -1.0)
    kept = KeptRecords()
    kept.add(three, {})
    kept.mark_lost()
    assert kept.lost() is not None, "a new node may wait long for its validators"
    kept.process_answers(three, [Answer(Verdict.UNKNOWN_PARENT, None)] * 3)
    assert kept.lost() is None


@pytest.mark.parametrize("limit", ["KEPT_MAX", "PAYLOADS_KEPT_MAX"])
async def test_oldest_kept_transactions_are_dropped_at_the_count_or_payload_limit(
    three: Records, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    monkeypatch.setattr(kept_records, limit, 2)
    kept = KeptRecords()
    for place in range(3):
        kept.add(three[place : place + 1], {0: b"x"})
    kept.mark_lost()
    found = kept.lost()
    assert found is not None
    assert found[0].tobytes() == three[1:].tobytes()
    assert found[1] == [(0, b"x"), (1, b"x")]
