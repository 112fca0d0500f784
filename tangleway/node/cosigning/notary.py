"""Signs checkpoints of the log, and collects the validators' signatures.

A checkpoint is saved before it is sent, and there are never two different checkpoints for the same
size. The tree is computed from the saved log. At the start, it is compared with the last signed
root. When enough validators of the policy have signed a checkpoint, all records in it are *final*.

A checkpoint goes through `draft` (signed), `save`, `publish` (now the `latest`) and
`add_cosignatures`, until it has a quorum. It is a `Pending` at every stage, even when it is final.

Each validator's signature contains the time of signing. So the notary also compares this machine's
clock with the validators' clocks (`check_clock`).

A node that may run on an old copy of its log needs to know who has signed *since its start*
(`sizes_since_start`), because anybody can send old signatures again. A signature counts as new if
its time is not before the start, or if it comes with a *start proof*: a second signature, which
covers the random `start_id` and so needs no clock. A restored validator, which may not sign yet,
sends a start proof alone to say that it has no longer ledger.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Checkpoint,
    CheckpointFormatError,
    KeyPair,
    Note,
    NoteSignature,
    NoteSignatureError,
    Policy,
    VerifierKey,
    check_checkpoint,
    cosigned_at_s,
    log_key,
    open_checkpoint,
    sign_checkpoint,
    verify_cosignature,
)
from ledger_core.units import US_PER_S
from tangleway.node.cosigning.checkpoint_store import CheckpointRole, CheckpointStore
from tangleway.node.cosigning.start_proofs import is_start_proof
from tangleway.node.cosigning.tree import Tree
from tangleway.node.errors import (
    CheckpointMismatchError,
    OtherTreeError,
    PolicyFileError,
    RequestRefusedError,
    WrongClockError,
)
from tangleway.node.protocol import RequestRefusal

CHECKPOINT_EVERY_S = 0.1
"""Minimum time between two new checkpoints. Records become final within two of these intervals.
Each checkpoint costs the log and every validator a signature and a disk sync. [s]"""

HEARTBEAT_EVERY_S = 2.0
"""If nothing else happens, the latest checkpoint is published again at this interval. So validators
that were offline can sign it, and clients notice when the node is offline. [s]"""

SILENT_AFTER_S = 10 * HEARTBEAT_EVERY_S
"""Validators answer each repeated checkpoint. One that sends nothing for so long is silent. [s]"""

PENDING_MAX = 256
"""Maximum number of checkpoints that wait for a quorum: enough for 25 s on a busy node. A validator
that is further behind cannot sign them in time."""


@dataclass(frozen=True, slots=True)
class Pending:
    """A signed checkpoint, and its validators' signatures so far."""

    size: int
    """The number of records that the checkpoint covers."""
    signed_at_us: int
    """When the checkpoint was first signed in this run of the node. [µs]"""
    note: Note
    """The checkpoint with all signatures so far."""
    names: frozenset[str]
    """Names of the validators that have signed."""


@dataclass(frozen=True, slots=True)
class CheckpointDraft:
    """A signed checkpoint that must be saved before it is published."""

    pending: Pending
    notes: Mapping[CheckpointRole, Note]
    """The notes that must still be saved; empty if all are saved."""


