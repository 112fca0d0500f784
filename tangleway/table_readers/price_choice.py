"""Chooses columns if a table has the same prices for several time zones or currencies.

A replay also chooses between the prices for buying and those for selling.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import islice
from typing import Literal

from tangleway.table_readers.columns import (
    SAMPLE,
    FoundColumns,
    WantedColumn,
    find_columns,
    matches_patterns,
)
from tangleway.table_readers.numbers import NumberColumn, is_empty, is_number
from tangleway.table_readers.price_columns import PRICE_COLUMNS, TIME_COLUMN, first_time
from tangleway.table_readers.price_units import price_unit
from tangleway.table_readers.stated_zones import named_zone
from tangleway.table_readers.tables import TableOptions, TextTable
from tangleway.table_readers.times import is_time
from tangleway.table_readers.units import CURRENCIES, is_same_currency, money_unit
from tangleway.table_readers.words import words_of

PREFERRED = "EUR"
"""The preferred currency if there are several, and the wanted one is not among them."""

Side = Literal["buying", "selling"]

BUYING = """
    import, =buy, buying, bought, purchas, *bezug, *einkauf, achat, compra, acquist, inkoop, afname,
    =kop, =kjop, =kob
"""
SELLING = """
    export, =sell, selling, =sold, =sale, =sales, =feed =in, feedin, =fit, outgoing, inject,
    =v =2 =g, discharg, *einspeis, *verkauf, *vergutung, =vente, revente, =venta, vendit, excedent,
    verkoop, teruglever, =salj, =salg
"""
AMOUNTS = "volume, capacit, =kw, =mw, =kwh, =mwh, =gwh"
"""Words of columns with energy or power. A price's unit is one word, such as `perkwh`."""


def price_columns(
    sheet: TextTable,
    options: TableOptions,
    *,
    is_zoned: bool,
    currency: str,
    side: Side | None = None,
) -> dict[str, int]:
    """Return the columns with times and prices.

    Args:
        options: The user's options for the file.
        is_zoned: Whether to prefer times in UTC, if there are both.
        currency: The wanted currency, unless the user's unit names one.
        side: The prices to prefer if the table has both.

    Raises:
        PastFileError: Some columns are missing or ambiguous.
    """
    named = {what: name for what, name in options.columns.items() if what != "series"}
    if named.get("unit", "") not in {"", *sheet.header}:
        del named["unit"]  # It is the unit itself, not a column.
    unwanted = set() if "time" in named else _columns_of_other_clocks(sheet, is_zoned=is_zoned)
    currency = money_unit(words_of(options.columns.get("unit", ""))).currency or currency
    if "price" not in named:
        unwanted |= _columns_of_other_currencies(sheet, currency)
        unwanted |= _columns_of_other_side(sheet, side) if side else set()
    header = ["" if column in unwanted else name for column, name in enumerate(sheet.header)]

    found = find_columns(sheet.with_rows(sheet.rows, header=header), PRICE_COLUMNS, named)
    # Times and prices are also recognised by their contents, the other two columns are not.
    find_by_content(sheet, found, PRICE_COLUMNS[:2], unwanted=unwanted)

    # If the unit is unknown as well, the user is asked for both at once.
    if price := found.unclear.get("price"):
        positions = found.positions | {"price": price[0]}
        user_unit = options.columns.get("unit", "")
        cells = tuple(islice(sheet.cells(price[0]), SAMPLE))
        number = NumberColumn(header[price[0]], cells, decimal=options.decimal or ".")
        values = [value for cell in cells if (value := number.read(cell)) is not None]
        found.questions.try_to(lambda: price_unit(sheet, positions, values, user_unit=user_unit))
    found.questions.check()
    return found.positions


def find_by_content(
    sheet: TextTable,
    found: FoundColumns,
    wanted: Sequence[WantedColumn],
    *,
    unwanted: Collection[int] = (),
) -> None:
    """Add the only column of times and the only one of numbers, if no heading has named them.

    Args:
        wanted: The column of times, and the column of values.
    """
    for column, holds in zip(wanted, (_is_time, _is_price), strict=True):
        if column.name not in found.positions.keys() | found.unclear.keys():
            unused = set(range(len(sheet.header))) - {*unwanted, *found.positions.values()}
            matches = [position for position in unused if _mostly_has(sheet, position, holds)]
            if len(matches) == 1:
                found.positions[column.name] = matches[0]
            else:
                found.questions.miss(column.name, column.about)


