"""The text of a number plate, as cars and cameras compare it."""

from hashlib import sha256
from zlib import crc32

LOOKALIKES = str.maketrans("OQIBSZÄÖÜ", "001852A0U")
"""Replaces each character that cameras confuse with another one."""

LENGTHS = range(3, 17)
"""The numbers of letters and digits that a plate can have. Shorter texts are mostly parts of a
plate, and would resemble too many others."""

PLATE_HASH_SIZE = 16


def plate_letters(text: str) -> str:
    """Return a plate's letters and digits; empty if the text cannot be a plate."""
    letters = "".join(filter(str.isalnum, text)).upper().translate(LOOKALIKES)
    return letters if len(letters) in LENGTHS else ""


def plate_checksum(text: str) -> int:
    """Return one byte that tells the cars of a queue apart, but identifies none of them."""
    return crc32(plate_letters(text).encode()) % 256


def plate_hash(text: str, *, payer: bytes, at_us: int) -> bytes:
    """Return the hash by which a gantry finds a payer's plate. It differs for each crossing."""
    words = f"tangleway plate 1 {payer.hex()} {at_us} {plate_letters(text)}"
    return sha256(words.encode()).digest()[:PLATE_HASH_SIZE]
