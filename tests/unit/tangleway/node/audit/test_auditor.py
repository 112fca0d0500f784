"""The audit: what it checks, what it says it could not, and that it names what is wrong."""

from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import KeyPair, Policy, log_key, parse_records, validator_key
from tangleway.node.audit.auditor import AuditResult, audit
from tangleway.node.cosigning import CheckpointRole, CheckpointStore
from tangleway.node.cosigning.policies import write_policy
from tangleway.node.log import LocalLog, LogEntry
from tests.support.node.stored_town import (
    NAMES,
    PAYLOAD,
    POLICY,
    Town,
    at_work,
    put_down,
    town_with_history,
)

pytestmark = pytest.mark.heavy

STRANGERS = Policy(
    log_key("street", KeyPair.from_seed(bytes([77]) * 32).public_key),
    (validator_key("nobody", KeyPair.from_seed(bytes([78]) * 32).public_key),),
    quorum=1,
)


def checked(result: AuditResult) -> list[str]:
    """Return what was checked."""
    return [finding.text for finding in result.findings if finding.is_checked]


def unchecked(result: AuditResult) -> list[str]:
    """Return what could not be."""
    return [finding.text for finding in result.findings if not finding.is_checked]


def test_valid_ledger_passes_and_the_report_lists_all_checks(tmp_path: Path) -> None:
    result = audit(put_down(town_with_history(), tmp_path), policy=POLICY)
    assert (result.ok, result.reason, result.position) == (True, "16 transactions are valid", None)
    assert checked(result) == [
        "16 transactions: signatures, parents, rules, times and their chain",
        "balances and holds add up to the supply, 1000000",
        "in circulation: 0.000035 tokens",
        "payloads: 1",
        "checkpoint 16 (signed) agrees with this log",
        "checkpoint 16 (final) agrees with this log",
        "checkpoint 16 (signed) signed by tangleway/street, not by city, toll",
        "checkpoint 16 (final) signed by tangleway/street, city, toll",
    ]
    assert unchecked(result) == ["payloads: 1 are not stored here"]


def test_audit_reports_its_progress(tmp_path: Path) -> None:
    progress: list[tuple[int, int]] = []
    audit(put_down(town_with_history(), tmp_path), progress=lambda *counts: progress.append(counts))
    assert progress[0] == (1, 16)
    assert progress[-1] == (16, 16)


def test_without_a_policy_checkpoint_signatures_are_reported_as_unchecked(tmp_path: Path) -> None:
    result = audit(put_down(town_with_history(), tmp_path))
    assert result.ok
    assert unchecked(result)[1:] == [
        "the signatures of checkpoint 16 (signed), because no key is known",
        "the signatures of checkpoint 16 (final), because no key is known",
    ]


def test_policy_file_next_to_the_data_is_used_and_mentioned_in_the_report(tmp_path: Path) -> None:
    write_policy(tmp_path / "policy.toml", POLICY)
    result = audit(put_down(town_with_history(), tmp_path / "ledger" / "data"))
    assert result.ok
    assert any("the policy beside the data, with the keys of" in text for text in checked(result))
    assert unchecked(result) == ["payloads: 1 are not stored here"]


def test_audit_fails_if_checkpoints_are_not_signed_by_the_trusted_key(tmp_path: Path) -> None:
    result = audit(put_down(town_with_history(), tmp_path), policy=STRANGERS)
    assert (result.ok, result.position) == (False, None)
    assert "not signed with the trusted key of the log tangleway/street" in result.reason


def test_audit_fails_if_a_final_checkpoint_lacks_the_quorum(tmp_path: Path) -> None:
    town = town_with_history()
    data = put_down(town, tmp_path, {CheckpointRole.FINAL: town.note("city")})
    result = audit(data, policy=POLICY)
    assert not result.ok
    assert "city" in result.reason
    assert "toll" in result.reason


@pytest.mark.parametrize("names", [("city",), ()])
def test_validators_own_checkpoint_signature_is_checked_if_its_key_is_known(
    tmp_path: Path, names: tuple[str, ...]
) -> None:
    town = town_with_history()
    note = town.note("city")
    own = replace(note, signatures=note.signatures[1:])
    keys = tuple(key for key in POLICY.validators if key.name in names)
    policy = Policy(POLICY.log, keys, quorum=len(keys))
    result = audit(put_down(town, tmp_path, {CheckpointRole.COSIGNED: own}), policy=policy)
    assert result.ok
    found = checked(result) if names else unchecked(result)
    assert any("city" in text and "16" in text for text in found)


