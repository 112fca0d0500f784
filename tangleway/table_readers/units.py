"""Names of units of energy and money in columns and cells."""

import re
import unicodedata
from collections.abc import Sequence

import msgspec

from tangleway.table_readers.words import words_of

WH = {"wh": 1.0, "kwh": 1e3, "mwh": 1e6, "mj": 1e6 / 3600}
"""Values of energy units by their names. [Wh]"""

CODES = """
    eur usd gbp chf sek nok dkk isk pln czk huf ron bgn rsd uah try cad aud nzd jpy cny krw inr brl
    mxn clp zar ils aed sar sgd hkd thb myr idr php vnd
"""
CURRENCIES = frozenset(CODES.split())
"""Currency codes from ISO 4217 that are not also words in columns' names."""

_SIGNS = {
    "€": "EUR", "euro": "EUR", "euros": "EUR", "£": "GBP", "pound": "GBP", "pounds": "GBP",
    "$": "USD", "dollar": "USD", "dollars": "USD", "¥": "JPY", "zl": "PLN", "kc": "CZK",
    "ft": "HUF", "tokens": "tokens", "lei": "RON", "kr": "kr", "kronor": "SEK", "kroner": "kr",
    "rupiah": "IDR",
}  # fmt: skip
"""The currency for each symbol or name."""

_HUNDREDTHS = {
    "ct": "EUR", "cts": "EUR", "cent": "EUR", "cents": "EUR", "centimes": "EUR",
    "centesimi": "EUR", "centimos": "EUR", "centimo": "EUR", "snt": "EUR", "¢": "USD",
    "pence": "GBP", "penny": "GBP", "gbx": "GBP", "ore": "kr", "grosz": "PLN", "groszy": "PLN",
    "gr": "PLN", "rappen": "CHF", "rp": "CHF", "halere": "CZK", "p": "GBP", "c": "EUR",
    "centime": "EUR", "centesimo": "EUR", "centavos": "EUR", "senti": "EUR", "sent": "EUR",
    "sentti": "EUR", "senttia": "EUR", "centi": "EUR", "centai": "EUR", "centov": "EUR",
    "centen": "EUR", "eurocent": "EUR", "eurocents": "EUR", "eurct": "EUR", "ceur": "EUR",
    "eurc": "EUR", "hal": "CZK", "filler": "HUF", "bani": "RON", "grosze": "PLN", "oere": "kr",
    "centu": "EUR", "centy": "EUR", "centow": "EUR", "centa": "EUR", "centas": "EUR",
}  # fmt: skip
"""The currency for each name of a hundredth, such as `cent`. Three currencies have an öre; `kr`
stands for any of them."""

_SHORT = frozenset({"p", "c", "gr", "rp", "sent", "hal", "filler"})
"""Words that mean money only in front of a unit of energy, as in `p/kWh` and `c€/kWh`."""

WHOLE_UNITS = frozenset({"fr", "sfr", "francs", "franken", "rs", "token", "r", "rm"})
"""Words for money that are no hundredths, although they do not show the currency."""


class MoneyUnit(msgspec.Struct, frozen=True):
    """The unit of an amount."""

    currency: str = ""
    """The currency code; empty if unknown."""
    factor: float = 1.0
    """The unit's value in the currency, for example 0.01 for cents."""


def money_unit(words: Sequence[str], own: str = "") -> MoneyUnit:
    """Return the unit in a name such as `ct/kWh` or `Kosten (NOK)`.

    >>> money_unit(("preis", "ct", "perkwh")), money_unit(("cost", "nok"))
    (MoneyUnit(currency='EUR', factor=0.01), MoneyUnit(currency='NOK', factor=1.0))

    Args:
        own: The currency of the place, if known. It tells the rupiah's `Rp` from Swiss Rappen.
    """
    if "idr" in words or "rupiah" in words or (own == "IDR" and "chf" not in words):
        words = ["idr" if word == "rp" else word for word in words]
    others = [word for word in words if word not in _SIGNS and word not in CURRENCIES]
    followed = zip(others, (*others[1:], ""), strict=False)
    hundredth = next(
        (
            _HUNDREDTHS[word]
            for word, after in followed
            if word in _HUNDREDTHS and (word not in _SHORT or after.startswith("per"))
        ),
        "",
    )
    code = next((word.upper() for word in words if word in CURRENCIES), "")
    sign = next((_SIGNS[word] for word in words if word in _SIGNS), "")
    if hundredth == "EUR" and sign:  # Dollars have cents, too.
        hundredth = sign
    return MoneyUnit(code or hundredth or sign, 0.01 if hundredth else 1.0)


def is_whole_money(text: str) -> bool:
    """Return whether a word that `money_unit` does not know is surely no hundredth, like `KES`."""
    is_sign = len(text) == 1 and unicodedata.category(text) == "Sc"
    return (
        is_sign or text.lower().rstrip(".") in WHOLE_UNITS or bool(re.fullmatch("[A-Z]{3}", text))
    )


def is_price_unit(text: str) -> bool:
    """Return whether a text names both money and energy, like `ct/kWh` or `KES/MWh`."""
    words = words_of(text)
    has_money = money_unit(words).currency or re.match(r"[A-Z]{3}\b", text)
    return bool(has_money) and not {"perkwh", "permwh"}.isdisjoint(words)


def is_same_currency(one: str, other: str) -> bool:
    """Return whether two currencies may be the same; `kr` is used in three countries."""
    crowns = {"SEK", "NOK", "DKK", "kr"}
    return one == other or ("kr" in {one, other} and {one, other} <= crowns)
