"""The text of a number plate, as cars and cameras compare it."""

import re
from hashlib import sha256
from zlib import crc32

LOOKALIKES = str.maketrans("OQIBSZÄÖÜ", "001852A0U")
"""Replaces each character that cameras confuse with another one."""

GREEK_TWINS = dict(zip("ΑΒΕΖΗΙΚΜΝΟΡΤΥΧ", "ABEZHIKMNOPTYX", strict=True))  # noqa: RUF001
CYRILLIC_TWINS = dict(zip("АВЕІЈКМНОРЅСТУХ", "ABEIJKMHOPSCTYX", strict=True))  # noqa: RUF001
"""The capitals of other alphabets that look like Latin ones, and those twins."""

_TO_LATIN = str.maketrans(GREEK_TWINS | CYRILLIC_TWINS)
_FROM_LATIN = [
    str.maketrans({latin: own for own, latin in twins.items()})
    for twins in (GREEK_TWINS, CYRILLIC_TWINS)
]

LENGTHS = range(3, 17)
"""The numbers of letters and digits that a plate can have. Shorter texts are mostly parts of a
plate, and would resemble too many others."""

PLATE_HASH_SIZE = 16

HIDDEN = "***"
"""Stands for a plate in a text. No plate is shorter, so a text keeps within its limit."""


def plate_letters(text: str) -> str:
    """Return a plate's letters and digits; empty if the text cannot be a plate."""
    letters = "".join(filter(str.isalnum, text)).upper().translate(LOOKALIKES)
    return letters if len(letters) in LENGTHS else ""


def in_latin(text: str) -> str:
    """Return a camera's text with the Latin twins of its Greek and Cyrillic letters.

    Only sellers apply this: the checksums and hashes that cars send are fixed by the protocol.
    """
    return text.upper().translate(_TO_LATIN)


def spellings(text: str) -> set[str]:
    """Return the ways in which a car's owner may have typed the plate that a camera has read."""
    latin = in_latin(text)
    return {text, latin, *(latin.translate(table) for table in _FROM_LATIN)}


def hide_plate(text: str, plate: str) -> str:
    """Return a text in which a plate is replaced, in any case and with any spaces or dashes."""
    if not (letters := plate_letters(in_latin(plate))):
        return text
    # One character for each of the text's, so that positions stay the same.
    folded = "".join(in_latin(each).translate(LOOKALIKES)[0] for each in text)
    for found in reversed([*re.finditer(r"[\W_]*".join(letters), folded)]):
        text = text[: found.start()] + HIDDEN + text[found.end() :]
    return text


def plate_checksum(text: str) -> int:
    """Return one byte made from a plate, for barriers that compare no `barrier_hash`."""
    return crc32(plate_letters(text).encode()) % 256


def plate_hash(text: str, *, payer: bytes, at_us: int) -> bytes:
    """Return the hash by which a gantry finds a payer's plate. It differs for each crossing."""
    words = f"tangleway plate 1 {payer.hex()} {at_us} {plate_letters(text)}"
    return sha256(words.encode()).digest()[:PLATE_HASH_SIZE]


def barrier_hash(text: str, *, seller: str) -> bytes:
    """Return the hash by which a barrier recognises a plate. It differs for each seller's name."""
    words = f"tangleway barrier 1 {seller} {plate_letters(text)}"
    return sha256(words.encode()).digest()[:PLATE_HASH_SIZE]
