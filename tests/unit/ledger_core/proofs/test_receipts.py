"""Receipts as bytes, and what a check finds in them."""

from collections.abc import Callable
from dataclasses import replace
from hashlib import sha256

import numpy as np
import pytest

from ledger_core import (
    CheckFailedError,
    InclusionError,
    Note,
    NoteSignatureError,
    Policy,
    Receipt,
    ReceiptError,
    ReceiptFormatError,
    cosign,
    inclusion_proof,
    log_key,
    record_ids,
    settle,
    verify_receipt,
)
from ledger_core.errors import QuorumError
from ledger_core.proofs.log_proofs import LogProof
from ledger_core.proofs.receipts import BOUND_SIZE_MAX, RECEIPT_SIZE
from tests.support.ledger.operators import AT_S, LOG, NAMES, POLICY, cosigned, log_note
from tests.support.ledger.paid_session import (
    BILL,
    HOLD,
    PAYEE,
    PAYER,
    RECORDS,
    TERMS,
    TREE,
    checkpoint,
    receipt_of,
)
from tests.support.ledger.stored_tree import tree_of

SETTLED = receipt_of("SETTLE", hold=HOLD, terms=TERMS, bill=BILL)


def extra(receipt: Receipt) -> bytes:
    """Return what a receipt carries besides the standard proof."""
    return LogProof.parse(receipt.encode()).extra


@pytest.mark.parametrize(
    "receipt", [SETTLED, receipt_of("TRANSFER"), receipt_of("RELEASE", hold=HOLD)]
)
def test_receipt_survives_encoding_and_parsing(receipt: Receipt) -> None:
    assert Receipt.parse(receipt.encode()) == receipt


def test_receipt_data_is_the_transaction_then_its_attachments_then_a_checksum() -> None:
    """The transaction takes the first 256 bytes."""
    data = extra(SETTLED)
    parts = [(1, HOLD), (2, TERMS), (3, BILL)]
    expected = b"".join(
        bytes([kind]) + len(content).to_bytes(2, "big") + content for kind, content in parts
    )
    assert data[:256] == RECORDS["SETTLE"].tobytes()
    assert data[256:-32] == expected
    assert extra(receipt_of("TRANSFER"))[256:-32] == b""


def test_receipt_checksum_changes_with_the_bill_position_path_or_signatures() -> None:
    receipts = [
        SETTLED,
        replace(SETTLED, bill=b""),
        replace(SETTLED, position=4),
        replace(SETTLED, path=SETTLED.path[1:]),
        replace(SETTLED, note=cosigned(SETTLED.note, NAMES[3])),
    ]
    assert len({extra(receipt)[-32:] for receipt in receipts}) == len(receipts)


def with_extra(data: bytes) -> bytes:
    """Return a proof with other extra data."""
    proof = LogProof.parse(SETTLED.encode())
    return replace(proof, extra=data).encode()


@pytest.mark.parametrize(
    ("parts", "reason"),
    [
        (b"\x01", "incomplete"),
        (b"\x01\x00\x00", "incomplete"),
        (b"\x02\x00\x00\x03\x00\x01b", "Part 2 of the receipt"),
        (b"\x02\x00\x03te", "Part 2 of the receipt"),
        (b"\x00\x00\x01a", "Part 0 of the receipt"),
        (b"\x04\x00\x01a", "Part 4 of the receipt"),
        (b"\x03\x00\x01b\x02\x00\x01t", "Part 2 of the receipt"),
        (b"\x02\x00\x01t\x02\x00\x01t", "Part 2 of the receipt"),
        (b"\x02\x00\x01t\x03", "incomplete"),
        (b"\x01\x00\x01h", "A record in the receipt has the wrong length"),
        (b"\x02\x03\x01" + bytes(769), "more than 768"),
    ],
)
def test_unknown_truncated_duplicate_or_misordered_attachments_are_refused(
    parts: bytes, reason: str
) -> None:
    with pytest.raises(ReceiptFormatError, match=reason):
        Receipt.parse(with_extra(SETTLED.record + parts + bytes(32)))


@pytest.mark.parametrize("size", [1, 255, 287])
def test_log_proof_without_a_transaction_is_refused_as_a_receipt(size: int) -> None:
    with pytest.raises(ReceiptFormatError, match="The proof contains no transaction"):
        Receipt.parse(with_extra(bytes(size)))


@pytest.mark.parametrize(
    "make",
    [
        lambda: replace(SETTLED, record=bytes(255)),
        lambda: replace(SETTLED, hold=bytes(255)),
        lambda: replace(SETTLED, terms=bytes(700), bill=bytes(69)),
    ],
    ids=["record", "hold", "bill"],
)
def test_receipt_with_a_truncated_record_or_oversized_terms_cannot_be_built(
    make: Callable[[], Receipt],
) -> None:
    with pytest.raises(ReceiptFormatError):
        make()


