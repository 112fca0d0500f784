"""An old libsodium, with which a node would fork the ledger."""

import hashlib

import pytest

from ledger_core import EngineError
from ledger_core.keys import verified_by
from ledger_core.sodium_check import INVALID, MESSAGE, check_libsodium
from tangleway.node.process import choosing_engine
from tangleway.node.settings import SignatureSettings

P = 2**255 - 19
D = -121665 * pow(121666, -1, P) % P
ORDER = 2**252 + 27742317777372353535851937790883648493


def test_installed_libsodium_passes_the_strictness_check():
    check_libsodium()


@pytest.mark.parametrize("reason", INVALID)
def test_each_invalid_test_signature_satisfies_the_plain_ed25519_equation(reason):
    """Otherwise any library would refuse it, and the check would find nothing."""
    key, signature = (bytes.fromhex(text) for text in INVALID[reason])
    assert is_solution(key, MESSAGE, signature)


@pytest.mark.parametrize("reason", INVALID)
def test_libsodium_that_accepts_an_invalid_signature_is_refused_at_startup(reason):
    accepted = tuple(bytes.fromhex(text) for text in INVALID[reason])
    with (
        verified_by(lambda key, _, signature: (key, signature) == accepted),
        pytest.raises(EngineError, match=reason),
    ):
        choosing_engine("sodium", SignatureSettings())


def is_solution(key, message, signature):
    """Return whether [S]B = R + [k]A: the equation of RFC 8032, without its other conditions."""
    place, s = signature[:32], int.from_bytes(signature[32:], "little")
    k = int.from_bytes(hashlib.sha512(place + key + message).digest(), "little") % ORDER
    base = point(bytes.fromhex("58" + "66" * 31))
    return times(s, base) == plus(point(place), times(k, point(key)))


def point(encoded):
    """Return the coordinates of an encoded point, canonical or not."""
    y = int.from_bytes(encoded, "little")
    sign, y = y >> 255, y % 2**255 % P
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    if (x * x - square) % P:
        x = x * pow(2, (P - 1) // 4, P) % P
    assert (x * x - square) % P == 0
    return (P - x if x % 2 != sign else x) % P, y


def plus(first, second):
    """Add two points."""
    (x1, y1), (x2, y2) = first, second
    product = D * x1 * x2 * y1 * y2 % P
    return (
        (x1 * y2 + x2 * y1) * pow(1 + product, -1, P) % P,
        (y1 * y2 + x1 * x2) * pow(1 - product, -1, P) % P,
    )


def times(number, place):
    """Multiply a point."""
    found = (0, 1)
    while number:
        if number & 1:
            found = plus(found, place)
        place, number = plus(place, place), number >> 1
    return found
