"""Reads drivers' payments and their currency."""

from collections import Counter
from collections.abc import Sequence
from itertools import islice
from math import isclose

from tangleway.table_readers.numbers import NumberColumn, is_empty
from tangleway.table_readers.stated_units import not_understood, unknown_unit
from tangleway.table_readers.tables import TextTable
from tangleway.table_readers.units import MoneyUnit, is_whole_money, money_unit
from tangleway.table_readers.words import words_of

Row = Sequence[str]

SAMPLE = 100
"""Number of sessions that are used to distinguish payments from prices."""

SUMS_MIN = 2
"""Smallest number of sessions that proves a relation between columns, such as price x energy =
payment."""

CODES_MAX = 100_000
"""Number of cells that are used to find the main currency."""


class PaymentColumn:
    """Reads how much a driver has paid.

    Args:
        positions: Positions of the payment's columns, by purpose.
        decimal: The file's decimal mark. It is used if this column does not show its own.

    Raises:
        PastFileError: The payments are ambiguous.
    """

    def __init__(self, sheet: TextTable, positions: dict[str, int], *, decimal: str) -> None:
        self._column = positions.get("paid", -1)
        self._currency_column = positions.get("currency", -1)
        self._refund_column = positions.get("returned", -1)
        self.currency = ""
        """The currency in the file; empty if it names none."""
        self.foreign_payments = 0
        """Number of sessions in other currencies."""
        self.has_positive = False
        """Whether any payment is above 0, so that a negative one is a refund."""
        self.unit_note = ""
        """A sentence if the heading may state a unit that is not understood."""
        if self._column < 0:
            return

        name = sheet.header[self._column]
        self._number = NumberColumn(name, sheet.cells(self._column), decimal=decimal)
        self.has_positive = any((self._number.read(c) or 0) > 0 for c in sheet.cells(self._column))
        if self._refund_column >= 0:
            refunds = sheet.cells(self._refund_column)
            self._refunds = NumberColumn(
                sheet.header[self._refund_column], refunds, decimal=decimal
            )

        unit = money_unit(words_of(name))
        self._factor = unit.factor
        if not unit.currency and (unknown := unknown_unit(name)) and not is_whole_money(unknown):
            self.unit_note = not_understood(name, unknown, assumed="whole units of the currency")
        cells = (cell for cell in sheet.cells(self._column) if not is_empty(cell))
        self.currency = (
            unit.currency
            or self._main_currency(sheet)
            or money_unit(words_of(next(cells, ""))).currency
            or money_unit(words_of(sheet.about)).currency
        )

    def read(self, row: Row) -> float | None:
        """Return the payment, or None if it is missing or in another currency."""
        if not 0 <= self._column < len(row):
            return None
        paid = self._number.read(row[self._column])
        if paid is None:
            return None
        if 0 <= self._refund_column < len(row):
            refund = abs(self._refunds.read(row[self._refund_column]) or 0.0)
            paid = max(0.0, paid - refund) if paid >= 0 else paid
        if (
            0 <= self._currency_column < len(row)
            and (code := _currency_code(row[self._currency_column])) != self.currency
        ):
            # Without a currency of its own, a payment is in the main one.
            self.foreign_payments += bool(code)
            return None if code else paid * self._factor
        return paid * self._factor

    def _main_currency(self, sheet: TextTable) -> str:
        if self._currency_column < 0:
            return ""
        codes = Counter(map(_currency_code, islice(sheet.cells(self._currency_column), CODES_MAX)))
        del codes[""]
        return codes.most_common(1)[0][0] if codes else ""


def _currency_code(text: str) -> str:
    unit: MoneyUnit = money_unit(words_of(text))
    return unit.currency


def find_payment_column(sheet: TextTable, positions: dict[str, int], *, decimal: str) -> int | None:
    """Find the column with the amounts paid, if the chosen column contains prices per kWh.

    In this column, each amount is the row's price multiplied by its energy. Return None if there is
    no such column.
    """
    if not {"paid", "energy"} <= positions.keys():
        return None
    rows = [row for row in islice(sheet.rows(), SAMPLE) if any(row)]

    def numbers(column: int) -> list[float]:
        cells = [row[column] if column < len(row) else "" for row in rows]
        read = NumberColumn("", cells, decimal=decimal or ".").read
        return [read(cell) or 0.0 for cell in cells]

    prices = numbers(positions["paid"])
    energies = numbers(positions["energy"])
    products = [price * energy for price, energy in zip(prices, energies, strict=True)]
    for column in range(len(sheet.header)):
        if column in {positions["paid"], positions["energy"]} or not any(products):
            continue
        fits = [
            isclose(amount, product, rel_tol=0.02, abs_tol=0.02)
            for amount, product in zip(numbers(column), products, strict=True)
        ]
        if sum(fits) * 10 > 9 * len(rows) and len(rows) >= SUMS_MIN:
            return column
    return None
