"""Receipts: offline proofs that the ledger contains a record, and what it paid for.

A receipt is a C2SP tlog-proof whose extra data carries the record, so that strangers' tools can
check it: the leaf is SHA-256 over a zero byte and the first 256 bytes of the extra data. The record
may be followed by the data that it refers to, each part secured by a hash:

- the HOLD that a SETTLE, RELEASE or RECLAIM closes: its id is the record's target;
- the agreed terms: their SHA-256 is the digest of that HOLD, otherwise of the record itself;
- the bill: its SHA-256 is the digest of a SETTLE.

Terms and bill that are too long for the receipt are stored separately; the hashes still secure them
(`Receipt.binds_terms`, `Receipt.binds_bill`). The last 32 bytes are a checksum, a hash of all the
rest. It does not protect against forgery, but it detects damage in the few parts that no known key
has signed, such as the signature of an unknown validator.

To verify a receipt, everything in it is computed again, offline. The checks with the clearest error
messages come first: the signatures under the checkpoint, then the record, the path from it to the
root, the terms and bill, and finally the checksum.
"""

import struct
from dataclasses import dataclass
from enum import IntEnum
from hashlib import sha256
from typing import Self

import numpy as np

from ledger_core.errors import (
    CheckpointFormatError,
    NoteFormatError,
    ReceiptError,
    ReceiptFormatError,
)
from ledger_core.keys import verify_signature
from ledger_core.proofs.log_proofs import LogProof, verify_log_proof
from ledger_core.proofs.notes import Note
from ledger_core.proofs.policies import CosignedCheckpoint, Policy
from ledger_core.records import (
    RECORD_SIZE,
    SIGNED_SIZE,
    ZERO,
    Kind,
    Records,
    id_of_record,
    parse_records,
)

RECEIPT_SIZE = 4 * 1024
"""Maximum size of a receipt with three cosignatures, in a log of up to 2^30 records. [bytes]"""

BOUND_SIZE_MAX = 768
"""Maximum total size of the terms and the bill in a receipt; the rest of `RECEIPT_SIZE` is for its
other parts. The terms alone usually need half of this maximum. [bytes]"""

_CLOSING = frozenset({Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM})
"""Kinds of records whose target is the HOLD that they close."""

_CHECKSUM_SIZE = 32
_CHECKSUM_LABEL = b"tangleway receipt seal 1\n"
_PART = struct.Struct(">BH")


class _Part(IntEnum):
    """Numbers of a receipt's parts after the record, in the order in which they must occur."""

    HOLD = 1
    TERMS = 2
    BILL = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class Receipt:
    r"""A receipt that is not verified yet.

    >>> from ledger_core.proofs.notes import NoteSignature
    >>> note = Note("a\n1\n…\n", (NoteSignature("a", bytes(4), b"b"),))
    >>> receipt = Receipt(record=bytes(256), position=0, path=(), note=note)
    >>> Receipt.parse(receipt.encode()) == receipt, receipt.binds_terms(b"any")
    (True, False)
    """

    record: bytes
    """The record that the receipt proves, 256 bytes."""

    position: int
    """The record's position in the log."""

    path: tuple[bytes, ...]
    """The inclusion proof, hashes of 32 bytes."""

    note: Note
    """The checkpoint with its signatures."""

    hold: bytes = b""
    """The HOLD that the record closes, 256 bytes, or empty."""

    terms: bytes = b""
    """The agreed terms, exactly the bytes that were hashed, or empty."""

    bill: bytes = b""
    """The bill, exactly the bytes that were hashed, or empty."""

    def __post_init__(self) -> None:
        if len(self.record) != RECORD_SIZE or len(self.hold) not in (0, RECORD_SIZE):
            raise ReceiptFormatError(
                f"A record in the receipt has the wrong length: give all {RECORD_SIZE} bytes."
            )
        if len(self.terms) + len(self.bill) > BOUND_SIZE_MAX:
            raise ReceiptFormatError(
                f"Terms and bill have {len(self.terms) + len(self.bill)} bytes, more than "
                f"{BOUND_SIZE_MAX}: store the bill separately; the receipt still proves it."
            )

    def encode(self) -> bytes:
        """Return the receipt as a tlog-proof.

        Raises:
            ReceiptFormatError: When the position or the path is invalid, or the receipt exceeds the
                limits.
            NoteFormatError: When the checkpoint has no signature.
        """
        protected = LogProof(self.position, self.path, self.note).protected()
        parts = ((_Part.HOLD, self.hold), (_Part.TERMS, self.terms), (_Part.BILL, self.bill))
        body = self.record + b"".join(
            _PART.pack(kind, len(content)) + content for kind, content in parts if content
        )
        checksum = sha256(_CHECKSUM_LABEL + body + protected).digest()
        return LogProof(self.position, self.path, self.note, body + checksum).encode()

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read a receipt without verifying anything, not even the checksum.

        Raises:
            ReceiptFormatError: When it is not a tlog-proof, or contains no record.
            NoteFormatError: When its checkpoint is not a signed note.
        """
        proof = LogProof.parse(data)
        if len(proof.extra) < RECORD_SIZE + _CHECKSUM_SIZE:
            raise ReceiptFormatError("The proof contains no transaction, so it is not a receipt.")
        parts = _read_parts(proof.extra[RECORD_SIZE:-_CHECKSUM_SIZE])
        return cls(
            record=proof.extra[:RECORD_SIZE],
            position=proof.index,
            path=proof.path,
            note=proof.note,
            hold=parts.get(_Part.HOLD, b""),
            terms=parts.get(_Part.TERMS, b""),
            bill=parts.get(_Part.BILL, b""),
        )

    def binds_terms(self, terms: bytes) -> bool:
        """Return whether the record was made under exactly these terms.

        A record that closes a HOLD refers to the terms through that HOLD, which the receipt must
        contain.

        Args:
            terms: The agreed terms, exactly the bytes that were hashed.
        """
        if int(_read_record(self.record)["kind"]) not in _CLOSING:
            return _has_digest_of(self.record, terms)
        return bool(self.hold) and _has_digest_of(self.hold, terms)

    def binds_bill(self, bill: bytes) -> bool:
        """Return whether the record is a SETTLE that pays exactly this bill.

        Args:
            bill: The bill, exactly the bytes that were hashed.
        """
        is_settle = int(_read_record(self.record)["kind"]) == Kind.SETTLE
        return is_settle and _has_digest_of(self.record, bill)


def _read_record(record: bytes) -> Records:
    """Return one record's bytes as an array, without copying.

    Returns:
        The record, shape (), dtype RECORD.

    >>> _read_record(bytes(256)).shape
    ()
    """
    return np.asarray(parse_records(record).reshape(()))


def _has_digest_of(record: bytes, content: bytes) -> bool:
    digest = _read_record(record)["digest"].tobytes()
    return digest != ZERO and sha256(content).digest() == digest


def _read_parts(data: bytes) -> dict[_Part, bytes]:
    """Return the parts that follow the record in a receipt.

    Each part may occur only once, and their order is fixed.
    """
    parts: dict[_Part, bytes] = {}
    while data:
        if len(data) <= _PART.size:
            raise ReceiptFormatError("A part of the receipt is incomplete: fetch it again.")
        kind, size = _PART.unpack_from(data)
        content, data = data[_PART.size : _PART.size + size], data[_PART.size + size :]
        if kind not in set(_Part) or kind <= max(parts, default=0) or not 0 < size == len(content):
            raise ReceiptFormatError(
                f"Part {kind} of the receipt is unknown, incomplete or out of order: fetch it"
                " again."
            )
        parts[_Part(kind)] = content
    return parts


@dataclass(frozen=True, slots=True)
class VerifiedReceipt:
    """The facts that a valid receipt proves."""

    position: int
    """The record's permanent position in the log."""

    record: Records
    """The record, shape (), dtype RECORD."""

    cosigned: CosignedCheckpoint
    """The final checkpoint that includes the record, and its signers."""

    receipt: Receipt
    """The receipt, with HOLD, terms and bill if it contains them."""


