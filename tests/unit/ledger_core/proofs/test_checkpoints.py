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


def test_text_is_that_of_the_specification() -> None:
    """Origin, size and root stand in a line each."""
    checkpoint = Checkpoint("tangleway/berlin", 7, ROOT)
    assert checkpoint.text() == TEXT
    assert Checkpoint.parse(TEXT) == checkpoint


def test_foreign_lines_are_kept() -> None:
    """Further lines, which only foreign logs have, come back."""
    checkpoint = Checkpoint.parse(TEXT + "time 1\nmore\n")
    assert checkpoint.extensions == ("time 1", "more")
    assert checkpoint.text() == TEXT + "time 1\nmore\n"


def test_an_empty_log_has_one_root() -> None:
    """Size 0 stands with the root of the empty tree, and with no other."""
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
def test_other_texts_are_refused(text: str) -> None:
    """What is not spelled exactly so is no checkpoint."""
    with pytest.raises(CheckpointFormatError):
        Checkpoint.parse(text)


@pytest.mark.parametrize("size", [-1, 1 << 63])
def test_sizes_have_a_limit(size: int) -> None:
    """A size that no language could read is refused."""
    with pytest.raises(
        CheckpointFormatError, match=f"has {size} transactions and a root of 32 bytes"
    ):
        Checkpoint("a", size, ROOT)


@pytest.mark.parametrize("network", ["", "new york", "a+b", "a\n"])
def test_networks_have_plain_names(network: str) -> None:
    """A name that would break the key's name is refused."""
    with pytest.raises(CheckpointFormatError, match="A network cannot have the name"):
        network_origin(network)


def test_the_log_signs_under_its_origin() -> None:
    """What the log signed is opened with its key, whatever cosignatures stand beside."""
    note = log_note(7, ROOT)
    assert note.text == TEXT
    note = note.signed_by(cosign(KeyPair.from_seed(bytes(32)), "who", note, at_s=1))
    assert open_checkpoint(Note.parse(note.encode()), POLICY.log).size == 7


def test_the_key_is_what_is_trusted() -> None:
    """Another key under the same name is a stranger's, and the checkpoint is not signed."""
    other = KeyPair.from_seed(bytes(32))
    note = sign_checkpoint(other, Checkpoint(network_origin(NETWORK), 7, ROOT))
    with pytest.raises(
        NoteSignatureError, match="is not signed with the trusted key of the log tangleway/berlin"
    ):
        open_checkpoint(note, POLICY.log)


def test_a_changed_text_is_noticed() -> None:
    """A signature over another text is forged."""
    note = log_note(7, ROOT)
    with pytest.raises(NoteSignatureError, match="of the log tangleway/berlin is forged"):
        open_checkpoint(Note(note.text.replace("7", "8"), note.signatures), POLICY.log)


def test_every_signature_of_the_log_has_to_be_good() -> None:
    """A forged signature beside a good one is refused, too."""
    note = log_note(7, ROOT).signed_by(*log_note(8, ROOT).signatures)
    with pytest.raises(NoteSignatureError, match="forged"):
        open_checkpoint(note, POLICY.log)


def test_a_key_speaks_for_one_log() -> None:
    """A checkpoint of another log, though signed with the trusted key and name, is refused."""
    text = Checkpoint("tangleway/paris", 7, ROOT).text()
    key = log_key(NETWORK, LOG.public_key)
    [line] = sign_checkpoint(LOG, Checkpoint(key.name, 7, ROOT)).signatures
    note = Note(text, (type(line)(key.name, key.key_id, LOG.sign(text.encode())),))
    with pytest.raises(
        CheckpointFormatError, match="The checkpoint belongs to tangleway/paris, not to"
    ):
        open_checkpoint(note, key)


