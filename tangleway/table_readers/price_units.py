"""Finds the unit of energy prices: euros per megawatt-hour, cents or pence per kilowatt-hour."""

import math
import re
from collections.abc import Sequence
from statistics import median

import msgspec

from tangleway.settings.prices_in_cents import PER_EURO
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.numbers import NumberColumn, is_empty
from tangleway.table_readers.price_columns import PRICE_COLUMNS
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.tables import TableOptions, TextTable
from tangleway.table_readers.units import (
    WHOLE_UNITS,
    MoneyUnit,
    is_price_unit,
    is_whole_money,
    money_unit,
)
from tangleway.table_readers.words import NAME_LENGTH_MAX, words_of

PER_KWH_BELOW = 1.0
"""If three quarters of a file's prices are below this and no unit is given, they are taken as
prices per kilowatt-hour. [EUR]"""

SPIKE_BELOW = 5.0
"""The other prices of such a file must be below this. Prices per megawatt-hour are higher in some
hours, even on a day on which most are near zero. [EUR]"""

PER_MWH_FROM = 10.0
"""If any price in a file is higher than this and no unit is given, the prices are taken as prices
per megawatt-hour. This is right even for currencies whose units are worth little."""

TAXES = frozenset({"vat", "mwst", "tva", "iva", "btw", "moms"})
"""Words for taxes in a column's name. They show that the prices are for consumers, who pay for
kilowatt-hours, often in cents."""

_BEFORE_KWH = re.compile(r"(?:^|[(\[]|\bin )\s?([^\s()\[\]/]+?)\.? ?(?:/|\bper\b) ?(?i:kwh)")
"""Matches what stands in the place of money, as in `(senti/kWh)`."""

_LAST_BEFORE_KWH = re.compile(r"([^\s()\[\]/_]+?)\.? ?/ ?(?i:kwh)")
"""Matches a word that may stand for money, or may only describe the price: `Price senti/kWh`."""

_FRACTION = re.compile(r"([^\s()\[\]/]+) ?(?:/|\b(?:per|pro)\b) ?([^()\[\]/,;]+)")
"""Matches the two sides of a unit such as `EUR/100 kWh`."""

_MONEY_OF_KWH = re.compile(r"(?:^|[(\[])([^()\[\]/]*)/ ?(?i:kwh)")
"""Matches all that stands for money, as in `Price (EUR senti/kWh)`."""

TAX_REMARKS = frozenset({"net", "netto", "gross", "brutto", "incl", "inkl", "excl", "exkl", "in"})
"""Words beside a currency that are no unit."""

RUPIAH_FROM = 200
"""Where the place's currency is unknown, higher prices in `Rp` are rupiah, and not Rappen."""

_PER_ENERGY = re.compile(r"[km]w[ht]?|(kilo|mega)wat\w*|unit")
"""Matches what a price may be for. Many leave out the hour or write it in their own language, as in
`kWt` and `kilowattuur`. A British unit is a kilowatt-hour."""


class PriceUnit(msgspec.Struct, frozen=True):
    """The unit of a price column."""

    factor: float
    """Factor that converts the column's numbers to the price of a kilowatt-hour."""
    currency: str
    """The currency; empty if unknown."""
    notes: tuple[str, ...] = ()
    """Assumptions that were made."""
    guessed: str = ""
    """`kWh` or `MWh` if only the size of the prices shows the unit."""


