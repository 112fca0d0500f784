"""Checkpoints of a log, and the cosignatures of validators."""

import pytest

from ledger_core import (
    EMPTY_ROOT,
    Checkpoint,
    CheckpointFormatError,
    KeyPair,
    Note,
    NoteSignatureError,
    VerifierKey,
    cosign,
    log_key,
    network_origin,
    open_checkpoint,
    sign_checkpoint,
    validator_key,
    verify_cosignature,
)
from tests.support.ledger.operators import AT_S, LOG, NETWORK, POLICY, VALIDATORS, log_note

ROOT = bytes(range(32))
TEXT = "tangleway/berlin\n7\nAAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"


def test_checkpoint_text_matches_the_specification() -> None:
    """Origin, size and root take a line each."""
    checkpoint = Checkpoint("tangleway/berlin", 7, ROOT)
    assert checkpoint.text() == TEXT
    assert Checkpoint.parse(TEXT) == checkpoint


def test_extension_lines_survive_a_round_trip() -> None:
    """Only other logs have such lines."""
    checkpoint = Checkpoint.parse(TEXT + "time 1\nmore\n")
    assert checkpoint.extensions == ("time 1", "more")
    assert checkpoint.text() == TEXT + "time 1\nmore\n"


def test_checkpoint_of_size_zero_requires_the_empty_tree_root() -> None:
    assert Checkpoint.parse(Checkpoint("a", 0, EMPTY_ROOT).text()).size == 0
    with pytest.raises(CheckpointFormatError, match="empty log has a wrong root"):
        Checkpoint("a", 0, ROOT)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "\n",
        "tangleway/berlin\n7\n",
        TEXT[:-1],
        TEXT + "\n",
        "\n" + TEXT,
        TEXT + "\nmore\n",
        TEXT.replace("7\n", "07\n"),
        TEXT.replace("7\n", "-7\n"),
        TEXT.replace("7\n", "7 \n"),
        TEXT.replace("7\n", "9223372036854775808\n"),
        TEXT.replace("8=\n", "9=\n"),
        TEXT.replace("Hh8=\n", "Hg==\n"),
        TEXT.replace("AAEC", "AAE"),
        TEXT.replace("berlin", "ber\tlin"),
    ],
)
def test_malformed_checkpoint_text_is_refused(text: str) -> None:
    with pytest.raises(CheckpointFormatError):
        Checkpoint.parse(text)


@pytest.mark.parametrize("size", [-1, 1 << 63])
def test_size_outside_63_bits_is_refused(size: int) -> None:
    with pytest.raises(
        CheckpointFormatError, match=f"has {size} transactions and a root of 32 bytes"
    ):
        Checkpoint("a", size, ROOT)


@pytest.mark.parametrize("network", ["", "new york", "a+b", "a\n"])
def test_empty_network_name_or_one_with_whitespace_or_plus_is_refused(network: str) -> None:
    """It would break the key's name."""
    with pytest.raises(CheckpointFormatError, match="A network cannot have the name"):
        network_origin(network)


def test_checkpoint_signed_by_the_log_verifies_regardless_of_cosignatures() -> None:
    note = log_note(7, ROOT)
    assert note.text == TEXT
    note = note.signed_by(cosign(KeyPair.from_seed(bytes(32)), "who", note, at_s=1))
    assert open_checkpoint(Note.parse(note.encode()), POLICY.log).size == 7


def test_checkpoint_signed_by_another_key_with_the_same_name_is_refused() -> None:
    other = KeyPair.from_seed(bytes(32))
    note = sign_checkpoint(other, Checkpoint(network_origin(NETWORK), 7, ROOT))
    with pytest.raises(
        NoteSignatureError, match="is not signed with the trusted key of the log tangleway/berlin"
    ):
        open_checkpoint(note, POLICY.log)


def test_altered_checkpoint_text_fails_signature_verification() -> None:
    note = log_note(7, ROOT)
    with pytest.raises(NoteSignatureError, match="of the log tangleway/berlin is forged"):
        open_checkpoint(Note(note.text.replace("7", "8"), note.signatures), POLICY.log)


def test_forged_log_signature_is_refused_even_beside_a_valid_one() -> None:
    note = log_note(7, ROOT).signed_by(*log_note(8, ROOT).signatures)
    with pytest.raises(NoteSignatureError, match="forged"):
        open_checkpoint(note, POLICY.log)


