"""Receipts of sessions: what they prove, and every way in which one can be forged."""

import json

import msgspec
import pytest

from ledger_core import CheckFailedError, KeyPair, Policy, Receipt, ReceiptError, Records, log_key
from ledger_core.errors import QuorumError
from tangleway.negotiation import (
    Accept,
    Bill,
    Meter,
    Propose,
    SessionReceipt,
    SessionReceiptError,
    Stop,
    Terms,
    UnknownServiceError,
    is_session_receipt,
    verify_session_receipt,
)
from tangleway.negotiation.session_receipts import SESSION_RECEIPT_SIZE_MAX
from tests.support.dialogues.cast import BUYER, DIALOGUE, SELLER, STRANGER, TERMS, TOLL
from tests.support.dialogues.finished_sessions import (
    BILL,
    HOLD,
    PASSED,
    RECLAIMED,
    RELEASED,
    SETTLED,
    Conversation,
    conversation,
    hold_record,
    ledger_receipt,
    pieces,
    reclaim_record,
    release_record,
    settle_record,
    toll_record,
)
from tests.support.ledger.operators import LOG, NETWORK, POLICY
from tests.support.project import ROOT

PACKED = (ROOT / "tests/golden/packed_receipt.json").read_bytes()

GOOD = {
    "settled": (SETTLED, TERMS, BILL),
    "released": (RELEASED, TERMS, Bill()),
    "reclaimed": (RECLAIMED, TERMS, Bill()),
    "passed": (PASSED, TOLL, Bill()),
}


def refused(receipt: SessionReceipt) -> str:
    """Return the reason for which a session's receipt is refused."""
    with pytest.raises(SessionReceiptError) as caught:
        verify_session_receipt(receipt.encode(), POLICY)
    return str(caught.value)


def replaced(receipt: SessionReceipt, **changes: object) -> SessionReceipt:
    """Return a receipt with other parts."""
    return msgspec.structs.replace(receipt, **changes)


def says(speaker: KeyPair, body: Propose | Accept | Meter | Stop, dialogue: bytes = b"") -> bytes:
    """Return a frame that somebody else could have made."""
    return Conversation(dialogue or DIALOGUE).says(speaker, body)


def paid_by(record: Records, opening: Records | None = HOLD) -> str:
    """Return the ledger's part that another record gives."""
    return ledger_receipt(record, opening).encode().decode()


@pytest.mark.parametrize("name", GOOD)
def test_a_good_receipt_proves_terms_bill_and_payment(name: str) -> None:
    """Each way in which a session can end leaves a receipt that anybody can check."""
    receipt, terms, bill = GOOD[name]
    found = verify_session_receipt(receipt.encode(), POLICY)
    assert (found.terms, found.bill, found.ledger.position) == (terms, bill, 1)
    assert SessionReceipt.parse(receipt.encode()) == receipt


def test_embedded_ledger_receipt_is_valid_on_its_own_and_below_4_kib() -> None:
    text = json.loads(SETTLED.encode())["ledger"]
    assert Receipt.parse(text.encode()) == ledger_receipt(settle_record(HOLD), HOLD)
    assert len(text.encode()) < 4096


def test_session_receipt_is_distinguished_from_a_ledger_receipt() -> None:
    """The first character tells a session's receipt from one of the ledger alone."""
    assert is_session_receipt(SETTLED.encode())
    assert not is_session_receipt(SETTLED.ledger.encode())
    assert not is_session_receipt(b"")


@pytest.mark.heavy
def test_receipt_with_any_flipped_bit_is_refused() -> None:
    good = SETTLED.encode()
    for place in range(0, len(good), 11):
        bad = bytearray(good)
        bad[place] ^= 1 << place % 8
        with pytest.raises(CheckFailedError):
            verify_session_receipt(bytes(bad), POLICY)


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (b"{", "this is not a session receipt"),
        (b"\xff", "this is not a session receipt"),
        (b'{"format":"tangleway.session-receipt/2"}', "this is not a session receipt"),
        (b"[]", "this is not a session receipt"),
        (SETTLED.encode().replace(b"c2sp", rb"\ud800"), "this is not a session receipt"),
        (SETTLED.encode().replace(b"{", b'{"readings":"",'), "was changed after it was written"),
        (SETTLED.encode().replace(b"{", b'{"ledger":"",'), "has a key twice"),
        (PACKED.replace(b"{", rb'{"\u006cedger":"",'), "has a key twice"),
        (b" " * (SESSION_RECEIPT_SIZE_MAX + 1), "it has more than"),
    ],
)
def test_malformed_ambiguous_or_oversized_receipt_is_refused(data: bytes, words: str) -> None:
    with pytest.raises(SessionReceiptError, match=words):
        verify_session_receipt(data, POLICY)


