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


async def test_nothing_comes_again_before_it_is_lost(three: Records) -> None:
    """What a node has is left alone."""
    kept = KeptRecords()
    kept.add(three, {})
    assert kept.lost() is None
    kept.mark_lost()
    assert lost(kept) == three.tobytes()


async def test_what_came_too_early_comes_again(three: Records) -> None:
    """A record whose parent is missing waits for whoever has that one; a refused one does not."""
    kept = KeptRecords()
    kept.add(three, {})
    kept.mark_lost()
    verdicts = (Verdict.ACCEPTED, Verdict.UNKNOWN_PARENT, Verdict.EXPIRED)
    kept.process_answers(three, [Answer(verdict, None) for verdict in verdicts])
    assert lost(kept) == three[1:2].tobytes()
    kept.process_answers(three[1:2], [Answer(Verdict.ALREADY_ACCEPTED, 7)])
    assert kept.lost() is None


async def test_it_is_not_repeated_for_ever(three: Records, monkeypatch: pytest.MonkeyPatch) -> None:
    """Who has the parents may never come back."""
    monkeypatch.setattr(kept_records, "REPEATED_FOR_S", -1.0)
    kept = KeptRecords()
    kept.add(three, {})
    kept.mark_lost()
    assert kept.lost() is not None, "a new node may wait long for its validators"
    kept.process_answers(three, [Answer(Verdict.UNKNOWN_PARENT, None)] * 3)
    assert kept.lost() is None


@pytest.mark.parametrize("limit", ["KEPT_MAX", "PAYLOADS_KEPT_MAX"])
async def test_the_oldest_are_forgotten(
    three: Records, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    """Records and payloads have a limit each."""
    monkeypatch.setattr(kept_records, limit, 2)
    kept = KeptRecords()
    for place in range(3):
        kept.add(three[place : place + 1], {0: b"x"})
    kept.mark_lost()
    found = kept.lost()
    assert found is not None
    assert found[0].tobytes() == three[1:].tobytes()
    assert found[1] == [(0, b"x"), (1, b"x")]
