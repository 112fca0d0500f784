"""The ways in which lists and stations write the same badge."""

import re

from ledger_core import InputError

MANGLED = re.compile(
    r"\d+[.,]\d+E[+-]?\d+|\dE\+\d+|\d{3,}[.,]\d\d?|\w{6,}[.,]0"
    r"|\d{1,3}([ .,']\d{3})+[.,]00?|#+|#\w+[!?]|#N/?[AV]"
    r"|\d\d?([./])\d\d?\2(19|20)\d\d( .*)?|(19|20)\d\d-\d\d-\d\d( .*)?|\d\d?[-.] ?[A-Z]{2}[G-Z]",
    re.IGNORECASE,
)
"""Matches what a spreadsheet makes of an id: an exponent, decimals, an error or a date."""

_ROUNDED = re.compile(r"[1-9]\d{14}0{2,}")
"""Matches a number of which a spreadsheet may have kept only fifteen digits."""

_WHOLE_ID = re.compile(r"(?=.*\d)(VID:|0x)?(\w[:-]?){7,}", re.IGNORECASE)


def badges_in(cell: str) -> list[str]:
    """Return the badges in a cell of a list, as they are written.

    >>> badges_in("04AABB01, 04AABB02"), badges_in("04 AA BB 01")
    (['04AABB01', '04AABB02'], ['04 AA BB 01'])
    """
    parts = [each.strip() for each in re.split(r"[,;/|&+]| (?:and|und|or|oder) ", cell)]
    parts = list(filter(None, parts))
    are_ids = all(_WHOLE_ID.fullmatch(each.replace(" ", "")) for each in parts)
    return parts if parts and are_ids else [cell]


def listed_badge(text: str, doubts: list[str]) -> str:
    """Return the `plain_badge` in a list, and add a sentence to `doubts` if it looks odd.

    Raises:
        InputError: No card has it.
    """
    advice = "format the column as text, and enter the badge again"
    if MANGLED.fullmatch(text):
        raise InputError(f"the spreadsheet has turned the badge into a number or a date: {advice}")
    if not (badge := plain_badge(text)):
        raise InputError("the badge is missing: copy it from tangleway site show")
    if _ROUNDED.fullmatch(text):
        doubts.append(f"the spreadsheet may have rounded the badge: if it does not work, {advice}")
    elif " " in text and any(map(_WHOLE_ID.fullmatch, text.split())):
        doubts.append("the whole cell counts as one badge: keep only the id, or put commas between")
    return badge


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
    return "".join(filter(str.isalnum, text.upper())).removeprefix("VID").removeprefix("0X")
