"""Bech32m: bytes as text that can be copied by hand, with a checksum against mistakes (BIP-350).

Pure, and independent of Tangleway. A text consists of a human-readable part, the digit 1, and
symbols of five bits, the last six of which are the checksum. Up to four wrong characters are always
detected; more are missed with a probability of one in a billion.

The existing libraries are large, or older than BIP-350. Tests check this module against the
published test vectors.
"""

from collections.abc import Iterable, Sequence

from tangleway.wallet.errors import AddressError

TEXT_LENGTH_MAX = 90
"""Maximum length of a text. Up to this length, the checksum always detects up to four wrong
characters. [characters]"""

CHECKSUM_LENGTH = 6
"""Number of symbols in the checksum."""

SEPARATOR = "1"
"""Separates the human-readable part from the symbols, which never contain it."""

_SYMBOLS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
"""The character for each value of five bits; characters that look similar differ in few bits."""

_VALUES = {character: value for value, character in enumerate(_SYMBOLS)}

_CONSTANT = 0x2BC830A3
"""The remainder of every valid text (BIP-350)."""

_GENERATOR = (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)
"""The generator of the checksum's code, for each bit that is shifted out (BIP-173)."""


def encode(prefix: str, symbols: Sequence[int]) -> str:
    """Convert a human-readable part and symbols to a text with a checksum.

    Args:
        prefix: 1 or more printable ASCII characters, no capital letters.
        symbols: Values from 0 to 31.
    """
    assert prefix, "a network has a name"
    assert _is_printable(prefix), "a prefix is printable ASCII"
    assert prefix == prefix.lower(), "the checksum is that of small letters"
    assert all(0 <= symbol < 32 for symbol in symbols), "symbols have five bits"

    values = [*_expand_prefix(prefix), *symbols]
    remainder = _remainder([*values, *[0] * CHECKSUM_LENGTH]) ^ _CONSTANT
    checksum = [remainder >> 5 * (CHECKSUM_LENGTH - 1 - i) & 31 for i in range(CHECKSUM_LENGTH)]
    text = prefix + SEPARATOR + "".join(_SYMBOLS[symbol] for symbol in [*symbols, *checksum])
    assert len(text) <= TEXT_LENGTH_MAX, "the caller keeps within the length"
    return text


def decode(text: str) -> tuple[str, list[int]]:
    """Return a text's human-readable part in lower case, and its symbols without the checksum.

    Args:
        text: All in lower case or all in upper case.

    Raises:
        AddressError: The text is not valid bech32m; the message says why.
    """
    if len(text) > TEXT_LENGTH_MAX:
        raise AddressError(
            f"This is too long for an address, which has at most {TEXT_LENGTH_MAX} characters."
        )
    if not _is_printable(text):
        raise AddressError("The address contains a space or a letter outside ASCII: type it again.")
    if text != text.lower() and text != text.upper():
        raise AddressError("The address mixes small and capital letters: copy all of it again.")

    prefix, separator, coded = text.lower().rpartition(SEPARATOR)
    if not separator or not prefix or len(coded) < CHECKSUM_LENGTH:
        raise AddressError("This is not a complete address: copy all of it.")
    if invalid := next((character for character in coded if character not in _VALUES), None):
        raise AddressError(
            f"The character {invalid!r} is not possible after the address's last '1': check for a"
            " typing error."
        )

    symbols = [_VALUES[character] for character in coded]
    if _remainder([*_expand_prefix(prefix), *symbols]) != _CONSTANT:
        raise AddressError(
            "The address has a typing error, because its checksum is wrong: compare it again."
        )
    return prefix, symbols[:-CHECKSUM_LENGTH]


def to_symbols(data: bytes) -> list[int]:
    r"""Convert bytes to symbols of five bits, with zeros at the end if necessary.

    >>> to_symbols(b"\xff\xff")
    [31, 31, 31, 16]
    """
    bits = "".join(f"{byte:08b}" for byte in data)
    return [int(bits[start : start + 5].ljust(5, "0"), 2) for start in range(0, len(bits), 5)]


def from_symbols(symbols: Sequence[int]) -> bytes:
    """Convert symbols of five bits to bytes.

    Raises:
        AddressError: The unused bits at the end are a whole symbol, or not zero.

    >>> from_symbols([31, 31, 31, 16]).hex()
    'ffff'
    """
    bits = "".join(f"{symbol:05b}" for symbol in symbols)
    end = len(bits) - len(bits) % 8
    if len(bits) - end >= 5 or "1" in bits[end:]:
        raise AddressError("The address is invalid: ask for another one.")
    return bytes(int(bits[start : start + 8], 2) for start in range(0, end, 8))


def _is_printable(text: str) -> bool:
    return all(33 <= ord(character) <= 126 for character in text)


def _expand_prefix(prefix: str) -> list[int]:
    """Return the human-readable part as numbers, as the checksum's algorithm needs it."""
    codes = prefix.encode("ascii")
    return [*(code >> 5 for code in codes), 0, *(code & 31 for code in codes)]


def _remainder(values: Iterable[int]) -> int:
    """Return the remainder after dividing the values by the code's generator."""
    remainder = 1
    for value in values:
        top = remainder >> 25
        remainder = (remainder & 0x1FFFFFF) << 5 ^ value
        for bit, generator in enumerate(_GENERATOR):
            if top >> bit & 1:
                remainder ^= generator
    return remainder
