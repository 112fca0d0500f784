"""Reads the quarter hours of each meter from a file, in any of three layouts.

- The report of Austria's EDA portal has a column for each metering point and *meter code*. Beside
  the measured energy, it has the grid operator's own shares, and the quality of each value.
- A *wide* table has a column for each meter.
- A *long* table has a row for each reading, and a column that names the meter.

Meters are recognised by the ids in the settings. A table that names none belongs to the meter in
its title or in the file's name.

A value is the energy or average power of a quarter hour, or the count of a *register*: a meter's
running total, whose differences are the energies. In all arrays, NaN means that there is no value.
`tangleway.community.quarter_tables` finds a table's rows, times and numbers.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import chain

import numpy as np

from ledger_core import InputError
from tangleway.community.errors import CommunityError
from tangleway.community.months import QUARTERS_A_DAY, BillingMonth
from tangleway.community.quarter_tables import (
    Indexes,
    QuarterTable,
    Values,
    cell_text,
    option_hint,
    sheets_of,
)
from tangleway.community.settings import Direction, MeterFileOptions, meter_key
from tangleway.community.shares import MILLI_WH_PER_KWH, QUARTER_ENERGY_MAX
from tangleway.records.past import words_of

MILLI_WH = {"wh": 1e3, "kwh": 1e6, "mwh": 1e9, "w": 1e3 / 4, "kw": 1e6 / 4}
"""The energy of a quarter hour for a value of 1, by its unit; powers are averages. [mWh]"""

WHOLE_KWH_MAX = 20
"""Whole numbers above this are more likely Wh than kWh: 20 kWh in a quarter hour are 80 kW."""

ESTIMATED, PROVISIONAL = 2, 3
"""The qualities `L2` and `L3` of Austria's grid operators; `L1` is measured."""

DIRECTION_PATTERNS = {
    Direction.FEEDS: re.compile(
        r"einspeis|erzeug|\b(export|feed|fed\b|generat|produ[ck]|inject|inmat|såld|teruglever)"
        r"|\b2\.8\.0|\b2\.29\.0",
        re.IGNORECASE,
    ),
    Direction.DRAWS: re.compile(
        r"bezug|verbrauch|\b(import|draw|consum|consomm|förbruk|uttag|köpt|verbruik)"
        r"|\b1\.8\.0|\b1\.29\.0",
        re.IGNORECASE,
    ),
}
"""Words and OBIS codes in headings that tell what a column counts."""

TOTAL_ROW = re.compile(r"(spalten)?summ?[ea]?\b|total|gesamt\b", re.IGNORECASE)
"""Matches the first cell of a row with the sum of each column."""

EDA_CODES = {
    "teilnahmefaktor": "own part",  # G.01T: the part with which a point joins this community
    "gesamtverbrauch": "measured",  # G.01
    "gesamte gemeinschaftliche": "measured",
    "eigendeckung gemeinschaftliche": "bought",  # G.03
    "restüberschuss": "own part left",  # P.01T
    "gemeinschaftsüberschuss": "left",  # P.01
}
"""The meter codes that bills need, by a part of their heading in the report. A metering point may
join a community with only a part of its energy, its *own part*. *Left* is what it has fed in and no
neighbour has used."""


@dataclass(kw_only=True)
class MeterSeries:
    """The values of one meter in each quarter hour of a month."""

    meter: str
    """The meter's key, see `meter_key`."""
    direction: Direction
    energy: Values
    """[mWh]"""
    operator_share: Values
    """The part of `energy` that the grid operator has assigned to neighbours. [mWh]"""
    quality: Values
    """`ESTIMATED`, `PROVISIONAL`, or anything else for a measured value."""


@dataclass
class MeterFile:
    """What a file contains for one month."""

    name: str
    series: list[MeterSeries] = field(default_factory=list)
    unknown: list[str] = field(default_factory=list)
    """Meters in the file that are not in the settings."""
    notes: list[str] = field(default_factory=list)
    """Assumptions that the user should know."""


