"""The inspection: records judged anew, from the genesis or from a snapshot, in whichever thread."""

import threading
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt
import pytest
from structlog.testing import capture_logs

from ledger_core import (
    Bytes,
    EngineChoice,
    Frontier,
    engine_in_use,
    parse_records,
    record_ids,
    use_engine,
    verify_batch,
)
from ledger_core.engines import compiled_code
from ledger_core.units import US_PER_S
from tangleway.node.audit import inspection
from tangleway.node.audit.inspection import Inspector, engine_for
from tangleway.node.audit.snapshots import InspectionStart
from tangleway.node.errors import DivergedError, SnapshotDamagedError
from tangleway.node.log import LogEntry, Stored
from tests.support.node.stored_town import Town, town_with_history
from tests.support.node.street import ANN, BEN, START_US, id_of, pay

pytestmark = pytest.mark.heavy


@dataclass
class Shelf:
    """Give out the records of entries by their positions."""

    entries: list[LogEntry]

    def stored(self, position: int) -> Stored | None:
        """Return a record."""
        for entry in self.entries:
            if entry.first <= position < entry.first + entry.count:
                start = (position - entry.first) * 256
                return Stored(position, entry.at_us, entry.records[start : start + 256])
        return None


def tree_of(entries: list[LogEntry]) -> Frontier:
    """Return the tree over entries."""
    tree = Frontier()
    for entry in entries:
        tree.append(record_ids(parse_records(entry.records)))
    return tree


def judged(inspector: Inspector, entries: list[LogEntry]) -> list[int]:
    """Judge entries; return the positions at which stretches begin."""
    return [stretch.first for stretch, _ in inspector.check(entries)]


def test_roots_and_state_digests_at_requested_sizes_match_the_ledger() -> None:
    """Also for sizes in the middle of a batch."""
    town = town_with_history(2)
    inspector = Inspector(Shelf(town.entries), sizes=[1, 3, 16, 31], states=[16])
    judged(inspector, town.entries)
    assert inspector.root_at(31) == tree_of(town.entries).root()
    assert inspector.root_at(16) == tree_of(town.entries[:8]).root()
    assert inspector.root_at(3) not in (None, inspector.root_at(1))
    assert inspector.root_at(2) is None
    half = town_with_history()
    snapshot = half.ledger.snapshot(at_us=half.now_us, frontier=tree_of(half.entries))
    assert inspector.state_at(16) == snapshot.digest()
    assert inspector.state_at(17) is None


def test_pruned_log_is_verified_from_a_snapshot() -> None:
    """Pruned parents are assumed to exist, and counted."""
    town, half = town_with_history(2), town_with_history()
    snapshot = half.ledger.snapshot(at_us=half.now_us, frontier=tree_of(half.entries))
    start = InspectionStart(tree_of(town.entries[:4]), snapshot)
    inspector = Inspector(Shelf(town.entries[4:]), sizes=[31], start=start)
    judged(inspector, town.entries[4:])
    inspector.check_supply()
    assert inspector.root_at(31) == tree_of(town.entries).root()
    assert inspector.assumed_parents == 0
    bare = InspectionStart(snapshot.frontier(), snapshot)
    inspector = Inspector(Shelf(town.entries[8:]), start=bare)
    judged(inspector, town.entries[8:])
    assert inspector.assumed_parents > 0


def test_snapshot_of_another_log_is_refused() -> None:
    town = town_with_history(2)
    other = Town()
    other.batch(other.pay(15))
    snapshot = other.ledger.snapshot(at_us=other.now_us, frontier=tree_of(other.entries))
    inspector = Inspector(Shelf(town.entries), start=InspectionStart(Frontier(), snapshot))
    with pytest.raises(
        SnapshotDamagedError, match="The snapshot of 16 transactions does not match the log"
    ):
        judged(inspector, town.entries)


def test_parent_transactions_too_old_for_the_id_cache_are_looked_up_in_the_log() -> None:
    town = Town()
    town.batch(town.pay(40))
    old = (town.ids[3], town.ids[4])
    town.now_us += 100 * US_PER_S
    payment = pay(ANN, BEN, sequence=40, parents=old, issued_at=town.now_us)
    town.batch([payment])
    inspector = Inspector(Shelf(town.entries), window=4)
    judged(inspector, town.entries)
    assert inspector.size == 42
    forged = pay(ANN, BEN, sequence=40, parents=(old[0], old[1][:16] + bytes(16)))
    entries = [*town.entries[:2], LogEntry(first=41, at_us=town.now_us, records=forged.tobytes())]
    with pytest.raises(DivergedError, match=r"position 41 breaks the rules \(UNKNOWN_PARENT"):
        judged(Inspector(Shelf(entries), window=4), entries)
    assert id_of(payment) == town.ids[41]


@pytest.fixture
def beside(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[int]]:
    """Say that lanes verify; note in which threads that happens."""
    threads: list[int] = []
    before = threading.active_count()

    def verify(keys: Bytes, messages: Bytes, signatures: Bytes) -> npt.NDArray[np.bool_]:
        threads.append(threading.get_ident())
        return verify_batch(keys, messages, signatures)

    monkeypatch.setattr(inspection, "engine_in_use", lambda: EngineChoice("lanes", ""))
    monkeypatch.setattr(inspection, "verify_batch", verify)
    yield threads
    assert threading.active_count() == before


def test_audit_verifies_signatures_in_a_single_background_thread(beside: list[int]) -> None:
    town = town_with_history(3)
    judged(Inspector(Shelf(town.entries)), town.entries)
    assert len(set(beside)) == 1
    assert beside[0] != threading.get_ident()


def test_bad_signature_is_detected_with_background_verification(beside: list[int]) -> None:
    town = town_with_history(3)
    records = parse_records(town.entries[2].records).copy()
    records["signature"][0, 5] ^= 1
    town.entries[2] = LogEntry(first=6, at_us=START_US, records=records.tobytes())
    with pytest.raises(DivergedError, match=r"position 6 breaks the rules \(BAD_SIGNATURE"):
        judged(Inspector(Shelf(town.entries)), town.entries)
    assert beside


def test_audit_without_numba_falls_back_to_libsodium_with_an_install_hint(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(compiled_code, "_PACKAGES", ("no-such-library",))
    use_engine("sodium")  # Another test may have left the vector engine in use.
    with capture_logs() as logs, engine_for("lanes", 100):
        assert engine_in_use().name == "sodium"
    [line] = logs
    assert line["log_level"] == "warning"
    assert "[fast]" in line["event"]


def test_small_ledger_does_not_load_the_vector_signature_engine(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Verifying with libsodium is faster than loading that engine."""
    asked: list[str] = []
    monkeypatch.setattr(inspection, "EngineStart", lambda name: asked.append(name))
    for name in ("auto", "sodium"):
        with engine_for(name, 100):
            pass
    assert asked == []
