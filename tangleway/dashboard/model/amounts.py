"""Formats amounts and quantities for people, using integers only."""

from threading import Event

from ledger_core import currency_in_use
from tangleway.negotiation import count as count, quantity as quantity

TOKEN = 1_000_000
"""Number of base units in a token. This is a copy of the ledger's constant, because importing the
ledger would delay the dashboard's start. A test checks that both are equal."""

DIGITS = 2
"""Decimals of an amount in a table; detail pages show all."""

SMALL_PRICE = TOKEN // 10
"""Lower prices, for example for a minute of parking, are shown with more decimals. [base units]"""

_TOKENS_HIDDEN = Event()


def hide_tokens(is_hidden: bool) -> None:
    """Leave out the unit "tokens" while no source has said that the network has no currency."""
    (_TOKENS_HIDDEN.set if is_hidden else _TOKENS_HIDDEN.clear)()


def money_unit() -> str:
    """Return the unit of sums, such as `€`; empty while it is unknown."""
    currency = currency_in_use()
    return currency.unit if currency or not _TOKENS_HIDDEN.is_set() else ""


def tokens(amount: int, *, digits: int = DIGITS, group: str = " ") -> str:
    """Return an amount of tokens, rounded, such as `12 017.40`.

    Args:
        amount: The amount. [base units]
        digits: Number of decimals, 0 to 6.
        group: Separator between groups of three digits.
    """
    sign = "-" if amount < 0 else ""
    size = abs(amount)
    unit = TOKEN // 10**digits
    rounded, fraction = divmod((size + unit // 2) // unit * unit, TOKEN)
    text = f"{rounded:,}".replace(",", group)
    if not digits:
        return f"{sign}{text}"
    return f"{sign}{text}.{fraction * 10**digits // TOKEN:0{digits}}"


def money(amount: int) -> str:
    """Return an amount with its unit, such as `12.40 tokens` or `12.40 €`. [base units]"""
    return f"{tokens(amount)} {money_unit()}".rstrip()


def money_in_sentence(amount: int) -> str:
    """Return an amount where the word "tokens" is not needed: `12.40`, or `12.40 €`."""
    return money(amount) if currency_in_use() else tokens(amount)


def exact(amount: int) -> str:
    """Return an amount as text with all its decimals, at least two.

    So users can calculate with it. In a currency, it has at most four.

    Args:
        amount: The amount. [base units]
    """
    units, _, decimals = tokens(amount, digits=4 if currency_in_use() else 6).partition(".")
    return f"{units}.{decimals.rstrip('0'):0<2}"


def price(amount: int) -> str:
    """Return a price in tokens, such as `0.37`, or `0.042` if it is small.

    Args:
        amount: The price. [base units]
    """
    if currency_in_use():
        return exact(amount)
    return tokens(amount, digits=DIGITS if amount >= SMALL_PRICE or not amount else DIGITS + 1)
