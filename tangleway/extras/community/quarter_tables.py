"""A table with a time in each row: finds its rows and times, and reads its numbers.

The table is found by its contents, so headings may be in any language. Rows above the first time
are its *head*. A time may be a date with a time of day in one cell or in two, a range, or a pair of
columns for start and end.

Rows below the last time are its *foot*. *Shown* times (`shown_s`) are seconds since 1970 as the
file's clock shows them; *moments* are in UTC.
"""

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property, lru_cache
from itertools import chain, compress, islice

import numpy as np
from numpy.typing import NDArray

from ledger_core.units import S_PER_DAY, S_PER_HOUR
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.headings import is_unit
from tangleway.extras.community.months import QUARTER_S, QUARTERS_A_DAY, BillingMonth, Flags
from tangleway.extras.community.settings import MeterFileOptions
from tangleway.extras.community.sheets import (
    SAMPLE_ROWS,
    TIME_COLUMNS_MAX,
    Cell,
    CodedSheet,
    cell_text,
    is_clock,
    is_date,
    is_numeric,
    is_value,
    start_of,
)
from tangleway.table_readers import (
    DateOrder,
    NumberColumn,
    PlaceClock,
    TimeColumn,
    clock_s,
    fitting_clock,
    is_number,
    is_time,
    names_end,
    stated_zone,
    words_of,
)

Values = NDArray[np.float64]
"""Numbers, with NaN where there is none."""
Indexes = NDArray[np.int64]

TITLE_DATES_MAX = 4
"""How many rows of a title may have a date, such as the start and end of the export."""

FORMAT_SAMPLE = 50_000
"""From how many different numbers their format is taken."""

VALUE_COLUMNS_SAMPLE = 10
"""How many columns of numbers show whether a row is empty."""

JITTER_S = 60
"""How far a time may be from a full quarter hour: loggers are late, and workbooks round. [s]"""

START_WORDS = frozenset(
    {"start", "begin", "beginn", "von", "from", "van", "vanaf", "debut", "inizio", "inicio"}
    | {"startdatum", "startzeit", "starttid", "starttijd", "starttidpunkt"}
)

READING_WORDS = frozenset({"ablesezeitpunkt", "messzeitpunkt"})
"""A meter is read when its quarter hour is over. These count if a file's span does not decide."""


def option_hint(key: str) -> str:
    """Return where the manager and a member set one of the `MeterFileOptions`."""
    options = " and ".join(f"--{each.replace('_', '-')}" for each in key.split(" and "))
    return f'set {key} in [files."{FILE_NAME}"] of community.toml (for a check: {options})'


FILE_NAME = "FILE-NAME"
"""Stands in a sentence for the name of its file, until `read_meter_file` fills that in."""


