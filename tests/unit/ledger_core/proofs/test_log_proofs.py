"""Proofs as text: every line of the format, and nothing beside it."""

from dataclasses import replace

import pytest

from ledger_core import (
    InclusionError,
    Note,
    NoteFormatError,
    NoteSignature,
    ReceiptFormatError,
    inclusion_proof,
)
from ledger_core.errors import QuorumError
from ledger_core.proofs.log_proofs import (
    PATH_LENGTH_MAX,
    PROOF_SIZE_MAX,
    LogProof,
    verify_log_proof,
)
from tests.support.ledger.operators import POLICY, cosigned, log_note
from tests.support.ledger.stored_tree import LEAVES, ROOTS, tree_of

INDEX = 5
NOTE = cosigned(log_note(8, ROOTS[7]))
PROOF = LogProof(INDEX, tuple(inclusion_proof(INDEX, 8, tree_of(LEAVES).read)), NOTE, b"extra")
DATA = PROOF.encode()

NOTE_TEXT = NOTE.encode().decode()
HEAD = """c2sp.org/tlog-proof@v1
extra ZXh0cmE=
index 5
vBoGQ7EuTS18d5GPROD095qDi2z57FtcKD4fTYhZnms=
yoVOoSjtBQtBs1/8G4e46yveRh6eO1WW7Oa51ZdaCuA=
037kGJdt2VdTwcc4Yrk5j6Kiz5tP8P3+izDNlSCWFLc=
"""


def test_proof_encoding_matches_the_specification() -> None:
    """Header, extra data, index, a hash a line, an empty line, the checkpoint."""
    assert DATA.decode() == f"{HEAD}\n{NOTE_TEXT}"
    assert LogProof.parse(DATA) == PROOF


def test_proof_without_extra_data_or_path_round_trips() -> None:
    """The only leaf of a tree needs neither."""
    note = cosigned(log_note(1, LEAVES[0]))
    proof = LogProof(0, (), note)
    assert proof.encode().decode() == f"c2sp.org/tlog-proof@v1\nindex 0\n\n{note.encode().decode()}"
    assert LogProof.parse(proof.encode()) == proof


def test_valid_proof_verifies_regardless_of_its_extra_data() -> None:
    for proof in (PROOF, replace(PROOF, extra=b"another")):
        assert verify_log_proof(proof, LEAVES[INDEX], POLICY).checkpoint.size == 8


def test_proof_fails_for_a_different_leaf() -> None:
    with pytest.raises(InclusionError):
        verify_log_proof(PROOF, LEAVES[4], POLICY)


def test_proof_without_a_validator_quorum_is_refused() -> None:
    with pytest.raises(QuorumError):
        verify_log_proof(replace(PROOF, note=log_note(8, ROOTS[7])), LEAVES[INDEX], POLICY)


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("proof@v1", "proof@v2", "does not begin with"),
        ("c2sp", "ĉ2sp", "does not begin with"),
        ("extra ZXh0cmE=", "extra ", "extra data"),
        ("extra ZXh0cmE=", "extra ZXh0cmF=", "extra data"),
        ("extra ZXh0cmE=", "extra  ZXh0cmE=", "extra data"),
        ("extra ZXh0cmE=", "Extra ZXh0cmE=", "no line with its index"),
        ("index 5\n", "", "no line with its index"),
        ("index 5", "index 05", "no line with its index"),
        ("index 5", "index 5 ", "no line with its index"),
        ("index 5", "index -5", "no line with its index"),
        ("index 5", "index", "no line with its index"),
        ("index 5\n", "index 5\nindex 5\n", "A line of the proof is not a hash of"),
        ("Znms=", "Znmt=", "A line of the proof is not a hash of"),
        ("Znms=", "Znms= ", "A line of the proof is not a hash of"),
        ("Znms=", "Zns=", "A line of the proof is not a hash of"),
        ("Znms=", "Zñms=", "A line of the proof is not a hash of"),
        ("index 5\n", "index 5\r\n", "no line with its index"),
    ],
)
def test_malformed_proof_line_is_refused_with_its_reason(old: str, new: str, reason: str) -> None:
    assert old in HEAD
    with pytest.raises(ReceiptFormatError, match=reason):
        LogProof.parse(DATA.replace(old.encode(), new.encode(), 1))


@pytest.mark.parametrize("data", [b"", b"\n", b"c2sp.org/tlog-proof@v1"])
def test_empty_or_header_only_proof_is_refused(data: bytes) -> None:
    with pytest.raises(ReceiptFormatError):
        LogProof.parse(data)


def test_proof_without_a_complete_checkpoint_is_refused() -> None:
    with pytest.raises(ReceiptFormatError, match="ends before its checkpoint"):
        LogProof.parse(HEAD.encode())
    for data in (HEAD + "\n", HEAD + "\n" + "tangleway/berlin\n8\n"):
        with pytest.raises(NoteFormatError):
            LogProof.parse(data.encode())


def test_size_limits_apply_to_both_encoding_and_parsing() -> None:
    with pytest.raises(ReceiptFormatError, match=f"more than {PROOF_SIZE_MAX}"):
        replace(PROOF, extra=bytes(PROOF_SIZE_MAX)).encode()
    with pytest.raises(ReceiptFormatError, match=f"more than {PROOF_SIZE_MAX}"):
        LogProof.parse(DATA + bytes(PROOF_SIZE_MAX))
    longest = replace(PROOF, path=(bytes(32),) * PATH_LENGTH_MAX)
    assert LogProof.parse(longest.encode()) == longest
    line = b"\n" + b"A" * 43 + b"="
    with pytest.raises(ReceiptFormatError, match="has 64 hashes, more than 63"):
        LogProof.parse(longest.encode().replace(line, line * 2, 1))


@pytest.mark.parametrize(
    "proof",
    [
        replace(PROOF, index=-1),
        replace(PROOF, index=1 << 63),
        replace(PROOF, path=(bytes(32),) * (PATH_LENGTH_MAX + 1)),
        replace(PROOF, path=(bytes(31),)),
    ],
    ids=["negative", "too large", "too long", "A line of the proof is not a hash of"],
)
def test_proof_with_an_invalid_index_or_path_is_not_encoded(proof: LogProof) -> None:
    with pytest.raises(ReceiptFormatError, match="take both from an inclusion proof"):
        proof.encode()


def test_proof_with_an_unsigned_checkpoint_is_not_encoded() -> None:
    with pytest.raises(NoteFormatError, match="has 0 signatures"):
        replace(PROOF, note=Note(NOTE.text)).encode()


def test_proof_with_sixty_signatures_fits_the_size_limit() -> None:
    """As many signatures as a note may have fit into a proof, with a path and some extra data."""
    lines = (NoteSignature(f"v{number}.example", bytes(4), bytes(72)) for number in range(60))
    proof = LogProof(0, (bytes(32),) * 30, Note(NOTE.text).signed_by(*lines), bytes(1_500))
    assert LogProof.parse(proof.encode()) == proof
