"""Amounts of tokens: integers in base units inside the program, decimal text outside.

Amounts are never floats: text is read and written digit by digit.
"""

import re

from ledger_core.errors import AmountError
from ledger_core.record_form import as_integer

TOKEN = 1_000_000
"""One token. [base units]"""

SUPPLY_MAX = 10**15
"""The largest supply of a ledger; int64 sums over a batch cannot overflow. [base units]"""

DECIMALS = 6
"""Decimal places of a token amount: TOKEN == 10 ** DECIMALS."""

_AMOUNT = re.compile(r"([0-9]{1,10})(?:\.([0-9]{1,6}))?")

assert TOKEN == 10**DECIMALS


def parse_amount(text: str) -> int:
    """Read an amount of tokens from text, for example ``1.25``.

    Args:
        text: Decimal digits, with at most six behind a point; no sign, no exponent, no separators.

    Returns:
        The amount. [base units]

    Raises:
        AmountError: When the text is not such a number, or the amount exceeds `SUPPLY_MAX`.

    >>> parse_amount("1.25")
    1250000
    """
    if not isinstance(text, str):
        raise AmountError(
            f'An amount must be text, not {type(text).__name__}: write it like "1.25".'
        )
    match = _AMOUNT.fullmatch(text.strip())
    if match is None:
        raise AmountError(
            f"{text!r} is not an amount of tokens: write digits with at most six decimals, like"
            " 1.25."
        )
    whole, fraction = match.groups(default="")
    amount = int(whole) * TOKEN + int(fraction.ljust(DECIMALS, "0"))
    if amount > SUPPLY_MAX:
        raise AmountError(
            f"{text.strip()} tokens are more than a ledger can have: give at most"
            f" {format_amount(SUPPLY_MAX)}."
        )
    return amount


def format_amount(amount: int) -> str:
    """Return an amount as text, without unnecessary zeros.

    Args:
        amount: The amount; differences may be negative. [base units]

    >>> format_amount(1_250_000), format_amount(3_000_000), format_amount(-1)
    ('1.25', '3', '-0.000001')
    """
    amount = as_integer(amount, "amount", AmountError)
    whole, fraction = divmod(abs(amount), TOKEN)
    sign = "-" if amount < 0 else ""
    decimals = f"{fraction:0{DECIMALS}d}".rstrip("0")
    return f"{sign}{whole}.{decimals}" if decimals else f"{sign}{whole}"


def format_price(amount: int) -> str:
    """Return an amount as a price: with two decimals, or more if needed.

    Args:
        amount: The amount. [base units]

    >>> format_price(420_000), format_price(3_000_000), format_price(385_000)
    ('0.42', '3.00', '0.385')
    """
    whole, _, decimals = format_amount(amount).partition(".")
    return f"{whole}.{decimals:0<2}"
