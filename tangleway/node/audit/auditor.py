"""The audit: checks a stored ledger again, from the first record to the last signature.

For every record, it checks the signature, the parents, the rules and the time. It also checks the
digest chain, the stored payloads, the supply, the Merkle tree and the signed checkpoints. It stops
at the first error, and reports its position.

`Inspector` applies the records to a ledger of its own. If the first records were pruned, it starts
from a snapshot. Each `AuditFinding` says that something was checked (True), or that it could not be
checked (False). A finding is never an error: errors are raised, and `audit` returns the first.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

import numpy as np

from ledger_core import (
    CheckFailedError,
    Checkpoint,
    CheckpointFormatError,
    DamagedError,
    EngineName,
    Kind,
    Note,
    Policy,
    PolicyChange,
    Records,
    SnapshotFormatError,
    format_money,
    parse_records,
    policy_terms,
    signed_parts,
    verify_batch,
)
from tangleway.node.audit.checkpoints import AuditFinding, check_root, check_signatures
from tangleway.node.audit.inspection import Inspector, engine_for
from tangleway.node.audit.snapshots import InspectionStart, StoredSnapshots
from tangleway.node.audit.stored_ledger import open_log, read_checkpoints
from tangleway.node.client import with_successors
from tangleway.node.cosigning import CheckpointRole, known_policy, read_changes
from tangleway.node.errors import (
    CheckpointDamagedError,
    CheckpointMismatchError,
    DivergedError,
    LogDamagedError,
)
from tangleway.node.log import LogEntry, LogReading, StoredLog
from tangleway.node.protocol import RECORDS_MAX


class PayloadAudit:
    """Compares payloads with records, both in order of position.

    Args:
        payloads: All stored payloads. Open the log only after creating this object, so that the log
            contains the record of every payload.
    """

    def __init__(self, payloads: Iterator[tuple[int, bytes]]) -> None:
        self._payloads = payloads
        self._next = next(payloads, None)
        self.found = 0
        """The number of correct payloads."""
        self.missing = 0
        """The number of DATA records without a payload, because it was never stored or has been
        pruned."""

    def check(self, records: Records, first: int) -> None:
        """Check the payloads of records.

        Args:
            records: The records that follow the ones checked before, shape (n,).
            first: Position of the first record.

        Raises:
            DivergedError: A payload does not match its record, or there is no such record.
        """
        found = self.found
        stop = first + len(records)
        while self._next is not None and self._next[0] < stop:
            position, body = self._next
            record = records[position - first] if position >= first else None
            digest = sha256(body).digest()
            if (
                record is None
                or record["kind"] != Kind.DATA
                or record["digest"].tobytes() != digest
            ):
                raise DivergedError(
                    f"The payload at position {position} differs from the signed one.",
                    position=position,
                )
            self.found += 1
            self._next = next(self._payloads, None)
        data = int(np.count_nonzero(records["kind"] == Kind.DATA))
        self.missing += data - (self.found - found)

    def finish(self, size: int) -> None:
        """Check that every payload belongs to a record.

        Args:
            size: The number of records.

        Raises:
            DivergedError: A payload belongs to a position after the log's end.
        """
        if self._next is not None:
            raise DivergedError(
                f"A payload is stored for position {self._next[0]}, but the log ends at {size}.",
                position=size,
            )


Progress = Callable[[int, int], None]
"""Called with the number of checked records and the total."""


@dataclass(frozen=True, slots=True)
class AuditResult:
    """The result of checking a stored ledger."""

    ok: bool
    """Whether everything is right."""
    reason: str
    """The error. If there was none, a sentence with the number of valid records."""
    position: int | None
    """The first wrong position, None if there is none or it is unknown."""
    size: int
    """The position after the last correct record."""
    first: int = 0
    """The first position that was checked by all rules; earlier records were pruned."""
    findings: tuple[AuditFinding, ...] = ()
    """The checks that were made, and those that were not possible. Empty after an error."""


def audit(
    data: Path,
    *,
    policy: Policy | None = None,
    changes: Sequence[Note] = (),
    engine: EngineName = "sodium",
    progress: Progress = lambda _done, _all: None,
) -> AuditResult:
    """Check a stored ledger without changing it.

    Args:
        data: The data directory of a node or a validator, which may be running.
        policy: The policy for checkpoints' signatures. With None, a policy file near the data is
            used. If there is no such file, signatures are not checked.
        changes: Later changes of that policy. Each names the log's root at the time of the change,
            which must match this log.
        engine: The signature engine; `auto` uses the vector engine if it can run and there are
            enough records.
        progress: Called with the progress.

    Raises:
        UnavailableError: The directory or the database server cannot be read at all.
        EngineError: The vector engine was requested, but cannot run here.
    """
    auditor = _Auditor(progress, engine)
    try:
        findings = tuple(auditor.findings(data, policy, changes))
    except (CheckFailedError, DamagedError, CheckpointFormatError, SnapshotFormatError) as error:
        position: int | None = getattr(error, "position", None)
        return AuditResult(ok=False, reason=str(error), position=position, size=auditor.size)
    reason = f"{auditor.size - auditor.first} transactions are valid"
    if auditor.first:
        reason += f", from position {auditor.first} on"
    return AuditResult(
        ok=True,
        reason=reason,
        position=None,
        size=auditor.size,
        first=auditor.first,
        findings=findings,
    )


class _Auditor:
    """Checks a data directory part by part."""

    def __init__(self, progress: Progress, engine: EngineName) -> None:
        self.first = 0
        self.size = 0
        self._engine = engine
        self._progress = progress
        self._damage: LogDamagedError | None = None

    def findings(
        self, data: Path, policy: Policy | None, changes: Sequence[Note]
    ) -> Iterator[AuditFinding]:
        """Yield what was checked; raise the first error."""
        policy_file = None  # Only set if the policy is taken from a file near the data.
        if policy is None and (known := known_policy(data)) is not None:
            policy, policy_file = known
            changes = read_changes(policy_file.parent)
        terms = () if policy is None else policy_terms(policy, changes)

        with ExitStack() as stack:
            # This comes first, because a running node signs more while its log is read.
            notes, lost = _try_read_checkpoints(data)
            snapshots = StoredSnapshots(data)
            log = stack.enter_context(closing(open_log(data)))
            if lost is not None and log.size > 1:  # With only a genesis, none may be signed yet.
                raise lost

            stack.enter_context(engine_for(self._engine, log.size - log.first))
            start = snapshots.start(log, [term.policy for term in terms])
            known_changes = [PolicyChange.parse(note.text) for note in changes]
            yield from self._log_findings(
                log, notes, snapshots=snapshots, start=start, changes=known_changes
            )
        if policy_file is not None:
            yield AuditFinding(True, f"the policy beside the data, with the keys of {policy_file}")
        yield from check_signatures(notes, terms)
        yield from snapshots.signatures(policy)

    def _log_findings(
        self,
        log: LogReading,
        notes: dict[CheckpointRole, Note],
        *,
        snapshots: StoredSnapshots,
        start: InspectionStart,
        changes: Sequence[PolicyChange],
    ) -> Iterator[AuditFinding]:
        payloads = PayloadAudit(log.payloads())
        sizes = [Checkpoint.parse(note.text).size for note in notes.values()]
        sizes += [change.size for change in changes]
        inspector = Inspector(log, sizes=sizes, states=snapshots.sizes, start=start)
        self.first = 0 if start.snapshot is None else start.snapshot.size

        treasury_keys: list[bytes] = []  # The first one and its successors; none if it was pruned.
        for batch, records in inspector.check(self._entries_until_damage(log)):
            payloads.check(records, batch.first)
            if batch.first == 0:
                treasury_keys = [records["target"][0].tobytes()]
            elif treasury_keys:
                treasury_keys = with_successors(treasury_keys, records)
            self.size = inspector.size
            self._progress(self.size, log.size)

        if self._damage is not None:
            raise _with_exact_position(self._damage, log)
        if not self.size:
            raise DivergedError("The log is empty.", position=0)

        # The records are valid. Now everything that depends on all of them.
        payloads.finish(self.size)
        if isinstance(log, StoredLog):
            log.check_file()
        inspector.check_supply()

        treasury = treasury_keys[-1] if treasury_keys else None
        yield from _record_findings(
            inspector, first=self.first, first_stored=log.first, treasury=treasury
        )
        yield from _payload_findings(payloads)
        yield from _checkpoint_findings(notes, inspector)
        yield from _change_findings(changes, inspector)

        for size in snapshots.sizes:
            if size < self.first:
                yield AuditFinding(False, f"snapshot {size}: its transactions were pruned")
                continue
            state = inspector.state_at(size)
            tiles = inspector.tiles_at(size)
            snapshots.check(size, state=state, tiles=tiles)
            if size > self.first:
                yield AuditFinding(True, f"snapshot {size} agrees with the transactions")

    def _entries_until_damage(self, log: LogReading) -> Iterator[LogEntry]:
        """Yield the log's entries. At the first damaged entry, stop and record the damage."""
        try:
            yield from log.entries()
        except LogDamagedError as error:
            self._damage = error


