"""Signed notes, the keys that sign them, and the one spelling of everything in them."""

import pytest

from ledger_core import (
    SIGNATURES_MAX,
    KeyFormatError,
    KeyPair,
    Note,
    NoteFormatError,
    NoteSignature,
    VerifierKey,
)
from ledger_core.limits import SIZE_MAX
from ledger_core.proofs.notes import (
    NOTE_SIZE_MAX,
    SignatureType,
    base64_text,
    from_base64,
    from_decimal,
    is_name,
)

EXAMPLE = (
    "This is an example message.\n\n— example.com/foo "
    "Uw2QOkn8srV1yJGh2VYRlL1Tnagv1YEq6TfXppzi2ONncAlTgK7Ztg1ERYNZXsYjOBH3mFXmRKuwHjG1Yu72IneyaQM=\n"
)
"""The note of the specification."""

EXAMPLE_KEY = "example.com/foo+530d903a+AekyeRrm56hApGFkyQR4ZCbV54Id2LKaANYcrnKv3U2k"

NEUMANN = (
    "If you think cryptography is the answer to your problem,\n"
    "then you don't know what your problem is.\n\n— PeterNeumann "
    "x08go/ZJkuBS9UG/SffcvIAQxVBtiFupLLr8pAcElZInNIuGUgYN1FFYC2pZSNXgKvqfqdngotpRZb6KE6RyyBwJnAM=\n"
)
"""The note of Go's sumdb/note."""

NEUMANN_KEY = "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW"

LINE = NoteSignature("a", bytes(4), b"b")


@pytest.mark.parametrize(
    ("text", "vkey"), [(EXAMPLE, EXAMPLE_KEY), (NEUMANN, NEUMANN_KEY)], ids=["C2SP", "Go"]
)
def test_published_example_notes_verify_and_round_trip(text: str, vkey: str) -> None:
    note, key = Note.parse(text.encode()), VerifierKey.parse(vkey)
    [signature] = note.signatures_of(key)
    assert key.has_signed(note.text.encode(), signature)
    assert not key.has_signed(note.text.encode() + b"\n", signature)
    assert note.encode() == text.encode()


def test_text_may_have_empty_lines() -> None:
    """The last empty line separates; those before belong to the text."""
    note = Note.parse("one\n\ntwo\n\n\n— a AAAAAGI=\n".encode())
    assert note.text == "one\n\ntwo\n\n"
    assert note.signatures == (LINE,)


def test_unicode_line_separators_are_kept_as_note_text() -> None:
    text = "one\u2028two\u0085three\n"
    assert Note.parse(Note(text, (LINE,)).encode()).text == text


@pytest.mark.parametrize(
    "data",
    [
        "",
        "\n",
        "text\n",
        "text\n\n",
        "text\n\n— a AAAAAGI=",
        "text\n— a AAAAAGI=\n",
        "text\n\n— a AAAAAGI=\n\n",
        "text\n\n- a AAAAAGI=\n",
        "text\n\n—  AAAAAGI=\n",
        "text\n\n— a  AAAAAGI=\n",
        "text\n\n— a AAAAAGI= \n",
        "text\n\n— a b AAAAAGI=\n",
        "text\n\n— a+b AAAAAGI=\n",
        "text\n\n— a\u00a0b AAAAAGI=\n",
        "text\n\n— a AAAAAGJ=\n",
        "text\n\n— a AAAAAA==\n",
        "text\n\n— a\n",
        "text\n\n— a AAAAAGI=\r\n",
        "te\txt\n\n— a AAAAAGI=\n",
        "te\x00xt\n\n— a AAAAAGI=\n",
    ],
)
def test_malformed_note_is_refused(data: str) -> None:
    with pytest.raises(NoteFormatError):
        Note.parse(data.encode())


def test_invalid_utf8_is_refused() -> None:
    """That includes a lone surrogate."""
    for data in (b"\xff\n\n", "text\n\n— a AAAAAGI=\n".encode().replace(b"text", b"\xed\xa0\x80")):
        with pytest.raises(NoteFormatError, match="is not UTF-8 text"):
            Note.parse(data)