@pytest.mark.parametrize("issued", [SETTLED.encode(), PACKED], ids=["plain", "packed"])
def test_receipt_reformatted_by_an_editor_parses_the_same(issued):
    formatted = json.dumps(json.loads(issued), indent=2, sort_keys=True).replace("/", r"\/")
    saved = f"\n{formatted}".replace("\n", "\r\n").encode("utf-8-sig")
    assert is_session_receipt(saved)
    assert SessionReceipt.parse(saved) == SessionReceipt.parse(issued)


def test_receipt_verifies_only_with_the_policys_log_key_and_quorum() -> None:
    other = Policy(log_key(NETWORK, STRANGER.public_key))
    with pytest.raises(CheckFailedError):
        verify_session_receipt(SETTLED.encode(), other)
    all_of_them = Policy(POLICY.log, POLICY.validators, quorum=4)
    with pytest.raises(QuorumError):
        verify_session_receipt(SETTLED.encode(), all_of_them)
    found = verify_session_receipt(SETTLED.encode(), Policy(log_key(NETWORK, LOG.public_key)))
    assert found.ledger.position == 1


OTHER_TERMS = msgspec.structs.replace(TERMS, place="outlet 2")


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        (
            {"propose": says(SELLER, Stop(reason="no"))},
            "the receipt contains no offer with its acceptance",
        ),
        (
            {"accept": says(BUYER, Stop(reason="no"))},
            "the receipt contains no offer with its acceptance",
        ),
        (
            {"propose": says(STRANGER, Propose(terms=TERMS))},
            "the terms are not signed by their buyer and seller",
        ),
        (
            {"accept": says(STRANGER, Accept(terms_digest=TERMS.digest()))},
            "the terms are not signed by their buyer and seller",
        ),
        (
            {"accept": says(BUYER, Accept(terms_digest=TERMS.digest()), b"?" * 16)},
            "the offer and its acceptance belong to different dialogues",
        ),
        (
            {"accept": says(BUYER, Accept(terms_digest=bytes(32)))},
            "the terms that the buyer accepted differ",
        ),
        (
            {
                "propose": says(SELLER, Propose(terms=OTHER_TERMS)),
                "accept": says(BUYER, Accept(terms_digest=OTHER_TERMS.digest())),
            },
            "the terms that the payer signed differ from those in the receipt",
        ),
        ({"propose": SETTLED.propose[1:]}, "the propose in the receipt is forged"),
    ],
)
def test_receipt_whose_terms_were_not_signed_by_both_parties_is_refused(
    changes: dict[str, bytes], words: str
) -> None:
    """Both must sign them in one negotiation, and the payment must name them."""
    assert words in refused(replaced(SETTLED, **changes))


FIRST, SECOND, LAST = pieces()


@pytest.mark.parametrize(
    ("meters", "words"),
    [
        ((), "the bill that the payer signed differs from the one in the receipt"),
        (SETTLED.meters[:-1], "the bill that the payer signed differs from the one in the receipt"),
        (SETTLED.meters[1:], "a chunk of the bill is missing"),
        (
            (*SETTLED.meters, SETTLED.meters[-1]),
            "a message of the bill contains no paid chunk",
        ),
        (
            (SETTLED.meters[0], *SETTLED.meters),
            "a message of the bill contains no paid chunk",
        ),
        ((says(STRANGER, FIRST), *SETTLED.meters[1:]), "not signed by this seller"),
        ((says(SELLER, FIRST, b"?" * 16), *SETTLED.meters[1:]), "not signed by this seller"),
        (
            (says(SELLER, Stop(reason="x")), *SETTLED.meters[1:]),
            "a message of the bill is not a meter reading",
        ),
        (
            (
                SETTLED.meters[0],
                says(
                    SELLER,
                    Meter(
                        index=1,
                        chunks=(msgspec.structs.replace(SECOND.chunks[0], cost=1),),
                        total=1,
                    ),
                ),
            ),
            "the bill does not follow the terms",
        ),
    ],
)
def test_receipt_whose_bill_differs_from_the_paid_one_is_refused(
    meters: tuple[bytes, ...], words: str
) -> None:
    """The pieces have to be the seller's, all there, and exactly those that the payer signed."""
    assert words in refused(replaced(SETTLED, meters=meters))