class QuarterTable:
    """The rows of a sheet that have a time.

    `body` has these rows, and none in a sheet without times. `head` and `foot` are lists of rows,
    and `time_columns` has the positions of all dates and times of day.

    Raises:
        InputError: The times cannot be read.
    """

    def __init__(self, sheet: CodedSheet, month: BillingMonth, options: MeterFileOptions) -> None:
        self._month = month
        self._options = options
        left = CodedSheet(sheet.cells, sheet.codes[:SAMPLE_ROWS, :TIME_COLUMNS_MAX])
        sample = list(zip(*left.rows(slice(None)), strict=True))
        dates = [at for at, cells in enumerate(sample) if _mostly(map(is_date, cells[::-1]))]
        # Numbers can be times, too: days since 1899, or seconds since 1970.
        dates = dates or [at for at, cells in enumerate(sample) if _has_numeric_times(cells)][:1]
        clocks = [at for at, cells in enumerate(sample) if _mostly(map(is_clock, cells[::-1]))]
        self.time_columns = {*dates, *clocks}

        timed = _timed_rows(sheet, dates[0]) if dates else np.zeros(0, np.int64)
        first, end = (int(timed[0]), int(timed[-1]) + 1) if len(timed) else (0, len(sheet.codes))
        self.head = [list(map(cell_text, row)) for row in sheet.rows(slice(first))]
        self.foot = sheet.rows(slice(end, end + SAMPLE_ROWS))
        self.body = sheet.only(slice(first, end) if len(timed) == end - first else timed)
        self._headings, self.title = _split_head(self.head, self.time_columns)
        self.unit = ""
        """The unit that follows the numbers in their cells; known after `numbers`."""
        self.notes: list[str] = []
        self.has_counts_at_ends = False
        """Set by the reader if a register beside the energies shows that times are ends."""
        self._has_only_long_rows = False
        self._known_quarters: dict[tuple[bytes, bool], Indexes] = {}
        if len(timed):
            self._read_times(dates, clocks)

    def heading(self, column: int) -> str:
        """Return the text above a column, with a unit that stands below it."""
        return " ".join(row[column] for row in self._headings).strip()

    def has_numbers(self, column: int) -> bool:
        """Return whether a column's values are numbers, judged by its first different ones."""
        codes = self.body.codes[:, column]
        first = dict.fromkeys(codes[codes > 0][: 31 * QUARTERS_A_DAY].tolist())
        return any(is_numeric(self.body.cells[code]) for code in islice(first, 20))

    @cached_property
    def has_quarter_hours(self) -> bool:
        """Whether it is more than a table of hours, days or months."""
        steps_s = np.diff(np.unique(self.shown_s))
        is_fine = not len(steps_s) or steps_s.min() <= QUARTER_S + JITTER_S
        return bool(is_fine) and not self._has_only_long_rows

    @cached_property
    def is_in_month(self) -> Flags:
        """Which rows belong to the month, give or take some hours."""
        since_s = self.shown_s - self._month.begins_s
        return (since_s >= 0) & (since_s < self._month.quarters * QUARTER_S)

    def numbers(self, columns: Iterable[int]) -> dict[int, Values]:
        """Return the numbers of some columns, all read with the same decimal mark.

        Raises:
            CommunityError: The decimal mark is ambiguous.
        """
        chosen = {column: self.body.codes[:, column] for column in columns}
        is_used = np.zeros(len(self.body.cells), bool)
        for codes in chosen.values():
            is_used[codes] = True
        cells = list(compress(self.body.cells, is_used))

        some = cells[:: len(cells) // FORMAT_SAMPLE + 1]
        texts = [cell for cell in some if isinstance(cell, str)]
        self._format = NumberColumn("", texts, decimal=self._options.decimal or ".")
        unclear = (text for text in texts if is_number(text) and re.search(r"\d[.,]\d", text))
        is_known = self._options.decimal or self._format.shown_decimal
        if not is_known and (example := next(unclear, None)):
            raise CommunityError(
                f"the mark in {example} may separate decimals or thousands:"
                f" {option_hint('decimal')}"
            )
        self.unit = self._format.unit

        by_code = np.full(len(is_used), np.nan)
        by_code[is_used] = np.fromiter(map(self.number, cells), np.float64)
        return {column: by_code[codes] for column, codes in chosen.items()}

    def number(self, cell: Cell) -> float:
        """Return the number in a cell, or NaN, in the format that `numbers` has found."""
        number = self._format.read(cell) if isinstance(cell, str) else cell
        return math.nan if number is None else number

    def order(self, rows: Indexes) -> int:
        """Return 1 if some rows begin with the earliest time, -1 if with the latest."""
        return _order_of(self.shown_s[rows])

    def quarters(self, rows: Indexes, *, is_register: bool = False) -> Indexes:
        """Return the month's quarter hour for each of one meter's rows; it may lie outside.

        Args:
            rows: The meter's rows, in the order of the file.
            is_register: Whether the values belong to moments. The result is then the quarter hour
                that begins at each moment.

        Raises:
            CommunityError: The times are not a quarter of an hour apart.
        """
        key = (self.shown_s[rows].tobytes(), is_register)
        if key not in self._known_quarters:  # Most meters of a table have the same times.
            self._known_quarters[key] = self._quarters(self.shown_s[rows], is_register=is_register)
        return self._known_quarters[key]

    def _quarters(self, shown_s: Indexes, *, is_register: bool) -> Indexes:
        steps_s = np.diff(np.unique(shown_s))
        is_off = np.abs((shown_s + JITTER_S) % QUARTER_S - JITTER_S) > JITTER_S
        is_coarse = len(steps_s) > 2 and steps_s.min() > QUARTER_S + JITTER_S
        if is_off.any() or (is_coarse and not self.has_quarter_hours) or self._has_only_long_rows:
            apart = f"{np.median(steps_s) / 60:g} minutes apart" if len(steps_s) else "odd"
            raise CommunityError(
                f"its times are {apart}, or not full quarter hours: export a value for every 15"
                " minutes"
            )

        shown_s = (shown_s + JITTER_S) // QUARTER_S * QUARTER_S
        moments_s = self._in_utc(shown_s)
        if is_register:
            # In a row with start and end, the start was read, but the count belongs to the end.
            moments_s += QUARTER_S * self._has_both_ends
        elif self.marks_end:
            # When clocks change, some write the end as the clock shows it, others add 15 minutes.
            moments_s = min(moments_s - QUARTER_S, self._in_utc(shown_s - QUARTER_S), key=_jumps)
        return (moments_s - self._month.begins_s) // QUARTER_S

    def _read_times(self, dates: list[int], clocks: list[int]) -> None:
        """Read the time of each row as the file shows it."""
        # Of two columns for start and end, the earlier one is the start.
        candidates = sorted(map(self._read_dates, dates[:2]), key=lambda found: int(found[0][0]))
        shown_s, is_zoned = candidates[0]
        if clocks and not (shown_s % S_PER_DAY).any():
            shown_s = shown_s + self.body.mapped(clocks[0], lambda c: clock_s(start_of(c)) or 0)
            # The midnight that ends a day may have the date of that day.
            shown_s[1:] += S_PER_DAY * (np.diff(shown_s) == QUARTER_S - S_PER_DAY)
        self.shown_s = shown_s

        heading = " ".join(self.heading(at) for at in (*dates[:1], *clocks[:1]))
        self._words = words_of(heading)
        self._names_end = names_end(heading)
        self._clock = PlaceClock("UTC") if is_zoned else self._local_clock(heading)

        [first_row] = self.body.rows(slice(1))
        is_range = any(start_of(first_row[at]) != cell_text(first_row[at]) for at in dates + clocks)
        is_pair = len({int(found[0][0]) for found in candidates}) > 1
        self._has_both_ends = is_range or is_pair or len(clocks) > 1
        if is_pair and not clocks:
            is_named = names_end(self.heading(dates[1]))
            self._drop_long_rows(candidates[1][0] - shown_s, is_end_named=is_named)

    def _local_clock(self, heading: str) -> PlaceClock:
        """Return the clock of times without a zone of their own, judged by the whole file."""
        others = [at for at in range(self.body.codes.shape[1]) if at not in self.time_columns]
        stated = stated_zone(
            heading,
            columns=((self.heading(at), self._texts(at)) for at in others),
            title=" ".join(
                filter(None, chain(*self.title, *(map(cell_text, r) for r in self.foot)))
            ),
        )
        if stated.note and not self._options.time_zone:
            self.notes.append(stated.note)

        # A full hour may be the end of a quarter hour, and empty rows only fill up a day.
        shown_s = (self.shown_s + JITTER_S) // QUARTER_S * QUARTER_S
        is_evidence = shown_s % S_PER_HOUR > 0
        has_value = np.zeros_like(is_evidence)
        for at in islice(filter(self._has_values, others), VALUE_COLUMNS_SAMPLE):
            has_value |= self.body.codes[:, at] > 0
        return fitting_clock(
            np.unique(shown_s[is_evidence & has_value]).tolist(),
            stated=stated.name,
            setting=self._options.time_zone or "",
            usual=self._month.zone,
            advice=option_hint("time_zone"),
        )

    def _has_values(self, column: int) -> bool:
        """Return whether a column has numbers that change, unlike an id."""
        codes = self.body.codes[:, column]
        return self.has_numbers(column) and bool((codes != codes[0]).any())

    def _texts(self, column: int) -> Iterator[str]:
        """Yield a column's first cell, and its different ones only if they are asked for."""
        yield cell_text(self.body.cells[self.body.codes[0, column]])
        yield from map(cell_text, self.body.distinct(column))

    def _drop_long_rows(self, lengths_s: Indexes, *, is_end_named: bool) -> None:
        """Leave out the rows that last longer than a quarter hour, such as the sums of days."""
        is_short = lengths_s <= QUARTER_S + JITTER_S
        is_short |= np.abs(lengths_s - QUARTER_S - S_PER_HOUR) <= JITTER_S  # The clock changes.
        if is_short.mean() > 0.5 and not is_short.all():
            self.body = self.body.only(is_short)
            self.shown_s = self.shown_s[is_short]
        self._has_only_long_rows = is_end_named and not is_short.any()

    @cached_property
    def marks_end(self) -> bool:
        """Whether times mark the ends of quarter hours: by option, heading, or their span."""
        if self._has_both_ends:
            return False
        if self._options.times or self._names_end:
            return self._options.times != "start"
        if START_WORDS.intersection(self._words):
            return False
        if self.has_counts_at_ends:
            return True

        span_s = self._in_utc(np.array([self.shown_s.min(), self.shown_s.max()]) + JITTER_S)
        # A mistyped year may lie beyond all calendars.
        quarters = (np.clip(span_s, 0, 2**32) - self._month.begins_s) // QUARTER_S
        first, last = (f"{self._month.local_time(int(at)):%H:%M}" for at in quarters)
        is_reading = bool(READING_WORDS.intersection(self._words))
        if quarters[1] - quarters[0] < QUARTERS_A_DAY - 5:  # A correction may begin at any time.
            return is_reading

        # Exports begin with a day, and most end with one.
        votes = (first == "00:15") + (last == "00:00") - (first == "00:00") - (last == "23:45")
        is_end = votes > 0 or (votes == 0 and is_reading)
        if votes in {0, 1} and not is_reading:
            self.notes.append(
                f"its times go from {first} to {last}, and are read as"
                f" {'ends' if is_end else 'starts'} of quarter hours; if that is wrong,"
                f" {option_hint('times')}"
            )
        return is_end

    def _read_dates(self, column: int) -> tuple[Indexes, bool]:
        """Return the times of a column, and whether they are in UTC. [s since 1970]"""
        read_s, is_zoned = _times_in(tuple(self.body.distinct(column)), self._month)
        return self.body.mapped(column, lambda cell: read_s.get(cell, 0)), is_zoned

    def _in_utc(self, shown_s: Indexes) -> Indexes:
        """Convert local times to UTC; the hour that repeats in autumn is known by its order."""
        hours_s, hour_of_row = np.unique(shown_s // 3600 * 3600, return_inverse=True)
        # Each row's offset to UTC, if its hour is meant for the first and for the second time.
        first_s, second_s = (
            np.array([self._clock.moment_s(int(at), is_second=is_second) - at for at in hours_s])[
                hour_of_row
            ]
            for is_second in (False, True)
        )

        moments_s: Indexes = shown_s + first_s
        latest_s = 0
        for row in np.flatnonzero(second_s > first_s)[:: _order_of(shown_s)]:
            if shown_s[row] <= latest_s:
                moments_s[row] = shown_s[row] + second_s[row]
            latest_s = max(latest_s, shown_s[row])
        return moments_s


@lru_cache(maxsize=4)  # The files of a month mostly have the same times.
def _times_in(cells: tuple[Cell, ...], month: BillingMonth) -> tuple[dict[Cell, int], bool]:
    """Return the time in each cell, and whether they are in UTC. [s since 1970]

    Day and month are read in the order that puts more times into the month.
    """
    texts = list(map(start_of, cells))
    best: tuple[int, list[int], bool] = (-1, [], False)
    for order in (DateOrder.DAY_FIRST, DateOrder.MONTH_FIRST):
        times = TimeColumn("", texts, order=order)
        read_s = [times.read(text) or 0 for text in texts]
        since_s = np.array(read_s) - month.begins_s
        inside = int(((since_s >= 0) & (since_s < month.quarters * QUARTER_S)).sum())
        if inside > best[0]:
            best = (inside, read_s, times.is_zoned)
        if inside * 2 > len(texts):
            break
    return dict(zip(cells, best[1], strict=True)), best[2]


@lru_cache(maxsize=4096)
def _has_time(cell: Cell) -> bool:
    return is_time(start_of(cell))


def _timed_rows(sheet: CodedSheet, column: int) -> Indexes:
    """Return the rows with a time in a column, without the dates in a title."""
    timed: Indexes = np.flatnonzero(sheet.mapped(column, _has_time))
    first_rows = sheet.only(timed[:TITLE_DATES_MAX]).rows(slice(None))
    has_value = [any(map(is_value, row)) for row in first_rows]
    # The headings stand between the dates of a title and the readings.
    for at in np.flatnonzero(np.diff(timed[: TITLE_DATES_MAX + 1]) > 1)[::-1] + 1:
        filled = np.count_nonzero(sheet.codes[timed[: at + 1]], axis=1)
        if not any(has_value[:at]) or filled[:-1].max() < filled[-1]:
            return timed[at:]
    return timed


def _split_head(
    head: list[list[str]], time_columns: set[int]
) -> tuple[list[list[str]], list[list[str]]]:
    """Return the rows with the headings, and all other rows of a head."""
    cells = [[c for at, c in enumerate(row) if c and at not in time_columns] for row in head]
    filled = [at for at, own in enumerate(cells) if own]
    has_units_below = len(filled) > 1 and all(
        is_unit(cell) or re.fullmatch(r"-|\[.*]|\(.*\)|.{0,2}%", cell) for cell in cells[filled[-1]]
    )
    chosen = filled[-2:] if has_units_below and not any(head[filled[-1]][:1]) else filled[-1:]
    return [head[at] for at in chosen], [row for at, row in enumerate(head) if at not in chosen]


def _order_of(shown_s: Indexes) -> int:
    """Return 1 if most times rise, and -1 if they fall: some files begin with the latest."""
    return -1 if np.sign(np.diff(shown_s)).sum() < 0 else 1


def _has_numeric_times(cells: Sequence[Cell]) -> bool:
    return _mostly(is_time(cell_text(cell)) for cell in cells[::-1])


def _mostly(from_the_end: Iterable[bool]) -> bool:
    """Return whether a column is of a kind, given a flag for each cell from the last one upwards.

    Most of the last 12 must be of it, which allows for a foot; or one of the last two, which allows
    for a short table below a long head.
    """
    flags = list(islice(from_the_end, 12))
    return sum(flags) * 2 > len(flags) or any(flags[:2])


def _jumps(moments_s: Indexes) -> int:
    """Return how often consecutive times are not a quarter of an hour apart."""
    return int((np.abs(np.diff(moments_s)) != QUARTER_S).sum())