class KnownMeters:
    """The meters whose readings are wanted.

    Args:
        meters: The id and direction of each meter.
        are_all_own: Whether files are those of one member, so that they need not name the meter.
    """

    def __init__(self, meters: Iterable[tuple[str, Direction]], *, are_all_own: bool) -> None:
        self.directions: dict[str, set[Direction]] = {}
        ids = set[str]()
        for meter, direction in meters:
            self.directions.setdefault(meter_key(meter), set()).add(direction)
            ids.add(meter)
        self._are_all_own = are_all_own
        listed = "|".join(map(re.escape, sorted(ids, key=len, reverse=True))) or "(?!)"
        # An id is a whole word, and not a part of a date or an OBIS code.
        whole_word = rf"(?<![^\W_])(?<!\d[.-])({listed})(?![^\W_]|[.-]\d)"
        self._pattern = re.compile(whole_word, re.IGNORECASE)

    def find(self, text: str) -> tuple[str, str]:
        """Return the key of the meter that a text names, or an empty one, and the other words."""
        if meter_key(text) in self.directions:
            return meter_key(text), ""
        found = self._pattern.search(text)
        return (meter_key(found[1]), self._pattern.sub(" ", text, 1)) if found else ("", text)

    def only(self, direction: Direction | None) -> str:
        """Return the meter for a file that names none: a member's only one that fits, or empty."""
        keys = [key for key, own in self.directions.items() if direction in {None, *own}]
        return keys[0] if self._are_all_own and len(keys) == 1 else ""


def read_meter_file(
    content: bytes,
    name: str,
    *,
    month: BillingMonth,
    meters: KnownMeters,
    options: MeterFileOptions,
) -> MeterFile:
    """Return the readings of a month in a file.

    Raises:
        CommunityError: The file has no readings, or they are ambiguous or impossible.
    """
    file = MeterFile(name)
    try:
        tables = [QuarterTable(rows, month, options) for rows in sheets_of(content, name)]
        readers = [
            _TableReader(each, file, month, meters, options) for each in tables if each.columns
        ]
        if not readers:
            raise CommunityError(
                "no row has a time and a reading: export quarter hours as CSV or as a workbook"
            )
        # The portal's other sheets only have sums.
        for reader in [each for each in readers if each.is_report] or readers:
            reader.read()
    except InputError as error:
        sentence = str(error)
        raise CommunityError(sentence if name in sentence else f"{name}: {sentence}") from error

    file.series = [each for each in file.series if not np.isnan(each.energy).all()]
    if not file.series:
        file.notes.append(f"it has no readings of {month.name} for any meter in the settings")
    return file


@dataclass
class _Column:
    """The values of one meter in a table that is not a report."""

    meter: str
    """The meter's key; empty if the table does not name a known one."""
    label: str
    """All other words that describe the values."""
    position: int
    rows: Indexes

    @property
    def direction(self) -> Direction | None:
        return _direction_in(self.label)


