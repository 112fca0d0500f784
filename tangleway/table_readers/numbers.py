"""Reads numbers in the formats of people and spreadsheets, a whole column at a time.

A single `1,234` is ambiguous, but a column rarely is, because some of its values only fit one
format.
"""

import re
from collections import Counter
from collections.abc import Iterable

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.times import number_of, plain_cell

NOTHING = frozenset({"", "-", "na", "n/a", "nan", "null", "none", "nat", "#n/a", "?"})
"""Contents of cells without a value, in lower case."""

_CURRENCY_SIGN = r"(?:\$|[^\x00-\x7f\d\s])"
"""Pattern of a currency symbol, or of what remains of it after a wrong text encoding."""

_CURRENCY = rf"(?:{_CURRENCY_SIGN}{{1,3}}|[A-Z]{{3}}|[A-Z]{{1,2}}\$|[Kk]r\.?|Fr\.|Rs\.?|zł)"
"""Pattern of the currency before a price."""

_NUMBER = re.compile(
    rf"""{_CURRENCY}?\s*(?P<sign>[-+]?)\s*{_CURRENCY_SIGN}{{0,3}}\s*
    (?P<digits>\d[\d .,'\u00a0\u202f\u2019]*?)\s*
    (?:[eE](?P<exponent>[-+]?\d{{1,2}})|(?P<unit>{_CURRENCY_SIGN}\S*|[^\W\d_]\S*(?:\s?/\s?\S+)?))?""",
    re.VERBOSE,
)
"""Pattern of a number: currency, sign, digits and marks, exponent, and unit."""

_PLAIN = re.compile(r"([0-9]{1,15})(?:([.,])([0-9]{1,20}))?")
"""Pattern of the most common numbers. A cell that matches it needs no slower parsing."""

_DASHES = str.maketrans("\u2012\u2013\u2212", "---")
"""Dashes that are used as minus signs."""

_NO_CENTS = re.compile(r"(?<=\d)[.,]-{1,2}(?!\d)")
"""Pattern of the ending of a price without cents, such as `,-`."""

_NEUTRAL_SEPARATOR = re.compile(r"[ '\u2019]")
"""Pattern of characters that may separate thousands, whatever the decimal mark."""

_DIGITS_BY_MARK = {
    mark[-1]: re.compile(rf"(?:\d+|[1-9]\d{{0,2}}(?:{other}\d{{3}})+)(?:{mark}\d*)?")
    for mark, other in ((r"\.", ","), (",", r"\."))
}
"""Pattern of a number's digits for each decimal mark."""


def is_empty(text: str) -> bool:
    """Return whether a cell has no value."""
    return text.strip().lower() in NOTHING


def is_number(text: str) -> bool:
    """Return whether a cell may be a number, perhaps with a unit."""
    return _NUMBER.fullmatch(_with_sign_in_front(text)) is not None


def _with_sign_in_front(text: str) -> str:
    """Return a number's cell with its minus sign in front.

    Accountants write `(12.50)`, some back ends `12.50-`, and word processors use a dash. The dash
    in `12,-` is not a minus sign: it stands for zero cents.
    """
    plain = _NO_CENTS.sub("", plain_cell(text).translate(_DASHES))
    if plain[:1] == "(" and plain[-1:] == ")":
        return "-" + plain[1:-1].strip()
    return "-" + plain[:-1].strip() if len(plain) > 1 and plain[-1] == "-" else plain


def plain_number(value: float) -> str:
    """Return a number as text that cannot be misread.

    With three decimals, a point could also separate thousands, so a fourth one is added.

    >>> plain_number(1.234), plain_number(12.0), plain_number(7)
    ('1.2340', '12', '7')
    """
    if isinstance(value, int) or value.is_integer():
        return str(int(value))
    text = repr(value)
    return text + "0" if text[-4:-3] == "." else text


def likely_decimal(values: Iterable[str]) -> str:
    """Return the decimal mark of numbers that are too small for separators of thousands."""
    return "," if "," in "".join(values) else "."


class NumberColumn:
    """The number format of a column.

    Args:
        column: The column's name, for error messages.
        values: All values of the column, or enough to recognise the format.
        decimal: The decimal mark, if the values do not show it.

    Raises:
        PastFileError: The values are ambiguous.
    """

    def __init__(self, column: str, values: Iterable[str], *, decimal: str = "") -> None:
        votes: Counter[str] = Counter()
        ambiguous = ""
        self.unit = ""
        """The unit after the numbers; empty if there is none."""
        self.decimals = 0
        """Largest number of decimals."""
        for text, count in Counter(values).items():
            if plain := _PLAIN.fullmatch(text):
                _, mark, decimals = plain.groups("")
                if len(decimals) != 3:  # Only three digits can be thousands.
                    if mark:
                        votes[mark] += count
                        self.decimals = max(self.decimals, len(decimals))
                    continue
                digits = text
            elif match := _NUMBER.fullmatch(_with_sign_in_front(text)):
                self.unit = self.unit or (match["unit"] or "")
                digits = _NEUTRAL_SEPARATOR.sub("", match["digits"])
            else:
                continue

            marks = _possible_marks(digits)
            if len(marks) == 1:
                votes.update(dict.fromkeys(marks, count))
                self.decimals = max(self.decimals, len(digits.partition(*marks)[2]))
            elif marks and not ambiguous and ("." in digits or "," in digits):
                ambiguous = text.strip()

        if ambiguous and not votes and not decimal:
            raise PastFileError(
                f"column {column!r}: {ambiguous} can mean {re.sub('[.,]', '', ambiguous)} or"
                f" {ambiguous.replace(',', '.')}, and so can all others: add --decimal . or"
                " --decimal ,"
            )
        self.shown_decimal = votes.most_common(1)[0][0] if votes else ""
        """The decimal mark; empty if none of the values contains one."""
        if ambiguous:  # Its last three digits may be decimals.
            self.decimals = max(self.decimals, 3)
        # A few cells with another format are reported as missing.
        self._decimal = self.shown_decimal or decimal or "."
        self._thousands = "." if self._decimal == "," else ","

    def read(self, text: str) -> float | None:
        """Return the number in a cell, or None if there is none."""
        if _PLAIN.fullmatch(text) and self._thousands not in text:
            return float(text.replace(self._decimal, "."))
        match = _NUMBER.fullmatch(_with_sign_in_front(text))
        if match is None:
            return None
        digits = _NEUTRAL_SEPARATOR.sub("", match["digits"])
        if not _DIGITS_BY_MARK[self._decimal].fullmatch(digits):
            return None  # It has another format than its column.
        digits = digits.replace(self._thousands, "").replace(self._decimal, ".")
        number = number_of(f"{digits}e{match['exponent'] or 0}")
        if number is None:
            return None
        return -number if match["sign"] == "-" else number


def _possible_marks(digits: str) -> set[str]:
    """Return the possible decimal marks of a number."""
    return {mark for mark, pattern in _DIGITS_BY_MARK.items() if pattern.fullmatch(digits)}