@pytest.mark.parametrize("text", ["", "no end", "bell\a\n", "carriage\r\n"])
def test_text_without_final_newline_or_with_control_characters_is_refused(text: str) -> None:
    with pytest.raises(NoteFormatError, match="no newline at its end"):
        Note(text)


def test_size_and_signature_limits_apply_to_both_encoding_and_parsing() -> None:
    most = Note("a\n", (LINE,) * SIGNATURES_MAX)
    assert Note.parse(most.encode()) == most
    with pytest.raises(NoteFormatError, match="has 65 signatures"):
        Note("a\n", (LINE,) * (SIGNATURES_MAX + 1)).encode()
    with pytest.raises(NoteFormatError, match="has 65 signatures"):
        Note.parse(most.encode() + LINE.encode().encode())
    long = Note("a" * NOTE_SIZE_MAX + "\n", (LINE,))
    with pytest.raises(NoteFormatError, match=f"has at most {NOTE_SIZE_MAX}"):
        long.encode()
    with pytest.raises(NoteFormatError, match=f"has at most {NOTE_SIZE_MAX}"):
        Note.parse(b"a" * (NOTE_SIZE_MAX + 1))


def test_unsigned_note_cannot_be_encoded() -> None:
    with pytest.raises(NoteFormatError, match="has 0 signatures"):
        Note("a\n").encode()


def test_identical_signature_line_is_added_only_once() -> None:
    """The same line twice is one line; another by the same key is another."""
    other = NoteSignature("a", bytes(4), b"c")
    note = Note("a\n").signed_by(LINE, other).signed_by(LINE)
    assert note.signatures == (LINE, other)
    assert note.text == "a\n"


def test_signature_matches_a_key_only_if_both_name_and_key_id_match() -> None:
    key = VerifierKey.parse(EXAMPLE_KEY)
    note = Note("a\n").signed_by(
        NoteSignature(key.name, bytes(4), b"1"),
        NoteSignature("other", key.key_id, b"2"),
        NoteSignature(key.name, key.key_id, b"3"),
    )
    assert note.signatures_of(key) == [b"3"]


PUBLISHED = {
    "example.com/foo+530d903a+AekyeRrm56hApGFkyQR4ZCbV54Id2LKaANYcrnKv3U2k": SignatureType.ED25519,
    "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW": SignatureType.ED25519,
    "TEST+7997405c+AQcC+FTVKf0jlTdHDY3rbevmnKxxPjigCXlVtGe6RIr6": SignatureType.ED25519,
    "remora.n621.de+da77ade7+BOvN63jn/bLvkieywe8R6UYAtVtNbZpXh34x7onlmtw2":
        SignatureType.COSIGNATURE,
    "witness1.smartit.nu/witness1+a48c820f+BPSFWg9G6KPiO7QPryYO5Xq4oYJJ+kAvLKLSimDhoxMO":
        SignatureType.COSIGNATURE,
}  # fmt: skip
"""Keys of the specification, of Go's sumdb/note, and of real witnesses."""

FOO = next(iter(PUBLISHED))


@pytest.mark.parametrize(("text", "signature_type"), PUBLISHED.items())
def test_published_verifier_keys_parse_and_round_trip(
    text: str, signature_type: SignatureType
) -> None:
    key = VerifierKey.parse(text)
    assert key.name == text.split("+")[0]
    assert key.key_id.hex() == text.split("+")[1]
    assert key.signature_type is signature_type
    assert key.encode() == text


