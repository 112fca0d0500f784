"""Proofs that a log contains an entry, as a text that is checked offline (C2SP tlog-proof).

The text has a line of extra data, which the format does not protect; the entry's index in the log;
the inclusion proof, with one hash on each line; and the checkpoint with its signatures:

    c2sp.org/tlog-proof@v1
    extra YWdlLXYxLjIuMS1kYXJ3aW4tYXJtNjQudGFyLmd6
    index 73894
    gSKyXoYZUgZ6jduWYrkDOARinOMGJveXjgMkBTcdPlQ=
    …

    tangleway/berlin
    109482
    …
"""

from dataclasses import dataclass
from typing import Self

from ledger_core.errors import ReceiptFormatError
from ledger_core.limits import SIZE_MAX
from ledger_core.proofs.merkle import HASH_SIZE
from ledger_core.proofs.merkle_proofs import verify_inclusion
from ledger_core.proofs.notes import Note, base64_text, from_base64, from_decimal
from ledger_core.proofs.policies import CosignedCheckpoint, Policy, verify_checkpoint

PROOF_SIZE_MAX = 16 * 1024
"""Maximum size of a proof that is read or written. It has room for about sixty cosignatures; our
proofs with three need only a quarter of it. [bytes]"""

PATH_LENGTH_MAX = 63
"""The largest number of hashes in an inclusion proof: the largest tree has this many levels."""

_HEADER = "c2sp.org/tlog-proof@v1"
_EXTRA = "extra "
_INDEX = "index "


@dataclass(frozen=True, slots=True)
class LogProof:
    r"""A proof that an entry is in a log. It is not verified yet.

    >>> from ledger_core.proofs.notes import NoteSignature
    >>> note = Note("a\n1\n…\n", (NoteSignature("a", bytes(4), b"b"),))
    >>> proof = LogProof.parse(LogProof(0, (), note).encode())
    >>> proof.index, proof.path, proof.note == note
    (0, (), True)
    """

    index: int
    """The entry's index in the log, from 0."""

    path: tuple[bytes, ...]
    """The inclusion proof, hashes of 32 bytes."""

    note: Note
    """The checkpoint with its signatures."""

    extra: bytes = b""
    """Additional data of the application; the format does not protect it."""

    def encode(self) -> bytes:
        """Return the proof as text.

        Raises:
            ReceiptFormatError: When it exceeds the limits.
            NoteFormatError: When the checkpoint has no signature, or exceeds the limits.
        """
        extra = f"{_EXTRA}{base64_text(self.extra)}\n" if self.extra else ""
        data = f"{_HEADER}\n{extra}".encode() + self.protected()
        if len(data) > PROOF_SIZE_MAX:
            raise ReceiptFormatError(
                f"The proof has {len(data)} bytes, more than {PROOF_SIZE_MAX}: "
                "leave out signatures or extra data."
            )
        return data

    def protected(self) -> bytes:
        """Return the encoded proof without its extra data: only its index, path and checkpoint.

        Raises:
            ReceiptFormatError: When the index or the path is invalid.
            NoteFormatError: When the checkpoint has no signature, or exceeds the limits.
        """
        hashes_fit = all(len(hash_) == HASH_SIZE for hash_ in self.path)
        if not (0 <= self.index <= SIZE_MAX and len(self.path) <= PATH_LENGTH_MAX and hashes_fit):
            raise ReceiptFormatError(
                f"The proof's index, {self.index}, or one of its {len(self.path)} hashes is out of"
                " range: take both from an inclusion proof."
            )
        path = "".join(f"{base64_text(hash_)}\n" for hash_ in self.path)
        return f"{_INDEX}{self.index}\n{path}\n".encode() + self.note.encode()

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read a proof without verifying it.

        Args:
            data: The complete text, UTF-8.

        Raises:
            ReceiptFormatError: When it does not follow the specification, or exceeds the limits.
            NoteFormatError: When its checkpoint is not a signed note.
        """
        if len(data) > PROOF_SIZE_MAX:
            raise ReceiptFormatError(
                f"This is not a proof, because it has more than {PROOF_SIZE_MAX} bytes."
            )

        head, gap, note = data.partition(b"\n\n")
        # Invalid characters become a replacement character, which the first lines may not contain.
        lines = head.decode("ascii", "replace").split("\n")
        if lines.pop(0) != _HEADER:
            raise ReceiptFormatError(
                f"The text does not begin with {_HEADER!r}, so it is not a proof."
            )
        if not gap:
            raise ReceiptFormatError("The proof ends before its checkpoint: fetch it again.")

        extra = _pop_extra(lines)
        index = _pop_index(lines)
        path = tuple(_read_hash(line) for line in lines)
        if len(path) > PATH_LENGTH_MAX:
            raise ReceiptFormatError(
                f"The proof has {len(path)} hashes, more than {PATH_LENGTH_MAX}: fetch it again."
            )
        return cls(index, path, Note.parse(note), extra)


def verify_log_proof(proof: LogProof, leaf: bytes, policy: Policy) -> CosignedCheckpoint:
    """Verify that a log contains a leaf at the proof's index, under a final checkpoint.

    Args:
        proof: The proof, from any source; its extra data is ignored.
        leaf: The leaf hash, 32 bytes; for a record this is its id.
        policy: The log and validators to trust.

    Raises:
        NoteSignatureError: When the log has not signed, or a signature of a known key is forged.
        CheckpointFormatError: When the note is not a checkpoint of this log.
        QuorumError: When too few validators have signed.
        InclusionError: When the path does not lead from the leaf to the checkpoint's root.

    >>> from ledger_core.proofs.checkpoints import Checkpoint, log_key, sign_checkpoint
    >>> from ledger_core.keys import KeyPair
    >>> pair, leaf = KeyPair.from_seed(bytes(32)), bytes(32)
    >>> note = sign_checkpoint(pair, Checkpoint("tangleway/berlin", 1, leaf))
    >>> policy = Policy(log_key("berlin", pair.public_key))
    >>> verify_log_proof(LogProof(0, (), note), leaf, policy).checkpoint.size
    1
    """
    cosigned = verify_checkpoint(proof.note, policy)
    size = cosigned.checkpoint.size
    root = cosigned.checkpoint.root
    verify_inclusion(leaf, index=proof.index, size=size, path=proof.path, root=root)
    return cosigned


def _pop_extra(lines: list[str]) -> bytes:
    """Remove the line with extra data, if there is one. Return this data."""
    if not lines or not lines[0].startswith(_EXTRA):
        return b""
    extra = from_base64(lines.pop(0).removeprefix(_EXTRA))
    if not extra:
        raise ReceiptFormatError("The extra data of the proof is not in Base 64: fetch it again.")
    return extra


def _pop_index(lines: list[str]) -> int:
    """Remove the line with the index, and return the index."""
    line = lines.pop(0) if lines else ""
    index = from_decimal(line.removeprefix(_INDEX)) if line.startswith(_INDEX) else None
    if index is None:
        raise ReceiptFormatError("The proof has no line with its index: fetch it again.")
    return index


def _read_hash(line: str) -> bytes:
    """Return the hash on a line of the inclusion proof."""
    hash_ = from_base64(line)
    if hash_ is None or len(hash_) != HASH_SIZE:
        raise ReceiptFormatError(
            f"A line of the proof is not a hash of {HASH_SIZE} bytes in Base 64: fetch it again."
        )
    return hash_