def test_checkpoint_of_another_log_is_refused_despite_a_trusted_key() -> None:
    text = Checkpoint("tangleway/paris", 7, ROOT).text()
    key = log_key(NETWORK, LOG.public_key)
    [line] = sign_checkpoint(LOG, Checkpoint(key.name, 7, ROOT)).signatures
    note = Note(text, (type(line)(key.name, key.key_id, LOG.sign(text.encode())),))
    with pytest.raises(
        CheckpointFormatError, match="The checkpoint belongs to tangleway/paris, not to"
    ):
        open_checkpoint(note, key)


def test_signed_note_that_is_not_a_checkpoint_is_refused() -> None:
    key = VerifierKey("a", LOG.public_key)
    [line] = sign_checkpoint(LOG, Checkpoint("a", 7, ROOT)).signatures
    note = Note("hello\n", (type(line)("a", key.key_id, LOG.sign(b"hello\n")),))
    with pytest.raises(CheckpointFormatError, match="The checkpoint lacks a line for its origin"):
        open_checkpoint(note, key)


NAME, PAIR = next(iter(VALIDATORS.items()))
KEY = validator_key(NAME, PAIR.public_key)
NOTE = log_note(7, bytes(32))
LINE = cosign(PAIR, NAME, NOTE, at_s=AT_S)


def test_cosignature_format_matches_the_specification() -> None:
    """Header, time and the whole text are signed, and the time precedes the signature."""
    message = f"cosignature/v1\ntime {AT_S}\n{NOTE.text}".encode()
    assert LINE.signature == AT_S.to_bytes(8, "big") + PAIR.sign(message)
    assert (LINE.name, LINE.key_id) == (NAME, KEY.key_id)


def test_verifying_a_valid_cosignature_returns_its_timestamp() -> None:
    note = NOTE.signed_by(cosign(KeyPair.from_seed(bytes(32)), "who", NOTE, at_s=1), LINE)
    [signature] = note.signatures_of(KEY)
    assert verify_cosignature(note, KEY, signature) == AT_S


def test_flipped_bit_in_a_cosignature_is_detected() -> None:
    for bit in range(0, 72 * 8, 7):
        signature = bytearray(LINE.signature)
        signature[bit // 8] ^= 1 << bit % 8
        with pytest.raises(
            NoteSignatureError,
            match=f"{NAME} has signed another ledger",
        ):
            verify_cosignature(NOTE, KEY, bytes(signature))


@pytest.mark.parametrize("size", [0, 7, 8, 64, 71, 73])
def test_cosignature_of_the_wrong_length_is_refused(size: int) -> None:
    with pytest.raises(NoteSignatureError):
        verify_cosignature(NOTE, KEY, (LINE.signature + b"\0")[:size])


def test_cosignature_with_a_timestamp_beyond_63_bits_is_refused() -> None:
    at_s = 1 << 63
    signature = PAIR.sign(f"cosignature/v1\ntime {at_s}\n{NOTE.text}".encode())
    with pytest.raises(NoteSignatureError):
        verify_cosignature(NOTE, KEY, at_s.to_bytes(8, "big") + signature)


def test_cosignature_over_a_different_root_is_refused() -> None:
    other = log_note(7, bytes([1]) * 32)
    with pytest.raises(
        NoteSignatureError,
        match=f"The cosignature of {NAME} does not fit this checkpoint: it is forged or damaged, or"
        f" {NAME} has signed another ledger.",
    ):
        verify_cosignature(other, KEY, LINE.signature)


def test_plain_log_signature_is_not_accepted_as_a_cosignature() -> None:
    with pytest.raises(NoteSignatureError):
        verify_cosignature(NOTE, KEY, AT_S.to_bytes(8, "big") + PAIR.sign(NOTE.text.encode()))


@pytest.mark.parametrize("at_s", [0, -1, 1 << 63])
def test_cosigning_with_an_out_of_range_timestamp_is_refused(at_s: int) -> None:
    with pytest.raises(CheckpointFormatError, match="is not a time after 1970"):
        cosign(PAIR, NAME, NOTE, at_s=at_s)


def test_cosigning_a_text_that_is_not_a_checkpoint_is_refused() -> None:
    with pytest.raises(CheckpointFormatError, match="The checkpoint lacks a line for its origin"):
        cosign(PAIR, NAME, Note("I owe you a million\n"), at_s=AT_S)
