"""Checkpoints (C2SP tlog-checkpoint): signed statements of a log's length and content.

The root depends on every record and their order. So if the log's owner signs a checkpoint, changes
an earlier record and signs another checkpoint, the two signatures prove the change.

Validators confirm a checkpoint with cosignatures (C2SP tlog-cosignature, cosignature/v1), which
mean: at this time, the largest tree that I have seen of this log has this root. Tangleway's
validators also confirm that they have checked every record in that tree.
"""

from dataclasses import dataclass
from typing import Self

from ledger_core.errors import CheckpointFormatError, NoteSignatureError, UntrustedLogError
from ledger_core.keys import KeyPair
from ledger_core.limits import SIZE_MAX
from ledger_core.proofs.notes import (
    Note,
    NoteSignature,
    SignatureType,
    VerifierKey,
    base64_text,
    from_base64,
    from_decimal,
    is_name,
)
from ledger_core.record_form import EMPTY_ROOT, HASH_SIZE

_ORIGIN_PREFIX = "tangleway/"

_LINES_MIN = 3


@dataclass(frozen=True, slots=True)
class Checkpoint:
    """A log's statement of its length and content."""

    origin: str
    """The name of the log, and of the log's key."""

    size: int
    """The number of records in the log."""

    root: bytes
    """Root of the Merkle tree over all records up to this size, 32 bytes."""

    extensions: tuple[str, ...] = ()
    """Further lines of the checkpoint. Other projects' logs may have some; those of Tangleway have
    none."""

    def __post_init__(self) -> None:
        for line in (self.origin, *self.extensions):
            if not line or any(letter < " " for letter in line):
                raise CheckpointFormatError(
                    "A line of a checkpoint is empty or has control characters: fetch it again."
                )
        if not 0 <= self.size <= SIZE_MAX or len(self.root) != HASH_SIZE:
            raise CheckpointFormatError(
                f"The checkpoint has {self.size} transactions and a root of {len(self.root)} bytes,"
                f" but needs 0 to {SIZE_MAX} transactions and a root of {HASH_SIZE} bytes: fetch it"
                " again."
            )
        if not self.size and self.root != EMPTY_ROOT:
            raise CheckpointFormatError(
                "The checkpoint of an empty log has a wrong root: fetch it again."
            )

    def text(self) -> str:
        """Return the text to sign.

        >>> print(Checkpoint("tangleway/berlin", 7, bytes(32)).text(), end="")
        tangleway/berlin
        7
        AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
        """
        lines = (self.origin, str(self.size), base64_text(self.root), *self.extensions)
        return "".join(f"{line}\n" for line in lines)

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a checkpoint from the text of a signed note; signatures are not checked.

        Raises:
            CheckpointFormatError: When it is not a checkpoint.

        >>> Checkpoint.parse(Checkpoint("tangleway/berlin", 7, bytes(32)).text()).size
        7
        """
        lines = text.split("\n")
        if len(lines) <= _LINES_MIN or lines.pop():
            raise CheckpointFormatError(
                "The checkpoint lacks a line for its origin, size or root: fetch it again."
            )
        origin, size_text, root_text, *extensions = lines
        size = from_decimal(size_text)
        root = from_base64(root_text)
        if size is None or root is None:
            raise CheckpointFormatError(
                "The checkpoint's size is not a number, or its root is not Base 64: fetch it again."
            )
        return cls(origin, size, root, tuple(extensions))


def network_origin(network: str) -> str:
    """Return the origin of a network's log, which is also the name of the log's key.

    Args:
        network: Name of the network, without spaces and plus signs.

    Raises:
        CheckpointFormatError: When the name contains a space or a plus sign.

    >>> network_origin("berlin")
    'tangleway/berlin'
    """
    if not is_name(network):
        raise CheckpointFormatError(
            f"A network cannot have the name {network!r}: leave out spaces and plus signs."
        )
    return _ORIGIN_PREFIX + network


def log_key(network: str, public_key: bytes) -> VerifierKey:
    """Return the verifier key of a network's log.

    Args:
        network: Name of the network.
        public_key: Ed25519 public key of the node that signs checkpoints, 32 bytes.

    Raises:
        CheckpointFormatError: When the name has spaces or plus signs.
        KeyFormatError: When the bytes are not an Ed25519 public key.

    >>> log_key("berlin", KeyPair.from_seed(bytes(32)).public_key).encode()[:25]
    'tangleway/berlin+a45b1fdb'
    """
    return VerifierKey(network_origin(network), public_key)


def sign_checkpoint(key_pair: KeyPair, checkpoint: Checkpoint) -> Note:
    """Sign a checkpoint as the log; the key's name is the log's origin.

    Args:
        key_pair: The log's keys.
        checkpoint: The checkpoint to sign. It must continue every checkpoint that this log has
            signed before.

    >>> pair = KeyPair.from_seed(bytes(32))
    >>> note = sign_checkpoint(pair, Checkpoint("tangleway/berlin", 7, bytes(32)))
    >>> open_checkpoint(note, log_key("berlin", pair.public_key)).size
    7
    """
    key = VerifierKey(checkpoint.origin, key_pair.public_key)
    text = checkpoint.text()
    signature = key_pair.sign(text.encode())
    return Note(text, (NoteSignature(key.name, key.key_id, signature),))


def open_checkpoint(note: Note, key: VerifierKey) -> Checkpoint:
    """Verify a log's own signature and return its checkpoint; cosignatures are ignored.

    Args:
        note: The signed checkpoint, from any source.
        key: The log's key; its name is the expected origin.

    Raises:
        NoteSignatureError: This log has not signed the note, or the signature is forged.
        CheckpointFormatError: The note is not a checkpoint, or belongs to a different log.
    """
    assert key.signature_type is SignatureType.ED25519
    signatures = note.signatures_of(key)
    if not signatures:
        raise UntrustedLogError(
            f"The checkpoint is not signed with the trusted key of the log {key.name}."
        )
    if not all(key.has_signed(note.text.encode(), signature) for signature in signatures):
        raise NoteSignatureError(f"The signature of the log {key.name} is forged or damaged.")
    checkpoint = Checkpoint.parse(note.text)
    if checkpoint.origin != key.name:
        raise CheckpointFormatError(
            f"The checkpoint belongs to {checkpoint.origin}, not to {key.name}: use the policy"
            " of its network."
        )
    return checkpoint


_TIME_SIZE = 8

_HEADER = "cosignature/v1"
"""The first line of the text that a validator signs. The second line of this text is a time, and a
checkpoint never has a time there. So neither text can be mistaken for the other."""


def validator_key(name: str, public_key: bytes) -> VerifierKey:
    """Return the verifier key of a validator.

    Args:
        name: The validator's name, without spaces and plus signs.
        public_key: Ed25519 public key, 32 bytes, that is used only for cosignatures.

    Raises:
        KeyFormatError: When the name is invalid, or the bytes are not an Ed25519 public key.

    >>> validator_key("city", KeyPair.from_seed(bytes(32)).public_key).encode()[:13]
    'city+f1262c73'
    """
    return VerifierKey(name, public_key, SignatureType.COSIGNATURE)


def cosign(key_pair: KeyPair, name: str, note: Note, *, at_s: int) -> NoteSignature:
    """Sign a checkpoint as a validator.

    First compute size and root from records that you have checked, and store both on disk: never
    sign two different roots for one size.

    Args:
        key_pair: The validator's keys.
        name: The validator's name.
        note: The checkpoint; only its text is signed.
        at_s: The validator's time. [s since the Unix epoch]

    Raises:
        CheckpointFormatError: When the note is not a checkpoint, or the time is out of range.

    >>> note = Note(Checkpoint("tangleway/berlin", 7, bytes(32)).text())
    >>> pair = KeyPair.from_seed(bytes(32))
    >>> line = cosign(pair, "city", note, at_s=1_700_000_000)
    >>> verify_cosignature(note, validator_key("city", pair.public_key), line.signature)
    1700000000
    """
    Checkpoint.parse(note.text)
    if not 0 < at_s <= SIZE_MAX:
        raise CheckpointFormatError(f"{at_s} s is not a time after 1970: set the clock.")
    key = validator_key(name, key_pair.public_key)
    signature = key_pair.sign(_signed_bytes(note.text, at_s))
    return NoteSignature(name, key.key_id, at_s.to_bytes(_TIME_SIZE, "big") + signature)


def verify_cosignature(note: Note, key: VerifierKey, signature: bytes) -> int:
    """Verify a validator's signature of a checkpoint.

    Args:
        note: The checkpoint.
        key: The validator's key.
        signature: Time and signature, as in the signature line.

    Returns:
        When the validator signed. [s since the Unix epoch]

    Raises:
        NoteSignatureError: When the validator did not sign this text, for example if it signed a
            different tree.

    >>> note = Note(Checkpoint("tangleway/berlin", 7, bytes(32)).text())
    >>> pair = KeyPair.from_seed(bytes(32))
    >>> line = cosign(pair, "city", note, at_s=1_800_000_000)
    >>> verify_cosignature(note, validator_key("city", pair.public_key), line.signature)
    1800000000
    """
    assert key.signature_type is SignatureType.COSIGNATURE
    at_s = cosigned_at_s(signature)
    if at_s > SIZE_MAX or not key.has_signed(
        _signed_bytes(note.text, at_s), signature[_TIME_SIZE:]
    ):
        raise NoteSignatureError(
            f"The cosignature of {key.name} does not fit this checkpoint: it is forged or"
            f" damaged, or {key.name} has signed another ledger."
        )
    return at_s


def cosigned_at_s(signature: bytes) -> int:
    """Return the time in a validator's signature; verify the signature first. [s]

    Args:
        signature: Time and signature, as in the signature line.
    """
    return int.from_bytes(signature[:_TIME_SIZE], "big")


def _signed_bytes(text: str, at_s: int) -> bytes:
    """Return the signed bytes: a header, the time, the checkpoint's text."""
    return f"{_HEADER}\ntime {at_s}\n{text}".encode()