def verify_receipt(data: bytes, policy: Policy) -> VerifiedReceipt:
    """Verify a receipt offline.

    Args:
        data: The receipt, as it was stored or received.
        policy: The log and validators to trust.

    Returns:
        The facts that it proves.

    Raises:
        ReceiptError: When it cannot be read, was changed, its record is not signed by its issuer,
            or HOLD, terms or bill do not match the record.
        NoteSignatureError: When the log has not signed, or a signature of a known key is forged.
        QuorumError: When too few validators have signed.
        InclusionError: When the record is not in the tree of the checkpoint.

    >>> from ledger_core.proofs.checkpoints import Checkpoint, log_key, sign_checkpoint
    >>> from ledger_core.keys import KeyPair
    >>> from ledger_core.transactions import genesis
    >>> pair = KeyPair.from_seed(bytes(32))
    >>> first = genesis(pair, network=1, target=pair.public_key, amount=1, issued_at=0)
    >>> root = id_of_record(first.tobytes())
    >>> note = sign_checkpoint(pair, Checkpoint("tangleway/berlin", 1, root))
    >>> receipt = Receipt(record=first.tobytes(), position=0, path=(), note=note).encode()
    >>> verify_receipt(receipt, Policy(log_key("berlin", pair.public_key))).position
    0
    """
    try:
        receipt = Receipt.parse(data)
        record = _read_record(receipt.record)
        proof = LogProof(receipt.position, receipt.path, receipt.note)
        cosigned = verify_log_proof(proof, id_of_record(receipt.record), policy)
    except (CheckpointFormatError, NoteFormatError, ReceiptFormatError) as error:
        raise ReceiptError(str(error)) from error
    _check_signature(record, "record")
    _check_bindings(receipt, record)
    # The checksum is computed again, and any other change shows as well.
    if receipt.encode() != data:
        raise ReceiptError("The receipt was changed after it was issued: fetch it again.")
    return VerifiedReceipt(receipt.position, record, cosigned, receipt)


def _check_signature(record: Records, name: str) -> None:
    data = record.tobytes()
    if not verify_signature(record["issuer"].tobytes(), data[:SIGNED_SIZE], data[SIGNED_SIZE:]):
        raise ReceiptError(f"The {name} in the receipt is not signed by its issuer.")


def _check_bindings(receipt: Receipt, record: Records) -> None:
    if receipt.hold:
        hold = _read_record(receipt.hold)
        closes = int(record["kind"]) in _CLOSING and int(hold["kind"]) == Kind.HOLD
        if not closes or id_of_record(receipt.hold) != record["target"].tobytes():
            raise ReceiptError(
                "The HOLD in the receipt is not the one that the transaction closes."
            )
        _check_signature(hold, "HOLD")
    if receipt.terms and not receipt.binds_terms(receipt.terms):
        raise ReceiptError("The terms that the payer signed differ from those in the receipt.")
    if receipt.bill and not receipt.binds_bill(receipt.bill):
        raise ReceiptError("The bill that the payer signed differs from the one in the receipt.")
