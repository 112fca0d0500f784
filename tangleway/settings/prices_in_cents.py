"""Recognizes prices that were probably written in cents, such as 49 EUR for a kWh.

A class of settings names its prices with a property `priced_goods`, which returns the `Goods` of
each price by its key. A doubted price is still accepted.
"""

from collections.abc import Iterator
from enum import Enum
from typing import Any

import msgspec

from ledger_core import TOKEN, currency_in_use, format_amount
from tangleway.settings.shapes import fields_of

CURRENCIES = frozenset({"CHF", "EUR", "GBP", "USD"})
"""The currencies whose units are worth about the same, so that one set of bounds fits them."""

CENTS_PER_UNIT = 100


class Goods(Enum):
    """What a price is for, and the highest one that is believed. [units of the currency]"""

    ENERGY = "a kWh", 5
    PARKING = "an hour's parking", 49
    HOUR = "an hour", 99
    """Idle time and overstay, which may cost a unit a minute."""
    TOLL = "a crossing", 99
    HEAVY_TOLL = "a crossing", 499
    """The toll of a dearer class: a truck pays some hundreds for a long tunnel."""

    def __init__(self, words: str, highest: int) -> None:
        self.words = words
        self.highest = highest * TOKEN

    def probable_price(self, amount: int) -> str:
        """Return what an absurd price was meant to be, as text for a file; else an empty text."""
        if amount <= self.highest:
            return ""
        meant = amount // CENTS_PER_UNIT
        while meant > self.highest:
            meant //= 10
        whole, _, decimals = format_amount(meant).partition(".")
        is_ambiguous = len(decimals) == 3 and whole != "0"  # 2.505 may mean 2505.
        return f"{whole}.{decimals:0<{4 if is_ambiguous else 2}}"

    def warning(self, amount: int) -> str:
        """Return a warning if a price in the currency in use is absurd; else an empty text."""
        code = currency_in_use().code
        if code not in CURRENCIES or not (meant := self.probable_price(amount)):
            return ""
        price = f"{format_amount(amount)} {code} for {self.words}"
        return f'{price} is probably meant in cents: write "{meant}"'


def goods_in(value: Any, path: str = "") -> Iterator[tuple[str, Goods]]:  # noqa: ANN401
    """Yield the key of each price in some settings, and what it is for."""
    if isinstance(value, msgspec.Struct):
        prefix = f"{path}." if path else ""
        for key, goods in getattr(value, "priced_goods", {}).items():
            yield prefix + key, goods
        for field in fields_of(type(value)):
            yield from goods_in(getattr(value, field.name), prefix + field.encode_name)
    elif isinstance(value, list | tuple):
        for index, item in enumerate(value):
            yield from goods_in(item, f"{path}[{index}]")