def test_complete_receipt_stays_below_4_kib() -> None:
    """It has all attachments, three cosignatures and a tree of 2^30 transactions."""
    note = log_note(1 << 30, bytes(32))
    receipt = replace(
        SETTLED,
        position=(1 << 30) - 1,
        path=(bytes(32),) * 30,
        note=cosigned(Note(note.text, note.signatures)),
        terms=bytes(BOUND_SIZE_MAX - 100),
        bill=bytes(100),
    )
    assert len(receipt.encode()) <= RECEIPT_SIZE
    assert len(replace(receipt, hold=b"", terms=b"", bill=b"").encode()) <= 0.6 * RECEIPT_SIZE


@pytest.mark.parametrize("name", ["TRANSFER", "HOLD", "DATA"])
def test_transaction_commits_to_its_terms_by_their_digest(name: str) -> None:
    receipt = receipt_of(name)
    assert receipt.binds_terms(TERMS)
    assert not receipt.binds_terms(BILL)
    assert not receipt.binds_bill(TERMS)


@pytest.mark.parametrize("name", ["SETTLE", "RELEASE", "RECLAIM"])
def test_receipt_for_closing_a_hold_proves_the_agreed_terms_only_if_it_includes_the_hold(
    name: str,
) -> None:
    assert receipt_of(name, hold=HOLD).binds_terms(TERMS)
    assert not receipt_of(name, hold=HOLD).binds_terms(BILL)
    assert not receipt_of(name).binds_terms(TERMS)


def test_only_a_settlement_commits_to_a_bill() -> None:
    """Whether or not the receipt carries the bill."""
    assert receipt_of("SETTLE").binds_bill(BILL)
    assert not receipt_of("SETTLE").binds_bill(TERMS)
    assert not receipt_of("RELEASE").binds_bill(b"")


def test_all_zero_digest_commits_to_no_terms() -> None:
    assert not receipt_of("GENESIS").binds_terms(b"")
    assert checkpoint().text.startswith("tangleway/berlin\n7\n")


def logged(record: bytes, **parts: bytes) -> bytes:
    """Return the receipt of any bytes that a lying quorum has taken into the log."""
    leaf = sha256(b"\0" + record).digest()
    tree = tree_of([leaf, TREE.read(0, 0)])
    return Receipt(
        record=record,
        position=0,
        path=tuple(inclusion_proof(0, 2, tree.read)),
        note=cosigned(log_note(2, tree.frontier.root())),
        **parts,
    ).encode()


@pytest.mark.parametrize("name", RECORDS)
def test_valid_receipt_of_each_transaction_kind_proves_its_log_position(name: str) -> None:
    """Only the policy is needed."""
    found = verify_receipt(receipt_of(name).encode(), POLICY)
    assert found.position == list(RECORDS).index(name)
    assert found.record.tobytes() == RECORDS[name].tobytes()
    assert set(found.cosigned.signed_at_s) == set(NAMES[:3])


def test_settlement_receipt_verifies_with_its_terms_and_bill() -> None:
    found = verify_receipt(SETTLED.encode(), POLICY)
    assert (found.receipt.terms, found.receipt.bill) == (TERMS, BILL)
    assert found.receipt.hold == HOLD
    assert int(found.record["amount"]) == 2_800_000


def test_transfer_receipt_verifies_with_its_terms() -> None:
    assert verify_receipt(receipt_of("TRANSFER", terms=TERMS).encode(), POLICY).receipt.terms


@pytest.mark.parametrize(
    ("receipt", "reason"),
    [
        (
            receipt_of("SETTLE", hold=HOLD, terms=BILL),
            "The terms that the payer signed differ from those in the receipt",
        ),
        (
            receipt_of("SETTLE", hold=HOLD, bill=TERMS),
            "The bill that the payer signed differs from the one in the receipt",
        ),
        (
            receipt_of("SETTLE", terms=TERMS),
            "The terms that the payer signed differ from those in the receipt",
        ),
        (
            receipt_of("TRANSFER", terms=BILL),
            "The terms that the payer signed differ from those in the receipt",
        ),
        (
            receipt_of("TRANSFER", bill=TERMS),
            "The bill that the payer signed differs from the one in the receipt",
        ),
        (
            receipt_of("RELEASE", hold=HOLD, bill=BILL),
            "The bill that the payer signed differs from the one in the receipt",
        ),
        (receipt_of("TRANSFER", hold=HOLD), "HOLD in the receipt is not the one"),
        (receipt_of("SETTLE", hold=RECORDS["TRANSFER"].tobytes()), "HOLD in the receipt is not"),
        (receipt_of("SETTLE", hold=HOLD[:-1] + b"\0"), "HOLD in the receipt is not"),
    ],
)
def test_receipt_with_a_mismatched_hold_terms_or_bill_is_refused(
    receipt: Receipt, reason: str
) -> None:
    with pytest.raises(ReceiptError, match=reason):
        verify_receipt(receipt.encode(), POLICY)