def test_transactions_after_the_last_checkpoint_are_reported_as_not_covered(tmp_path: Path) -> None:
    town = town_with_history()
    note = town.note(*NAMES)
    town.batch(town.pay(2))
    result = audit(put_down(town, tmp_path, {CheckpointRole.SIGNED: note}), policy=POLICY)
    assert result.ok
    assert "transactions from 16 on: no stored checkpoint covers them yet" in unchecked(result)


def test_running_ledger_is_audited_without_changing_its_files(tmp_path: Path) -> None:
    """The audit also reads the write-ahead log."""
    with at_work(town_with_history(), tmp_path) as data:
        before = {path.name: path.read_bytes() for path in data.glob("*.sqlite*")}
        assert audit(data, policy=POLICY).ok
        after = {path.name: path.read_bytes() for path in data.glob("*.sqlite*")}
    kept = [name for name in before if not name.endswith("-shm")]
    assert [after[name] for name in kept] == [before[name] for name in kept]


def forged(town: Town, place: int, entry: LogEntry) -> Town:
    """Put another entry in a place of the log."""
    town.entries[place] = entry
    return town


def test_duplicate_transaction_fails_the_audit_at_its_position(tmp_path: Path) -> None:
    town = town_with_history()
    town.entries.append(replace(town.entries[1], first=town.size, at_us=town.now_us))
    result = audit(put_down(town, tmp_path, {}))
    assert (result.ok, result.position) == (False, 16)
    assert "at position 16 breaks the rules (ALREADY_ACCEPTED)" in result.reason


def test_bad_signature_fails_the_audit_at_its_position(tmp_path: Path) -> None:
    """Recomputing the chain over a changed record does not help: the issuer did not sign it."""
    town = town_with_history()
    records = parse_records(town.entries[1].records).copy()
    records["amount"][2] += 1
    result = audit(
        put_down(forged(town, 1, replace(town.entries[1], records=records.tobytes())), tmp_path, {})
    )
    assert (result.ok, result.position) == (False, 3)
    assert "BAD_SIGNATURE" in result.reason


def test_batch_older_than_the_previous_one_fails_the_audit(tmp_path: Path) -> None:
    town = town_with_history()
    result = audit(put_down(forged(town, 3, replace(town.entries[3], at_us=1_000)), tmp_path, {}))
    assert (result.ok, result.position) == (False, town.entries[3].first)
    assert "has an earlier time than the one before" in result.reason


def test_first_batch_with_more_than_the_genesis_fails_the_audit(tmp_path: Path) -> None:
    town = town_with_history()
    first, second = town.entries[:2]
    town.entries[:2] = [replace(first, records=first.records + second.records)]
    result = audit(put_down(town, tmp_path, {}))
    assert (result.ok, result.position) == (False, 1)


def test_empty_log_or_missing_genesis_fails_the_audit(tmp_path: Path) -> None:
    town = town_with_history()
    town.entries[0] = replace(town.entries[0], records=bytes(256))
    assert audit(put_down(town, tmp_path / "zeros", {})).position == 0
    with (
        closing(LocalLog(tmp_path / "log.sqlite")),
        closing(CheckpointStore(tmp_path / "checkpoints.sqlite")),
    ):
        pass
    result = audit(tmp_path)
    assert (result.ok, result.reason) == (False, "The log is empty.")


@pytest.mark.parametrize(
    ("payloads", "position"),
    [(((6, b"forged"),), 6), (((3, PAYLOAD),), 3), (((900, PAYLOAD),), 16), (((-4, b""),), -4)],
)
def test_payload_that_matches_no_transaction_fails_the_audit(
    tmp_path: Path, payloads: tuple[tuple[int, bytes], ...], position: int
) -> None:
    town = town_with_history()
    town.entries[2] = replace(town.entries[2], payloads=payloads)
    result = audit(put_down(town, tmp_path))
    assert (result.ok, result.position) == (False, position)
    assert "payload" in result.reason


def test_log_shorter_than_its_signed_checkpoint_fails_the_audit(tmp_path: Path) -> None:
    town = town_with_history()
    note = town.note(*NAMES)
    town.entries.pop()
    result = audit(put_down(town, tmp_path, {CheckpointRole.SIGNED: note}))
    assert (result.ok, result.position) == (False, 15)
    assert "the log ends at 15" in result.reason


def test_valid_log_that_differs_from_its_checkpoint_fails_the_audit(tmp_path: Path) -> None:
    note = town_with_history().note(*NAMES)
    other = Town()
    other.batch(other.pay(20))
    result = audit(put_down(other, tmp_path, {CheckpointRole.FINAL: note}))
    assert (result.ok, result.position) == (False, 0)
    assert "transactions differ from the signed ones" in result.reason