def _try_read_checkpoints(
    data: Path,
) -> tuple[dict[CheckpointRole, Note], CheckpointDamagedError | None]:
    """Return the checkpoints, and the error if all of them are lost.

    A ledger that contains only its genesis may have signed nothing yet.
    """
    try:
        return read_checkpoints(data), None
    except CheckpointDamagedError as error:
        return {}, error


def _record_findings(
    inspector: Inspector, *, first: int, first_stored: int, treasury: bytes | None
) -> Iterator[AuditFinding]:
    """Yield findings on the records: what was checked, and which records are pruned.

    Args:
        inspector: The inspector that has checked the records.
        first: The first checked position.
        first_stored: The first stored position.
        treasury: The treasury's current account, None if the genesis was pruned.
    """
    records = f"{inspector.size - first} transactions" + (
        f" from position {first} on" if first else ""
    )
    yield AuditFinding(True, f"{records}: signatures, parents, rules, times and their chain")
    yield AuditFinding(True, f"balances and holds add up to the supply, {inspector.ledger.supply}")
    if treasury is not None:
        circulating = inspector.ledger.supply - inspector.ledger.balance(treasury)
        yield AuditFinding(True, f"in circulation: {format_money(circulating)}")
    if first_stored < first:
        yield AuditFinding(
            True,
            f"transactions from {first_stored} to {first}, because snapshot {first} replaces them",
        )
    if first_stored:
        yield AuditFinding(
            False, f"transactions before position {first_stored}, because they were pruned"
        )
    if inspector.assumed_parents:
        yield AuditFinding(
            False, f"parents of {inspector.assumed_parents} transactions, because they were pruned"
        )


