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


def test_the_published_vector() -> None:
    """RFC 9474, A.1: every step gives the published bytes."""
    path = ROOT / "tests/golden/blind_signatures.json"
    vector = json.loads(path.read_text())
    secret = SecretKey(int(vector["p"], 16), int(vector["q"], 16))
    factor = pow(int(vector["inv"], 16), -1, secret.public.modulus)
    message = bytes.fromhex(vector["msg_prefix"] + vector["msg"])
    one = Draft(secret.public, message, bytes.fromhex(vector["salt"]), factor)
    assert one.blind().hex() == vector["blinded_msg"]
    assert secret.sign(one.blind()).hex() == vector["blind_sig"]
    assert one.finish(bytes.fromhex(vector["blind_sig"])).hex() == vector["sig"]


def test_a_token_is_made_again_from_its_secret() -> None:
    """Whoever crashes before the answer asks with the same bytes, and gets the same."""
    one, again, other = draft(1), draft(1), draft(2)
    assert one.blind() == again.blind() != other.blind()
    assert key().sign(one.blind()) == key().sign(again.blind())
    signature = one.finish(key().sign(one.blind()))
    assert key().public.is_signed(one.message, signature)
    assert one.blind() != signature != key().sign(one.blind())


@pytest.mark.parametrize("spoilt", ["message", "signature", "short", "above the key", "nothing"])
def test_nothing_else_is_a_token(spoilt: str) -> None:
    """One changed bit, or another number that stands for the same, is no signature."""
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


def test_a_till_that_signs_something_else_is_noticed() -> None:
    """Nobody keeps what is no token."""
    with pytest.raises(ForgedTokenError, match="does not fit the request"):
        draft(1).finish(key().sign(draft(2).blind()))


def test_an_answer_of_another_length_is_refused() -> None:
    """Even where it stands for the right number: RFC 9474 asks for the length of the modulus."""
    one = draft(1)
    with pytest.raises(
        ForgedTokenError, match="the number to sign is invalid: it must have 256 bytes"
    ):
        one.finish(b"\0" + key().sign(one.blind()))


@pytest.mark.parametrize("blinded", [b"", bytes(256), b"\xff" * 256])
def test_only_numbers_below_the_key_are_signed(blinded: bytes) -> None:
    """Zero, what is too large and what has another length get a sentence."""
    with pytest.raises(ForgedTokenError, match="below the till's key"):
        key().sign(blinded)


def test_short_keys_are_refused() -> None:
    """A key that can be broken is no till's."""
    assert PublicKey.decode(key().public.encode()) == key().public
    with pytest.raises(ForgedTokenError, match="at least 2048 bits"):
        PublicKey.decode(SecretKey.derive(b"weak", bits=512).public.encode())
