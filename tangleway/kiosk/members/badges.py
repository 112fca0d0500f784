"""The ways in which lists and stations write the same badge."""

import re


def plain_badge(text: str) -> str:
    """Return an id without what differs between spellings; empty if the text has none.

    >>> plain_badge("VID:0A1B2C3D4E5F"), plain_badge("0a:1b:2c:3d:4e:5f"), plain_badge("0000")
    ('A1B2C3D4E5F', 'A1B2C3D4E5F', '0')
    """
    letters = _letters(text)
    return letters.lstrip("0") or letters[:1]


def other_notations(text: str) -> list[str]:
    """Return an id with its bytes reversed, and as a decimal or hexadecimal number.

    Each of them could also be another card, so they are only hints.
    """
    letters = _letters(text)
    found = list[str]()
    if not re.fullmatch("[0-9A-F]{1,36}", letters):
        return []
    for digits in [letters, *([f"{int(letters):X}"] if letters.isdecimal() else [])]:
        uid = bytes.fromhex(digits.zfill(len(digits) + len(digits) % 2))
        for number in (int.from_bytes(uid, "big"), int.from_bytes(uid, "little")):
            found += [f"{number:X}", str(number)]
    return found


def _letters(text: str) -> str:
    return "".join(filter(str.isalnum, text.upper())).removeprefix("VID")
