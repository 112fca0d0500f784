"""Compares signed checkpoints with a tree, and checks their signatures with a policy."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from ledger_core import (
    Checkpoint,
    CosignedCheckpoint,
    Note,
    Policy,
    PolicyTerm,
    check_by_terms,
    check_checkpoint,
    verify_checkpoint,
    verify_cosignature,
)
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.errors import CheckpointMismatchError


@dataclass(frozen=True, slots=True)
class AuditFinding:
    """The result of one check, or the reason why it was not possible."""

    is_checked: bool
    """Whether this was checked and is right."""
    text: str
    """What was checked, or what was not, and why."""


def check_root(note: Note, *, size: int, root: bytes | None) -> Checkpoint:
    """Check that a checkpoint belongs to a tree.

    Args:
        note: The checkpoint.
        size: The number of records in the tree.
        root: The tree's root at the checkpoint's size, None if it never had that size.

    Raises:
        CheckpointMismatchError: The checkpoint belongs to a longer log or to a different one.
        CheckpointFormatError: The note is not a checkpoint.
    """
    checkpoint = Checkpoint.parse(note.text)
    if checkpoint.size > size:
        raise CheckpointMismatchError(
            f"A checkpoint of {checkpoint.size} transactions was signed, but the log ends at"
            f" {size}; restore the data directory from a copy.",
            position=size,
        )
    if checkpoint.size and checkpoint.root != root:
        raise CheckpointMismatchError(
            f"The log's first {checkpoint.size} transactions differ from the signed ones: restore"
            " the data directory from a copy."
        )
    return checkpoint


def check_signatures(
    notes: Mapping[CheckpointRole, Note], terms: Sequence[PolicyTerm]
) -> Iterator[AuditFinding]:
    """Verify the signatures of checkpoints, as far as their keys are known.

    Args:
        terms: The trusted policy, followed by its later changes; if empty, no signature is checked.

    Raises:
        NoteSignatureError: A required signature is missing, or one is forged.
        QuorumError: A checkpoint that was saved as final does not have the policy's quorum.
        CheckpointFormatError: A checkpoint belongs to another log.
    """
    for role, note in notes.items():
        size = Checkpoint.parse(note.text).size
        if not terms:
            yield AuditFinding(
                False, f"the signatures of checkpoint {size} ({role}), because no key is known"
            )
        elif role is CheckpointRole.COSIGNED:
            yield _cosigned_finding(note, terms[0].policy, size)
        else:
            check = verify_checkpoint if role is CheckpointRole.FINAL else check_checkpoint
            found = check_by_terms(
                terms, partial(check, note), size_of=lambda found: found.checkpoint.size
            )
            yield AuditFinding(True, f"checkpoint {size} ({role}) {_describe_signers(found)}")


def _cosigned_finding(note: Note, policy: Policy, size: int) -> AuditFinding:
    """Check a validator's saved checkpoint: the signatures of the validator and the log."""
    names = []
    for key in policy.validators:
        for signature in note.signatures_of(key):
            verify_cosignature(note, key, signature)
            names.append(key.name)
    if note.signatures_of(policy.log):
        check_checkpoint(note, policy)
        names.insert(0, policy.log.name)
    if names:
        return AuditFinding(True, f"checkpoint {size} (cosigned) signed by {', '.join(names)}")
    unknown = ", ".join(line.name for line in note.signatures)
    return AuditFinding(
        False, f"the signature of checkpoint {size} by {unknown}, because no key is known"
    )


def _describe_signers(found: CosignedCheckpoint) -> str:
    names = (found.checkpoint.origin, *found.signed_at_s)
    missing = f", not by {', '.join(found.missing)}" if found.missing else ""
    return f"signed by {', '.join(names)}{missing}"
