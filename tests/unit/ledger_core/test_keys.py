"""Keys: pairs from seeds, signatures, and the curve keys that belong to them."""

import pytest
from nacl import bindings

from ledger_core import (
    KeyFormatError,
    KeyPair,
    accounts_of_curve_key,
    curve_public_key,
    is_account_key,
)

PAIR = KeyPair.from_seed(bytes(range(32)))

NO_ACCOUNTS = {
    "zeros, a point of order 4": bytes(32),
    "the neutral point": bytes([1]) + bytes(31),
    "order 8": bytes.fromhex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a"),
    "not reduced": bytes.fromhex("ee" + "ff" * 30 + "7f"),
    "no point": bytes([2]) + bytes(31),
    "ones": bytes([255]) * 32,
}
"""Keys that can not be accounts, and why."""


def test_seed_gives_the_public_key_and_signature_of_the_rfc_8032_vector() -> None:
    seed = "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60"
    pair = KeyPair.from_seed(bytes.fromhex(seed))
    assert pair.public_key.hex() == (
        "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
    )
    assert pair.sign(b"").hex().startswith("e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873")
    assert pair.seed.hex() == seed


def test_generated_key_pairs_differ_and_can_sign() -> None:
    one, other = KeyPair.generate(), KeyPair.generate()
    assert one != other
    assert is_account_key(one.public_key)
    assert bindings.crypto_sign_open(one.sign(b"hello") + b"hello", one.public_key) == b"hello"


def test_key_pairs_with_the_same_seed_are_equal() -> None:
    assert KeyPair.from_seed(PAIR.seed) == PAIR
    assert len({PAIR, KeyPair.from_seed(PAIR.seed)}) == 1
    assert PAIR.public_key != PAIR


def test_repr_and_str_never_show_the_secret_seed() -> None:
    for text in (repr(PAIR), str(PAIR), f"{PAIR}"):
        assert PAIR.public_key.hex() in text
        assert PAIR.seed.hex() not in text
        assert repr(PAIR.seed) not in text


@pytest.mark.parametrize("size", [0, 31, 33, 64])
def test_seed_or_key_of_the_wrong_length_is_refused(size: int) -> None:
    with pytest.raises(KeyFormatError, match=f"A seed must have 32 bytes, not {size}"):
        KeyPair.from_seed(bytes(size))
    with pytest.raises(KeyFormatError, match=f"A public key must have 32 bytes, not {size}"):
        is_account_key(bytes(size))
    with pytest.raises(KeyFormatError, match=f"A public key must have 32 bytes, not {size}"):
        curve_public_key(bytes(size))


@pytest.mark.parametrize("key", NO_ACCOUNTS.values(), ids=NO_ACCOUNTS.keys())
def test_non_canonical_or_non_prime_order_keys_are_not_valid_accounts(key: bytes) -> None:
    assert not is_account_key(key)


def test_key_with_a_small_order_component_is_not_a_valid_account() -> None:
    """A good key plus a point of order 8 is on the curve, and still outside the subgroup."""
    mixed = bindings.crypto_core_ed25519_add(PAIR.public_key, NO_ACCOUNTS["order 8"])
    assert is_account_key(PAIR.public_key)
    assert not is_account_key(mixed)


def test_derived_curve25519_keys_give_both_sides_the_same_shared_secret() -> None:
    other = KeyPair.from_seed(bytes(32))
    shared = bindings.crypto_scalarmult(PAIR.curve_secret_key(), curve_public_key(other.public_key))
    assert shared == bindings.crypto_scalarmult(
        other.curve_secret_key(), curve_public_key(PAIR.public_key)
    )
    assert bindings.crypto_scalarmult_base(PAIR.curve_secret_key()) == curve_public_key(
        PAIR.public_key
    )


@pytest.mark.heavy
def test_curve25519_key_maps_back_to_its_account_key() -> None:
    for number in range(500):
        account = KeyPair.from_seed(b"%32d" % number).public_key
        curve_key = curve_public_key(account)
        accounts = accounts_of_curve_key(curve_key)

        assert account in accounts
        assert [curve_public_key(each) for each in accounts] == [curve_key] * 2
        assert accounts_of_curve_key(curve_key[:-1] + bytes([curve_key[-1] | 128])) == accounts


def test_curve25519_key_without_an_ed25519_point_maps_to_no_account() -> None:
    assert accounts_of_curve_key((2**255 - 20).to_bytes(32, "little")) == ()


def test_invalid_ed25519_key_cannot_be_converted_to_curve25519() -> None:
    with pytest.raises(KeyFormatError, match="is not an Ed25519 public key"):
        curve_public_key(bytes([2]) + bytes(31))
