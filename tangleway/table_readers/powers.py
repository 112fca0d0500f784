"""Reads the highest power of each session, in kilowatts or watts."""

from collections.abc import Iterator, Sequence
from statistics import median

from tangleway.table_readers.energies import POWER_W_MAX
from tangleway.table_readers.hours import spread_sample
from tangleway.table_readers.numbers import NumberColumn, is_empty, likely_decimal
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.stated_units import unit_note
from tangleway.table_readers.tables import TableOptions, TextTable
from tangleway.table_readers.words import words_of

CHARGE_S_MIN = 180
"""Megawatts that would deliver a session's energy sooner than this are meant as kilowatts. [s]"""


class PowerColumn:
    """Reads the column `max_kw`."""

    def __init__(self, sheet: TextTable, column: int, options: TableOptions) -> None:
        self._column = column
        self._name = sheet.header[column]
        words = words_of(self._name)
        cells = list(sheet.cells(column))
        self.is_measured = "max_kw" not in options.columns and "".join(words) != "maxkw"
        """Whether these are an export's readings, as the user has not chosen the column."""
        decimal = options.decimal or likely_decimal(cells)
        self._number = NumberColumn(self._name, cells, decimal=decimal)

        units = {*words, self._number.unit.lower()}
        usual = median([self._number.read(cell) or 0 for cell in spread_sample(cells)] or [0])
        is_watts = units & {"w", "watt"} or ("kw" not in units and usual * 1_000 > POWER_W_MAX)
        self._unit_w = 1 if is_watts else 1_000
        self._in_watts = 0
        self._unusable = ""

    def read(self, row: Sequence[str], energy_wh: float) -> int:
        """Return a session's power; 0 if the row has none. [W]"""
        cell = row[self._column] if self._column < len(row) else ""
        power_w = round((self._number.read(cell) or 0) * self._unit_w)
        if power_w <= 0:
            if not (self._unusable or self.is_measured or is_empty(cell)):
                self._unusable = cell[:VALUE_LENGTH_MAX]
            return 0
        if looks_like_watts(power_w, energy_wh):
            self._in_watts += 1
            return round(power_w / 1_000)
        return power_w

    def notes(self) -> Iterator[str]:
        """Yield notes on the rows that were read."""
        assumed = "W" if self._unit_w == 1 else "kW"
        if note := unit_note(self._name, known=("w", "watt", "kw"), assumed=assumed):
            yield note
        if self._in_watts:
            yield (
                f"column {self._name!r} looks like watts in {self._in_watts:,} of its rows, so"
                " those are read as watts: write them in kW"
            )
        if self._unusable:
            yield (
                f"column {self._name!r} has values such as {self._unusable!r} that are no power,"
                " so those sessions get the default: correct them"
            )


def looks_like_watts(power_w: float, energy_wh: float) -> bool:
    """Return whether a power that was read as kilowatts is a thousand times too high."""
    return power_w > POWER_W_MAX and energy_wh * 3_600 / power_w < CHARGE_S_MIN