def _payload_findings(payloads: PayloadAudit) -> Iterator[AuditFinding]:
    if payloads.found:
        yield AuditFinding(True, f"payloads: {payloads.found}")
    if payloads.missing:
        yield AuditFinding(False, f"payloads: {payloads.missing} are not stored here")


def _checkpoint_findings(
    notes: dict[CheckpointRole, Note], inspector: Inspector
) -> Iterator[AuditFinding]:
    """Compare the checkpoints with the tree, and yield the results.

    If no checkpoint covers the latest records, the last result says so.
    """
    signed = 0
    for role, note in notes.items():
        size = Checkpoint.parse(note.text).size
        check_root(note, size=inspector.size, root=inspector.root_at(size))
        yield AuditFinding(True, f"checkpoint {size} ({role}) agrees with this log")
        signed = max(signed, size)
    if not notes:
        yield AuditFinding(False, "checkpoints: none are stored")
    elif signed < inspector.size:
        yield AuditFinding(
            False, f"transactions from {signed} on: no stored checkpoint covers them yet"
        )


def _change_findings(
    changes: Sequence[PolicyChange], inspector: Inspector
) -> Iterator[AuditFinding]:
    """Check that the log has the root that each change of its policy names."""
    # Several files may contain copies of the same change.
    for change in {change.text(): change for change in changes}.values():
        root = inspector.root_at(change.size)
        if root is None and change.size <= inspector.size:
            text = (
                f"the change of policy after {change.size} transactions, because these were pruned"
            )
            yield AuditFinding(False, text)
            continue
        if root != change.root:
            raise CheckpointMismatchError(
                f"The log does not start with the {change.size} transactions that existed when the"
                " policy was changed: check that it belongs to this policy and is not an old copy.",
                position=min(change.size, inspector.size),
            )
        yield AuditFinding(
            True, f"the policy was changed after the first {change.size} transactions"
        )


def _with_exact_position(damage: LogDamagedError, log: LogReading) -> LogDamagedError:
    """Return an error that names the first invalid signature in a damaged batch, if any."""
    rows: list[bytes] = []
    try:
        while len(rows) < RECORDS_MAX and (stored := log.stored(damage.position + len(rows))):
            rows.append(stored.record)
    except LogDamagedError:
        return damage
    if not rows:
        return damage
    records = parse_records(b"".join(rows))
    is_valid = verify_batch(records["issuer"], signed_parts(records), records["signature"])
    if is_valid.all():
        return damage
    position = damage.position + int(np.flatnonzero(~is_valid)[0])
    return LogDamagedError(
        f"The transaction at position {position} was changed: restore the data directory from a"
        " copy.",
        position=position,
    )