@pytest.mark.parametrize(
    ("ledger", "words"),
    [
        (paid_by(settle_record(HOLD, amount=1)), "pays 1 base units, but the bill is 400000"),
        (
            paid_by(settle_record(HOLD, number=1)),
            "a message of the bill contains no paid chunk",
        ),
        (paid_by(settle_record(HOLD, payer=STRANGER)), "is signed by the wrong side"),
        (
            paid_by(settle_record(HOLD, network=8)),
            "the record and the terms belong to different networks",
        ),
        (
            paid_by(settle_record(HOLD), None),
            "the terms that the payer signed differ from those in the receipt",
        ),
        (paid_by(toll_record(), None), "a TRANSFER cannot close a session of charge"),
        (paid_by(HOLD, None), "a HOLD cannot close a session of charge"),
        (
            paid_by(settle_record(hold_record(payer=STRANGER)), hold_record(payer=STRANGER)),
            "payer and payee on the ledger are not buyer and seller",
        ),
        (
            paid_by(settle_record(hold_record(payee=STRANGER)), hold_record(payee=STRANGER)),
            "payer and payee on the ledger are not buyer and seller",
        ),
        (
            paid_by(settle_record(hold_record(amount=1)), hold_record(amount=1)),
            "the amount on the ledger differs from the agreed amount",
        ),
        (paid_by(release_record(HOLD)), "so nothing was billed"),
    ],
)
def test_receipt_with_the_payment_of_another_session_is_refused(ledger: str, words: str) -> None:
    """Kind, parties, network, amounts and the hold have to be those of this session."""
    assert words in refused(replaced(SETTLED, ledger=ledger))


@pytest.mark.parametrize(
    ("receipt", "record", "opening"),
    [
        (RELEASED, release_record(HOLD, payee=BUYER), HOLD),
        (RECLAIMED, reclaim_record(HOLD, payer=SELLER), HOLD),
    ],
)
def test_receipt_whose_hold_was_closed_by_the_wrong_party_is_refused(
    receipt: SessionReceipt, record: Records, opening: Records
) -> None:
    """A payee releases, a payer reclaims."""
    assert "is signed by the wrong side" in refused(
        replaced(receipt, ledger=paid_by(record, opening))
    )


@pytest.mark.parametrize(
    ("record", "words"),
    [
        (toll_record(payee=STRANGER), "payer and payee on the ledger are not buyer and seller"),
        (toll_record(payer=STRANGER), "payer and payee on the ledger are not buyer and seller"),
        (
            toll_record(amount=TOLL.limits.amount_max + 1),
            "the amount on the ledger differs from the agreed amount",
        ),
        (toll_record(amount=1), "the amount on the ledger differs from the agreed amount"),
    ],
)
def test_toll_receipt_with_the_wrong_parties_or_amount_is_refused(
    record: Records, words: str
) -> None:
    assert words in refused(replaced(PASSED, ledger=paid_by(record, None)))


def test_receipt_with_an_altered_ledger_proof_is_refused() -> None:
    altered = SETTLED.ledger.replace("extra ", "extra A", 1)
    with pytest.raises(ReceiptError, match="is not in Base 64"):
        verify_session_receipt(replaced(SETTLED, ledger=altered).encode(), POLICY)


@pytest.mark.parametrize(
    ("terms", "frames", "words"),
    [
        (
            OTHER_TERMS,
            conversation(meters=pieces()),
            "the propose of this session was not stored, so there is no receipt of it",
        ),
        (
            TERMS,
            conversation()[:4],
            "the accept of this session was not stored, so there is no receipt of it",
        ),
        (TERMS, conversation(meters=pieces()[:2]), "a part of the bill was not stored"),
        (TERMS, conversation(meters=pieces()[2:]), "a part of the bill was not stored"),
    ],
)
def test_receipt_cannot_be_built_if_session_messages_are_missing(
    terms: Terms, frames: list[bytes], words: str
) -> None:
    ledger = ledger_receipt(settle_record(HOLD), HOLD)
    with pytest.raises(SessionReceiptError, match=words):
        SessionReceipt.of(frames, terms=terms, ledger=ledger)


def test_service_of_a_later_version_is_reported_as_unknown_not_as_forged() -> None:
    envelope = msgspec.msgpack.decode(PASSED.propose[64:])
    envelope["body"]["terms"]["service"] = "teleport"
    payload = msgspec.msgpack.encode(envelope)

    later = replaced(PASSED, propose=SELLER.sign(payload) + payload)
    with pytest.raises(UnknownServiceError, match="does not know the service 'teleport'"):
        verify_session_receipt(later.encode(), POLICY)
    assert "forged" in refused(replaced(PASSED, propose=STRANGER.sign(payload) + payload))
