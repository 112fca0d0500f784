"""Addresses: an account's key as text that can be copied, read aloud and checked.

An address is bech32m: the network's prefix, `1`, the 32 bytes of the key in 52 characters, and six
characters of checksum. Every single typing mistake is detected, and so is the address of another
network.
"""

import hashlib
import re

from ledger_core import is_account_key
from tangleway.wallet.bech32m import (
    CHECKSUM_LENGTH,
    TEXT_LENGTH_MAX,
    decode,
    encode,
    from_symbols,
    to_symbols,
)
from tangleway.wallet.errors import AddressError, AddressNetworkError

KEY_SIZE = 32
"""Size of an account's key. [bytes]"""

_KEY_SYMBOLS = (8 * KEY_SIZE + 4) // 5

PREFIX_LENGTH_MAX = TEXT_LENGTH_MAX - 1 - _KEY_SYMBOLS - CHECKSUM_LENGTH
"""Maximum length of a network's prefix: 31, because an address in bech32m has a limited length.
[characters]"""

NETWORK_LENGTH_MAX = 64
"""Maximum length of a network's name, as in a node's settings. [characters]"""

_PLAIN = re.compile(rf"[a-z0-9._-]{{1,{PREFIX_LENGTH_MAX}}}")
"""Matches network names that are used as prefixes unchanged."""

_MARK_LENGTH = 8
"""If a network's name cannot be used as the prefix of addresses, the prefix ends with this many
hexadecimal digits of the name's hash. So similar names have different prefixes."""


def address_prefix(network: str) -> str:
    """Return the prefix of a network's addresses.

    A name with at most 31 lower-case letters, digits, dots, hyphens and underscores is its own
    prefix. Any other name is converted to lower case, with hyphens for all other characters, cut to
    22 characters, and followed by a hyphen and the first 8 hexadecimal digits of its SHA-256.

    Raises:
        AddressError: The name is invalid.

    >>> address_prefix("commute")
    'commute'
    >>> address_prefix("Karlsruhe Nord")
    'karlsruhe-nord-2e0a7e97'
    """
    if not (1 <= len(network) <= NETWORK_LENGTH_MAX and network.isprintable()):
        raise AddressError(
            f"A network's name has 1 to {NETWORK_LENGTH_MAX} printable characters: copy it from "
            "the node."
        )
    if _PLAIN.fullmatch(network):
        return network
    readable = re.sub(r"[^a-z0-9._-]", "-", network.lower())
    mark = hashlib.sha256(network.encode()).hexdigest()[:_MARK_LENGTH]
    return f"{readable[: PREFIX_LENGTH_MAX - 1 - _MARK_LENGTH]}-{mark}"


def encode_address(public_key: bytes, *, network: str) -> str:
    """Return the address of an account.

    Args:
        public_key: The account, 32 bytes.

    Raises:
        AddressError: The key or the network's name is invalid.
        KeyFormatError: The key is not 32 bytes long.
    """
    _check_key(public_key)
    return encode(address_prefix(network), to_symbols(public_key))


def decode_address(text: str, *, network: str) -> bytes:
    """Return the account's key from an address.

    Args:
        text: The address, in lower or upper case; spaces around it are ignored.
        network: Name of the expected network.

    Returns:
        The account's key, 32 bytes.

    Raises:
        AddressError: The text is mistyped, or not an address.
        AddressNetworkError: The address belongs to another network.
    """
    text = text.strip()
    if re.fullmatch(r"[0-9a-fA-F]{64}", text):
        raise AddressError(
            "This is a public key, in which a typing error would go unnoticed: convert it into"
            " an address with tangleway wallet address --public-key KEY."
        )

    prefix, symbols = decode(text)
    if prefix != address_prefix(network):
        raise AddressNetworkError(
            f"This address is for another network: it starts with '{prefix}1', but addresses of"
            f" {network} start with '{address_prefix(network)}1'. Ask for one of those."
        )

    public_key = from_symbols(symbols)
    if len(public_key) != KEY_SIZE:
        raise AddressError(
            f"An address must contain {KEY_SIZE} bytes, not {len(public_key)}: ask for another one."
        )
    _check_key(public_key)
    return public_key


def _check_key(public_key: bytes) -> None:
    if not is_account_key(public_key):
        raise AddressError(
            "No account can have this key, so the money would be lost: ask for another address."
        )