def test_receipt_for_a_payment_not_signed_by_its_issuer_is_refused() -> None:
    """Even a dishonest quorum cannot invent a payment."""
    forged = bytearray(RECORDS["SETTLE"].tobytes())
    forged[136] ^= 1
    with pytest.raises(ReceiptError, match="record in the receipt is not signed by its issuer"):
        verify_receipt(logged(bytes(forged)), POLICY)


def test_receipt_with_a_hold_not_signed_by_its_payer_is_refused() -> None:
    forged = np.frombuffer(HOLD[:192] + bytes(64), RECORDS["HOLD"].dtype)
    closing = settle(
        PAYER, network=7, parents=(bytes(32), bytes(32)), hold_id=record_ids(forged).tobytes(),
        amount=1, number=0, issued_at=1, valid_for=1,
    )  # fmt: skip
    with pytest.raises(ReceiptError, match="HOLD in the receipt is not signed by its issuer"):
        verify_receipt(logged(closing.tobytes(), hold=forged.tobytes()), POLICY)


def test_receipt_with_a_wrong_log_position_is_refused() -> None:
    with pytest.raises(InclusionError):
        verify_receipt(replace(SETTLED, position=4).encode(), POLICY)


def test_receipt_without_a_validator_quorum_is_refused() -> None:
    """Two of the three that are needed are not enough."""
    note = cosigned(Note(SETTLED.note.text, SETTLED.note.signatures[:1]), *NAMES[:2])
    with pytest.raises(QuorumError):
        verify_receipt(replace(SETTLED, note=note).encode(), POLICY)


def test_receipt_of_another_network_is_refused() -> None:
    policy = Policy(log_key("paris", LOG.public_key), POLICY.validators, 3)
    with pytest.raises(
        NoteSignatureError, match="not signed with the trusted key of the log tangleway/paris"
    ):
        verify_receipt(SETTLED.encode(), policy)


def test_extra_cosignature_of_an_unknown_key_does_not_invalidate_a_receipt() -> None:
    note = SETTLED.note.signed_by(cosign(PAYEE, "stranger.example", SETTLED.note, at_s=AT_S))
    assert verify_receipt(replace(SETTLED, note=note).encode(), POLICY).position == 3


def test_receipt_checksum_detects_tampering_with_an_unknown_keys_cosignature() -> None:
    note = SETTLED.note.signed_by(cosign(PAYEE, "stranger.example", SETTLED.note, at_s=AT_S))
    data = replace(SETTLED, note=note).encode()
    with pytest.raises(ReceiptError, match="The receipt was changed after it was issued"):
        verify_receipt(data.replace(b"stranger.example", b"strangle.example"), POLICY)


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"hello",
        SETTLED.encode()[:-1],
        SETTLED.encode() + b"\n",
        b"\xff" * 1_000,
        bytes(70_000),
    ],
    ids=["nothing", "text", "cut", "longer", "noise", "flood"],
)
def test_empty_truncated_or_garbage_data_is_refused_as_a_receipt(data: bytes) -> None:
    with pytest.raises(ReceiptError):
        verify_receipt(data, POLICY)


def test_receipt_whose_signed_note_is_not_a_checkpoint_is_refused() -> None:
    text = "hello\n"
    [line] = log_note(2, bytes(32)).signatures
    note = Note(text, (replace(line, signature=LOG.sign(text.encode())),))
    with pytest.raises(ReceiptError, match="The checkpoint lacks a line for its origin"):
        verify_receipt(replace(SETTLED, note=note).encode(), POLICY)


def test_receipt_with_any_line_dropped_doubled_or_swapped_is_refused() -> None:
    lines = SETTLED.encode().split(b"\n")
    for number, line in enumerate(lines[:-1]):
        for other in (
            lines[:number] + lines[number + 1 :],
            [*lines[:number], line, *lines[number:]],
            [*lines[:number], lines[number + 1], line, *lines[number + 2 :]],
        ):
            with pytest.raises(CheckFailedError):
                verify_receipt(b"\n".join(other), POLICY)


@pytest.mark.heavy
def test_receipt_with_any_flipped_bit_is_refused_with_a_reason() -> None:
    data = bytearray(receipt_of("TRANSFER").encode())
    for place in range(8 * len(data)):
        data[place // 8] ^= 1 << place % 8
        with pytest.raises(CheckFailedError, match=r"\w+ \w+ \w+"):
            verify_receipt(bytes(data), POLICY)
        data[place // 8] ^= 1 << place % 8
    assert verify_receipt(bytes(data), POLICY).position == 1
