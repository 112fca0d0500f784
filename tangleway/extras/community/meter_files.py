"""Reads the quarter hours of each meter from a file, in any of three layouts.

- The report of Austria's EDA portal has a column for each metering point and *meter code*. Beside
  the measured energy, it has the grid operator's own shares, and the quality of each value.
- A *wide* table has a column for each meter.
- A *long* table has a row for each reading, and a column that names the meter.

Meters are recognised by the ids in the settings. A table that names none belongs to the meter in
its title or in the file's name.

A value is the energy or average power of a quarter hour, or the count of a *register*: a meter's
running total, whose differences are the energies. In all arrays, NaN means that there is no value.
`quarter_tables` finds a table's rows, times and numbers, `layouts` its columns, and
`value_columns` chooses among those.

Every guess is shown: each series has its `Source`, and warnings become notes.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain
from typing import Literal

import msgspec
import numpy as np

from ledger_core import InputError
from tangleway.extras.community import headings
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.headings import (
    MILLI_WH,
    direction_in,
    grade_of,
)
from tangleway.extras.community.known_meters import KnownMeters
from tangleway.extras.community.layouts import TableLayout
from tangleway.extras.community.months import QUARTERS_A_DAY, BillingMonth
from tangleway.extras.community.placeholders import (
    StatusColumn,
    stale_counts,
    stale_energies,
    stuck_counts,
)
from tangleway.extras.community.quarter_tables import (
    FILE_NAME,
    Indexes,
    QuarterTable,
    Values,
    option_hint,
)
from tangleway.extras.community.settings import Direction, MeterFileOptions, meter_key
from tangleway.extras.community.shares import MILLI_WH_PER_KWH, QUARTER_ENERGY_MAX, kwh_text
from tangleway.extras.community.sheets import Row, cell_text, sheets_of
from tangleway.extras.community.value_columns import (
    Columns,
    ValueColumn,
    are_registers,
    chosen_columns,
    ends_at_a_count,
    is_register,
    likely_columns,
    named_columns,
)

__all__ = ["KnownMeters", "MeterFile", "MeterSeries", "Source", "read_meter_file"]

PLAUSIBLE_MEAN = (1_000, 10 * MILLI_WH_PER_KWH)
"""Between these lies the mean quarter hour of homes and small firms: 4 W to 40 kW. A wrong unit is
off by a factor of 250 or more. [mWh]"""

PLAUSIBLE_PEAK = 250 * MILLI_WH_PER_KWH
"""A quarter hour with more is 1 MW. [mWh]"""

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


class Source(msgspec.Struct, frozen=True, kw_only=True):
    """How a file was read for one direction of one meter."""

    meter: str
    """The id, as in the settings."""
    direction: Direction
    columns: tuple[str, ...]
    """The headings of the columns that were added up, without the meter's id."""
    unit: str
    is_unit_assumed: bool
    times: Literal["start", "end", "register"]
    """What a time marks: the start or end of its quarter hour, or the moment of a count."""
    total_milli_wh: int = 0
    """The energy in the month."""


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
    sources: list[Source] = field(default_factory=list)
    unknown: list[str] = field(default_factory=list)
    """Meters in the file that are not in the settings."""
    notes: list[str] = field(default_factory=list)
    """Warnings that the user should know."""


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
        tables = [QuarterTable(each, month, options) for each in sheets_of(content, name, month)]
        if not (tables := [each for each in tables if len(each.body.codes)]):
            raise CommunityError(
                "no row has a time and a reading: export quarter hours as CSV or as a workbook"
            )
        # Other sheets, and tables at the side, only have sums.
        tables = [each for each in tables if each.has_quarter_hours] or tables
        readers = [_TableReader(each, file, month, meters, options) for each in tables]
        for reader in [each for each in readers if each.is_report] or readers:
            reader.read()
    except InputError as error:
        sentence = str(error) if name in str(error) else f"{name}: {error}"
        raise CommunityError(sentence.replace(FILE_NAME, name)) from error

    if not file.series:
        file.notes.append(f"it has no readings of {month.name} for any meter in the settings")
    file.notes = [note.replace(FILE_NAME, name) for note in dict.fromkeys(file.notes)]
    return file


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
        self._table = table
        self._file = file
        self._month = month
        self._meters = meters
        self._options = options
        height, self._width = table.body.codes.shape
        self._all_rows = np.arange(height)
        self._layout = TableLayout(table, meters, options)
        self._head = {row[0].casefold().replace(" ", ""): row for row in table.head}
        self.is_report = {"meteringpointid", "energydirection", "metercode"} <= set(self._head)
        self._nothing: Values = np.broadcast_to(np.nan, month.quarters)
        """A month without any values."""
        self._implausible: list[str] = []
        self._statuses: dict[int, StatusColumn] = {}
        self._usual_statuses = set[str]()

    def read(self) -> None:
        if self.is_report:
            self._read_report()
        else:
            self._read_columns(self._layout.columns())
            self._file.unknown += self._layout.unknown
        self._file.notes += self._table.notes
        if self._implausible:
            more = len(self._implausible) - 1
            self._file.notes.append(
                f"{self._implausible[0]}, which is implausible"
                + (f", like {more:,} more of its totals" if more else "")
                + f"; if it is wrong, {option_hint('unit')}, or values or column"
            )

    # --- The report of the EDA portal

    def _read_report(self) -> None:
        ids, directions, codes = (
            self._head[key] for key in ("meteringpointid", "energydirection", "metercode")
        )
        # For each metering point, its columns by code. A point may be there for several periods.
        points: defaultdict[tuple[str, Direction], list[dict[str, int]]] = defaultdict(list)
        for at in range(1, self._width):
            code = next((v for k, v in EDA_CODES.items() if k in codes[at].casefold()), None)
            direction = direction_in(directions[at])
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
        for at in wanted:
            if ids[at + 1 : at + 2] == ["MM"]:
                self._learn_statuses(at + 1, numbers[at])
        for (meter, direction), periods in points.items():
            for columns in periods:
                for at in columns.values():
                    if at + 1 in self._statuses:
                        numbers[at] = self._without_zeros(
                            numbers[at], at + 1, rows=self._all_rows, quarters=quarters
                        )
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
        nothing = self._nothing
        measured = values.get("measured", nothing)
        own_part = values.get("own part", nothing)
        if direction is Direction.DRAWS:
            share = values.get("bought", nothing)
        else:
            of_all = measured - values.get("left", nothing)
            share = _first_known(own_part - values.get("own part left", nothing), of_all)
        source = Source(
            meter=self._meters.ids[meter],
            direction=direction,
            columns=("own part" if "own part" in values else "measured",),
            unit="kWh",
            is_unit_assumed=False,
            times="end" if self._table.marks_end else "start",
        )
        self._add(source, _first_known(own_part, measured), quality=quality, share=share)

    def _quality(self, column: int, quarters: Indexes, ids: Sequence[str]) -> Values:
        """Return the qualities in a column with the heading `MM`; none for any other column."""
        if column >= self._width or ids[column] != "MM":
            return self._nothing
        grades = self._table.body.mapped(column, lambda cell: grade_of(cell_text(cell)))
        return self._worst_by_quarter(grades, quarters)

    # --- Wide and long tables

    def _meter_outside(self, direction: Direction | None) -> str:
        """Return the meter that the settings, the title or the file's name give for a table."""
        if given := self._options.meter:
            if meter_key(given) not in self._meters.directions:
                raise CommunityError(f"no member has its meter {given}: correct that setting")
            return meter_key(given)
        texts = (" ".join(chain(*self._table.head)), self._file.name.rpartition(".")[0])
        meters = (*(self._meters.find(text)[0] for text in texts), self._meters.only(direction))
        if not any(meters):
            raise CommunityError(
                "it does not name a meter of the settings: write the meter's id above its values"
                f" or into the file's name, or {option_hint('meter')}"
            )
        return next(filter(None, meters))

    def _read_columns(self, columns: Columns) -> None:
        """Choose among all columns with numbers, and add the energies of each meter."""
        if not columns:
            return
        table = self._table
        by_meter: defaultdict[str, list[ValueColumn]] = defaultdict(list)
        for column in columns:
            by_meter[column.meter].append(column)
        named = {key: named_columns(own, table, self._options) for key, own in by_meter.items()}
        likely = {key: named[key] or likely_columns(own) for key, own in by_meter.items()}

        numbers = table.numbers({each.position for each in chain(*likely.values())})
        for each in chain(*likely.values()):
            each.values = self._values(each, numbers[each.position])
        chosen = {key: named[key] or chosen_columns(own, table) for key, own in likely.items()}
        columns = list(chain(*chosen.values()))
        if all(len(each.rows) == len(self._all_rows) for each in columns):
            names = list(map(table.heading, range(self._width)))
            self._check_totals({c.position: numbers[c.position] for c in columns}, names=names)

        for position in {each.position for each in columns}:
            for at in self._layout.remark_columns(position):
                self._learn_statuses(at, numbers[position])

        table.has_counts_at_ends = ends_at_a_count(columns[0], likely[columns[0].meter])
        kind = self._kind_of_values(columns)
        # One heading such as "consumption" may stand above the values of roofs, too.
        has_both = {each.direction for each in columns} >= set(Direction)
        groups: defaultdict[tuple[str, Direction | None], list[ValueColumn]] = defaultdict(list)
        for each in columns:
            groups[each.meter, each.direction].append(each)
        for (meter, stated), own in groups.items():
            direction = stated or self._direction_outside
            are_counts = kind == "register" or (
                not kind and all(is_register(c, table) for c in own)
            )
            key = meter or self._meter_outside(direction)
            listed = self._meters.directions[key]
            feeds = (direction or min(listed)) is Direction.FEEDS and Direction.FEEDS in listed
            # One of several tariffs may rest for a season.
            is_roof = feeds and len(own) == 1
            source, energy, quality = self._sum_of(own, are_counts=are_counts, is_roof=is_roof)
            source = msgspec.structs.replace(source, meter=self._meters.ids[key])
            is_sure = bool(stated) and (
                has_both or (stated is Direction.FEEDS and len(chosen) == 1)
            )
            self._add_directed(source, energy, quality=quality, stated=direction, is_sure=is_sure)

    def _kind_of_values(self, columns: Columns) -> str | None:
        """Return `register` or `interval` if that holds for all columns; None if it is unknown."""
        if self._options.values:
            return self._options.values
        verdict = are_registers(columns, self._table)
        if verdict is None and not all(is_register(each, self._table) for each in columns):
            self._file.notes.append(
                "its values only rise, but are read as energies of quarter hours; if they are"
                f" counts of a register, {option_hint('values')}"
            )
        return "register" if verdict else None

    @cached_property
    def _direction_outside(self) -> Direction | None:
        """The direction that the title or else the file's name gives."""
        in_title = headings.direction_in_title(chain(*self._table.title))
        return in_title or headings.direction_in_title([self._file.name])

    def _values(self, column: ValueColumn, numbers: Values) -> Values:
        return _first_known(
            numbers[column.rows], self._layout.status(column.position)[1][column.rows]
        )

    def _sum_of(
        self, columns: Columns, *, are_counts: bool, is_roof: bool
    ) -> tuple[Source, Values, Values]:
        """Return how some tariffs are read, the sum of their energies, and its quality."""
        energies = []
        grades = []
        for column in columns:
            unit = self._layout.unit(column)
            quarters = self._table.quarters(column.rows, is_register=are_counts)
            name = self._meters.ids.get(column.meter, "it")
            values = column.values
            for at in self._layout.remark_columns(column.position):
                values = self._without_zeros(values, at, rows=column.rows, quarters=quarters)
            values = self._without_stalls(
                values, quarters, name, are_counts=are_counts, is_roof=is_roof
            )
            scaled = values * MILLI_WH[unit or "kWh"]
            energies.append(self._by_quarter(scaled, quarters, name, is_register=are_counts))
            if self._layout.status_columns:
                own = self._layout.status(column.position)[0][column.rows]
                grades.append(self._worst_by_quarter(own, quarters - are_counts))
            if headings.PART.search(column.label):
                self._file.notes.append(
                    f"{column.label!r} may be only a part of the meter's energy: a bill needs all"
                    " of it, before any community's share"
                )

        # At each time, only one tariff may have an energy, but each register has a count.
        is_read = ~np.isnan(energies)
        is_whole = is_read[is_read.any(axis=1)].all(axis=0) if are_counts else True
        energy = np.where(is_read.any(axis=0) & is_whole, np.nansum(energies, axis=0), np.nan)
        source = Source(
            meter="",
            direction=Direction.DRAWS,
            columns=tuple(dict.fromkeys(each.label for each in columns)),
            unit=unit or "kWh",
            is_unit_assumed=not unit,
            times="register" if are_counts else "end" if self._table.marks_end else "start",
        )
        return source, energy, np.fmax.reduce(grades) if grades else self._nothing

    def _add_directed(
        self,
        source: Source,
        energy: Values,
        *,
        quality: Values,
        stated: Direction | None,
        is_sure: bool,
    ) -> None:
        """Add an energy in the direction that the file or else the settings give.

        Args:
            is_sure: Whether the file's direction counts against the settings.
        """
        listed = self._meters.directions[meter_key(source.meter)]
        if stated is None and len(listed) > 1:  # One value for both: below 0, the meter feeds in.
            parts = {
                Direction.DRAWS: np.maximum(energy, 0),
                Direction.FEEDS: np.maximum(-energy, 0),
            }
            if not (energy < 0).any():
                self._file.notes.append(
                    "it names no direction, so its values are read as drawn, and nothing as fed in;"
                    f" if that is wrong, {option_hint('draws and feeds')}"
                )
        elif stated not in listed and is_sure:
            parts = {}
            self._file.unknown += [f"{source.meter} ({stated})"] * bool(np.nansum(energy))
        else:
            direction = stated if stated in listed else min(listed)
            # Some files write all energy that is fed in as negative numbers, others all that is
            # drawn. Those could be a roof's, so the settings must name their columns.
            may_be_negated = direction is Direction.FEEDS or bool(self._options.draws)
            is_negated = may_be_negated and not (energy > 0).any()
            parts = {direction: -energy if is_negated else energy}
        for direction, part in parts.items():
            self._add(msgspec.structs.replace(source, direction=direction), part, quality=quality)

    # --- All layouts

    def _learn_statuses(self, at: int, values: Values) -> None:
        """Note which statuses in a column stand beside real energies, for all of the table."""
        if at not in self._statuses:
            body = self._table.body
            codes = body.codes[:, at].astype(np.int64)
            texts = {code: cell_text(body.cells[code]) for code in np.unique(codes).tolist()}
            self._statuses[at] = StatusColumn(texts, codes)
        self._usual_statuses.update(self._statuses[at].usual(values))

    def _without_zeros(
        self, values: Values, at: int, *, rows: Indexes, quarters: Indexes
    ) -> Values:
        """Return values without the zeros that their status in a column marks as placeholders."""
        for text, has_status in self._statuses[at].doubtful(rows, self._usual_statuses):
            is_missing = has_status & (values == 0)
            values = np.where(is_missing, np.nan, values)
            if is_missing.any() and self._days_text(quarters[is_missing]):
                status = f"the status {text[:60]!r}" if text else "no status"
                self._file.notes.append(
                    f"zeros with {status} count as missing readings; if they are real, change that"
                    " status to 'measured'"
                )
        return values

    def _without_stalls(
        self, values: Values, quarters: Indexes, meter: str, *, are_counts: bool, is_roof: bool
    ) -> Values:
        """Return values without those of a logger that has stood still."""
        known = np.flatnonzero(~np.isnan(values))
        times, first = np.unique(quarters[known], return_index=True)
        ordered = values[known[first]]
        if are_counts:
            stalls = {
                "and then jumps": stale_counts(ordered, times),
                "until the file ends": stuck_counts(ordered, times, is_roof=is_roof),
            }
        else:
            stalls = {"and then jumps": stale_energies(np.abs(ordered), times)}
        for ending, is_stale in stalls.items():
            if not is_stale.any():
                continue
            values = np.where(np.isin(quarters, times[is_stale]), np.nan, values)
            if days := self._days_text(times[is_stale]):
                self._file.notes.append(
                    f"{meter} stands still or reads 0 on {days}, {ending}, so those readings"
                    " count as missing: get them from the grid operator"
                )
        return values

    def _days_text(self, quarters: Indexes) -> str:
        """Return the month's days with some quarter hours; empty if all lie outside."""
        flags = np.isin(np.arange(self._month.quarters), quarters)
        return self._month.days_text(flags) if flags.any() else ""

    def _check_totals(self, numbers: dict[int, Values], *, names: Sequence[str]) -> None:
        """Compare the sums of columns with those that the file states."""
        rows: list[Row] = [*self._table.head[1:], *self._table.foot]
        for row in rows:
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
        values = np.rint(values[counts])
        quarters = quarters[counts]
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

    def _worst_by_quarter(self, grades: Values, quarters: Indexes) -> Values:
        counts = (quarters >= 0) & (quarters < self._month.quarters) & (grades > 0)
        if not counts.any():
            return self._nothing
        worst = self._nothing.copy()
        np.fmax.at(worst, quarters[counts], grades[counts])
        return worst

    def _add(
        self, source: Source, energy: Values, *, quality: Values, share: Values | None = None
    ) -> None:
        if not (known := int((~np.isnan(energy)).sum())):
            return
        meter = source.meter
        direction = source.direction
        total = int(np.nansum(energy))
        if (impossible := (energy < 0) | (energy > QUARTER_ENERGY_MAX)).any():
            quarter = int(impossible.argmax())
            raise CommunityError(
                f"{meter} {direction} {energy[quarter] / MILLI_WH_PER_KWH:,.3f} kWh in the quarter"
                f" hour at {self._month.local_time(quarter):%Y-%m-%d %H:%M}, which is impossible:"
                f" check its unit and its sign, or {option_hint('unit')}"
            )
        is_low = known >= QUARTERS_A_DAY and 0 < total < known * PLAUSIBLE_MEAN[0]
        if is_low or total > known * PLAUSIBLE_MEAN[1] or np.nanmax(energy) > PLAUSIBLE_PEAK:
            self._implausible.append(
                f"{meter} {direction} {kwh_text(total)} in {known / 4:,g} hours"
            )

        self._file.sources.append(msgspec.structs.replace(source, total_milli_wh=total))
        self._file.series.append(
            MeterSeries(
                meter=meter_key(meter),
                direction=direction,
                energy=energy,
                operator_share=self._nothing if share is None else share,
                quality=quality,
            )
        )


def _first_known(values: Values, otherwise: Values) -> Values:
    return np.where(np.isnan(values), otherwise, values)
