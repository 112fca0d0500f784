"""The witness notices everything that a crash could have spoilt, each by its own sentence."""

import numpy as np
import pytest

from ledger_core import (
    Checkpoint,
    Frontier,
    KeyPair,
    Note,
    Policy,
    cosign,
    data,
    log_key,
    network_origin,
    record_ids,
    sign_checkpoint,
    validator_key,
)
from tangleway.lab.benchmarks.crash import Witness
from tangleway.node.log import LogEntry
from tests.support.ledger.signing import signed

LOG, CITY, STRANGER = (KeyPair.from_seed(bytes([number]) * 32) for number in (1, 2, 3))
POLICY = Policy(log_key("street", LOG.public_key), (validator_key("city", CITY.public_key),), 1)

RECORDS = np.stack([signed(data, LOG, sequence=number) for number in range(5)])
IDS = record_ids(RECORDS)


def entry(first: int, stop: int) -> LogEntry:
    """Return a batch of the log."""
    return LogEntry(first=first, at_us=0, records=RECORDS[first:stop].tobytes())


def checkpoint(size: int, *, root: bytes | None = None) -> Note:
    """Return what the log signs, which is true unless another root is given."""
    tree = Frontier()
    tree.append(IDS[:size])
    return sign_checkpoint(LOG, Checkpoint(network_origin("street"), size, root or tree.root()))


@pytest.fixture
def witness() -> Witness:
    """Return a witness that has read the log's five records."""
    witness = Witness(POLICY)
    witness.read([entry(0, 2), entry(2, 5)], source="the log")
    return witness


def test_consistent_repeated_reports_cause_no_finding(witness: Witness) -> None:
    witness.read([entry(2, 5)], source="the log")
    witness.receive(IDS[3].tobytes(), 3, source="an answer")
    witness.check_size(5, source="the node")
    for note in (checkpoint(2), checkpoint(5), checkpoint(2)):
        witness.receive_note(note, source="an event")
    witness.check_roots()
    assert (witness.findings, witness.size, witness.signatures) == ([], 5, 2)
    assert witness.latest()[-1] == IDS[4].tobytes()


def test_moved_transaction_or_reused_position_is_detected(witness: Witness) -> None:
    witness.receive(IDS[3].tobytes(), 9, source="an answer")
    witness.receive(bytes(32), 4, source="an event")
    moved, reused = witness.findings
    assert moved.endswith("is at 9, but was at 3")
    assert (
        reused == f"an event: position 4 has {'0' * 12}, but {IDS[4].tobytes().hex()[:12]} before"
    )


def test_accepted_transaction_missing_from_the_log_is_detected(witness: Witness) -> None:
    witness.receive(bytes(32), 6, source="an answer")
    witness.check_size(6, source="the node")
    [finding] = witness.findings
    assert finding == "the node: the log has 6 transactions, but one at 6 was reported as accepted"


def test_gap_in_the_log_is_detected() -> None:
    witness = Witness(POLICY)
    witness.read([entry(0, 2), entry(3, 5)], source="the log")
    assert witness.findings == ["the log: the log continues at 3 after 2"]


def test_checkpoint_of_a_pruned_log_is_verified_with_ids_remembered_from_earlier_events() -> None:
    witness = Witness(POLICY)
    witness.receive_all(IDS[:3], 0, source="an event")
    witness.read([entry(3, 5)], source="the log")
    witness.receive_note(checkpoint(5), source="an event")
    witness.check_roots()
    assert (witness.findings, witness.size) == ([], 5)


def test_signer_of_two_different_merkle_roots_for_one_log_size_is_detected(
    witness: Witness,
) -> None:
    right, other = checkpoint(3), checkpoint(3, root=bytes(32))
    for note in (right, other):
        line = cosign(CITY, "city", note, at_s=7)
        witness.receive_note(Note(note.text, (line,)), source="a store")
        witness.receive_note(note, source="an event")
    assert [finding.split(",")[0] for finding in witness.findings] == [
        "a store: city signed two trees of size 3",
        "an event: tangleway/street signed two trees of size 3",
    ]
    assert witness.is_signed("city", 3)
    assert not witness.is_signed("city", 4)


def test_signed_tree_that_does_not_match_the_log_is_detected(witness: Witness) -> None:
    witness.receive_note(checkpoint(4, root=bytes(32)), source="an event")
    long = Checkpoint(network_origin("street"), 9, bytes(32))
    witness.receive_note(sign_checkpoint(LOG, long), source="an event")
    witness.check_roots()
    assert witness.findings == [
        "tangleway/street signed a tree of size 4 that is not the log's",
        "tangleway/street signed a tree of 9 transactions, but the log has 5",
    ]


def test_forged_and_unknown_checkpoint_signatures_are_detected(witness: Witness) -> None:
    note = checkpoint(2)
    forged = Note(note.text.replace("\n2\n", "\n3\n"), note.signatures)
    witness.receive_note(forged, source="an event")
    foreign = sign_checkpoint(STRANGER, Checkpoint(network_origin("street"), 2, bytes(32)))
    witness.receive_note(foreign, source="an event")
    assert witness.findings == [
        "an event: The signature of the log tangleway/street is forged or damaged.",
        "an event: a checkpoint that no signer of the policy has signed",
    ]
    assert witness.signatures == 0


def test_only_the_first_20_findings_are_listed_and_the_rest_counted(witness: Witness) -> None:
    """One fault can cause thousands of findings."""
    for place in range(100):
        witness.receive(bytes(32), place, source="an answer")
    assert len(witness.findings) == 20
    assert witness.found > 100
