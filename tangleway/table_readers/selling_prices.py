"""Reads the prices for selling energy, which may be in the same table as those for buying.

Their options are those of other prices with a prefix, such as `selling_unit`. An option without the
prefix is meant for the buying prices, but two files often come from one source. So it also applies
to selling, as far as it fits that table, and the table does not say otherwise.
"""

import re
from collections.abc import Mapping
from functools import partial
from itertools import combinations
from statistics import median

from msgspec.structs import replace

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.price_columns import CLOCK_COLUMN, PRICE_COLUMNS
from tangleway.table_readers.prices import EnergyPrices, read_prices
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.tables import TableOptions, TextTable

PREFIX = "selling_"

PRICE_OPTIONS = (*(each.name for each in (*PRICE_COLUMNS, CLOCK_COLUMN)), "series")

SELLING_OPTIONS = tuple(PREFIX + each for each in PRICE_OPTIONS)

# Selling prices within these multiples of the buying prices confirm that both have one unit.
SHARE_MIN = 1 / 8
SHARE_MAX = 3

SAME_PRICES = (
    "selling_prices are the same as prices, because one option chooses both: add --column"
    " selling_{}=NAME"
)

UNREAD_COLUMN = (
    "selling_prices are the same as prices, although their table also has {!r}: choose their column"
    " with --column selling_price=NAME"
)

SAME_UNIT = (
    "selling_prices have no unit, so that of prices applies: confirm or change it with --column"
    " selling_unit={}"
)


def read_selling_prices(
    table: str | TextTable,
    options: TableOptions,
    *,
    is_zoned: bool,
    buying: EnergyPrices | None,
) -> EnergyPrices:
    """Return the selling prices of a table.

    Args:
        buying: The buying prices, if they come from a table too.

    Raises:
        PastFileError: The table contains no prices, or is ambiguous.
    """
    given = options.columns
    own = {what: given[PREFIX + what] for what in PRICE_OPTIONS if PREFIX + what in given}
    shared = {what: given[what] for what in PRICE_OPTIONS if what in given and what not in own}
    currency = buying.currency if buying and buying.names_currency else ""
    read = partial(read_prices, table, is_zoned=is_zoned, currency=currency, side="selling")

    def attempt(columns: Mapping[str, str]) -> EnergyPrices | PastFileError:
        try:
            prices = read(replace(options, columns={**columns, **own}))
        except PastFileError as error:
            return PastFileError(_for_selling(str(error)))
        return replace(prices, notes=tuple(map(_for_selling, prices.notes)))

    def with_unit(columns: Mapping[str, str]) -> EnergyPrices | PastFileError:
        alone = attempt(columns)
        if not unit or (isinstance(alone, EnergyPrices) and not alone.guessed_unit):
            return alone
        found = attempt({**columns, "unit": unit})
        if isinstance(found, PastFileError):
            return found
        # Prices that fit a kilowatt-hour are too small for cents or megawatt-hours.
        if isinstance(alone, EnergyPrices) and alone.guessed_unit == "kWh":
            return found if found.per_kwh == alone.per_kwh else alone
        if buying is None or _are_alike(found, buying):
            return found
        return replace(found, notes=(*found.notes, SAME_UNIT.format(unit)))

    if buying is None:  # All options are meant for this table.
        return _best([attempt(shared)])

    unit = shared.pop("unit", "")
    sizes = range(len(shared), -1, -1)
    choices = (dict(each) for size in sizes for each in combinations(shared.items(), size))
    prices = _best([with_unit(columns) for columns in choices])
    is_same = (prices.column, prices.per_kwh) == (buying.column, buying.per_kwh)
    if is_same and (both := shared.keys() & {"price", "series"}):
        return replace(prices, notes=(*prices.notes, SAME_PRICES.format(max(both))))
    if is_same and prices.unread_columns and "price" not in own:
        unread = prices.unread_columns[0][:VALUE_LENGTH_MAX]
        return replace(prices, notes=(*prices.notes, UNREAD_COLUMN.format(unread)))
    return prices


def _are_alike(selling: EnergyPrices, buying: EnergyPrices) -> bool:
    sells, buys = (median(map(abs, each.per_kwh)) for each in (selling, buying))
    return buys * SHARE_MIN <= sells <= buys * SHARE_MAX


def _best(attempts: list[EnergyPrices | PastFileError]) -> EnergyPrices:
    """Return the first prices whose heading is about selling, else the first; or raise an error."""
    found = [each for each in attempts if isinstance(each, EnergyPrices)]
    if isinstance(last := attempts[-1], PastFileError) and not found:
        raise last
    return next((each for each in found if each.column in each.selling_columns), found[0])


def _for_selling(sentence: str) -> str:
    """Return a sentence about any table of prices as one about the selling prices."""
    return "selling_prices: " + re.sub(r"(?<=--column )(?=\w+=)", PREFIX, sentence)