def test_what_is_signed_need_not_be_a_checkpoint() -> None:
    """A note that the log signed for another purpose is no checkpoint."""
    key = VerifierKey("a", LOG.public_key)
    [line] = sign_checkpoint(LOG, Checkpoint("a", 7, ROOT)).signatures
    note = Note("hello\n", (type(line)("a", key.key_id, LOG.sign(b"hello\n")),))
    with pytest.raises(CheckpointFormatError, match="The checkpoint lacks a line for its origin"):
        open_checkpoint(note, key)


NAME, PAIR = next(iter(VALIDATORS.items()))
KEY = validator_key(NAME, PAIR.public_key)
NOTE = log_note(7, bytes(32))
LINE = cosign(PAIR, NAME, NOTE, at_s=AT_S)


def test_the_message_is_that_of_the_specification() -> None:
    """Header, time and the whole text are signed, and the time stands before the signature."""
    message = f"cosignature/v1\ntime {AT_S}\n{NOTE.text}".encode()
    assert LINE.signature == AT_S.to_bytes(8, "big") + PAIR.sign(message)
    assert (LINE.name, LINE.key_id) == (NAME, KEY.key_id)


def test_a_good_one_tells_its_time() -> None:
    """Whatever other signatures the note has, the cosignature is good and says when."""
    note = NOTE.signed_by(cosign(KeyPair.from_seed(bytes(32)), "who", NOTE, at_s=1), LINE)
    [signature] = note.signatures_of(KEY)
    assert verify_cosignature(note, KEY, signature) == AT_S


def test_every_bit_counts() -> None:
    """A flipped bit in time or signature is noticed."""
    for bit in range(0, 72 * 8, 7):
        signature = bytearray(LINE.signature)
        signature[bit // 8] ^= 1 << bit % 8
        with pytest.raises(
            NoteSignatureError,
            match=f"{NAME} has signed another ledger",
        ):
            verify_cosignature(NOTE, KEY, bytes(signature))


@pytest.mark.parametrize("size", [0, 7, 8, 64, 71, 73])
def test_other_lengths_are_refused(size: int) -> None:
    """A cosignature that is incomplete or too long is none."""
    with pytest.raises(NoteSignatureError):
        verify_cosignature(NOTE, KEY, (LINE.signature + b"\0")[:size])


def test_a_time_beyond_the_limit_is_refused() -> None:
    """A time that no language could read is refused though it is signed."""
    at_s = 1 << 63
    signature = PAIR.sign(f"cosignature/v1\ntime {at_s}\n{NOTE.text}".encode())
    with pytest.raises(NoteSignatureError):
        verify_cosignature(NOTE, KEY, at_s.to_bytes(8, "big") + signature)


def test_another_tree_is_noticed() -> None:
    """A cosignature over a checkpoint of the same size with another root is the liar's."""
    other = log_note(7, bytes([1]) * 32)
    with pytest.raises(
        NoteSignatureError,
        match=f"The cosignature of {NAME} does not fit this checkpoint: it is forged or damaged, or"
        f" {NAME} has signed another ledger.",
    ):
        verify_cosignature(other, KEY, LINE.signature)


def test_a_plain_signature_is_no_cosignature() -> None:
    """What a key signs as a log does not count as a validator's word."""
    with pytest.raises(NoteSignatureError):
        verify_cosignature(NOTE, KEY, AT_S.to_bytes(8, "big") + PAIR.sign(NOTE.text.encode()))


@pytest.mark.parametrize("at_s", [0, -1, 1 << 63])
def test_times_have_limits(at_s: int) -> None:
    """Nobody signs at a time that is none."""
    with pytest.raises(CheckpointFormatError, match="is not a time after 1970"):
        cosign(PAIR, NAME, NOTE, at_s=at_s)


def test_only_checkpoints_are_cosigned() -> None:
    """A validator signs no other text, whoever asks for it."""
    with pytest.raises(CheckpointFormatError, match="The checkpoint lacks a line for its origin"):
        cosign(PAIR, NAME, Note("I owe you a million\n"), at_s=AT_S)
