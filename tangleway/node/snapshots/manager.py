"""Manages snapshots: when they are created, who has signed them, and which ones are kept.

The node and all validators create snapshots at the same positions. Each signs only a snapshot that
it has computed itself. A snapshot is created from the ledger and the tree in memory at the end of a
batch, then saved, then signed. The node collects the signatures: each validator submits its own,
and receives all others. When a quorum of the policy has signed a snapshot, records before it may be
pruned, and new validators may start from it: the snapshot is *final*.

A snapshot is named by its *size*, the number of records that it covers. Its *note* is the signed
text with its size and digests, together with the signatures so far.

The node keeps the last two snapshots, and the latest one that a quorum has signed.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from threading import Lock

import structlog

from ledger_core import (
    CheckFailedError,
    KeyPair,
    Ledger,
    Note,
    Policy,
    PolicyTerm,
    Snapshot,
    SnapshotFormatError,
    SnapshotHead,
    VerifierKey,
    has_signed_snapshot,
    sign_snapshot,
    snapshot_signatures,
    verify_snapshot_note,
)
from tangleway.node.cosigning import Tree
from tangleway.node.errors import OtherTreeError, RequestRefusedError, SnapshotDamagedError
from tangleway.node.log import LogView
from tangleway.node.protocol import RequestRefusal
from tangleway.node.snapshots.folder import SnapshotFolder

KEPT = 2
"""The number of snapshots kept: one for the next start, and one in reserve."""


@dataclass(frozen=True, slots=True)
class SnapshotSigner:
    """The key that signs snapshots."""

    key_pair: KeyPair
    """The key pair of the log or of a validator."""
    name: str
    """The log's origin, or the validator's name."""
    former: tuple[VerifierKey, ...] = ()
    """Earlier keys of the log. If a snapshot is signed with one of them, it is signed again with
    the current key."""


@dataclass(frozen=True, slots=True)
class _UnsavedSnapshot:
    """A snapshot that is not saved yet."""

    snapshot: Callable[[], Snapshot]
    """Creates the snapshot from the copied state; this takes seconds for millions of accounts."""
    tiles: bytes
    """The tree's hashes."""
    chain: bytes
    """The digest of the log up to the snapshot's position."""


