"""Blind signatures: as published, and nothing else is taken for one."""

import json
from functools import cache
from hashlib import sha256

import pytest

from tangleway.extras.till.blind_signatures import Draft, PublicKey, SecretKey
from tangleway.extras.till.errors import ForgedTokenError
from tests.support.project import ROOT

TEXT = b"a token"


@cache
def key() -> SecretKey:
    """Return a key that all tests share."""
    return SecretKey.derive(b"a till")


def draft(number: int) -> Draft:
    """Return a draft of its own for each number."""
    return Draft.derive(key().public, sha256(bytes([number])).digest(), text=TEXT)


def test_every_step_matches_the_rfc_9474_test_vector() -> None:
    """The vector is from appendix A.1."""
    path = ROOT / "tests/golden/blind_signatures.json"
    vector = json.loads(path.read_text())
    secret = SecretKey(int(vector["p"], 16), int(vector["q"], 16))
    factor = pow(int(vector["inv"], 16), -1, secret.public.modulus)
    message = bytes.fromhex(vector["msg_prefix"] + vector["msg"])
    one = Draft(secret.public, message, bytes.fromhex(vector["salt"]), factor)
    assert one.blind().hex() == vector["blinded_msg"]
    assert secret.sign(one.blind()).hex() == vector["blind_sig"]
    assert one.finish(bytes.fromhex(vector["blind_sig"])).hex() == vector["sig"]


def test_same_secret_gives_the_same_blinded_request_and_a_valid_token() -> None:
    """A client that crashes before the reply can repeat its request."""
    one, again, other = draft(1), draft(1), draft(2)
    assert one.blind() == again.blind() != other.blind()
    assert key().sign(one.blind()) == key().sign(again.blind())
    signature = one.finish(key().sign(one.blind()))
    assert key().public.is_signed(one.message, signature)
    assert one.blind() != signature != key().sign(one.blind())


@pytest.mark.parametrize("spoilt", ["message", "signature", "short", "above the key", "nothing"])
def test_altered_message_or_signature_fails_verification(spoilt: str) -> None:
    one = draft(1)
    message, signature = one.message, one.finish(key().sign(one.blind()))
    match spoilt:
        case "message":
            message = bytes([message[0] ^ 1]) + message[1:]
        case "signature":
            signature = signature[:-1] + bytes([signature[-1] ^ 1])
        case "short":
            signature = signature[1:]
        case "above the key":
            above = int.from_bytes(signature, "big") + key().public.modulus
            signature = above.to_bytes(len(signature) + 1, "big")
        case "nothing":
            signature = bytes(len(signature))
    assert not key().public.is_signed(message, signature)


def test_signature_for_another_request_is_rejected() -> None:
    with pytest.raises(ForgedTokenError, match="does not fit the request"):
        draft(1).finish(key().sign(draft(2).blind()))


def test_blind_signature_with_an_extra_leading_zero_byte_is_refused() -> None:
    """Even if it encodes the right number: RFC 9474 requires the length of the modulus."""
    one = draft(1)
    with pytest.raises(
        ForgedTokenError, match="the number to sign is invalid: it must have 256 bytes"
    ):
        one.finish(b"\0" + key().sign(one.blind()))


@pytest.mark.parametrize("blinded", [b"", bytes(256), b"\xff" * 256])
def test_blinded_value_that_is_empty_zero_or_too_large_is_not_signed(blinded: bytes) -> None:
    with pytest.raises(ForgedTokenError, match="below the till's key"):
        key().sign(blinded)


def test_keys_shorter_than_2048_bits_are_refused() -> None:
    assert PublicKey.decode(key().public.encode()) == key().public
    with pytest.raises(ForgedTokenError, match="at least 2048 bits"):
        PublicKey.decode(SecretKey.derive(b"weak", bits=512).public.encode())