class Notary:
    """Signs checkpoints of a log's tree, and collects the validators' signatures.

    Args:
        tree: The tree over all records of the log.
        store: Saves signed checkpoints.
        key_pair: The log's keys.
        policy: The policy that makes checkpoints final; None to trust only the log.
        former: Earlier keys of the log. Checkpoints that were signed with them remain valid.
        clock: Returns the time. [µs]

    Raises:
        CheckpointFormatError: The network's name is invalid in a checkpoint.
        PolicyFileError: The policy belongs to another log.
        DamagedError: The log differs from the signed checkpoint, or cannot be read.
    """

    def __init__(
        self,
        tree: Tree,
        store: CheckpointStore,
        *,
        key_pair: KeyPair,
        network: str,
        policy: Policy | None = None,
        former: Sequence[VerifierKey] = (),
        clock: Callable[[], int],
        start_id: bytes = b"",
    ) -> None:
        self._tree = tree
        self._store = store
        self._key_pair = key_pair
        self._key = log_key(network, key_pair.public_key)
        self.policy = policy or Policy(self._key)
        if self.policy.log != self._key:
            raise PolicyFileError(
                f"The policy trusts the log {self.policy.log.encode()}, but this node signs as"
                f" {self._key.encode()}: bring back the key file that belongs to this ledger; only"
                " for a new ledger, put this node's key into the policy."
            )

        self._former = former
        self._clock = clock
        self._pending: dict[int, Pending] = {}
        self._stored_final: Note | None = None
        self._final: Pending | None = self._check_stored_and_find_final()
        self._drafted_at_us = 0

        # Nothing is answered before the current tree is signed and saved.
        draft = self._sign()
        self.save(draft)
        self._latest = draft.pending
        self._store_as_pending_or_final(self._latest)

        self._size_at_start = tree.size
        self._ahead_us: dict[str, int] = {}
        """How far this node's clock is ahead of each validator's, by name; 0 if they agree. [µs]"""
        self.sizes: dict[str, int] = {}
        """The number of records in the largest checkpoint that each validator has signed, by its
        name."""
        self._started_s = clock() // US_PER_S
        self._received_s: dict[str, int] = {}  # When each validator's latest signature arrived.
        self.sizes_since_start: dict[str, int] = {}
        """The number of records in the largest checkpoint that each validator has signed since this
        start of the node. Older signatures do not count, because anybody could send copies of
        them."""
        self.start_id = start_id
        """The random number of this start, for start proofs."""
        self.proved_names: set[str] = set()
        """The validators that have sent a start proof. For the others, only this machine's clock
        says that a signature is new."""
        self._unsure_names: set[str] = set()  # They have sent a start proof without a signature.
        self.on_longer_ledger: (
            Callable[[Sequence[str], int, CheckpointMismatchError], None] | None
        ) = None
        """Gets the validators with a longer ledger, its size, and the error that ends the node.
        If it returns, their signatures are only refused."""

    @property
    def latest(self) -> Pending:
        """The latest checkpoint."""
        return self._latest

    @property
    def final(self) -> Pending | None:
        """The latest checkpoint with a quorum."""
        return self._final

    @property
    def silent_names(self) -> tuple[str, ...]:
        """The validators that have stopped submitting their signatures."""
        since_s = self._clock() // US_PER_S - SILENT_AFTER_S
        names = (key.name for key in self.policy.validators)
        return tuple(
            each for each in names if self._received_s.get(each, self._started_s) < since_s
        )

    @property
    def unanswered_names(self) -> list[str]:
        """The validators that have not said since this start that their ledger is no longer."""
        answered = self.sizes_since_start.keys() | self._unsure_names
        return [key.name for key in self.policy.validators if key.name not in answered]

    @property
    def is_successor(self) -> bool:
        """Whether the log has a new key, and no final checkpoint yet."""
        return bool(self._former and self.policy.validators) and self._final is None

    @property
    def is_due(self) -> bool:
        """Whether a checkpoint must be signed now.

        This is the case if there are new records, or if it is time to publish a checkpoint again.
        """
        silent_us = self._clock() - self._drafted_at_us
        return self._tree.size != self._latest.size or silent_us >= HEARTBEAT_EVERY_S * US_PER_S

    def draft(self) -> CheckpointDraft:
        """Sign a checkpoint of the current tree. The caller must then call `save` and `publish`."""
        self._drafted_at_us = self._clock()
        if self._tree.size != self._latest.size:
            return self._sign()
        is_final_saved = self._final is None or self._final.note == self._stored_final
        return CheckpointDraft(
            self._latest, {} if is_final_saved else self._notes_to_save(self._latest.note)
        )

    def save(self, draft: CheckpointDraft) -> None:
        """Save a checkpoint. If `saves_in_thread` is set, another thread may call this.

        Raises:
            LogWriteError: The checkpoint could not be saved.
        """
        if draft.notes:
            self._store.save(draft.notes)

    @property
    def saves_in_thread(self) -> bool:
        """Whether checkpoints have a file of their own, so that another thread can save them."""
        return self._store.has_own_file

    def publish(self, draft: CheckpointDraft) -> Pending:
        """Make a saved checkpoint the latest one, and return it with the signatures so far."""
        if draft.pending.size != self._latest.size:  # else signatures may have come meanwhile
            self._latest = draft.pending
            self._store_as_pending_or_final(self._latest)
        self._stored_final = draft.notes.get(CheckpointRole.FINAL, self._stored_final)
        return self._latest

    def add_cosignatures(self, note: Note, *, start_proof: bytes = b"") -> Pending:
        """Add validators' signatures to a checkpoint, and return it with all its signatures.

        Args:
            note: The text of a checkpoint that this log signed, with cosignatures.
            start_proof: The proof of one of these validators, if it has sent one. A validator
                that may not sign yet sends it with the latest checkpoint, without cosignatures.

        Raises:
            RequestRefusedError: No validator of the policy has signed it, or it is not a checkpoint
                of this log.
            OtherTreeError: Validators of the policy have signed a tree that differs from this
                log's.
            CheckpointMismatchError: This node has signed more records than its log contains now, so
                the log is an old copy.
            DamagedError: The log cannot be read.
        """
        if self._record_unsure(start_proof, note):
            return self._latest
        signatures = self._verified_signatures(note)
        self._check_not_old_copy(note)
        checkpoint = self._own_checkpoint(note)
        is_longer = checkpoint.size > self._latest.size
        if is_longer and any(each.name == self._key.name for each in note.signatures):
            raise _refusal(f"{self._key.name} has no {checkpoint.size} transactions.")
        if is_longer or checkpoint.root != self._tree.root_at(checkpoint.size):
            names = ", ".join(signature.name for signature in signatures)
            raise OtherTreeError(names, size=checkpoint.size)
        self._received_s |= {each.name: self._clock() // US_PER_S for each in signatures}

        pending = self._pending.get(checkpoint.size)
        if self._final is not None and self._final.size == checkpoint.size:
            pending = self._final
        if pending is None or pending.note.text != note.text:
            raise _refusal(
                f"No signatures are needed for a checkpoint of {checkpoint.size} transactions."
            )
        self._record_start_proof(start_proof, note, checkpoint.size)
        return self._add_signatures(pending, signatures)

    def _record_unsure(self, proof: bytes, note: Note) -> bool:
        """Record a valid start proof that came without cosignatures; return whether it is one."""
        if note.text != self._latest.note.text or len(note.signatures) > 1:
            return False
        names = {
            key.name
            for key in self.policy.validators
            if not note.signatures_of(key)
            and is_start_proof(proof, note, start_id=self.start_id, public_key=key.public_key)
        }
        self._unsure_names |= names
        return bool(names)

    def _record_start_proof(self, proof: bytes, note: Note, size: int) -> None:
        """Record which validator has proved that it submits a checkpoint now, if any."""
        for key in self.policy.validators:
            if (
                key.name not in self.proved_names
                and note.signatures_of(key)
                and is_start_proof(proof, note, start_id=self.start_id, public_key=key.public_key)
            ):
                self.proved_names.add(key.name)
                self.sizes_since_start[key.name] = max(
                    size, self.sizes_since_start.get(key.name, 0)
                )

    def check_clock(self) -> bool:
        """Compare this machine's clock with the validators' clocks.

        The clock counts as wrong only if so many validators disagree with it that not all of them
        can be dishonest.

        Returns:
            Whether enough validators agree with the clock; False if too few have signed yet.

        Raises:
            WrongClockError: The clock is ahead or behind by more than payments allow.
        """
        # So many that every possible quorum includes one of them.
        needed = len(self.policy.validators) - self.policy.quorum + 1
        wrong = {name: ahead_us for name, ahead_us in self._ahead_us.items() if ahead_us}
        if self.policy.validators and len(wrong) >= needed:
            ahead_us = sorted(wrong.values())[len(wrong) // 2]
            direction = "ahead of" if ahead_us > 0 else "behind"
            raise WrongClockError(
                f"This machine's clock is {abs(ahead_us) / US_PER_S:,.0f} s {direction} those of "
                f"{', '.join(wrong)}: set it, then start the node again."
            )
        return bool(self.policy.validators) and len(self._ahead_us) - len(wrong) >= needed

    def old_copy_error(self, names: Sequence[str], size: int) -> CheckpointMismatchError:
        """Return the error about validators that have signed a longer log, of `size` records."""
        signers = ", ".join(names)
        return CheckpointMismatchError(
            f"This ledger is an old copy: it ends at {self._tree.size} transactions, but this node"
            f" has signed {size}, as {signers} confirms. Restore a newer copy, or that of {signers}"
            " (see --newer in tangleway ledger new --help).",
            position=self._tree.size,
        )

    def close(self) -> None:
        """Save the latest final checkpoint.

        Raises:
            LogWriteError: The checkpoint could not be written.
        """
        self._store.save(self._notes_to_save(self._latest.note))

    def _add_signatures(self, pending: Pending, signatures: list[NoteSignature]) -> Pending:
        """Add signatures, one for each validator; a quorum makes the checkpoint final."""
        added = [signature for signature in signatures if signature.name not in pending.names]
        self._compare_clocks(pending, signatures, added=added)

        pending = Pending(
            pending.size,
            pending.signed_at_us,
            pending.note.signed_by(*added),
            pending.names.union(signature.name for signature in added),
        )
        self._store_as_pending_or_final(pending)
        if pending.size == self._latest.size:
            self._latest = pending
        self._record_signed_size(pending.size, signatures)
        return pending

    def _compare_clocks(
        self, pending: Pending, signatures: list[NoteSignature], *, added: list[NoteSignature]
    ) -> None:
        """Record what the times in validators' signatures show about this node's clock.

        Args:
            pending: The signed checkpoint.
            signatures: All submitted signatures.
            added: Those that the checkpoint did not have yet.
        """
        for signature in signatures:
            if pending.size > self._size_at_start:
                # Nobody can have signed this before this node did.
                if signature in added:
                    self._ahead_us[signature.name] = self._clock_lead_us(pending, signature)
            elif self._confirms_clock(signature):
                # A checkpoint from before the start may have old signatures, so they can confirm
                # the clock, but never contradict it.
                self._ahead_us.setdefault(signature.name, 0)

    def _record_signed_size(self, size: int, signatures: list[NoteSignature]) -> None:
        """Record that validators have signed a checkpoint of `size` records."""
        for signature in signatures:
            self.sizes[signature.name] = max(size, self.sizes.get(signature.name, 0))
            if cosigned_at_s(signature.signature) >= self._started_s:
                self.sizes_since_start[signature.name] = max(
                    size, self.sizes_since_start.get(signature.name, 0)
                )

    def _confirms_clock(self, cosignature: NoteSignature) -> bool:
        """Return whether a new signature shows that the clocks of validator and node agree."""
        signed_us = cosigned_at_s(cosignature.signature) * US_PER_S
        is_new = signed_us >= self._started_s * US_PER_S
        return is_new and abs(signed_us - self._clock()) <= CLOCK_SKEW_MAX_US

    def _clock_lead_us(self, pending: Pending, cosignature: NoteSignature) -> int:
        """Return how far this node's clock is ahead of a validator's; 0 if they agree. [µs]

        The result is negative if this node's clock is behind. The validator signed between the
        checkpoint's time and now, so a signing time outside this period shows that one of the
        clocks is wrong.
        """
        signed_us = cosigned_at_s(cosignature.signature) * US_PER_S
        ahead_us = pending.signed_at_us - signed_us - US_PER_S  # it only has whole seconds
        behind_us = signed_us - self._clock()
        if ahead_us > CLOCK_SKEW_MAX_US:
            return ahead_us
        return -behind_us if behind_us > CLOCK_SKEW_MAX_US else 0

    def _store_as_pending_or_final(self, pending: Pending) -> None:
        """Store a checkpoint among the pending ones, or as the final one."""
        final_size = -1 if self._final is None else self._final.size
        if len(pending.names) >= self.policy.quorum and pending.size >= final_size:
            self._final = pending
            for size in [size for size in self._pending if size <= pending.size]:
                del self._pending[size]
        else:
            self._pending[pending.size] = pending
            while len(self._pending) > PENDING_MAX:
                del self._pending[next(iter(self._pending))]

    def _sign(self) -> CheckpointDraft:
        """Sign a checkpoint of the current tree.

        If a final checkpoint covers the tree, return that one.
        """
        size = self._tree.size
        if self._final is not None and self._final.size == size:
            return CheckpointDraft(self._final, {})
        note = sign_checkpoint(self._key_pair, Checkpoint(self._key.name, size, self._tree.root()))
        return CheckpointDraft(
            Pending(size, self._clock(), note, frozenset()), self._notes_to_save(note)
        )

    def _notes_to_save(self, latest: Note) -> dict[CheckpointRole, Note]:
        """Return all notes that must be saved: the latest one, and the latest final one."""
        final = {} if self._final is None else {CheckpointRole.FINAL: self._final.note}
        return {CheckpointRole.SIGNED: latest, **final}

    def _check_stored_and_find_final(self) -> Pending | None:
        """Check the stored checkpoints against the tree; return the latest final one, if any."""
        final: Pending | None = None
        for role in (CheckpointRole.SIGNED, CheckpointRole.FINAL):
            note = self._store.read(role)
            if note is None:
                continue
            note = self._renew_signature(note)
            try:
                cosigned = check_checkpoint(note, self.policy)
            except (NoteSignatureError, CheckpointFormatError) as error:
                raise CheckpointMismatchError(
                    f"The stored checkpoint is not this node's ({error}): use the key and"
                    " network with which the data directory was created, or restore it from a"
                    " copy."
                ) from error
            self._tree.check(cosigned.checkpoint)
            names = frozenset(cosigned.signed_at_s)
            if role is CheckpointRole.FINAL and len(names) >= self.policy.quorum:
                final = Pending(cosigned.checkpoint.size, self._clock(), note, names)
        return final

    def _renew_signature(self, note: Note) -> Note:
        """Add the log's current signature to a checkpoint that was signed with an earlier key.

        The validators' signatures stay valid.
        """
        for key in self._former:
            with suppress(NoteSignatureError):
                checkpoint = open_checkpoint(note, key)
                return note.signed_by(*sign_checkpoint(self._key_pair, checkpoint).signatures)
        return note

    def _verified_signatures(self, note: Note) -> list[NoteSignature]:
        """Return one signature of each validator that has signed; verify all of these."""
        found: list[NoteSignature] = []
        for key in self.policy.validators:
            for signature in note.signatures_of(key)[:1]:
                try:
                    verify_cosignature(note, key, signature)
                except NoteSignatureError as error:
                    raise _refusal(str(error)) from error
                found.append(NoteSignature(key.name, key.key_id, signature))
        if not found:
            raise _refusal("No validator of this node's policy has signed this checkpoint.")
        return found

    def _check_not_old_copy(self, note: Note) -> None:
        """Raise an error if the node has already signed a longer log than it has now."""
        if not note.signatures_of(self._key):
            return
        try:
            checkpoint = open_checkpoint(note, self._key)
        except (NoteSignatureError, CheckpointFormatError):
            return
        if checkpoint.size > self._tree.size:
            names = [key.name for key in self.policy.validators if note.signatures_of(key)]
            error = self.old_copy_error(names, checkpoint.size)
            if self.on_longer_ledger is None:
                raise error
            self.on_longer_ledger(names, checkpoint.size, error)
            self._received_s |= dict.fromkeys(names, self._clock() // US_PER_S)  # They do run.

    def _own_checkpoint(self, note: Note) -> Checkpoint:
        """Return a note's checkpoint if it belongs to this log."""
        try:
            checkpoint = Checkpoint.parse(note.text)
        except CheckpointFormatError as error:
            raise _refusal(str(error)) from error
        if checkpoint.origin != self._key.name or not checkpoint.size:
            raise _refusal(
                f"{self._key.name} has signed no checkpoint of {checkpoint.origin} with "
                f"{checkpoint.size} transactions."
            )
        return checkpoint


def _refusal(text: str) -> RequestRefusedError:
    return RequestRefusedError(RequestRefusal.COSIGNATURE_REFUSED, text)
