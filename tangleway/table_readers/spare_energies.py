"""Reads how far each car's battery may be drawn down."""

from collections.abc import Iterator, Sequence

from tangleway.table_readers.energies import ENERGY_WH_MAX, EnergyColumn
from tangleway.table_readers.numbers import is_empty
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.tables import TextTable

WH_AS_KWH_MIN = 2 * ENERGY_WH_MAX
"""So much spare energy is probably a number of watt-hours that was read as kilowatt-hours. [Wh]"""


class SpareColumn:
    """Reads the column `spare_kwh`.

    Args:
        energies: Reads the column's numbers.
    """

    def __init__(self, sheet: TextTable, column: int, energies: EnergyColumn) -> None:
        self._column = column
        self._name = sheet.header[column]
        self._energies = energies
        self._unusable = ""
        self._highest_wh = 0.0

    def read(self, row: Sequence[str]) -> float | None:
        """Return a session's spare energy; None if its car does not sell. [Wh]"""
        spare_wh = self._energies.read(row)
        if spare_wh is not None and spare_wh >= 0:
            self._highest_wh = max(self._highest_wh, spare_wh)
            return spare_wh
        if self._column < len(row) and not is_empty(cell := row[self._column]):
            self._unusable = self._unusable or cell[:VALUE_LENGTH_MAX]
        return None

    def notes(self) -> Iterator[str]:
        """Yield notes on the rows that were read."""
        if self._unusable:
            yield (
                f"column {self._name!r} has values such as {self._unusable!r}, so those cars do not"
                " sell: write how many kWh each battery may lose, 0 or more"
            )
        if self._highest_wh >= WH_AS_KWH_MIN:
            yield (
                f"column {self._name!r} reaches {self._highest_wh / 1_000:,.0f} kWh: check that it"
                " is in kWh"
            )
