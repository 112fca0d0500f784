"""Reads charged energy in any unit: either one number for each session, or two meter readings."""

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from itertools import islice, pairwise
from math import isclose
from statistics import median

import msgspec

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.left_out import RowFault
from tangleway.table_readers.numbers import NumberColumn
from tangleway.table_readers.stated_units import check_unit, unit_note
from tangleway.table_readers.stays import Stays
from tangleway.table_readers.tables import TableOptions, TextTable
from tangleway.table_readers.units import WH
from tangleway.table_readers.words import words_of

POWER_W_MAX = 1_000_000
"""Highest plausible charging power; no car charges with more. [W]"""

ENERGY_WH_MAX = 500_000
"""Highest plausible energy of one session, above the capacity of any car's battery. A higher number
means that the meter has overflowed, or that the number is something else, such as the meter's
total. [Wh]"""

BATTERY_WH = 130_000
"""More energy than the batteries of nearly all cars hold. [Wh]"""

OUTLIER_FACTOR = 5
"""A session above `BATTERY_WH` is doubtful if it has so many times the usual energy."""

# So many sessions in a row that only grow are doubtful: by chance, one file in 5,000 has seven.
# Fewer are enough if they are above `BATTERY_WH`.
GROWING_MIN = 7
LARGE_GROWING_MIN = 3

METER_WH = 100
"""Accepted difference between a session's energy and its meter readings. In large sessions, a
difference of a twentieth is also accepted. [Wh]"""

USUAL_WH_MIN = 100
"""Lowest plausible median of all sessions' energy; with a lower one, the assumed unit is wrong.
[Wh]"""

SHORTEST_S = 60
"""Shortest duration that is assumed for a session, because times are often only exact to the
minute. [s]"""

COMPARED_MAX = 2_000
"""Number of sessions that are used to find out unit and decimal mark."""

Row = Sequence[str]

_CELL_UNIT = re.compile(r"\b([km]?wh)\b", re.IGNORECASE)


class _Interpretation(msgspec.Struct, frozen=True):
    """One interpretation of the energy columns."""

    read: Callable[[Row], float | None]
    """Returns the energy. [Wh]"""
    decimal: str
    """The decimal mark."""
    unit: str
    step_wh: float
    """Resolution of the numbers. [Wh]"""


class EnergyColumn:
    """Reads the charged energy.

    If the unit is not given, or `1.234` is ambiguous in all rows, the interpretation with realistic
    charging sessions is chosen.

    Args:
        positions: Positions of its columns: `energy`, or `meter_start` and `meter_end`.
        options: The user's options for the file.
        stays: Reads arrivals and departures; None if their columns were not found.

    Raises:
        PastFileError: The unit is not understood, or it or the decimal mark is ambiguous.
    """

    def __init__(
        self,
        sheet: TextTable,
        positions: dict[str, int],
        options: TableOptions,
        *,
        stays: Stays | None,
    ) -> None:
        self._sheet = sheet
        self._positions = positions
        self._options = options
        self._stays = stays
        names = ("energy",) if "energy" in positions else ("meter_start", "meter_end")
        headings = [sheet.header[positions[name]] for name in names]
        for heading in headings:
            check_unit(heading, known=WH, usual="kWh")
        self._chosen = self._choose_interpretation(names)
        # Many write `kW` for an energy. The size of the numbers then shows the unit.
        assumed = "Wh" if self._chosen.unit == "wh" else "kWh"
        self.unit_note = unit_note(headings[0], known=(*WH, "kw"), assumed=assumed)
        """A sentence if the heading may state a unit that is not understood."""
        self.decimal = self._chosen.decimal
        """The decimal mark; empty if the values do not show it."""
        self._metered: _Interpretation | None = None
        """Reads the meter readings for comparison, if the table has them besides the energy."""
        self.meter_mismatches = 0
        """Number of sessions whose energy differs from their meter readings."""
        if "energy" in positions and {"meter_start", "meter_end"} <= positions.keys():
            with suppress(PastFileError):
                self._metered = self._choose_interpretation(("meter_start", "meter_end"))

    def read(self, row: Row) -> float | None:
        """Return the energy of a session.

        If it is the rounded difference of its meter readings, the exact difference is returned, so
        that sums are right.
        """
        energy_wh = self._chosen.read(row)
        if energy_wh is None or self._metered is None:
            return energy_wh
        metered_wh = self._metered.read(row)
        if metered_wh is None:
            return energy_wh

        difference_wh = abs(metered_wh - energy_wh)
        is_rounded = difference_wh < 2 * self._chosen.step_wh
        if self._metered.step_wh <= self._chosen.step_wh and is_rounded:
            return round(metered_wh, 3)
        self.meter_mismatches += difference_wh > max(METER_WH, energy_wh / 20)
        return energy_wh

    def _choose_interpretation(self, names: Sequence[str]) -> _Interpretation:
        """Return the plausible interpretation of one or two columns.

        Raises:
            PastFileError: The decimal mark is ambiguous, and the numbers do not show it.
        """
        ambiguous: PastFileError | None = None
        # A list of interpretations for each possible decimal mark, with one for each possible unit.
        try:
            by_mark = [list(self._interpretations(names, self._options.decimal))]
        except PastFileError as error:
            ambiguous = error
            by_mark = [list(self._interpretations(names, mark)) for mark in ".,"]
        if ambiguous is None and len(by_mark[0]) == 1:
            return by_mark[0][0]

        first_plausible = (next(filter(self._is_plausible, each), None) for each in by_mark)
        plausible = [each for each in first_plausible if each is not None]
        if plausible and all(
            self._gives_same_energies(plausible[0], each) for each in plausible[1:]
        ):
            return plausible[0]
        if ambiguous is not None:
            raise ambiguous
        return by_mark[0][0]

    def _interpretations(self, names: Sequence[str], decimal: str) -> Iterator[_Interpretation]:
        """Yield the possible interpretations, one for each unit, the usual one first.

        Raises:
            PastFileError: The numbers are ambiguous.
        """
        sheet = self._sheet
        columns = [self._positions[name] for name in names]
        numbers = [
            NumberColumn(sheet.header[column], sheet.cells(column), decimal=decimal)
            for column in columns
        ]

        words = [word for column in columns for word in words_of(sheet.header[column])]
        units = [word for word in words if word in WH][:1]
        in_cells = bool(_CELL_UNIT.search(numbers[0].unit))
        # Meters count Wh if no unit is given, as in OCPP.
        usual = ("kwh", "wh") if len(names) == 1 else ("wh", "kwh")
        marks = (number.shown_decimal for number in numbers if number.shown_decimal)
        mark = next(marks, decimal)
        for unit in units or (["kwh"] if in_cells else usual):
            step_wh = WH[unit] * 10.0 ** -min(number.decimals for number in numbers)
            yield _Interpretation(
                _energy_reader(columns, numbers, WH[unit], in_cells=in_cells),
                mark,
                unit,
                step_wh,
            )

    def _gives_same_energies(self, one: _Interpretation, other: _Interpretation) -> bool:
        """Return whether two interpretations give the same energy, as 1.234 kWh and 1,234 Wh do."""
        rows = islice(self._sheet.rows(), COMPARED_MAX)
        return all(isclose(one.read(row) or 0.0, other.read(row) or 0.0) for row in rows)

    def _is_plausible(self, interpretation: _Interpretation) -> bool:
        """Return whether most sessions are realistic."""
        energies_wh: list[float] = []
        possible = 0
        for row in islice(filter(any, self._sheet.rows()), COMPARED_MAX):
            energy_wh = interpretation.read(row)
            if energy_wh is not None and energy_wh > 0:
                start_s, end_s = self._stays.read(row) if self._stays else (None, None)
                energies_wh.append(energy_wh)
                possible += not energy_fault(start_s, end_s, energy_wh)
        if possible * 2 <= len(energies_wh):
            return False
        return median(energies_wh) >= USUAL_WH_MIN


