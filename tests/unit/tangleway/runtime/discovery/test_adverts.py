"""Adverts: what a key has signed is read back, and nothing else is believed."""

import contextlib

import msgspec
import pytest
from hypothesis import given, strategies as st

from tangleway.runtime.discovery.adverts import LIFETIME_MAX_S, is_live, seal, unseal
from tangleway.runtime.errors import AdvertError
from tests.support.adverts import NOW_US, SECOND_US, SELLER, STRANGER, advert


def resigned(**changes: object) -> bytes:
    """Return an advert's payload whose JSON was changed, or extended, and signed as it is."""
    envelope = msgspec.json.decode(seal(advert(), SELLER))
    text = msgspec.json.encode(msgspec.json.decode(envelope["advert"]) | changes)
    signature = SELLER.sign(text).hex()
    envelope = {"advert": text.decode(), "key": SELLER.public_key.hex(), "signature": signature}
    return msgspec.json.encode(envelope)


def test_signed_advert_round_trips() -> None:
    assert unseal(seal(advert(), SELLER), advert().address) == advert()


def test_signature_covers_exactly_the_advert_text_that_is_sent() -> None:
    """Third parties can then verify it with any library."""
    envelope = msgspec.json.decode(seal(advert(), SELLER))
    assert set(envelope) == {"advert", "key", "signature"}
    assert envelope["signature"] == SELLER.sign(envelope["advert"].encode()).hex()
    assert msgspec.json.decode(envelope["advert"])["public_key"] == SELLER.public_key.hex()


def test_unknown_fields_are_ignored() -> None:
    """A later version may add fields to the signed advert or to its envelope."""
    assert unseal(resigned(colour="green"), advert().address) == advert()
    envelope = msgspec.json.decode(seal(advert(), SELLER)) | {"hint": [1, 2]}
    assert unseal(msgspec.json.encode(envelope), advert().address) == advert()


@pytest.mark.parametrize(
    ("payload", "reason"),
    [
        (resigned(version=2), "the advert has version 2, but this program needs 1"),
        (resigned(agent="south"), "the advert was signed for another topic"),
        (resigned(network="other"), "the advert was signed for another topic"),
        (
            resigned(public_key=STRANGER.public_key.hex()),
            "the advert was signed with a key that differs",
        ),
        (
            resigned(endpoint="ipc:///tmp/x"),
            "'ipc:///tmp/x' is not an endpoint: write tcp://host:port",
        ),
        (resigned(expires_at_us=NOW_US), "the advert's validity is zero or too long"),
        (
            resigned(expires_at_us=NOW_US + (LIFETIME_MAX_S + 1) * SECOND_US),
            "the advert's validity is zero or too long",
        ),
        (resigned(boot=-1), "this is not an advert"),
        (resigned(services=["x"] * 17), "this is not an advert"),
        (b"", "this is not an advert"),
        (b"{}", "this is not an advert"),
        (b"\xff\xfe", "this is not an advert"),
        (b"[" * 10_000, "this is not an advert"),
    ],
)
def test_malformed_or_mismatched_advert_is_refused_with_the_reason(
    payload: bytes, reason: str
) -> None:
    with pytest.raises(AdvertError) as caught:
        unseal(payload, advert().address)
    assert str(caught.value).startswith(reason)


def test_altered_text_or_foreign_signature_is_refused() -> None:
    envelope = msgspec.json.decode(seal(advert(), SELLER))
    changed = envelope | {"advert": envelope["advert"].replace("22000", "22001")}
    stolen = envelope | {"signature": STRANGER.sign(envelope["advert"].encode()).hex()}
    for forged in (changed, stolen):
        with pytest.raises(AdvertError, match="the advert's signature is invalid"):
            unseal(msgspec.json.encode(forged), advert().address)


@given(st.data())
def test_changing_any_byte_never_yields_a_different_valid_advert(data: st.DataObject) -> None:
    payload = bytearray(seal(advert(), SELLER))
    position = data.draw(st.integers(0, len(payload) - 1))
    payload[position] = data.draw(st.integers(0, 255))
    with contextlib.suppress(AdvertError):
        assert unseal(bytes(payload), advert().address) == advert()


@given(st.binary(max_size=200))
def test_arbitrary_bytes_raise_advert_error(payload: bytes) -> None:
    with pytest.raises(AdvertError):
        unseal(payload, advert().address)


@pytest.mark.parametrize(
    ("after_s", "expected"), [(-61, False), (-60, True), (0, True), (89.9, True), (90, False)]
)
def test_advert_is_valid_within_its_lifetime_plus_the_allowed_clock_skew(
    after_s: float, expected: bool
) -> None:
    assert is_live(advert(), NOW_US + round(after_s * SECOND_US)) is expected