def price_unit(
    sheet: TextTable,
    positions: dict[str, int],
    values: Sequence[float],
    *,
    user_unit: str = "",
    own_currency: str = "",
) -> PriceUnit:
    """Return the unit of a price column, from its name, another column, or surrounding text.

    Args:
        positions: Positions of its columns, by purpose.
        user_unit: The unit given by the user, such as `ct/kWh`.
        own_currency: The currency of the place, if known.

    Raises:
        PastFileError: The unit is unknown.
    """
    name = sheet.header[positions["price"]]
    texts = [
        user_unit,
        name,
        *(
            _first_value(sheet, positions[what])
            for what in ("unit", "price_currency")
            if what in positions
        ),
    ]
    texts.append(_first_value(sheet, positions["price"]))
    words = [words_of(text) for text in texts]
    about = words_of(sheet.about)
    middle = median(map(abs, values or (0.0,)))
    own = own_currency or ("IDR" if middle >= RUPIAH_FROM else "")
    units = (money_unit(each, own) for each in (*words, about))
    money = next((unit for unit in units if unit.currency), MoneyUnit())
    # The text around a table may also name amounts of energy, which say nothing about prices.
    per_unit_words = tuple(word for word in about if word.startswith("per"))
    energy = next(filter(None, map(_energy_unit, (*words, per_unit_words))), "")
    _check_energy_unit(name, texts)
    # An unknown word may mean cents, so only the size of the prices can show the unit.
    pattern = _LAST_BEFORE_KWH if middle >= PER_KWH_BELOW else _BEFORE_KWH
    unknowns = (
        _unknown_money(text, _BEFORE_KWH) or _unknown_money(text, pattern) for text in texts
    )
    is_settled = money.currency or is_price_unit(user_unit)
    unknown = "" if is_settled else next(filter(None, unknowns), "")
    # Beside a currency, it is mostly a remark such as `spot`, unless the prices are too high.
    is_high = middle >= PER_KWH_BELOW * PER_EURO.get(money.currency, math.inf)
    if is_high and money.factor == 1 and not user_unit:
        unknown = next(filter(None, map(_unknown_beside_currency, texts)), "")
    if (
        energy and not unknown
    ) or money.factor < 1:  # A price in cents is never for a megawatt-hour.
        return PriceUnit(money.factor / (1_000 if energy == "mwh" else 1), money.currency)

    # The unit is unknown, but the size of the prices may show it.
    sizes = sorted(abs(each) / PER_EURO.get(money.currency, 1) for each in values) or [0.0]
    usual = sizes[-1 - len(sizes) // 4]
    highest = sizes[-1]
    if usual < PER_KWH_BELOW and highest < SPIKE_BELOW:
        note = "the prices have no unit; assuming kilowatt-hour"
        return PriceUnit(1.0, money.currency, (note,), guessed="kWh")
    if unknown:
        raise PastFileError(
            f"column {name!r} has no unit that is known, and {unknown!r} may mean cents: add it, as"
            " in --column unit=ct/kWh"
        )
    is_taxed = bool(TAXES & set(words_of(name)))
    if is_taxed or (not money.currency and highest < PER_MWH_FROM):
        raise PastFileError(
            f"column {name!r} has no unit: add it, as in --column unit=ct/kWh, or call the"
            " column 'Price (EUR/MWh)'"
        )
    note = "the prices have no unit; assuming megawatt-hour"
    return PriceUnit(1e-3, money.currency, (note,), guessed="MWh")


def price_numbers(
    sheet: TextTable, positions: dict[str, int], options: TableOptions, *, own_currency: str
) -> NumberColumn:
    """Return the number format of prices; if it is ambiguous, the one with realistic prices.

    Raises:
        PastFileError: Both decimal marks give realistic prices.
    """
    column = positions["price"]
    name = sheet.header[column]
    try:
        return NumberColumn(name, sheet.cells(column), decimal=options.decimal)
    except PastFileError:
        fits = []
        for mark in ".,":
            number = NumberColumn(name, sheet.cells(column), decimal=mark)
            values = [value for cell in sheet.cells(column) if (value := number.read(cell))]
            unit = price_unit(
                sheet,
                positions,
                values,
                user_unit=options.columns.get("unit", ""),
                own_currency=own_currency or "CHF",  # Here, no size can show what `Rp` means.
            )
            usual = (
                median(map(abs, values or (0.0,))) * unit.factor / PER_EURO.get(unit.currency, 1)
            )
            fits += [number] if usual < PER_KWH_BELOW else []
        if len(fits) == 1:
            return fits[0]
        raise


def _check_energy_unit(name: str, texts: Sequence[str]) -> None:
    """Refuse prices for another amount than a kWh or a MWh; the first text that states one counts.

    Raises:
        PastFileError: They are for another amount.
    """
    for text in texts:
        if not {"perkwh", "permwh"}.isdisjoint(words_of(text)):
            return
        for money, amount in _FRACTION.findall(text[:NAME_LENGTH_MAX]):
            words = words_of(amount)
            is_price = money_unit((*words_of(money), "per")).currency and words
            if is_price and not _PER_ENERGY.fullmatch(words[0]) and not money_unit(words).currency:
                raise PastFileError(
                    f"column {name!r} has prices for {amount.strip()[:VALUE_LENGTH_MAX]!r}, which"
                    " is not understood: convert them to prices for a kWh or a MWh, and write"
                    " that unit into the heading"
                )


def _unknown_money(text: str, pattern: re.Pattern[str]) -> str:
    """Return the word in the place of a unit's money, if it is no word for prices."""
    words = (each for each in pattern.findall(text[:NAME_LENGTH_MAX]) if _may_be_cents(each))
    return next((each for each in words if PRICE_COLUMNS[1].rank(each) is None), "")


def _may_be_cents(word: str) -> bool:
    is_number = word.replace(",", "").replace(".", "").isdigit()
    return not (is_number or is_whole_money(word) or word.lower() in TAXES | TAX_REMARKS)


def _unknown_beside_currency(text: str) -> str:
    """Return a word of a unit's money that is neither a currency nor about prices or taxes."""
    words = (word for part in _MONEY_OF_KWH.findall(text) for word in words_of(part))
    others = (each for each in words if each.isalpha() and not money_unit((each,)).currency)
    unknown = (each for each in others if each not in TAXES | TAX_REMARKS | WHOLE_UNITS)
    return next((each for each in unknown if PRICE_COLUMNS[1].rank(each) is None), "")


def _first_value(sheet: TextTable, column: int) -> str:
    return next((cell for cell in sheet.cells(column) if not is_empty(cell)), "")


def _energy_unit(words: Sequence[str]) -> str:
    return next((unit for word in words for unit in ("mwh", "kwh") if unit in word), "")