def test_same_key_has_a_different_id_for_each_signature_type() -> None:
    """So neither type is accepted as the other."""
    public_key = KeyPair.from_seed(bytes(32)).public_key
    log, validator = (VerifierKey("a", public_key, kind) for kind in SignatureType)
    assert log.key_id != validator.key_id


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("", "is not a verifier key"),
        ("example.com/foo", "is not a verifier key"),
        ("example.com/foo+530d903a", "is not a verifier key"),
        (FOO[:-1], "is not a verifier key"),
        (FOO + "=", "is not a verifier key"),
        (FOO.replace("+A", "+ A"), "is not a verifier key"),
        (FOO.replace("+AekyeR", "+CekyeR"), "has type 9 and 32 bytes"),
        ("example.com/foo+530d903a+AQ==", "has type 1 and 0 bytes"),
        (FOO.replace("530d903a", "530d903b"), "does not match its id 530d903b"),
        (FOO.replace("530d903a", "530D903A"), "does not match its id 530D903A"),
        (FOO.replace("foo", "fop"), "does not match its id"),
        (FOO.replace("+Aeky", "+Aekz"), "does not match its id|is not an Ed25519 public key"),
        (FOO.replace("example.com/foo", "example com"), "is not a valid name for a key"),
        (FOO.replace("example.com/foo", ""), "is not a valid name for a key"),
    ],
)
def test_malformed_verifier_key_is_refused_with_its_reason(text: str, reason: str) -> None:
    with pytest.raises(KeyFormatError, match=reason):
        VerifierKey.parse(text)


@pytest.mark.parametrize("public_key", [bytes(32), bytes([1]) + bytes(31), bytes(31)])
def test_weak_or_truncated_public_key_is_refused(public_key: bytes) -> None:
    with pytest.raises(KeyFormatError):
        VerifierKey("a", public_key)


def test_signature_verifies_only_for_its_exact_message_and_key() -> None:
    pair = KeyPair.from_seed(bytes(32))
    key = VerifierKey("a", pair.public_key)
    signature = pair.sign(b"hello")
    assert key.has_signed(b"hello", signature)
    assert not key.has_signed(b"hallo", signature)
    assert not key.has_signed(b"hello", signature[:63])
    assert not key.has_signed(b"", signature + b"hello")
    assert not VerifierKey("a", KeyPair.from_seed(bytes([1]) * 32).public_key).has_signed(
        b"hello", signature
    )


@pytest.mark.parametrize("data", [b"", b"\x00", b"ab", bytes(range(256))])
def test_base64_round_trips(data: bytes) -> None:
    assert from_base64(base64_text(data)) == data


@pytest.mark.parametrize(
    "text",
    ["YQ", "YQ=", "YQ===", "YR==", "Y Q==", "YQ==\n", "=YQ=", "YQ==YQ==", "Y-Q=", "ÄQ==", "YWJjZ"],
)
def test_non_canonical_base64_is_refused(text: str) -> None:
    """Missing padding, stray bits, spaces and foreign letters are not skipped."""
    assert from_base64(text) is None


@pytest.mark.parametrize("number", [0, 1, 9, 10, 1432088532, SIZE_MAX])
def test_canonical_decimal_numbers_are_parsed(number: int) -> None:
    assert from_decimal(str(number)) == number


@pytest.mark.parametrize(
    "text",
    ["", "00", "01", "+1", "-1", "1_0", " 1", "1 ", "1.0", "0x1", "٣", "²", str(SIZE_MAX + 1),
     "9" * 5_000],
)  # fmt: skip
def test_non_canonical_or_too_large_decimal_numbers_are_refused(text: str) -> None:
    """Leading zeros, signs, foreign digits and numbers beyond the limit are refused."""
    assert from_decimal(text) is None


@pytest.mark.parametrize("name", ["a", "tangleway/berlin", "city.example", "Straße"])
def test_key_name_without_space_plus_or_control_character_is_valid(name: str) -> None:
    assert is_name(name)


@pytest.mark.parametrize(
    "name", ["", "a b", "a+b", "a\tb", "a\nb", "a\u00a0b", "a\u2028b", "a\x01"]
)
def test_empty_key_name_or_one_that_would_break_a_signature_line_is_invalid(name: str) -> None:
    assert not is_name(name)