def _energy_reader(
    columns: Sequence[int], numbers: Sequence[NumberColumn], factor: float, *, in_cells: bool
) -> Callable[[Row], float | None]:
    """Return a function that reads a session's energy from a row. [Wh]

    The energy is one number, or the difference between two.
    """

    def read(row: Row, index: int = 0) -> float | None:
        cell = row[columns[index]] if columns[index] < len(row) else ""
        value = numbers[index].read(cell)
        if value is None:
            return None
        unit = _CELL_UNIT.search(cell) if in_cells else None
        return value * (WH[unit[1].lower()] if unit else factor)

    def difference(row: Row) -> float | None:
        before = read(row, 0)
        after = read(row, 1)
        return None if before is None or after is None else after - before

    return difference if len(columns) == 2 else read


def energy_fault(start_s: int | None, end_s: int | None, energy_wh: float) -> RowFault | None:
    """Return why a session's energy is impossible; None if it is possible."""
    if energy_wh > ENERGY_WH_MAX:
        return RowFault.TOO_MUCH_ENERGY
    if start_s is None or end_s is None:
        return None
    hours = max(end_s - start_s, SHORTEST_S) / 3600
    return RowFault.TOO_MUCH_POWER if energy_wh / hours > POWER_W_MAX else None


def counter_warning(series_wh: Collection[Sequence[float]]) -> str:
    """Return why energies may be the readings of a meter; empty if they look like sessions.

    Args:
        series_wh: For each outlet, the energies of its sessions in the order of time. [Wh]
    """
    energies_wh = [energy_wh for series in series_wh for energy_wh in series]
    usual_wh = [energy_wh for energy_wh in energies_wh if energy_wh <= BATTERY_WH]
    outlier_min_wh = max(BATTERY_WH, OUTLIER_FACTOR * median(usual_wh or [ENERGY_WH_MAX]))
    if outliers_wh := [energy_wh for energy_wh in energies_wh if energy_wh > outlier_min_wh]:
        return (
            f"{len(outliers_wh):,} of {len(energies_wh):,} sessions have up to"
            f" {max(outliers_wh) / 1000:,.0f} kWh, many times more than the others"
        )

    for series in series_wh:
        count_min = LARGE_GROWING_MIN if series[0] > BATTERY_WH else GROWING_MIN
        if len(series) >= count_min and all(one < other for one, other in pairwise(series)):
            return (
                "the energy grows with each session, from"
                f" {series[0] / 1000:,.1f} to {series[-1] / 1000:,.1f} kWh"
            )
    return ""
