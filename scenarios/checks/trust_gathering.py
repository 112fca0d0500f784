"""Collects what the validators of a run leave behind: all stores, and one receipt.

All processes have ended. Each store is audited as by `tangleway ledger verify`, and a receipt is
verified as by `tangleway receipt verify`, in a folder with only the policy file.
"""

import tempfile
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from shutil import copyfile

from ledger_core import (
    Frontier,
    Policy,
    TanglewayError,
    parse_records,
    record_ids,
)
from scenarios.checks.discrepancies import PAYMENTS
from scenarios.checks.evidence import LedgerRecord
from scenarios.checks.finality import FinalityWatch
from scenarios.checks.receipt_trials import failed_trial, trial_of
from scenarios.checks.trust_evidence import JudgedStore, ReceiptTrial, TrustEvidence
from scenarios.run.cast import POLICY_FILE, Cast
from scenarios.run.event_log import RunEventLog
from scenarios.schema.node_names import NODE
from tangleway.node import read_policy
from tangleway.node.audit import audit, stored_facts, stored_receipt
from tangleway.node.log import LocalLog
from tangleway.node.store import DataDirectory


def gather_trust(
    cast: Cast, *, watch: FinalityWatch, event_log: RunEventLog, records: Sequence[LedgerRecord]
) -> TrustEvidence:
    """Return the evidence of a finished run.

    Args:
        cast: The run's agents.
        watch: The measured finality.
        event_log: Outages, lies and alarms.
        records: The ledger's records in their order.
    """
    policy = read_policy(cast.policy_file)
    stores = [(NODE, cast.ledger_data, False)]
    stores += [(operator.name, operator.data, operator.table.lies) for operator in cast.operators]

    return TrustEvidence(
        quorum=policy.quorum,
        within_s=cast.scenario.policy.final_within_s,
        size=len(records),
        final_size=watch.size,
        root=watch.root.hex(),
        signers=watch.signers,
        signed_last=dict(watch.signed_last),
        waits=tuple(watch.waits),
        faults=tuple(watch.faults),
        books=tuple(
            audit_store(name, data, policy=policy, size=watch.size, lies=lies)
            for name, data, lies in stores
        ),
        outages=tuple(event_log.outages),
        lies_from_us=dict(event_log.lies_from_us),
        alarms=event_log.alarms,
        receipt=_try_last_receipt(cast, records),
    )


def audit_store(
    name: str, data: Path, *, policy: Policy, size: int, lies: bool = False
) -> JudgedStore:
    """Audit the ledger in one data directory, and return the result.

    Args:
        name: The directory's owner: the node or a validator.
        data: The data directory.
        policy: The trust policy.
        size: The number of final records.
        lies: Whether the owner is a validator that signs false trees.
    """
    try:
        found = audit(data, policy=policy)
        is_right = found.ok
        reason = found.reason
        root, signed_size = (_tree_root(data, size), _signed_size(data)) if is_right else ("", 0)
    except TanglewayError as error:
        is_right = False
        reason = str(error)
        root = ""
        signed_size = 0

    return JudgedStore(
        name=name, lies=lies, is_right=is_right, reason=reason, root=root, signed_size=signed_size
    )


def try_receipt(data: Path, transaction: str, policy_file: Path) -> ReceiptTrial:
    """Copy a receipt from a store to another folder, and verify it there.

    Args:
        data: The store.
        transaction: Id of an accepted record, hexadecimal.
        policy_file: The trust policy, which is copied too.
    """
    with tempfile.TemporaryDirectory(prefix="tangleway-receipt-") as place:
        carried = Path(place) / "payment.receipt"
        policy_copy = Path(place) / POLICY_FILE
        copyfile(policy_file, policy_copy)
        try:
            carried.write_bytes(stored_receipt(data, bytes.fromhex(transaction)).encode())
            policy = read_policy(policy_copy)
        except TanglewayError as error:
            return failed_trial(transaction, error)
        return trial_of(transaction, carried.read_bytes(), policy)


def _try_last_receipt(cast: Cast, records: Sequence[LedgerRecord]) -> ReceiptTrial | None:
    """Check the receipt of the last payment between agents; return None if there was no payment."""
    keys = {cast.key(agent).public_key.hex() for agent in cast.agents}
    paid = [record.id for record in records if record.kind in PAYMENTS and record.issuer in keys]
    return try_receipt(cast.ledger_data, paid[-1], cast.policy_file) if paid else None


def _tree_root(data: Path, size: int) -> str:
    """Return the Merkle root of a store's first `size` records, hexadecimal.

    The result is empty if the store has fewer records.
    """
    tree = Frontier()
    with DataDirectory(data) as directory, closing(LocalLog(directory.log)) as log:
        for entry in log.entries(stop=size):
            tree.append(record_ids(parse_records(entry.records))[: size - entry.first])
    return tree.root().hex() if tree.size == size else ""


def _signed_size(data: Path) -> int:
    """Return the size of the checkpoint that a validator cosigned last, 0 for none."""
    return int(stored_facts(data).get("cosigned", 0))
