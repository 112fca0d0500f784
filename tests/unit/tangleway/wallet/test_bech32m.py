"""Bech32m: the published vectors, round trips, and slips that are always noticed."""

from typing import Any

import pytest
from hypothesis import given, strategies as st

from tangleway.wallet.bech32m import TEXT_LENGTH_MAX, decode, encode, from_symbols, to_symbols
from tangleway.wallet.errors import AddressError
from tests.support.wallet.published import vectors

PUBLISHED = vectors("bip_0350")

prefixes = st.text(st.characters(codec="ascii", min_codepoint=33, max_codepoint=126), min_size=1)
"""Human-readable parts."""


@pytest.mark.parametrize("text", PUBLISHED["valid"])
def test_valid_test_vectors_decode_and_encode_back(text: str) -> None:
    prefix, symbols = decode(text)
    assert encode(prefix, symbols) == text.lower()


@pytest.mark.parametrize("case", PUBLISHED["invalid"], ids=lambda case: case["reason"])
def test_invalid_test_vectors_are_refused(case: dict[str, str]) -> None:
    with pytest.raises(AddressError):
        decode(case["text"])


@pytest.mark.parametrize("case", PUBLISHED["segwit"], ids=lambda case: case["text"][:12])
def test_segwit_test_vectors_decode_to_their_published_bytes(case: dict[str, Any]) -> None:
    _, (version, *symbols) = decode(case["text"])
    script = bytes.fromhex(case["script"])
    assert version == script[0] - 0x50
    assert from_symbols(symbols) == script[2:]


@pytest.mark.parametrize("case", PUBLISHED["invalid_padding"], ids=lambda case: case["reason"])
def test_vectors_with_invalid_padding_are_refused(case: dict[str, str]) -> None:
    """Padding must be zero, and shorter than a symbol."""
    _, (_, *symbols) = decode(case["text"])
    with pytest.raises(AddressError, match="The address is invalid"):
        from_symbols(symbols)


@given(prefixes, st.binary(max_size=32))
def test_any_bytes_round_trip_in_lower_and_upper_case(prefix: str, data: bytes) -> None:
    prefix = prefix.lower()[: TEXT_LENGTH_MAX - 59]
    text = encode(prefix, to_symbols(data))
    for written in (text, text.upper()):
        read, symbols = decode(written)
        assert (read, from_symbols(symbols)) == (prefix, data)


@pytest.mark.heavy
@given(st.binary(min_size=32, max_size=32), st.data())
def test_up_to_four_wrong_characters_are_always_detected(
    data: bytes, chance: st.DataObject
) -> None:
    text = encode("commute", to_symbols(data))
    places = chance.draw(st.sets(st.integers(8, len(text) - 1), min_size=1, max_size=4))
    slipped = list(text)
    for place in places:
        others = sorted(set("qpzry9x8gf2tvdw0s3jn54khce6mua7l") - {text[place]})
        slipped[place] = chance.draw(st.sampled_from(others))
    with pytest.raises(AddressError, match="typing error"):
        decode("".join(slipped))


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("a" * 91, "too long"),
        ("com mute1qqqqqqqq", "contains a space"),
        ("Commute1qqqqqqqqq", "mixes small"),
        ("commute", "This is not a complete address"),
        ("commute1qqq", "This is not a complete address"),
        ("commute1qqqqbqqqq", "character 'b' is not possible"),
        ("commute1qqqqqqqqq", "checksum is wrong"),
    ],
)
def test_each_kind_of_malformed_address_has_a_specific_error_message(
    text: str, sentence: str
) -> None:
    with pytest.raises(AddressError, match=sentence):
        decode(text)