class _TableReader:
    """Adds the meters of one table to a file's content."""

    def __init__(
        self,
        table: QuarterTable,
        file: MeterFile,
        month: BillingMonth,
        meters: KnownMeters,
        options: MeterFileOptions,
    ) -> None:
        self._table, self._file, self._month = table, file, month
        self._meters, self._options = meters, options
        self._all_rows = np.arange(len(table.columns[0]))
        # Throughout this class, `at` is a column's index. These are the columns without times.
        self._others = [at for at in range(len(table.columns)) if at not in table.time_columns]
        self._head = {row[0].casefold().replace(" ", ""): row for row in table.head}
        self.is_report = {"meteringpointid", "energydirection", "metercode"} <= set(self._head)

    def read(self) -> None:
        if self.is_report:
            self._read_report()
        else:
            self._read_columns(self._wide_columns() or self._long_columns())
        self._file.notes += self._table.notes

    # --- The report of the EDA portal

    def _read_report(self) -> None:
        ids, directions, codes = (
            self._head[key] for key in ("meteringpointid", "energydirection", "metercode")
        )
        # For each metering point, its columns by code. A point may be there for several periods.
        points: defaultdict[tuple[str, Direction], list[dict[str, int]]] = defaultdict(list)
        for at in range(1, min(len(ids), len(directions), len(codes), len(self._table.columns))):
            code = next((v for k, v in EDA_CODES.items() if k in codes[at].casefold()), None)
            direction = _direction_in(directions[at])
            if code is None or direction is None:
                continue
            if direction not in self._meters.directions.get(meter_key(ids[at]), ()):
                self._file.unknown.append(f"{ids[at]} ({direction})")
                continue
            periods = points[meter_key(ids[at]), direction]
            if not periods or code in periods[-1]:
                periods.append({})
            periods[-1][code] = at

        wanted = [at for periods in points.values() for each in periods for at in each.values()]
        numbers = self._table.numbers(wanted)
        self._check_totals(numbers, names=ids)
        quarters = self._table.quarters(self._all_rows)
        for (meter, direction), periods in points.items():
            for columns in periods:
                values = {
                    code: self._by_quarter(numbers[at] * MILLI_WH_PER_KWH, quarters, ids[at])
                    for code, at in columns.items()
                }
                grades = (self._quality(at + 1, quarters, ids) for at in columns.values())
                self._add_point(meter, direction, values=values, quality=np.fmax.reduce([*grades]))

    def _add_point(
        self, meter: str, direction: Direction, *, values: dict[str, Values], quality: Values
    ) -> None:
        # For a point that feeds in, the report has only what is left; neighbours got the rest. The
        # values of the own part count wherever the report has them.
        nothing = self._nothing()
        measured, own_part = values.get("measured", nothing), values.get("own part", nothing)
        if direction is Direction.DRAWS:
            share = values.get("bought", nothing)
        else:
            of_all = measured - values.get("left", nothing)
            share = _first_known(own_part - values.get("own part left", nothing), of_all)
        energy = _first_known(own_part, measured)
        self._add(meter, direction, energy, operator_share=share, quality=quality)

    def _quality(self, column: int, quarters: Indexes, ids: Sequence[str]) -> Values:
        """Return the qualities in a column with the heading `MM`; none for any other column."""
        quality = self._nothing()
        if column < min(len(ids), len(self._table.columns)) and ids[column] == "MM":
            cells = self._table.columns[column]
            inside = (quarters >= 0) & (quarters < self._month.quarters)
            for grade in (ESTIMATED, PROVISIONAL):
                if f"L{grade}" in cells:
                    quality[quarters[inside & (np.array(cells, object) == f"L{grade}")]] = grade
        return quality

    # --- Wide and long tables

    def _wide_columns(self) -> list[_Column]:
        """Return the columns of a table whose headings name meters; none for any other table."""
        table = self._table
        numeric = [at for at in self._others if table.has_numbers(at)]
        for rows in range(1, min(len(table.head), 3) + 1):  # Units may stand below the ids.
            found = {at: self._meters.find(table.heading(at, rows=rows)) for at in numeric}
            if any(meter for meter, _ in found.values()):
                self._file.unknown += [label for meter, label in found.values() if not meter]
                return [
                    _Column(meter, label, at, self._all_rows)
                    for at, (meter, label) in found.items()
                    if meter
                ]
        return []

    def _long_columns(self) -> list[_Column]:
        """Return the values of each meter in a table with a row for each reading.

        A table without a column of meters is read in the same way, as that of a single meter.
        """
        table = self._table
        distinct = {
            at: {cell_text(c) for c in set(table.columns[at])} - {""} for at in self._others
        }
        numeric = [at for at in self._others if table.has_numbers(at)]
        id_column = self._id_column(distinct, numeric)
        describing = [
            at
            for at, cells in distinct.items()
            if at != id_column and cells and all(map(_is_description, cells))
        ]
        value_columns = self._value_columns(
            [at for at in numeric if at not in {id_column, *describing}]
        )

        # Rows with the same meter, direction and unit form one series.
        ids = [""] * len(self._all_rows) if id_column is None else table.columns[id_column]
        groups: defaultdict[tuple[str | float, ...], list[int]] = defaultdict(list)
        for row, key in enumerate(zip(ids, *(table.columns[at] for at in describing), strict=True)):
            groups[key].append(row)

        columns = []
        for (meter_id, *words), rows in groups.items():
            meter = meter_key(cell_text(meter_id))
            if id_column is not None and meter not in self._meters.directions:
                self._file.unknown.append(cell_text(meter_id))
                continue
            for at in value_columns:
                label = " ".join((*map(cell_text, words), table.heading(at)))
                columns.append(
                    _Column(meter or self._meter_outside(label), label, at, np.array(rows))
                )
        return columns

    def _id_column(self, distinct: dict[int, set[str]], numeric: list[int]) -> int | None:
        """Return the column that names the meters, or None; never the only one with numbers.

        Args:
            distinct: The different cells of each column.
            numeric: The columns with numbers.
        """
        known = {
            at: {meter_key(cell) for cell in cells} & set(self._meters.directions)
            for at, cells in distinct.items()
        }
        candidates = [at for at in known if known[at] and numeric != [at]]
        # Values may be equal to short ids by chance, so the highest proportion of ids wins.
        return max(candidates, key=lambda at: len(known[at]) / len(distinct[at]), default=None)

    def _value_columns(self, numeric: list[int]) -> list[int]:
        """Choose the columns with the energy: one, or one for each direction."""
        headings = {at: self._table.heading(at) for at in numeric}
        if (wanted := self._options.column) and wanted in headings.values():
            return [at for at, heading in headings.items() if heading == wanted]

        with_unit = [at for at in numeric if _unit_in(headings[at]).endswith("wh")]
        for chosen in (with_unit or numeric, [at for at in numeric if _direction_in(headings[at])]):
            directions = [_direction_in(headings[at]) for at in chosen]
            has_each_direction_once = sorted(map(str, directions)) == sorted(Direction)
            if len(chosen) == 1 or has_each_direction_once:
                return chosen
        listed = ", ".join(map(repr, list(headings.values())[:8])) or "no numbers"
        raise CommunityError(
            f"it has {listed}, but no single column for a meter of the settings: write the ids as"
            f" in the file, or {option_hint('column')}"
        )

    def _meter_outside(self, label: str) -> str:
        """Return the meter that the title or the file's name gives for a table without ids."""
        title = " ".join(chain(*self._table.head))
        meter = (
            self._meters.find(title)[0] or self._meters.find(self._file.name.rpartition(".")[0])[0]
        )
        if not (meter := meter or self._meters.only(_direction_in(label))):
            raise CommunityError(
                "it does not name a meter of the settings: write the meter's id above its values,"
                " or into the file's name"
            )
        return meter

    def _read_columns(self, columns: list[_Column]) -> None:
        numbers = self._table.numbers({column.position for column in columns})
        if all(len(column.rows) == len(self._all_rows) for column in columns):
            self._check_totals(
                numbers, names=[self._table.heading(at) for at in range(len(self._table.columns))]
            )

        values = [numbers[column.position][column.rows] for column in columns]
        is_register = self._are_registers(columns, values)
        # One heading such as "consumption" may stand above the values of roofs, too.
        tells_direction = {column.direction for column in columns} >= set(Direction)
        known_quarters: dict[bytes, Indexes] = {}
        for column, own in zip(columns, values, strict=True):
            if (rows := column.rows.tobytes()) not in known_quarters:
                known_quarters[rows] = self._table.quarters(column.rows, is_register=is_register)
            scaled = own * self._milli_wh(column, own)
            energy = self._by_quarter(
                scaled, known_quarters[rows], column.meter, is_register=is_register
            )
            self._add_column(column, energy, tells_direction=tells_direction)

    def _add_column(self, column: _Column, energy: Values, *, tells_direction: bool) -> None:
        """Add a column's energy in the direction that its heading or else the settings give.

        Args:
            tells_direction: Whether the table's headings name both directions. If not, a heading
                counts only for a meter that the settings list in both directions.
        """
        listed = self._meters.directions[column.meter]
        stated = column.direction if tells_direction or len(listed) > 1 else None
        if stated is None and len(listed) > 1:  # One value for both: below 0, the meter feeds in.
            self._add(column.meter, Direction.DRAWS, np.maximum(energy, 0))
            self._add(column.meter, Direction.FEEDS, np.maximum(-energy, 0))
        elif stated is not None and stated not in listed:
            if np.nansum(energy):
                self._file.unknown.append(f"{column.meter} ({stated})")
        else:
            direction = stated or min(listed)
            # Some files write all energy that is fed in as negative numbers.
            is_negated = direction is Direction.FEEDS and not (energy > 0).any()
            self._add(column.meter, direction, -energy if is_negated else energy)

    def _milli_wh(self, column: _Column, values: Values) -> float:
        """Return the energy for a value of 1 in a column. [mWh]"""
        title = " ".join(chain(*self._table.head[:-1]))
        title_unit = next((word for word in words_of(title) if word.endswith("wh")), "")
        unit = _unit_in(f"{column.label} {self._table.unit}") or _unit_in(title_unit)
        if unit := unit or (self._options.unit or "").lower():
            return MILLI_WH[unit]
        if (values > WHOLE_KWH_MAX).any() and not (values % 1 > 0).any():
            raise CommunityError(f"its whole numbers may be Wh or kWh: {option_hint('unit')}")
        return MILLI_WH_PER_KWH

    def _are_registers(self, columns: list[_Column], values: list[Values]) -> bool:
        """Return whether the values are counts of registers, because they only rise."""
        if self._options.values:
            return self._options.values == "register"

        rises = falls = 0
        is_high = True
        for column, own in zip(columns, values, strict=True):
            known = own[~np.isnan(own)]
            if len(known) > 1:
                steps = np.diff(known) * self._table.order(column.rows)
                rises, falls = rises + int((steps > 0).sum()), falls + int((steps < 0).sum())
                # A few values may rise by chance, like those of a roof in the morning. So they must
                # cover more than two days, or be far larger than their steps.
                is_high &= len(known) > 2 * QUARTERS_A_DAY or known.min() > 10 * steps.max()
        # A register falls when its meter is exchanged.
        if is_register := is_high and rises > 2 and falls * 100 <= rises:
            self._file.notes.append("its values only rise, so they are read as counts of registers")
        return is_register

    # --- All layouts

    def _check_totals(self, numbers: dict[int, Values], *, names: Sequence[str]) -> None:
        """Compare the sums of columns with those that the file states."""
        for row in (*self._table.head[1:], *self._table.foot):
            if not TOTAL_ROW.match(cell_text(row[0])):
                continue
            for at, values in numbers.items():
                stated = self._table.number(row[at]) if at < len(row) else np.nan
                # A stated sum may be rounded, or be the sum of values with more digits.
                if abs(np.nansum(values) - stated) > 0.5 + abs(stated) / 1000:
                    raise CommunityError(
                        f"the values of {names[at]} add up to {np.nansum(values):.3f}, but its row"
                        f" of sums says {stated:.3f}: export the file again, or delete that row"
                    )

    def _by_quarter(
        self, values: Values, quarters: Indexes, meter: str, *, is_register: bool = False
    ) -> Values:
        """Return the energy of each quarter hour of the month, from the value of each row."""
        # A register needs one more count, at the month's end.
        length = self._month.quarters + is_register
        counts = (quarters >= 0) & (quarters < length) & ~np.isnan(values)
        values, quarters = np.rint(values[counts]), quarters[counts]
        placed = np.full(length, np.nan)
        placed[quarters] = values

        if (differs := placed[quarters] != values).any():
            at = self._month.local_time(int(quarters[differs][0]))
            raise CommunityError(
                f"{meter} has two different values for {at:%Y-%m-%d %H:%M}: delete one; if the"
                f" file has no summer time, {option_hint('time_zone')}"
            )
        if not is_register:
            return placed
        steps = np.diff(placed)
        return np.where(steps < 0, np.nan, steps)

    def _add(self, meter: str, direction: Direction, energy: Values, **more: Values) -> None:
        if (impossible := (energy < 0) | (energy > QUARTER_ENERGY_MAX)).any():
            quarter = int(impossible.argmax())
            raise CommunityError(
                f"{meter} {direction} {energy[quarter] / MILLI_WH_PER_KWH:,.3f} kWh in the quarter"
                f" hour at {self._month.local_time(quarter):%Y-%m-%d %H:%M}, which is impossible:"
                " check its unit and its sign"
            )
        unknown = {"operator_share": self._nothing(), "quality": self._nothing()}
        self._file.series.append(
            MeterSeries(meter=meter, direction=direction, energy=energy, **unknown | more)
        )

    def _nothing(self) -> Values:
        """Return a month without any values."""
        return np.full(self._month.quarters, np.nan)


def _first_known(values: Values, otherwise: Values) -> Values:
    return np.where(np.isnan(values), otherwise, values)


def _direction_in(text: str) -> Direction | None:
    return next(
        (each for each, pattern in DIRECTION_PATTERNS.items() if pattern.search(text)), None
    )


def _unit_in(text: str) -> str:
    return next((word for word in words_of(text) if word in MILLI_WH), "")


def _is_description(cell: str) -> bool:
    """Return whether a cell names a direction or a unit, and nothing else that counts."""
    return cell.casefold() in MILLI_WH or _direction_in(cell) is not None
