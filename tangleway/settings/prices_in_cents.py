"""Recognizes prices that were probably written in cents, such as 49 EUR for a kWh.

A class of settings names its prices with a property `priced_goods`, which returns the `Goods` of
each price by its key. A doubted price in settings is still accepted, but a site sells at no such
price from a file or a feed.
"""

import math
from collections.abc import Iterator
from enum import Enum
from typing import Any

import msgspec

from ledger_core import TOKEN, currency_in_use, format_amount
from tangleway.settings.shapes import fields_of

_BY_WORTH = {
    1: "BMD BSD CHF EUR FKP GBP GIP KYD PAB SHP USD",
    2: "ANG AUD AWG AZN BAM BBD BGN BND BZD CAD FJD NZD SGD",
    3: "GEL TOP WST XCD",
    5: "AED BRL BYN ILS MYR PEN PGK PLN QAR RON SAR TMT",
    10: "BOB CNY DKK GTQ HKD MAD MOP NOK SBD SEK SVC TJS TTD kr",
    15: "BWP ERN GHS MVR SCR",
    25: "CUP CZK HNL LSL MDL MXN NAD SLE STN SZL ZAR ZMW",
    45: "EGP MRU MUR NIO SRD THB TRY TWD UAH UYU",
    70: "AFN DOP GMD MKD MZN PHP",
    100: "ALL BTN CVE INR KGS RSD RUB",
    160: "BDT DZD ETB ISK JMD JPY KES NPR",
    250: "GYD LRD YER",
    400: "AMD HUF LKR PKR",
    600: "CRC KZT SDG SOS",
    1_000: "AOA CLP KPW",
    1_600: "ARS KRW MWK NGN",
    3_000: "CDF MMK TZS",
    5_000: "COP KHR MGA MNT SSP",
    15_000: "IDR SYP UZS",
    25_000: "LAK VND",
    100_000: "LBP",
}

PER_EURO = {code: units for units, codes in _BY_WORTH.items() for code in codes.split()}
"""Roughly how many units of a currency make a euro: enough to tell units from cents, and a kWh from
a MWh. `kr` is any Nordic crown. Currencies whose worth changes too fast are missing."""

CENTS_PER_UNIT = 100


class Goods(Enum):
    """What a price is for, and the highest one that is believed. [EUR]"""

    ENERGY = "a kWh", 5
    MARKET_ENERGY = "a kWh", 2
    """Without a charger: the usual price of a day at an exchange, or that of neighbours."""
    PARKING = "an hour's parking", 49
    HOUR = "an hour", 99
    """Idle time and overstay, which may cost a unit a minute."""
    TOLL = "a crossing", 99
    HEAVY_TOLL = "a crossing", 499
    """The toll of a dearer class: a truck pays some hundreds for a long tunnel."""

    def __init__(self, words: str, highest: int) -> None:
        self.words = words
        self._highest = highest

    def highest_in(self, code: str) -> float:
        """Return the highest price that is believed; infinite for a currency of unknown worth."""
        return self._highest * PER_EURO.get(code, math.inf)

    def probable_price(self, amount: int) -> str:
        """Return what an absurd price was meant to be, as text for a file; else an empty text."""
        highest = self.highest_in(currency_in_use().code or "EUR") * TOKEN
        if amount <= highest:
            return ""
        meant = amount // CENTS_PER_UNIT
        while meant > highest:
            meant //= 10
        whole, _, decimals = format_amount(meant).partition(".")
        is_ambiguous = len(decimals) == 3 and whole != "0"  # 2.505 may mean 2505.
        return f"{whole}.{decimals:0<{4 if is_ambiguous else 2}}"

    def warning(self, amount: int) -> str:
        """Return a warning if a price in the currency in use is absurd; else an empty text."""
        code = currency_in_use().code
        if not code or not (meant := self.probable_price(amount)):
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
