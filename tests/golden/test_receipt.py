"""The receipt as committed and as shown in the documents: ours to make, anybody's to verify."""

from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import Receipt, VerifierKey, verify_receipt
from ledger_core.proofs.receipts import RECEIPT_SIZE
from tangleway.node import read_policy
from tests.golden.stranger import verify
from tests.support.ledger.operators import POLICY
from tests.support.ledger.paid_session import BILL, HOLD, RECORDS, TERMS, receipt_of
from tests.support.manual_pages import FENCE

HERE = Path(__file__).parent
RECEIPT = (HERE / "session.tlog-proof").read_text("utf-8")
POLICY_TEXT = (HERE / "session.tlog-policy").read_text("utf-8")

PAGE = (HERE.parents[1] / "docs" / "concepts/tangle.md").read_text("utf-8")


def session() -> Receipt:
    """Build the receipt from fixed seeds."""
    return receipt_of("SETTLE", hold=HOLD, terms=TERMS, bill=BILL)


def test_encoded_receipt_matches_the_golden_bytes() -> None:
    """So old receipts stay valid."""
    assert session().encode().decode() == RECEIPT
    assert len(RECEIPT.encode()) <= RECEIPT_SIZE / 2


def test_encoded_policy_matches_the_golden_text_and_its_keys_parse() -> None:
    assert POLICY.encode() == POLICY_TEXT
    keys = [line.split(" ")[-1] for line in POLICY_TEXT.splitlines()[:-2]]
    assert [VerifierKey.parse(key) for key in keys] == [POLICY.log, *POLICY.validators]


def test_golden_receipt_passes_verification() -> None:
    """The committed receipt proves position, record, terms and bill."""
    found = verify_receipt(RECEIPT.encode(), POLICY)
    assert found.position == 3
    assert found.record.tobytes() == RECORDS["SETTLE"].tobytes()
    assert found.receipt == session()


def test_independent_verifier_accepts_our_receipts() -> None:
    """It is written from the specifications alone, and finds the same position and record."""
    for name, record in RECORDS.items():
        receipt = receipt_of(name).encode().decode()
        position = list(RECORDS).index(name)
        assert verify(receipt, POLICY_TEXT) == (position, record.tobytes())
    assert verify(RECEIPT, POLICY_TEXT) == (3, RECORDS["SETTLE"].tobytes())


def test_independent_verifier_rejects_a_wrong_position_path_or_quorum() -> None:
    good = session()
    for bad in (
        replace(good, position=4),
        replace(good, path=good.path[::-1]),
        replace(good, note=replace(good.note, signatures=good.note.signatures[:3])),
    ):
        with pytest.raises(AssertionError):
            verify(bad.encode().decode(), POLICY_TEXT)


def test_policy_example_in_the_docs_parses_to_the_golden_policy(tmp_path: Path) -> None:
    [shown] = [text for language, text in FENCE.findall(PAGE) if language == "toml"]
    (tmp_path / "policy.toml").write_text(shown, "utf-8")
    assert read_policy(tmp_path / "policy.toml") == POLICY
