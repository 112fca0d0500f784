"""Chooses, among all numbers that a table has for a meter, those that a bill needs.

A portal may list tariffs, their total, counts of registers, powers, prices, and what a community
has covered. A bill needs the whole energy of each direction.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

import numpy as np

from tangleway.extras.community import headings
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.months import QUARTERS_A_DAY
from tangleway.extras.community.quarter_tables import Indexes, QuarterTable, Values, option_hint
from tangleway.extras.community.settings import Direction, MeterFileOptions

RISES_OF_A_REGISTER = 48
"""Only a register rises so often without a fall: the sun rises for less than twelve hours."""

HOME_KWH_MAX = 20
"""More than this is hardly the energy of a home's quarter hour: it would be 80 kW. [kWh]"""


@dataclass(eq=False)
class ValueColumn:
    """The numbers in one column, in the rows of one meter that are described alike."""

    meter: str
    """The meter's key; empty if the table does not name a known one."""
    heading: str
    """Without the meter's id."""
    position: int
    rows: Indexes
    beside: tuple[str, ...] = ()
    """The cells in its rows that describe it, such as a direction or a unit."""
    values: Values = field(init=False)
    direction: Direction | None = field(init=False)

    def __post_init__(self) -> None:
        self.direction = headings.direction_in(self.label)

    @property
    def label(self) -> str:
        words = (each for each in self.beside if not headings.is_unit(each) and each != "-")
        return " ".join((*words, self.heading)).strip()

    @property
    def unit(self) -> str:
        """The unit beside or above its values; empty if there is none."""
        return headings.unit_in(next(filter(headings.is_unit, self.beside), self.heading))

    @property
    def number(self) -> str:
        """Its name in the settings if several columns have the same heading."""
        return f"#{self.position + 1}"

    def steps(self, table: QuarterTable) -> Values:
        """Return the differences between its values, in the order of time."""
        return np.diff(self.values[~np.isnan(self.values)]) * table.order(self.rows)


Columns = Sequence[ValueColumn]


def named_columns(columns: Columns, table: QuarterTable, options: MeterFileOptions) -> Columns:
    """Return the columns that the settings name, with the directions that they give them."""
    named = []
    for column in columns:
        texts = (column.heading, table.heading(column.position), column.label, column.number)
        for direction, names in options.columns.items():
            if {each.casefold() for each in names} & {
                t.casefold() for t in (*texts, *column.beside)
            }:
                column.direction = direction or column.direction
                named.append(column)
    return list(dict.fromkeys(named))


def likely_columns(columns: Columns) -> Columns:
    """Return those columns of a meter that may be its energy, by their headings."""
    columns = _preferring(columns, lambda each: not headings.NOT_ENERGY.search(each.label))
    stated = {each.direction for each in columns} - {None}
    if len(stated) == 1:
        for each in columns:
            if not each.direction and headings.DELIVERY.search(each.label):
                [each.direction] = set(Direction) - stated
    return _preferring(columns, lambda each: headings.names_energy(each.heading))


def chosen_columns(columns: Columns, table: QuarterTable) -> Columns:
    """Return the columns of a meter whose sums, by direction, are its energies.

    Raises:
        CommunityError: Several columns may be meant.
    """
    if len(columns) == 1:
        return columns
    is_in_month = table.is_in_month
    columns = _preferring(columns, lambda c: not np.isnan(c.values[is_in_month[c.rows]]).all())
    columns = _preferring(columns, lambda each: not _is_an_id(each))
    columns = _without_second_best(columns, lambda each: headings.PART.search(each.label))
    columns = _without_second_best(columns, lambda each: each.unit.endswith("W"))
    if headings.names_energy(columns[0].heading) and not are_registers(columns, table):
        columns = _without_second_best(columns, lambda each: is_register(each, table))

    columns = _preferring(columns, lambda each: not _is_unnamed_total(each, columns))
    groups = {c.direction: [o for o in columns if o.direction is c.direction] for c in columns}
    if None in groups and len(groups) == len(Direction):  # It may be the other direction.
        raise _question(columns, "draws and feeds")
    return [
        each
        for direction, group in groups.items()
        if direction or len(groups) == 1
        for each in _summands(group, table)
    ]


def _is_unnamed_total(column: ValueColumn, columns: Columns) -> bool:
    """Return whether a column without a direction only adds up the others."""
    if column.direction or not headings.TOTAL.search(column.label):
        return False
    others = sum(np.nansum(each.values) for each in columns if each.direction)
    return bool(others and np.isclose(np.nansum(column.values), others, rtol=0.01))