def _is_time(text: str) -> bool:
    return is_time(first_time(text))


def _is_price(text: str) -> bool:
    return is_number(text) and not is_time(text)


def _mostly_has(sheet: TextTable, column: int, test: Callable[[str], bool]) -> bool:
    """Return whether most cells of a column pass a test."""
    cells = [cell for cell in islice(sheet.cells(column), SAMPLE) if not is_empty(cell)]
    return sum(map(test, cells)) * 2 > len(cells)


def _columns_of_other_clocks(sheet: TextTable, *, is_zoned: bool) -> set[int]:
    """Return the time columns to ignore if some are in UTC and others are not.

    Args:
        is_zoned: Whether to use the columns in UTC.
    """
    times = {
        column: named_zone(name) == "UTC"
        for column, name in enumerate(sheet.header)
        if TIME_COLUMN.rank(name) is not None and _mostly_has(sheet, column, _is_time)
    }
    if len(set(times.values())) < 2:
        return set()
    return {column for column, is_utc in times.items() if is_utc != is_zoned}


def possible_prices(sheet: TextTable) -> Iterator[int]:
    """Yield the columns of numbers whose headings do not rule out prices."""
    for column, name in enumerate(sheet.header):
        if _may_name_prices(name) and _mostly_has(sheet, column, _is_price):
            yield column


def columns_by_side(sheet: TextTable) -> dict[Side, set[int]]:
    """Return the columns whose headings and numbers suggest prices for buying, and for selling."""
    sides: dict[Side, set[int]] = {"buying": set(), "selling": set()}
    price = PRICE_COLUMNS[1]
    for column in possible_prices(sheet):
        name = sheet.header[column]
        if matches_patterns(name, SELLING):
            sides["selling"].add(column)
        elif matches_patterns(name, BUYING) or price.rank(name) is not None:
            sides["buying"].add(column)
    return sides


def empty_column_of(sheet: TextTable, side: Side, *, used: int) -> str:
    """Return the heading of a side's column without prices, if another side's column is used."""
    is_selling = side == "selling"
    if matches_patterns(sheet.header[used], SELLING) == is_selling:
        return ""
    for column, name in enumerate(sheet.header):
        if matches_patterns(name, SELLING):
            is_of_side = is_selling
        else:
            is_price = matches_patterns(name, BUYING) or PRICE_COLUMNS[1].rank(name) is not None
            is_of_side = is_price and not is_selling
        if is_of_side and _may_name_prices(name) and not _has_number(sheet, column):
            return name
    return ""


def _may_name_prices(heading: str) -> bool:
    is_amount = matches_patterns(heading, AMOUNTS) and not money_unit(words_of(heading)).currency
    return not (is_amount or PRICE_COLUMNS[1].rules_out(heading))


def _has_number(sheet: TextTable, column: int) -> bool:
    return any(map(is_number, islice(sheet.cells(column), SAMPLE)))


def _columns_of_other_side(sheet: TextTable, side: Side) -> set[int]:
    """Return the columns of numbers to ignore if a table has prices for buying and for selling."""
    sides = columns_by_side(sheet)
    if not all(sides.values()):
        return set()
    others = set(range(len(sheet.header))) - sides[side]
    return {column for column in others if _mostly_has(sheet, column, _is_price)}


def _columns_of_other_currencies(sheet: TextTable, wanted: str) -> set[int]:
    """Return the columns that repeat another column's prices in a different currency."""
    alike: defaultdict[frozenset[str], dict[str, int]] = defaultdict(dict)
    for column, name in enumerate(sheet.header):
        words = words_of(name)
        if currency := money_unit(words).currency:
            alike[frozenset(words) - CURRENCIES][currency] = column

    def rank(currency: str) -> tuple[bool, bool]:
        return not is_same_currency(currency, wanted), currency != PREFERRED

    return {columns[each] for columns in alike.values() for each in sorted(columns, key=rank)[1:]}