class SnapshotManager:
    """Creates, signs and stores the snapshots of one ledger.

    Args:
        policy: The policy that says where snapshots are created and whose signatures make them
            final.
        signer: The signing key; without it snapshots are only read.
        is_final_known: Whether the policy defines a quorum. If not, as for a validator without a
            policy, no snapshot ever counts as final.
        earlier: Replaced policies. A ledger can still start from a snapshot of their time.
    """

    def __init__(
        self,
        folder: SnapshotFolder,
        *,
        policy: Policy,
        signer: SnapshotSigner | None = None,
        is_final_known: bool = True,
        earlier: Sequence[PolicyTerm] = (),
    ) -> None:
        self._earlier = earlier
        self.folder = folder
        self.policy = policy
        self._signer = signer
        self._is_final_known = is_final_known
        self._unsaved: _UnsavedSnapshot | None = None
        self.has_lost = False
        """Whether the log lacks records that a snapshot contains. If so, the log may be an old
        copy."""
        self._notes_lock = Lock()  # signatures arrive while another thread saves a snapshot
        if signer is not None:  # only the node or validator that signs uses this data directory
            folder.sweep()
        self._notes = {
            size: self._renew_signature(size, note) for size, note in self._stored_notes()
        }

    def is_due(self, before: int, after: int) -> bool:
        """Return whether a snapshot must be created at the end of a batch.

        Args:
            before: The number of records before the batch.
            after: The number of records after the batch.
        """
        return self.policy.takes_snapshot(before, after)

    def take(self, ledger: Ledger, tree: Tree, *, at_us: int) -> None:
        """Create a snapshot; `store` saves it.

        Args:
            ledger: The ledger, between two batches.
            tree: The tree over all its records.
            at_us: The ledger's time at the last batch. [µs]
        """
        snapshot = ledger.begin_snapshot(at_us=at_us, frontier=tree.frontier())
        self._unsaved = _UnsavedSnapshot(snapshot, tree.tiles(), tree.log_digest)

    def forget_lost(self, log: LogView) -> None:
        """Forget snapshots that do not match the log, for example after a restored backup.

        Args:
            log: The log after opening.

        Raises:
            DamagedError: The log cannot be read.
        """
        for size in self.sizes:
            chain = self.folder.chain(size)
            is_of_other_log = chain and size >= log.first and log.digest_before(size) != chain
            if size > log.size or is_of_other_log:
                self.has_lost = True
                del self._notes[size]
                if self._signer is not None:
                    self.folder.remove(size)
                structlog.get_logger().warning(
                    "snapshot_passed_over",
                    size=size,
                    message="This snapshot is not used: it contains records that the log does not"
                    " have. This happens if an old backup of the log was restored.",
                )

    @property
    def has_unsaved(self) -> bool:
        """Whether a snapshot was created that is not saved yet."""
        return self._unsaved is not None

    def store(self) -> None:
        """Save and sign the new snapshot; another thread may do this.

        Raises:
            LogWriteError: The snapshot cannot be written.
            SnapshotDamagedError: A different state was signed for this size before.
        """
        taken = self._unsaved
        signer = self._signer
        assert taken is not None, "something was taken"
        assert signer is not None, "only a manager with a signing key creates snapshots"
        snapshot = taken.snapshot()
        head = SnapshotHead(self.policy.log.name, snapshot.size, snapshot.root, snapshot.digest())
        known = self._notes.get(head.size, Note(head.text()))
        if known.text != head.text():
            raise SnapshotDamagedError(
                f"The snapshot computed from the log's {head.size} transactions differs from the"
                " signed one: restore the data directory from a copy."
            )

        note = known.signed_by(sign_snapshot(signer.key_pair, signer.name, head))
        parts = snapshot.parts()
        self.folder.save(head.size, parts, tiles=taken.tiles, note=note, chain=taken.chain)

        if self._unsaved is taken:  # else the next one was created meanwhile
            self._unsaved = None
        with self._notes_lock:
            self._add_note_and_remove_old(head.size, note)

    def adopt(self, snapshot: Snapshot, note: Note) -> None:
        """Store a snapshot that was received from another party and that a quorum has signed.

        This manager does not sign it, since it has not derived the snapshot itself.

        Args:
            snapshot: The ledger's state.
            note: The snapshot's note, already verified by the policy.

        Raises:
            LogWriteError: The snapshot cannot be written.
        """
        self.folder.save(snapshot.size, snapshot.parts(), tiles=b"", note=note)
        self._notes = {**self._notes, snapshot.size: note}

    @property
    def sizes(self) -> list[int]:
        """The number of records before each snapshot, the latest first."""
        return sorted(self._notes, reverse=True)

    @property
    def latest(self) -> Note | None:
        """The note of the latest snapshot that this manager has signed."""
        signed = (note for _, note in sorted(self._notes.items(), reverse=True))
        return next((note for note in signed if self._has_own_signature(note)), None)

    @property
    def final(self) -> tuple[int, Note] | None:
        """The size and note of the latest snapshot that a quorum has signed."""
        return self._latest_final(self._notes)

    def note(self, size: int) -> Note | None:
        """Return the note of a stored snapshot."""
        return self._notes.get(size)

    def receive(self, note: Note) -> Note:
        """Add signatures to a snapshot, and return all its signatures so far.

        Args:
            note: The snapshot's note with the new signatures; its text must equal that of the note
                stored here.

        Raises:
            RequestRefusedError: No party of the policy has signed it, or the snapshot is not known
                here.
            OtherTreeError: Validators of the policy have signed a different state.
            LogWriteError: The note cannot be written.
        """
        keys, head = self._signers_and_head(note)
        with self._notes_lock:
            known = self._notes.get(head.size)
            if known is None:
                raise _refusal(f"There is no snapshot of {head.size} transactions here.")
            if known.text != note.text:
                raise OtherTreeError(", ".join(key.name for key in keys), size=head.size)
            merged = known.signed_by(
                *(
                    line
                    for key in keys
                    if not snapshot_signatures(known, key)
                    for line in snapshot_signatures(note, key)
                )
            )
            if merged != known:
                self.folder.save_note(head.size, merged)
                self._add_note_and_remove_old(head.size, merged)
            return merged

    def usable(self) -> Iterator[Snapshot]:
        """Yield the stored snapshots that are undamaged and trusted, the latest first."""
        log = structlog.get_logger()
        for size, note in sorted(self._notes.items(), reverse=True):
            try:
                policies = [self.policy, *(t.policy for t in self._earlier if t.covers(size))]
                if self._has_own_signature(note) or any(
                    self._has_quorum(note, each) for each in policies
                ):
                    yield self.folder.snapshot(size)
                    continue
                reason = "neither signed here nor by a quorum"
            except (SnapshotDamagedError, CheckFailedError) as error:
                reason = str(error)
            log.warning("snapshot_passed_over", size=size, message=reason)

    def _stored_notes(self) -> Iterator[tuple[int, Note]]:
        for size in self.folder.sizes:
            try:
                yield size, self._without_forged(self.folder.note(size))
            except SnapshotDamagedError as error:
                structlog.get_logger().warning(
                    "snapshot_passed_over", size=size, message=str(error)
                )

    def _without_forged(self, note: Note) -> Note:
        """Remove signatures that name a party of the policy, but were not made with its key.

        A note that 0.1.0 has stored may be full of them, with no room for a quorum.
        """
        keys = [self.policy.log, *self.policy.validators]
        if self._signer is not None:
            own_key = VerifierKey(self._signer.name, self._signer.key_pair.public_key)
            keys += [own_key, *self._signer.former]
        names = {key.name for key in keys}
        genuine = {line for key in keys for line in snapshot_signatures(note, key)}
        kept_lines = tuple(
            line for line in note.signatures if line in genuine or line.name not in names
        )
        return Note(note.text, kept_lines)

    def _renew_signature(self, size: int, note: Note) -> Note:
        """Sign a note again with the log's current key if it was signed with an earlier key."""
        signer = self._signer
        if (
            signer is None
            or self._has_own_signature(note)
            or not _is_signed_by(note, signer.former)
        ):
            return note
        head = SnapshotHead.parse(note.text)
        signed = note.signed_by(sign_snapshot(signer.key_pair, signer.name, head))
        self.folder.save_note(size, signed)
        return signed

    def _has_own_signature(self, note: Note) -> bool:
        """Return whether this manager's own key has signed a snapshot."""
        if self._signer is None:
            return False
        own_key = VerifierKey(self._signer.name, self._signer.key_pair.public_key)
        try:
            return has_signed_snapshot(note, own_key)
        except CheckFailedError:
            return False

    def _has_quorum(self, note: Note, policy: Policy | None = None) -> bool:
        if not self._is_final_known:
            return False
        try:
            verify_snapshot_note(note, policy or self.policy)
        except (CheckFailedError, SnapshotFormatError):
            return False
        return True

    def _signers_and_head(self, note: Note) -> tuple[list[VerifierKey], SnapshotHead]:
        """Return which keys of the policy have signed a note, after verifying all signatures."""
        try:
            head = SnapshotHead.parse(note.text)
            parties = (self.policy.log, *self.policy.validators)
            keys = [key for key in parties if has_signed_snapshot(note, key)]
        except (CheckFailedError, SnapshotFormatError) as error:
            raise _refusal(str(error)) from error
        if head.origin != self.policy.log.name or not keys:
            raise _refusal("No validator of this node's policy has signed this snapshot.")
        return keys, head

    def _add_note_and_remove_old(self, size: int, note: Note) -> None:
        """Add a stored note, and remove snapshots that are no longer needed.

        The collection of notes is replaced, not changed, because other threads may be reading it.
        """
        notes = {**self._notes, size: note}
        sizes = set(sorted(notes, reverse=True)[:KEPT])
        if (final := self._latest_final(notes)) is not None:
            sizes.add(final[0])
        self._notes = {kept_size: notes[kept_size] for kept_size in notes if kept_size in sizes}
        self.folder.retain(sizes)

    def _latest_final(self, notes: dict[int, Note]) -> tuple[int, Note] | None:
        """Return size and note of the latest snapshot that a quorum has signed."""
        latest_first = sorted(notes.items(), reverse=True)
        return next((snapshot for snapshot in latest_first if self._has_quorum(snapshot[1])), None)


def _is_signed_by(note: Note, keys: Sequence[VerifierKey]) -> bool:
    """Return whether one of the keys has signed a snapshot's note."""
    try:
        return any(has_signed_snapshot(note, key) for key in keys)
    except CheckFailedError:
        return False


def _refusal(text: str) -> RequestRefusedError:
    return RequestRefusedError(RequestRefusal.COSIGNATURE_REFUSED, text)