def _summands(columns: Columns, table: QuarterTable) -> Columns:
    """Return the one column of a direction, or its tariffs."""
    totals = [c for c in columns if headings.TOTAL.search(c.label) and np.nansum(c.values)]
    if len(totals) == 1:
        return totals
    tariffs = [each for each in columns if headings.TARIFF.search(each.label)]
    # Tariffs in rows share one column, and each tariff is there once.
    is_one_kind = len({c.position for c in tariffs if not headings.TARIFF.search(c.heading)}) < 2
    if is_one_kind and len({each.label for each in tariffs}) == len(tariffs) > 1:
        others = [each for each in columns if each not in tariffs and np.nansum(each.values)]
        if not others:
            return tariffs

    columns = _preferring(columns, lambda each: headings.AT_THE_GRID.search(each.label))
    first, *others = columns
    if all(np.array_equal(each.values, first.values, equal_nan=True) for each in others):
        return [first]
    times = [np.unique(table.shown_s[each.rows][~np.isnan(each.values)]) for each in columns]
    if len(np.unique(np.concatenate(times))) == sum(map(len, times)):
        return columns  # They take turns.
    raise _question(columns, "column")


def _question(columns: Columns, key: str) -> CommunityError:
    are_alike = len({each.label for each in columns}) < len(columns)
    names = (f"{c.number!r} ({c.label})" if are_alike else repr(c.label) for c in columns[:8])
    labels = ", ".join(dict.fromkeys(names))
    return CommunityError(
        f"it has {labels}, but no single column for a meter's energy: {option_hint(key)}"
    )


def _preferring(columns: Columns, is_better: Callable[[ValueColumn], object]) -> Columns:
    return [each for each in columns if is_better(each)] or columns


def _without_second_best(columns: Columns, is_worse: Callable[[ValueColumn], object]) -> Columns:
    """Leave out the worse columns of each direction that has a better one."""
    better = [each for each in columns if not is_worse(each)]
    covered = {None, *(each.direction for each in better)} if better else set()
    return [each for each in columns if each in better or each.direction not in covered]


def _is_an_id(column: ValueColumn) -> bool:
    """Return whether a column repeats a number, such as that of a contract."""
    known = column.values[~np.isnan(column.values)]
    if headings.names_energy(column.heading) or len(set(known[:QUARTERS_A_DAY])) != 1:
        return False
    return bool(known[0] > 1000 or headings.IDENTIFIER.search(column.heading))


def ends_at_a_count(column: ValueColumn, others: Columns) -> bool:
    """Return whether a register beside an energy includes it, so that the row's time is its end."""
    for other in others:
        if other.rows is column.rows and other is not column:
            is_included = np.abs(np.diff(other.values) - column.values[1:]) < 0.002
            is_ahead = np.abs(np.diff(other.values) - column.values[:-1]) < 0.002
            if (is_included & ~is_ahead).sum() * 4 > len(column.rows):
                return True
    return False


def is_register(column: ValueColumn, table: QuarterTable) -> bool:
    """Return whether a column by itself shows that it has the counts of a register."""
    steps = column.steps(table)
    rises = int((steps > 0).sum())
    falls = int((steps < 0).sum())
    if headings.REGISTER.search(column.label):
        return falls * 4 <= rises
    return rises >= RISES_OF_A_REGISTER and falls * 100 <= rises


def _is_idle_register(value: float) -> bool:
    """Return whether a value that never changes is a count in kWh, and not a steady load in Wh."""
    return value > HOME_KWH_MAX and value % 1 > 0


def are_registers(columns: Columns, table: QuarterTable) -> bool | None:
    """Return whether all columns have counts of registers; None if they only may have."""
    rises = 0
    falls = 0
    is_clear = False
    for column in columns:
        if len(steps := column.steps(table)):
            rises += int((steps > 0).sum())
            falls += int((steps < 0).sum())
            # A few values may rise by chance, like those of a roof in the morning. So they must
            # cover a whole day, or be far larger than their steps.
            lowest = np.nanmin(column.values)
            is_high = lowest > 10 * steps.max() if steps.any() else _is_idle_register(lowest)
            is_clear |= bool(is_high) or len(steps) >= QUARTERS_A_DAY - 1
    # A register falls when its meter is exchanged.
    if rises <= 2 or falls * 100 > rises:
        return False
    return is_clear or None
