"""Addresses: prefixes of networks, round trips, and refusals with a sentence."""

import pytest
from hypothesis import given, strategies as st

from ledger_core import KeyFormatError, KeyPair
from tangleway.wallet import address_prefix, decode_address, encode_address
from tangleway.wallet.addresses import PREFIX_LENGTH_MAX
from tangleway.wallet.bech32m import encode, to_symbols
from tangleway.wallet.errors import AddressError, AddressNetworkError

KEY = KeyPair.from_seed(bytes(32)).public_key
ADDRESS = encode_address(KEY, network="commute")

networks = st.text(min_size=1, max_size=64).filter(str.isprintable)
"""Names of networks."""


def test_address_of_a_known_key_is_stable() -> None:
    """Users have written addresses down."""
    assert ADDRESS == "commute18d4z00xwk6jz6c4r4rgz5mcdwdjny9thrh3y8f36cpy2rz6emg5s37gty0"
    assert decode_address(ADDRESS, network="commute") == KEY
    assert decode_address(f" {ADDRESS.upper()}\n", network="commute") == KEY


@pytest.mark.parametrize(
    ("network", "prefix"),
    [
        ("one-charge", "one-charge"),
        ("city.of_1", "city.of_1"),
        ("x" * 31, "x" * 31),
        ("Commute", "commute-abc00ba1"),
        ("x" * 32, "x" * 22 + "-c62e4615"),
        ("Köln", "k-ln-430b4fc5"),
    ],
)
def test_prefix_is_the_network_name_or_a_sanitised_name_with_a_hash(
    network: str, prefix: str
) -> None:
    assert address_prefix(network) == prefix


@given(networks, st.binary(min_size=32, max_size=32))
@pytest.mark.heavy
def test_address_round_trips_for_any_network_name(network: str, seed: bytes) -> None:
    key = KeyPair.from_seed(seed).public_key
    prefix = address_prefix(network)
    assert 1 <= len(prefix) <= PREFIX_LENGTH_MAX
    assert decode_address(encode_address(key, network=network), network=network) == key


@given(networks, networks)
def test_different_networks_have_different_prefixes(one: str, other: str) -> None:
    assert (address_prefix(one) == address_prefix(other)) is (one == other)


@pytest.mark.parametrize("network", ["", "x" * 65, "two\nlines", "\udcff"])
def test_empty_overlong_or_unprintable_network_name_is_refused(network: str) -> None:
    with pytest.raises(AddressError, match="1 to 64 printable characters"):
        address_prefix(network)


def test_address_of_another_network_is_refused() -> None:
    """The error names both prefixes."""
    with pytest.raises(
        AddressNetworkError,
        match="starts with 'commute1', but addresses of city start with 'city1'",
    ):
        decode_address(ADDRESS, network="city")


def test_hexadecimal_key_is_refused_as_an_address() -> None:
    """It has no checksum. The error explains how to get the address."""
    with pytest.raises(AddressError, match="wallet address --public-key"):
        decode_address(KEY.hex(), network="commute")


@pytest.mark.parametrize("size", [20, 31, 33])
def test_address_whose_payload_is_not_32_bytes_is_refused(size: int) -> None:
    """Its checksum is correct."""
    text = encode("commute", to_symbols(bytes(size)))
    with pytest.raises(AddressError, match=f"32 bytes, not {size}"):
        decode_address(text, network="commute")


def test_invalid_public_key_is_refused_when_encoding_and_decoding() -> None:
    with pytest.raises(AddressError, match="so the money would be lost"):
        encode_address(bytes(32), network="commute")
    with pytest.raises(AddressError, match="so the money would be lost"):
        decode_address(encode("commute", to_symbols(bytes(32))), network="commute")
    with pytest.raises(KeyFormatError):
        encode_address(bytes(31), network="commute")


@given(st.integers(0, len(ADDRESS) - 1), st.characters(codec="ascii"))
def test_one_wrong_character_is_refused(place: int, other: str) -> None:
    """No typing error, in the prefix or after it, gives another account."""
    slipped = ADDRESS[:place] + other + ADDRESS[place + 1 :]
    try:
        key = decode_address(slipped, network="commute")
    except AddressError:
        return
    assert (key, slipped.strip()) == (KEY, ADDRESS)
