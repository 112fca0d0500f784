"""The check of snapshots: compared with the records, or standing in for them."""

import asyncio
from contextlib import closing
from pathlib import Path

import pytest

from ledger_core import Frontier, parse_records, record_ids
from tangleway.node.audit.auditor import AuditResult, audit
from tangleway.node.audit.snapshots import StoredSnapshots
from tangleway.node.errors import SnapshotDamagedError
from tangleway.node.log import LocalLog, Stored, StoredLog
from tangleway.node.snapshots import PrunedPrefix, SnapshotFolder
from tests.support.node.stored_town import (
    NAMES,
    POLICY,
    Town,
    keep_snapshot,
    put_down,
    town_with_history,
)

pytestmark = pytest.mark.heavy

PRUNED_BELOW = 7
"""Where the pruned log of these tests begins: with the batch after the payload."""


def texts(result: AuditResult, *, checked: bool) -> list[str]:
    """Return what was checked of a ledger, or what was not."""
    return [one.text for one in result.findings if one.is_checked is checked]


@pytest.fixture
def town() -> Town:
    """Give a town of 316 records, more than one tile of them."""
    town = town_with_history()
    town.batch(town.pay(300))
    return town


def stored(town: Town, path: Path, *signers: str) -> Path:
    """Keep a snapshot of a town, let it live on, and write it down."""
    keep_snapshot(town, path, *signers)
    town.now_us += 1_000_000
    town.batch(town.pay(4))
    return put_down(town, path)


def test_snapshot_is_recomputed_from_the_transactions_and_compared(
    town: Town, tmp_path: Path
) -> None:
    result = audit(stored(town, tmp_path, *NAMES), policy=POLICY)
    assert (result.ok, result.first) == (True, 0)
    assert "snapshot 316 agrees with the transactions" in texts(result, checked=True)
    assert "snapshot 316 signed by tangleway/street, city, toll" in texts(result, checked=True)
    unchecked = texts(audit(tmp_path), checked=False)
    assert "the signatures under snapshot 316: no key known" in unchecked


def test_signed_snapshot_of_another_log_fails_the_audit(town: Town, tmp_path: Path) -> None:
    other = Town()
    other.batch(other.pay(315))
    keep_snapshot(other, tmp_path, *NAMES)
    result = audit(put_down(town, tmp_path), policy=POLICY)
    assert not result.ok
    assert (
        "Snapshot 316 does not agree with the transactions: restore the data directory from a"
        " copy." in result.reason
    )


@pytest.mark.parametrize("ending", ["snapshot", "tiles", "note"])
def test_flipped_bit_in_any_snapshot_file_fails_the_audit(
    town: Town, tmp_path: Path, ending: str
) -> None:
    data = stored(town, tmp_path, *NAMES)
    path = data / "snapshots" / f"316.{ending}"
    content = bytearray(path.read_bytes())
    content[20] ^= 1
    path.write_bytes(content)
    result = audit(data, policy=POLICY)
    assert not result.ok
    assert "316" in result.reason


def test_signatures_by_unknown_keys_are_reported_as_unchecked(town: Town, tmp_path: Path) -> None:
    data = stored(town, tmp_path, "city")
    path = data / "snapshots" / "316.note"
    path.write_bytes(path.read_bytes().replace("— city".encode(), "— pity".encode()))
    result = audit(data, policy=POLICY)
    assert result.ok
    assert "snapshot 316 signed by tangleway/street" in texts(result, checked=True)
    assert "signatures under snapshot 316 by pity: no key known" in texts(result, checked=False)


def pruned(town: Town, path: Path, *signers: str, first: int = PRUNED_BELOW) -> Path:
    """Write a town down, and let its first records go."""
    data = stored(town, path, *signers)
    tree = Frontier()
    for entry in town.entries:
        if entry.first < first:
            tree.append(record_ids(parse_records(entry.records)))
    kept = (Stored(0, town.entries[0].at_us, town.entries[0].records),)
    SnapshotFolder(data / "snapshots").save_beginning(PrunedPrefix(tree=tree.encode(), kept=kept))
    with closing(LocalLog(data / "log.sqlite")) as log:
        asyncio.run(log.prune(first))
    return data


def test_pruned_ledger_is_audited_from_its_snapshot_on(town: Town, tmp_path: Path) -> None:
    result = audit(pruned(town, tmp_path, *NAMES), policy=POLICY)
    assert (result.ok, result.first, result.size) == (True, 316, 320)
    assert result.reason == "4 transactions are valid, from position 316 on"
    assert "transactions from 7 to 316, because snapshot 316 replaces them" in texts(
        result, checked=True
    )
    assert texts(result, checked=False) == [
        "transactions before position 7, because they were pruned",
        "payloads: 1 are not stored here",
    ]


def test_audit_of_a_pruned_ledger_skips_an_older_snapshot_that_no_quorum_signed(
    town: Town, tmp_path: Path
) -> None:
    """A validator that was killed may keep a snapshot that nobody else has signed."""
    keep_snapshot(town, tmp_path, "city")
    town.now_us += 1_000_000
    town.batch(town.pay(4))
    result = audit(pruned(town, tmp_path, *NAMES), policy=POLICY)
    assert (result.ok, result.first) == (True, 320)
    assert "snapshot 316: its transactions were pruned" in texts(result, checked=False)


def test_audit_of_a_pruned_ledger_passes_and_reports_pruned_parents_as_unchecked(
    town: Town, tmp_path: Path
) -> None:
    result = audit(pruned(town, tmp_path, *NAMES, first=316), policy=POLICY)
    assert (result.ok, result.first) == (True, 316)
    assert any(text.startswith("parents of ") for text in texts(result, checked=False))


def test_pruned_ledger_fails_the_audit_without_a_snapshot_signed_by_a_quorum(
    town: Town, tmp_path: Path
) -> None:
    data = pruned(town, tmp_path, "city")
    result = audit(data, policy=POLICY)
    assert not result.ok
    assert "no snapshot signed by a quorum" in result.reason
    assert "the signatures under snapshot 316: no key known" in texts(audit(data), checked=False)


def test_pruned_prefix_that_does_not_match_the_snapshot_fails_the_audit(
    town: Town, tmp_path: Path
) -> None:
    data = pruned(town, tmp_path, *NAMES)
    other = Frontier()
    other.append(record_ids(parse_records(bytes(256 * PRUNED_BELOW))))
    beginning = PrunedPrefix(tree=other.encode(), kept=())
    SnapshotFolder(data / "snapshots").save_beginning(beginning)
    result = audit(data, policy=POLICY)
    assert not result.ok
    assert "The snapshot of 316 transactions does not match the log" in result.reason


def test_pruned_log_without_its_prefix_file_cannot_be_audited(town: Town, tmp_path: Path) -> None:
    data = pruned(town, tmp_path, *NAMES)
    (data / "snapshots" / "beginning").unlink()
    snapshots = StoredSnapshots(data)
    with (
        closing(StoredLog(data / "log.sqlite")) as log,
        pytest.raises(SnapshotDamagedError, match="no snapshot signed by a quorum"),
    ):
        snapshots.start(log, [POLICY])
